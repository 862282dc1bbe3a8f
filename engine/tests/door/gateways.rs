//! The shipped configurations in real gateways, and `sluice door check` against broken ones.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use serde_json::Value;
use sluice_testkit::{ForeignProcess, fixed_address, installed_program};

use crate::proxying::{FORGED, assert_websocket};
use crate::site::{DoorProcess, Site};
use crate::visitor::{PAGE, Visitor};

const BEHIND_GATEWAY: [&str; 4] =
    ["--trusted-proxy", "127.0.0.1", "--visitor-rate", "1/h, burst 30"];

struct Gateway {
    address: SocketAddr,
    _process: ForeignProcess,
}

fn shipped(name: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/door").join(name))
        .unwrap()
}

/// Starts the gateway of a shipped file, after these replacements.
fn start(site: &Site, door: &DoorProcess, name: &str, changes: &[(&str, &str)]) -> Gateway {
    let address = fixed_address();
    let mut text = shipped(name);
    for (old, new) in changes {
        assert!(text.contains(old), "{old}");
        text = text.replace(old, new);
    }
    let text = text
        .replace("127.0.0.1:7280", &door.address.to_string())
        .replace("127.0.0.1:8000", &site.shop.address.to_string())
        .replace("listen 8080", &format!("listen {address}"))
        .replace(":8080 {", &format!(":{} {{\n\tbind {}", address.port(), address.ip()));
    let folder = site.folder.path().to_str().unwrap();
    let mut command;
    match name {
        "nginx.conf" => {
            let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
            let paths = paths.map(|it| format!("{it}_temp_path {folder};")).concat();
            let whole = format!(
                "daemon off; master_process off; pid {folder}/pid; events {{}}
                 http {{ access_log off; {paths} {text} }}"
            );
            command = ForeignProcess::command("/usr/sbin/nginx");
            command.args(["-e", "stderr", "-c"]).arg(site.file(name, whole));
        }
        "Caddyfile" => {
            command = ForeignProcess::command(installed_program("gateways/bin/caddy"));
            command
                .args(["run", "--config"])
                .arg(site.file(name, format!("{{\n\tadmin off\n}}\n{text}")));
            command.env("XDG_CONFIG_HOME", folder).env("XDG_DATA_HOME", folder);
        }
        _ => {
            command = ForeignProcess::command(installed_program("gateways/bin/traefik"));
            command.arg(format!("--providers.file.filename={}", site.file(name, text).display()));
            command.arg(format!("--entryPoints.web.address={address}"));
            command.arg("--global.checkNewVersion=false");
        }
    }
    let mut process = ForeignProcess::spawn(&mut command, &site.folder.path().join("gateway.log"));
    let is_ready = || Visitor::new(address, "").get("/_sluice/probe").body.contains("serial");
    let is_broken = !changes.is_empty();
    process.wait_until("its port", || {
        TcpStream::connect(address).is_ok() && (is_broken || is_ready())
    });
    Gateway { address, _process: process }
}

/// The codes of the problems that `sluice door check` finds.
fn problems(site: &Site, gateway: SocketAddr, more: &str) -> Vec<String> {
    let line =
        format!("door check drop --site http://{gateway} --protect /checkout --echo /echo {more}");
    let (exit, output) = site.node.run_command(&line);
    let findings = output["findings"].as_array().unwrap_or_else(|| panic!("{output}"));
    let problems = findings.iter().filter(|it| it["result"] == "problem");
    let codes: Vec<_> = problems.map(|it| it["code"].as_str().unwrap().to_owned()).collect();
    assert_eq!(exit, i32::from(!codes.is_empty()));
    println!("{output:#}");
    codes
}

fn sell_through(name: &str) {
    let site = Site::selling(5);
    let door = site.bare_door(&BEHIND_GATEWAY);
    let gateway = start(&site, &door, name, &[]);
    assert_eq!(problems(&site, gateway.address, ""), [""; 0]);

    let mut ada = Visitor::new(gateway.address, "");
    assert_eq!(ada.open("/checkout?a=%20b").header("location"), "/_sluice/wait#/checkout?a=%20b");
    let form = ada.send("POST /checkout", PAGE, "size=42");
    assert!(form.status == 403 && form.body.contains("Your form was not sent"), "{form:?}");
    let lie = "X-Forwarded-Uri: /about\r\nX-Forwarded-Method: GET\r\n";
    assert_eq!(ada.send("GET /checkout", lie, "").json()["error"], "not_admitted");
    assert!(!ada.send("GET /about", FORGED, "").body.contains("forged"));
    assert_eq!(ada.get("/about").seen_by_shop("sluice-ticket"), None);

    ada.join();
    ada.wait_for("admitted");
    let order = ada.send("POST /checkout", FORGED, "size=42");
    assert!(order.body.ends_with("size=42") && !order.body.contains("forged"), "{order:?}");
    assert_eq!(site.buy(&mut ada, "ada", "A-1"), "reserved");
    assert_websocket(&ada);
    let refusal = (0..30).map(|_| ada.get("/checkout")).find(|it| it.status != 200).unwrap();
    assert!(refusal.status == 429 && !refusal.header("retry-after").is_empty(), "{refusal:?}");
}

#[test]
#[ignore = "needs nginx"]
fn a_visitor_buys_through_nginx() {
    sell_through("nginx.conf");
}

#[test]
#[ignore = "needs caddy"]
fn a_visitor_buys_through_caddy() {
    sell_through("Caddyfile");
}

#[test]
#[ignore = "needs traefik"]
fn a_visitor_buys_through_traefik() {
    sell_through("traefik.yml");
}

/// APISIX has no package here. So this asks the door as the source of its plug-in `forward-auth`
/// does, and passes on only the headers that the shipped file names.
#[test]
fn the_door_answers_the_questions_of_apisix() {
    let site = Site::selling(1);
    let door = site.bare_door(&BEHIND_GATEWAY);
    let config: Value = shipped("apisix.json").parse().unwrap();
    let plugin = &config["routes"][1]["plugins"]["forward-auth"];
    let is_listed = |list: &str, name: &str| {
        plugin[list]
            .as_array()
            .unwrap()
            .iter()
            .any(|it| it.as_str().unwrap().eq_ignore_ascii_case(name))
    };
    // Some releases of the plug-in keep the visitor's header if the door sends none.
    let removed = &config["routes"][1]["plugins"]["proxy-rewrite"]["headers"]["remove"];
    let is_removed = |name| removed.as_array().unwrap().contains(name);
    assert!(plugin["upstream_headers"].as_array().unwrap().iter().all(is_removed));
    let path = plugin["uri"].as_str().unwrap().trim_start_matches("http://127.0.0.1:7280");
    assert!(is_listed("request_headers", "cookie") && is_listed("request_headers", "accept"));
    let ask = |visitor: &mut Visitor, method: &str, target: &str| {
        let headers = format!(
            "X-Forwarded-Proto: https\r\nX-Forwarded-Method: {method}\r\n\
             X-Forwarded-Host: shop.example\r\nX-Forwarded-Uri: {target}\r\n{PAGE}"
        );
        let reply = visitor.send(&format!("GET {path}"), &headers, "");
        let list = if reply.status < 300 { "upstream_headers" } else { "client_headers" };
        for (name, _) in reply.head.lines().filter_map(|line| line.split_once(':')) {
            assert!(is_listed(list, name) || ["date", "content-length"].contains(&name), "{name}");
        }
        reply
    };
    let mut ada = door.visitor("192.0.2.1");
    assert_eq!(
        ask(&mut ada, "GET", "/%63heckout?a").header("location"),
        "/_sluice/wait#/%63heckout?a"
    );
    assert_eq!(
        [("POST", "/checkout"), ("GET", "/")]
            .map(|(method, target)| ask(&mut ada, method, target).status),
        [403, 200]
    );
    let mut ada = door.admitted("192.0.2.1");
    assert_eq!(ask(&mut ada, "POST", "/checkout").header("sluice-ticket").len(), 150);
    assert!((0..30).any(|_| ask(&mut ada, "GET", "/checkout").status == 429));
}

#[test]
fn the_check_names_a_way_around_the_door() {
    let site = Site::selling(1);
    let door = site.bare_door(&["--upstream", &format!("http://{}", site.shop.address)]);
    let closed = format!("--origin http://{}", fixed_address());
    assert_eq!(problems(&site, door.address, &closed), [""; 0]);
    let open = format!("--origin http://{} --protect /cart", site.shop.address);
    assert_eq!(problems(&site, door.address, &open), ["protection", "way_around"]);
    let check = format!(
        "door check drop --site http://{} --protect /checkout/account --origin http://{}",
        door.address, site.shop.address
    );
    assert_eq!(site.node.outcome(&check).1, "problems", "the origin only asks for a login");
    assert_eq!(problems(&site, site.shop.address, ""), ["routes"]);
    assert_eq!(problems(&site, site.door(&[]).address, ""), ["address"]);
}

#[test]
#[ignore = "needs nginx"]
fn the_check_names_each_mistake_in_a_gateway() {
    let site = Site::selling(1);
    let door = site.bare_door(&["--trusted-proxy", "127.0.0.1"]);
    let cache = format!(
        "proxy_cache_path {}/cache keys_zone=all:1m; server {{",
        site.folder.path().display()
    );
    let cached = "location ^~ /_sluice/ { proxy_cache all; proxy_cache_valid 1h; \
        proxy_ignore_headers Cache-Control Set-Cookie;";
    let unguarded = "location ~ json$ { proxy_pass http://shop; } location / {";
    let mistakes: [(&[(&str, &str)], &str); 7] = [
        (
            &[("location ^~ /_sluice/ {", "location ^~ /_sluice/ { proxy_hide_header Set-Cookie;")],
            "cookies",
        ),
        (&[("\nserver {", &cache), ("location ^~ /_sluice/ {", cached)], "caching"),
        (&[("X-Forwarded-For $remote_addr", "X-Forwarded-For $http_x_forwarded_for")], "address"),
        (&[("X-Forwarded-Proto $scheme", "X-Forwarded-Proto https")], "scheme"),
        (&[("location / {", unguarded)], "protection"),
        (&[("internal;", "internal; proxy_set_header Cookie '';")], "admission"),
        (&[("proxy_set_header Sluice-Visitor $sluice_visitor;", "")], "forged_headers"),
    ];
    for (changes, code) in mistakes {
        let gateway = start(&site, &door, "nginx.conf", changes);
        assert_eq!(problems(&site, gateway.address, "")[..1], [code]);
    }
    let distrustful = site.bare_door(&["--trusted-proxy", "10.0.0.1"]);
    let gateway = start(&site, &distrustful, "nginx.conf", &[]);
    assert_eq!(problems(&site, gateway.address, "")[..2], ["address", "protection"]);
}
