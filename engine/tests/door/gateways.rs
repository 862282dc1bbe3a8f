//! The shipped configurations in real gateways, and `sluice door check` against broken ones.

use std::io::Write;
use std::net::SocketAddr;

use serde_json::Value;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::header_in;
use sluice_testkit::door::visitor::{PAGE, Visitor};
use sluice_testkit::fixed_address;

use crate::curl::Curl;
use crate::gateway_process::{Gateway, GatewayKind, shipped};
use crate::guarded_shop::GuardedShop;
use crate::proxying::{FORGED, assert_large_messages, assert_websocket, connect};

const STOREFRONT: &str = "https://www.shop.example";
const BEHIND_GATEWAY: [&str; 6] =
    ["--trusted-proxy", "127.0.0.1", "--visitor-rate", "1/h, burst 30", "--storefront", STOREFRONT];

fn start_nginx(site: &GuardedShop, door: &DoorProcess, changes: &[(&str, &str)]) -> Gateway {
    GatewayKind::Nginx.shipped().with(changes).start(&[door.address], site.shop.address)
}

/// The codes of the problems that `sluice door check` finds.
fn problems(site: &GuardedShop, gateway: SocketAddr, more: &str) -> Vec<String> {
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

fn sell_through(kind: GatewayKind) {
    let site = GuardedShop::selling(5);
    let door = site.bare_door(&BEHIND_GATEWAY);
    let gateway = kind.shipped().start(&[door.address], site.shop.address);
    assert_eq!(problems(&site, gateway.address, ""), [""; 0]);

    let mut ada = Visitor::new(gateway.address, "");
    assert_eq!(ada.open("/checkout?a=%20b").header("location"), "/_sluice/wait#/checkout?a=%20b");
    let form = ada.send("POST /checkout", PAGE, "size=42");
    assert!(form.status == 403 && form.body.contains("Please wait for your turn"), "{form:?}");
    let lie = "X-Forwarded-Uri: /about\r\nX-Forwarded-Method: GET\r\n";
    assert_eq!(ada.send("GET /checkout", lie, "").json()["error"], "not_admitted");
    assert!(!ada.send("GET /about", FORGED, "").body.contains("forged"));
    assert_eq!(ada.get("/about").seen_by_shop("sluice-tickets"), None);

    ada.join();
    ada.wait_for("admitted");
    let order = ada.send("POST /checkout", FORGED, "size=42");
    assert!(order.body.ends_with("size=42") && !order.body.contains("forged"), "{order:?}");
    assert_eq!(site.check_out(&mut ada, "ada", "A-1"), "reserved");
    assert_websocket(&ada);
    assert_large_messages(&mut ada);
    assert_preflights(&site, gateway.address);
    assert_no_forged_header_passes(&mut ada);
    let refusal = (0..30).map(|_| ada.get("/checkout")).find(|it| it.status != 200).unwrap();
    assert!(refusal.status == 429 && !refusal.header("retry-after").is_empty(), "{refusal:?}");
}

fn assert_preflights(site: &GuardedShop, gateway: SocketAddr) {
    let preflight = |path: &str, origin: &str, more: &[&str]| {
        let origin = format!("-HOrigin: {origin}");
        let own = ["-XOPTIONS", &origin, "-HAccess-Control-Request-Method: PUT"];
        Curl::http1(gateway).send(path, &[&own, more].concat())
    };
    let before = site.shop.heads().len();
    let reply = preflight("/checkout", STOREFRONT, &[]);
    let allowed = |what| header_in(&reply.head, &format!("access-control-allow-{what}"));
    assert_eq!(reply.status, 204);
    assert_eq!([allowed("origin"), allowed("methods")], [Some(STOREFRONT), Some("PUT")]);
    assert_eq!(preflight("/checkout", "https://other.example", &[]).status, 403);
    for framing in ["-HContent-Length: 7", "-HTransfer-Encoding: chunked"] {
        preflight("/checkout", STOREFRONT, &["-dsize=42", "-HContent-Type:", framing]);
    }
    assert_eq!(site.shop.heads().len(), before);
    assert!(preflight("/about", STOREFRONT, &[]).text().starts_with("OPTIONS /about "));
    let refusal = preflight("/checkout", STOREFRONT, &["-XPUT"]);
    assert_eq!(refusal.status, 403);
    assert_eq!(header_in(&refusal.head, "access-control-allow-origin"), Some(STOREFRONT));
}

fn assert_no_forged_header_passes(visitor: &mut Visitor) {
    let names = "Sluice-Room Sluice-Tickets X-Forwarded-Host X_Forwarded_Host X-Forwarded-Uri \
        X-Forwarded-Prefix X-Real-IP Forwarded X_Original_URL X-Rewrite-URL Sluice-Product";
    let forged = names.replace(' ', ": forged\r\n") + ": forged\r\n";
    let reply = visitor.send("GET /about", &forged, "");
    assert!(reply.status == 200 && !reply.body.contains("forged"), "{reply:?}");
}

#[test]
#[ignore = "needs nginx"]
fn a_visitor_buys_through_nginx() {
    sell_through(GatewayKind::Nginx);
}

/// As in HTTP/3, which Debian's nginx lacks, only the URL of this request has a host.
#[test]
#[ignore = "needs nginx"]
fn nginx_names_the_host_of_a_request_without_that_header() {
    let site = GuardedShop::selling(1);
    let door = site.bare_door(&BEHIND_GATEWAY);
    let gateway = start_nginx(&site, &door, &[]);
    for (path, wanted) in [("/about", "\nHost: shop.example"), ("/_sluice/state", "phase")] {
        let mut stream = connect(gateway.address);
        write!(stream.get_mut(), "GET http://shop.example{path} HTTP/1.0\r\n\r\n").unwrap();
        let answer = std::io::read_to_string(stream).unwrap();
        assert!(answer.contains(wanted), "{answer}");
    }
}

#[test]
#[ignore = "needs caddy"]
fn a_visitor_buys_through_caddy() {
    sell_through(GatewayKind::Caddy);
}

#[test]
#[ignore = "needs traefik"]
fn a_visitor_buys_through_traefik() {
    sell_through(GatewayKind::Traefik);
}

/// APISIX has no package here. So this asks the door as the source of its plug-in `forward-auth`
/// does, and passes on only the headers that the shipped file names.
#[test]
fn the_door_answers_the_questions_of_apisix() {
    let site = GuardedShop::selling(1);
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
    // APISIX decodes `$request_uri`, which both plug-ins would pass on.
    assert_eq!(plugin["extra_headers"]["X-Forwarded-Uri"], "$real_request_uri");
    let rewrite = &config["routes"][1]["plugins"]["proxy-rewrite"];
    assert_eq!(rewrite["use_real_request_uri_unsafe"], true);
    let path = plugin["uri"].as_str().unwrap().trim_start_matches("http://127.0.0.1:7280");
    assert!(is_listed("request_headers", "cookie") && is_listed("request_headers", "accept"));
    let ask = |visitor: &mut Visitor, method: &str, target: &str| {
        let headers = format!(
            "X-Forwarded-Proto: https\r\nX-Forwarded-Method: {method}\r\n\
             X-Forwarded-Host: shop.example\r\nX-Forwarded-Uri: {target}\r\n{PAGE}\
             Origin: {STOREFRONT}\r\nAccess-Control-Request-Method: PUT\r\n"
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
    let changed = &config["routes"][1]["plugins"]["response-rewrite"]["vars"][0][2];
    assert_eq!(*changed, ask(&mut ada, "OPTIONS", "/checkout").status);
    let mut ada = door.admitted("192.0.2.1");
    assert_eq!(
        ask(&mut ada, "POST", "/checkout").header("sluice-tickets").len(),
        "drop=".len() + 150
    );
    assert!((0..30).any(|_| ask(&mut ada, "GET", "/checkout").status == 429));
}

#[test]
fn the_check_names_a_way_around_the_door() {
    let site = GuardedShop::selling(1);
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
    let site = GuardedShop::selling(1);
    let door = site.bare_door(&["--trusted-proxy", "127.0.0.1"]);
    let cache =
        format!("proxy_cache_path {}/cache keys_zone=all:1m; server {{", site.dir.path().display());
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
        (&[("X-Forwarded-Proto $sluice_scheme", "X-Forwarded-Proto https")], "scheme"),
        (&[("location / {", unguarded)], "protection"),
        (&[("internal;", "internal; proxy_set_header Cookie '';")], "admission"),
        (&[("proxy_set_header Sluice-Visitor $sluice_visitor;", "")], "forged_headers"),
    ];
    for (changes, code) in mistakes {
        let gateway = start_nginx(&site, &door, changes);
        assert_eq!(problems(&site, gateway.address, "")[..1], [code]);
    }
    let distrustful = site.bare_door(&["--trusted-proxy", "10.0.0.1"]);
    let gateway = start_nginx(&site, &distrustful, &[]);
    assert_eq!(problems(&site, gateway.address, "")[..2], ["address", "protection"]);
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs Debian's Caddy"]
    fn a_visitor_buys_through_the_caddy_of_debian() {
        sell_through(GatewayKind::DebianCaddy);
    }
}
