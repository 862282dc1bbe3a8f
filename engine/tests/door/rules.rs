//! Which requests a rule matches, and what a door does with a wrong or a changing file.

use std::os::unix::fs::symlink;

use sluice_testkit::saved_forms::saved_forms;

use crate::guarded_shop::GuardedShop;
use crate::ruled_doors::{OTHERWISE_OPEN, own_paths};

#[test]
fn a_rule_with_a_room_matches_each_spelling_of_its_query_its_method_and_its_host() {
    let site = GuardedShop::with_running_drops(&["air"]);
    let rules = "hosts = ['shop.example', 'Drop.shop.example']\nrule = [
        { query = ['product_id=7', 'route=checkout/cart&sku=AIR-4', 'items[][id]=7'], room = 'air' },
        { path = '/cart', method = 'put', room = 'air' },
        { path = '/buy', method = 'GET', room = 'air' },
        { host = 'drop.shop.example', room = 'air' },\n]\n";
    let door = site.door_with_rules(&format!("{rules}{OTHERWISE_OPEN}"), &[]);
    let mut ada = door.visitor("192.0.2.1");
    ada.assert_sent_to(
        "air",
        "/?product_id=7 /a?b&PRODUCT_ID=7 /?product.id=7 /?product+id=7 /?product[id=7
        /?+product_id=7 /?%70roduct_id=%37 /?%2570roduct_id=7 /?product_id%00x=7 /?product_id[a]=7
        /?product_id=8&product_id=7 /?product_id=7&product_id=8 /?a=1;product_id=7 /?product_id=07
        /?product_id=7x /?product_id=+7 /?product_id=-7 /?product_id=0.7e1 /?product_id=8,7
        /?product_id=4294967303 /?items%5B3%5D%5Bid%5D=7 /?sku=air-4+&route=checkout%2Fcart/add
        /?route=check;out/cart&sku=%C3%84IR-4",
    );
    ada.assert_sent_to(
        "shop",
        "/ /cart /?product_id=8 /?product_id=77 /?product_id=8,9 /?product_ids=7 /?id=7 /?sku=AIR-4
        /?route=checkout/cart&sku=AIR-42 /?route=checkout/cart&sku=CHAIR-4 /?items[0][count]=7",
    );
    for request in ["PUT /cart", "put /cart", "POST /cart", "GET /cart?.method=PUT"] {
        assert_eq!(ada.destination(request, ""), "air", "{request}");
    }
    for header in ["X-HTTP-Method-Override", "X_HTTP_Method", "X-Method-Override"] {
        assert_eq!(ada.destination("GET /cart", &format!("{header}: PUT\r\n")), "air");
    }
    assert_eq!(["HEAD /buy", "DELETE /buy"].map(|it| ada.send(it, "", "").status), [403, 200]);

    assert_eq!(ada.destination("GET /", "X-Forwarded-Host: drop.shop.example\r\n"), "air");
    let question = "X-Forwarded-Uri: /\r\nX-Forwarded-Method: GET\r\n";
    assert_eq!(ada.destination("GET /_sluice-auth", question), "air");
    for (host, destination) in [
        ("DROP.shop.example.:443", "air"),
        ("unlisted.example", "air"),
        ("SHOP.example.:8080", "shop"),
    ] {
        let question = format!("{question}X-Forwarded-Host: {host}\r\n");
        assert_eq!(ada.destination("GET /_sluice-auth", &question), destination, "{host}");
        ada.host = host;
        ada.assert_sent_to(destination, "/");
    }
}

#[test]
fn all_but_the_listed_requests_are_protected_and_the_open_ones_have_limits() {
    let site = GuardedShop::with_running_drops(&["air"]);
    let rules = "rule = [
        { query = 'add=7', room = 'air' },
        { path = '/static', access = 'bypass' },
        { exact_path = '/', query = 'hook=paid', access = 'bypass' },
        { exact_path = '/', path = '/about', method = 'GET', parameters = 'utm_*', access = 'open' },
        ]\n[otherwise]\nroom = 'air'";
    let door = site.door_with_rules(rules, &[]);
    let mut ada = door.visitor("192.0.2.1");
    ada.assert_sent_to("shop", "/ /about/us /?utm_source=mail /static/a.css /?hook=paid&id=1");
    ada.assert_sent_to(
        "air",
        "/cart /ABOUT /about/../cart /?page_id=5 /?utm_a=1;page_id=5 /static/a?add=7
        /?hook=paid&hook=buy /?hook=paid&+hook[]=buy /?HOOK=paid /cart?hook=paid",
    );
    assert_eq!(ada.destination("HEAD /about", ""), "shop");
    assert_eq!(ada.destination("POST /about", ""), "air");
    assert_eq!(ada.destination("GET /about", "X-HTTP-Method-Override: POST\r\n"), "air");

    let door = site.ready_door(&[
        "--drop=air",
        "--protect=/",
        "--open=/about",
        "--protect=/about/buy",
        "--bypass=/static",
        "--address-rate=1/h, burst 3",
    ]);
    let mut ada = door.visitor("192.0.2.2");
    let statuses = ["/", "/about/buy", "/about", "/about", "/static"].map(|it| ada.get(it).status);
    assert_eq!(statuses, [403, 403, 200, 429, 200]);
}

#[test]
fn a_wrong_file_is_refused_with_its_line() {
    let site = GuardedShop::without_drop();
    let rule = |lines: &str| format!("[[rule]]\nroom = 'air'\n{lines}\n{OTHERWISE_OPEN}");
    for (text, advice) in [
        (String::new(), "line 1: the file must end with [otherwise]"),
        (rule("path = '/a"), "line 3: "),
        (rule(""), "line 1: a rule needs"),
        (rule("paths = '/a'"), "line 3: unknown key \"paths\""),
        (rule("path = ['/a',\n'b']"), "line 4: \"b\": expected a path"),
        (rule("path = []"), "line 3: the list `path` is empty"),
        (rule("path = '/a, /b'"), "as a list"),
        (rule("exact_path = '/a'"), "line 3: a longer address"),
        (rule("host = 'a.example'"), "all other hosts"),
        (rule("host = 'https://a.example'"), "without a scheme"),
        (rule("method = 'PSOT'"), "expected GET"),
        (rule("query = '/?id=7'"), "without a path"),
        (rule("query = 'id=*'"), "the name alone"),
        (rule("path = '/a'\naccess = 'open'"), "line 1: give it either"),
        (rule("path = '/a'\n[rooms.iar]"), "line 4: no rule names this room"),
        (rule("path = '/a'\n[rooms.air]\nunits = 0"), "line 5: expected 1 to"),
        (rule("path = '/a'\n[rooms.air]\nlead = '30'"), "line 5: \"30\": expected a time"),
        (rule("path = '/a'") + "[[rule]]", "line 6: move this above"),
    ] {
        site.write("rules.toml", &text);
        let output = site.roomless_door_command().arg("--rules=rules.toml").output().unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(output.status.code() == Some(2) && said.contains(advice), "{text}: {said}");
    }
}

#[test]
fn rules_are_read_as_people_save_them() {
    let site = GuardedShop::with_running_drops(&["air"]);
    for bytes in saved_forms(&own_paths(&["air"]).replace("/air", "/größe")) {
        site.write("rules.toml", bytes);
        let door = site.ready_door(&["--rules=rules.toml"]);
        door.visitor("192.0.2.1").assert_sent_to("air", "/gr%C3%B6%C3%9Fe");
    }
}

#[test]
fn the_last_good_rules_outlast_a_damaged_file_and_a_swapped_link_brings_new_ones() {
    let site = GuardedShop::with_running_drops(&["air", "dunk"]);
    let path = |name: &str| site.path(name);
    // Kubernetes writes a new folder, and then replaces one link.
    let publish = |folder: &str, text: &str| {
        std::fs::create_dir(path(folder)).unwrap();
        site.write(&format!("{folder}/rules.toml"), text);
        symlink(folder, path("..data_tmp")).unwrap();
        std::fs::rename(path("..data_tmp"), path("..data")).unwrap();
    };
    let whole = own_paths(&["air", "dunk"]);
    publish("first", &whole);
    symlink("..data/rules.toml", path("rules.toml")).unwrap();
    let door = site.ready_door(&["--rules=rules.toml"]);
    let mut ada = door.visitor("192.0.2.1");
    for (text, words) in [("", "line 1"), (&whole[..whole.rfind("[[rule]]").unwrap()], "line 3")] {
        site.write("rules.toml", text);
        site.wait_for_log(&format!("keeping the last good rules: rules.toml: {words}"));
        ada.assert_sent_to("dunk", "/dunk");
    }
    std::fs::remove_dir_all(path("first")).unwrap();
    site.wait_for_log("No such file");
    door.wait_for_metric("sluice_door_rules_stale 1");
    ada.get_badge_of("dunk");

    publish("second", &own_paths(&["dunk"]));
    door.wait_for_metric("sluice_door_rules_stale 0");
    ada.assert_sent_to("shop", "/air /dunk");
    door.visitor("192.0.2.2").assert_sent_to("dunk", "/dunk");
    assert_eq!(ada.get("/_sluice/rooms/air/state").status, 404);
}
