//! What the shipped configurations do with several doors, a load balancer and hosts.

use std::thread;
use std::time::Duration;

use rustix::process::Signal;
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::{fixed_address, wait_until};

use crate::gateway_process::GatewayKind;
use crate::guarded_shop::GuardedShop;

const TRUST: [&str; 2] = ["--trusted-proxy", "127.0.0.1"];

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs the gateways"]
    fn another_door_answers_for_one_that_is_stopped_or_has_no_keys() {
        let site = GuardedShop::selling(1);
        let ready = site.bare_door(&TRUST);
        let away = fixed_address().to_string();
        let keyless = site.bare_door(&[TRUST, ["--server", &away]].concat());
        let buyer = ready.admitted("");
        for kind in GatewayKind::ALL {
            let doors = [keyless.address, fixed_address(), ready.address];
            let gateway = kind.shipped().start(&doors, site.shop.address);
            let mut ada = buyer.at(gateway.address);
            let mut orders = || {
                let reply = ada.send("POST /checkout", "", "size=42");
                reply.body.ends_with("size=42") && reply.seen_by_shop("sluice-tickets").is_some()
            };
            // The others need their first health check.
            assert!(kind != GatewayKind::Nginx || (0..6).all(|_| orders()));
            wait_until(&format!("orders through {kind:?}"), || (0..20).all(|_| orders()));
            assert_eq!(Visitor::new(gateway.address, "").get("/checkout").status, 403, "{kind:?}");

            let gateway = kind.shipped().start(&[keyless.address; 2], site.shop.address);
            for _ in 0..3 {
                let statuses =
                    ["/checkout", "/about"].map(|path| buyer.at(gateway.address).get(path).status);
                assert_eq!(statuses, [503, 200], "{kind:?}");
            }
        }
    }

    #[test]
    #[ignore = "needs the gateways"]
    fn another_door_answers_for_one_that_is_frozen() {
        let site = GuardedShop::selling(1);
        let [frozen, ready] = [(); 2].map(|()| site.bare_door(&TRUST));
        let buyer = ready.admitted("");
        let signal = |signal| frozen.child.signal(signal);
        for kind in [GatewayKind::Nginx, GatewayKind::Caddy, GatewayKind::DebianCaddy] {
            let gateway = kind.shipped().start(&[frozen.address, ready.address], site.shop.address);
            signal(Signal::STOP);
            let order = |_| {
                let mut ada = buyer.at(gateway.address);
                thread::sleep(Duration::from_millis(200));
                thread::spawn(move || {
                    assert!(ada.send("POST /checkout", "", "size=42").body.ends_with("size=42"));
                    assert_eq!(ada.get("/_sluice/state").status, 200);
                })
            };
            let orders: Vec<_> = (0..20).map(order).collect();
            let waiting = || orders.iter().filter(|order| !order.is_finished()).count();
            // If the doors took turns, half would wait until the first of them is through.
            let stuck = orders[..5].iter().find(|order| !order.is_finished());
            wait_until("most orders", || waiting() <= 5);
            assert!(stuck.is_none_or(|order| !order.is_finished()), "{kind:?}");
            for order in orders {
                assert!(order.join().is_ok(), "{kind:?}");
            }
            signal(Signal::CONT);
        }
    }

    #[test]
    #[ignore = "needs the gateways"]
    fn a_load_balancer_can_name_only_the_scheme_and_the_address() {
        let site = GuardedShop::selling(1);
        let door = site.bare_door(&[TRUST, ["--address-rate", "1/h, burst 5"]].concat());
        let headers = "X-Forwarded-Proto: https\r\nX-Forwarded-Host: forged\r\n\
            X-Forwarded-Uri: /forged\r\n";
        for (nth, kind) in GatewayKind::ALL.into_iter().enumerate() {
            let config = kind.shipped().behind_balancer();
            let gateway = config.start(&[door.address; 2], site.shop.address);
            let mut ada = Visitor::new(gateway.address, &format!("192.0.2.{nth}"));
            let probe = ada.send("GET /_sluice/probe", headers, "");
            assert!(probe.header("set-cookie").contains("Secure"), "{kind:?}");
            assert_eq!(probe.json()["address"], ada.address, "{kind:?}");
            let page = ada.send("GET /about", headers, "");
            assert_eq!(page.seen_by_shop("x-forwarded-proto"), Some("https"), "{kind:?}");
            assert!(!page.body.contains("forged"), "{page:?}");
            assert_eq!(ada.send("GET /checkout", headers, "").status, 403, "{kind:?}");
            assert!((0..5).any(|_| ada.get("/about").status == 429), "{kind:?}");
            assert_eq!(Visitor::new(gateway.address, "198.51.100.1").get("/about").status, 200);
        }
    }

    #[test]
    #[ignore = "needs the gateways"]
    fn a_rule_sees_the_host_that_the_shop_gets() {
        let site = GuardedShop::selling(1);
        let rules = "hosts = ['blog.example', 'shop.example']\n\
            [[rule]]\nhost = 'blog.example'\naccess = 'open'\n[otherwise]\nroom = 'drop'";
        let door = site.door_with_rules(rules, &[]);
        let buyer = door.admitted("");
        let lie = "X-Forwarded-Host: blog.example\r\n";
        for kind in GatewayKind::ALL {
            let config = kind.shipped().behind_balancer();
            let gateway = config.start(&[door.address], site.shop.address);
            let reply = Visitor::new(gateway.address, "").send("GET /", lie, "");
            assert_eq!(reply.status, 403, "{kind:?}");
            let mut reader = Visitor { host: "blog.example", ..Visitor::new(gateway.address, "") };
            assert_eq!(reader.get("/").seen_by_shop("sluice-room"), None);
            let page = buyer.at(gateway.address).get("/");
            assert_eq!(page.seen_by_shop("sluice-room"), Some("drop"), "{kind:?}");
        }
        let careless = [("proxy_set_header X-Forwarded-Host $sluice_host;", "")];
        let config = GatewayKind::Nginx.shipped().with(&careless);
        let gateway = config.start(&[door.address], site.shop.address);
        assert_eq!(Visitor::new(gateway.address, "").send("GET /", lie, "").status, 403);
    }
}
