//! The room pauses while the shop is down, and only then.

use std::io::{BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use sluice_testkit::door::DoorProcess;
use sluice_testkit::door::shop::{header_in, is_probe, read_head};
use sluice_testkit::{fixed_address, wait_until};

use crate::guarded_shop::GuardedShop;

/// A shop in which one page fails.
struct FailingShop {
    url: String,
    failing: Mutex<&'static str>,
    probes: AtomicUsize,
}

impl FailingShop {
    fn start(address: SocketAddr, failing: &'static str) -> Arc<Self> {
        let listener = TcpListener::bind(address).unwrap();
        let url = format!("http://{address}");
        let shop = Arc::new(Self { url, failing: failing.into(), probes: 0.into() });
        let own = Arc::clone(&shop);
        thread::spawn(move || {
            for mut socket in listener.incoming().flatten() {
                let Ok(head) = read_head(&mut BufReader::new(&socket)) else { continue };
                let fails = head.split(' ').nth(1) == Some(*own.failing.lock().unwrap());
                _ = write!(socket, "HTTP/1.0 {} X\r\n\r\n", if fails { 503 } else { 200 });
                own.probes.fetch_add(is_probe(&head).into(), Ordering::Relaxed);
            }
        });
        shop
    }

    fn fail(&self, path: &'static str) {
        *self.failing.lock().unwrap() = path;
    }

    fn wait_for_probes(&self, count: usize, mut meanwhile: impl FnMut()) {
        let goal = self.probes.load(Ordering::Relaxed) + count;
        wait_until("the probes", || {
            meanwhile();
            self.probes.load(Ordering::Relaxed) >= goal
        });
    }
}

fn shows_outage(door: &DoorProcess) -> bool {
    door.visitor("").get("/_sluice/state").json()["shop_down"] == true
}

#[test]
fn nobody_is_admitted_until_the_shop_is_back() {
    let site = GuardedShop::selling(1);
    let address = fixed_address();
    let door = site.bare_door(&["--upstream", &format!("http://{address}")]);
    wait_until("the outage", || shows_outage(&door));
    door.wait_for_phase("paused");
    door.wait_for_metric("sluice_door_shop_down 1");
    let mut ada = door.visitor("");
    ada.join();
    assert_ne!(ada.me()["state"], "admitted");
    assert_eq!(ada.get("/_sluice/health").status, 200, "it must still serve the waiting page");
    FailingShop::start(address, "");
    ada.wait_for("admitted");
    assert_eq!(ada.get("/checkout").status, 200);
}

#[test]
fn only_errors_of_a_home_page_that_has_worked_pause_the_room() {
    let site = GuardedShop::selling(1);
    let shop = FailingShop::start(fixed_address(), "/");
    let door = site.bare_door(&["--upstream", &shop.url]);
    shop.wait_for_probes(4, || assert_eq!(door.visitor("").get("/").status, 503));
    door.wait_for_metric("sluice_door_shop_down 0");
    door.admitted("");
    shop.fail("/search");
    shop.wait_for_probes(2, || assert_eq!(door.visitor("").get("/search").status, 503));
    assert!(!shows_outage(&door));
    shop.fail("/");
    wait_until("the outage", || shows_outage(&door));
}

/// Like Django, it refuses another host before it touches its database.
fn start_shop_of_one_host(status: Arc<AtomicUsize>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            let Ok(head) = read_head(&mut BufReader::new(&socket)) else { continue };
            let is_own = header_in(&head, "host") == Some("shop.example");
            let status = if is_own { status.load(Ordering::Relaxed) } else { 400 };
            _ = write!(socket, "HTTP/1.0 {status} X\r\n\r\n");
        }
    });
    port
}

#[test]
fn a_probe_has_the_host_of_the_site_and_a_useless_one_is_reported() {
    for host in ["127.0.0.1", "localhost"] {
        let site = GuardedShop::selling(1);
        let status = Arc::new(AtomicUsize::new(200));
        let url = format!("http://{host}:{}/", start_shop_of_one_host(Arc::clone(&status)));
        let flags = ["--shop-health", &url];
        let idle = site.door_with_rules("[otherwise]\naccess = 'open'", &flags);
        site.wait_for_log("answers with 400, as a broken shop can too");
        drop(idle);
        let rules = "hosts = ['shop.example']\n[otherwise]\nroom = 'drop'";
        let door = site.door_with_rules(rules, &flags);
        site.wait_for_log("the status is 200");
        status.store(500, Ordering::Relaxed);
        wait_until("the outage", || shows_outage(&door));
    }
}

#[test]
fn a_bad_address_for_the_probe_is_refused() {
    let site = GuardedShop::without_drop();
    for value in ["health", "ftp://127.0.0.1/", "http://a:b@127.0.0.1/", "*", "", "/health"] {
        let flags = ["--trusted-proxy", "127.0.0.1", "--shop-health", value];
        let output = site.door_command(&flags).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!output.status.success() && text.contains("a whole URL"), "{value}: {text}");
    }
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "waits until the word of a door runs out"]
    fn a_door_with_a_broken_link_pauses_the_room_only_when_it_is_alone() {
        let site = GuardedShop::selling(1);
        let good = site.door(&[]);
        let cut_off = site.bare_door(&["--upstream", &format!("http://{}", fixed_address())]);
        let health = || cut_off.visitor("").get("/_sluice/health");
        wait_until("its health check", || health().body.contains("cannot reach the shop"));
        assert_eq!(good.admitted("192.0.2.1").get("/checkout").status, 200);
        drop(good);
        wait_until("the outage", || shows_outage(&cut_off) && health().status == 200);
    }

    #[test]
    #[ignore = "waits until a lease runs out"]
    fn a_chosen_address_counts_at_once_and_the_pause_ends_without_its_door() {
        let site = GuardedShop::selling(1);
        let shop = FailingShop::start(fixed_address(), "/health?deep");
        let other = site.door(&["--shop-health", "off"]);
        let url = format!("{}/health?deep", shop.url);
        for flags in [
            ["--trusted-proxy", "127.0.0.1", "--shop-health", &url],
            ["--upstream", &shop.url, "--shop-health", "/health?deep"],
        ] {
            let door = site.bare_door(&flags);
            wait_until("the outage", || shows_outage(&other));
            drop(door);
            wait_until("its end", || !shows_outage(&other));
        }
    }

    #[test]
    #[ignore = "waits until three probes have timed out"]
    fn a_shop_that_hangs_is_down() {
        let site = GuardedShop::selling(1);
        let shop = FailingShop::start(fixed_address(), "");
        let door = site.bare_door(&["--upstream", &shop.url]);
        shop.wait_for_probes(1, || ());
        let hanging = shop.failing.lock().unwrap();
        wait_until("the outage", || shows_outage(&door));
        drop(hanging);
        door.admitted("");
    }
}
