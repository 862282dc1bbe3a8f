//! Requests from another origin, and other requests that pass a protected path without a badge.

use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;
use crate::ruled_doors::OTHERWISE_OPEN;

const STOREFRONT: &str = "https://www.shop.example";
const ALLOWED: &str = "access-control-allow-origin";

/// With each of these, a shop could find a session or another method.
const ORDERING_HEADERS: [&str; 5] = [
    "Cookie: session=1\r\n",
    "Authorization: Bearer 1\r\n",
    "Content-Type: application/json\r\n",
    "X-HTTP-Method-Override: POST\r\n",
    "X_HTTP_Method_Override: POST\r\n",
];
const ORDERING_QUERIES: [&str; 3] = ["_method=POST", "a=1&%5Fmethod=POST", ".method=POST"];

fn preflight_of(origin: &str) -> String {
    format!("Origin: {origin}\r\nAccess-Control-Request-Method: POST\r\n")
}

#[test]
fn a_preflight_passes_but_brings_no_order_and_gets_no_page() {
    let site = GuardedShop::selling(1);
    let rules = "[[rule]]\npath = '/api'\nroom = 'drop'\n[[rule]]\nquery = 'buy'\nroom = 'drop'\n";
    let door = site.door_with_rules(&format!("{rules}{OTHERWISE_OPEN}"), &[]);
    let mut browser = door.visitor("192.0.2.1").without_cookies();
    let preflight = preflight_of(STOREFRONT);
    let reply = browser.send("OPTIONS /api?language=en", &preflight, "");
    assert_eq!((reply.status, reply.body.as_str()), (200, ""));

    assert_eq!(browser.send("OPTIONS /api", &preflight, "size=42").status, 403);
    assert_eq!(browser.send("OPTIONS /api", "", "").status, 403);
    assert_eq!(browser.send("GET /api", &preflight, "").status, 403);
    assert_eq!(browser.send("OPTIONS /?buy=7", &preflight, "").status, 403);
    for header in ORDERING_HEADERS {
        let reply = browser.send("OPTIONS /api", &format!("{preflight}{header}"), "");
        assert_eq!(reply.status, 403, "{header}");
    }
    for query in ORDERING_QUERIES {
        assert_eq!(browser.send(&format!("OPTIONS /api?{query}"), &preflight, "").status, 403);
    }
    assert_eq!(site.shop.heads().len(), 1);
}

#[test]
fn preflights_keep_the_limits_and_a_neighbours_flood_stops_no_buyer() {
    let site = GuardedShop::selling(1);
    let rate = "1/h, burst 5";
    let door =
        site.door(&["--storefront", STOREFRONT, "--address-rate", rate, "--join-rate", rate]);
    let mut buyer = door.admitted("192.0.2.1");
    let mut browser = door.visitor("192.0.2.1").without_cookies();
    for _ in 0..30 {
        let reply = browser.send("OPTIONS /checkout", &preflight_of(STOREFRONT), "");
        assert!(reply.status == 200 || reply.status == 204 && reply.header(ALLOWED) == STOREFRONT);
    }
    assert_eq!(site.shop.heads().len(), 10);
    assert_eq!(buyer.send("POST /checkout", "", "").status, 200);
    let stranger = preflight_of("https://other.example");
    assert_eq!(browser.send("OPTIONS /checkout", &stranger, "").status, 429);
    let refusal = browser.send("POST /checkout", &format!("Origin: {STOREFRONT}\r\n"), "");
    assert_eq!((refusal.status, refusal.header(ALLOWED)), (429, STOREFRONT));
    assert_eq!(refusal.json()["page"], "/_sluice/wait#/checkout");
}

#[test]
fn only_a_named_storefront_reads_the_answers_of_the_door() {
    let site = GuardedShop::selling(1);
    let door = site.door(&["--storefront", "HTTPS://WWW.Shop.example:443/"]);
    let mut browser = door.visitor("192.0.2.1").without_cookies();
    for origin in [STOREFRONT, "http://www.shop.example", "https://www.shop.example.test", "null"] {
        let headers = format!("{}Content-Type: application/json\r\n", preflight_of(origin));
        for request in ["POST /checkout", "POST /_sluice/me", "OPTIONS /_sluice/me"] {
            let expected = if origin == STOREFRONT { origin } else { "" };
            assert_eq!(browser.send(request, &headers, "").header(ALLOWED), expected, "{request}");
        }
        assert_eq!(browser.send("GET /_sluice/state", &headers, "").header(ALLOWED), "*");
        assert_eq!(browser.send("GET /about", &headers, "").header(ALLOWED), "");
    }
    for wrong in ["*", "shop.example", "https://*.shop.example", "https://a/b", "http://a:70000"] {
        let output = site.door_command(&["--storefront", wrong]).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains("expected one origin"), "{wrong}: {said}");
    }
}

#[test]
fn a_storefront_can_read_that_the_shop_is_down() {
    let site = GuardedShop::selling(1);
    let closed = format!("http://{}", sluice_testkit::fixed_address());
    let door = site.bare_door(&["--upstream", &closed, "--storefront", STOREFRONT]);
    let mut browser = door.visitor("").without_cookies();
    for (request, status) in [("OPTIONS /checkout", 204), ("POST /about", 502)] {
        let reply = browser.send(request, &preflight_of(STOREFRONT), "");
        assert_eq!((reply.status, reply.header(ALLOWED)), (status, STOREFRONT));
    }
}

#[test]
fn a_reader_brings_no_session_and_no_other_method() {
    let site = GuardedShop::without_drop();
    site.ok("door capacity drop --visitors 10 --rate 10/s");
    let door = site.door(&[]);
    let mut reader = door.visitor("192.0.2.1").without_cookies();
    wait_until("a page", || reader.get("/checkout?sluice_cookies=no").status == 200);
    for header in ORDERING_HEADERS {
        reader.send("GET /checkout?sluice_cookies=no", header, "");
    }
    for query in ORDERING_QUERIES {
        reader.get(&format!("/checkout?{query}&sluice_cookies=no"));
    }
    assert_eq!(site.shop.heads()[1..], [""; 0]);
}

#[test]
fn the_spellings_of_wordpress_wait_and_an_open_path_in_gbk_passes() {
    let site = GuardedShop::selling(1);
    let door = site.ready_door(&["--drop", "drop", "--protect", "/checkout"]);
    let mut visitor = door.visitor("192.0.2.1");
    visitor.assert_sent_to("drop", "/checkout-/ /-checkout/ /check~out/ /index.php/-checkout");
    visitor.assert_sent_to("shop", "/goods/%C1%AC%D2%C2%C8%B9 /checkout-help");
}
