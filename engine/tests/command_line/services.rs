//! Real doors and backups report their health, and each place shows the same sentence.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;
use sluice_client::Utc;
use sluice_launcher::free_address;
use sluice_server::http_client;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::drop_status::{apply, expect_status, only};
use crate::shop::TestShop;

const ROOM: &str = "waiting_room.rate = '5/s'\nproducts.A.stock = 5";

/// `DIR` in the line stands for the folder of the shop.
pub fn start(shop: &TestShop, line: &str) -> CommandProcess {
    let line = line.replace("DIR", shop.dir.path().to_str().unwrap());
    let words: Vec<_> = line.split(' ').chain(["--server", &shop.node.url]).collect();
    CommandProcess::start(&words, &shop.path("programs.log"))
}

/// Waits until the services have these states, each with the codes of its findings, sorted.
/// Each problem must be in the status, in the metrics, and in the check of the drop `shoes`.
pub fn expect_services(shop: &TestShop, expected: &[&str]) {
    let mut status = Value::Null;
    run(until(&expected.join(", "), async || {
        status = serde_json::from_slice(&shop.shell("sluice status --json").stdout).unwrap();
        let mut found: Vec<_> = list(&status["services"]).map(summary).collect();
        found.sort();
        println!("{found:?}");
        found == expected
    }));
    let findings = list(&status["services"]).flat_map(|service| list(&service["findings"]));
    for problem in findings.filter(|finding| finding["is_problem"] == true) {
        let message = problem["message"].as_str().unwrap();
        assert!(list(&status["problems"]).any(|it| it == message), "{status}");
        assert_eq!(shop.shell("sluice status").status.code(), Some(1));
        let ops = shop.node.ops.trim_start_matches("http://");
        let (_, metrics) = http_client::get(ops, "/metrics", Duration::from_mins(1)).unwrap();
        assert!(metrics.contains(&format!("message=\"{message}\"}} ")), "{metrics}");
        let of_drop = shop.shell("sluice status --json --drop shoes --deadline 2s").stdout;
        assert!(String::from_utf8(of_drop).unwrap().contains(message), "{message}");
    }
}

/// Writes `NAME.pem`, with a key and a certificate that lasts this many days.
pub fn write_certificate(shop: &TestShop, name: &str, days: u64) {
    write_aged_certificate(shop, name, "shop.example", [365, days]);
}

/// The certificate has had the first number of days, and has the second left.
fn write_aged_certificate(shop: &TestShop, name: &str, issuer: &str, days: [u64; 2]) {
    let mut terms = rcgen::CertificateParams::new(["shop.example".to_owned()]).unwrap();
    let now = rcgen::date_time_ymd(1970, 1, 1) + UNIX_EPOCH.elapsed().unwrap();
    let [age, left] = days.map(|days| Duration::from_hours(24 * days));
    (terms.not_before, terms.not_after) = (now - age, now + left);
    terms.distinguished_name.push(rcgen::DnType::CommonName, issuer);
    let key = rcgen::KeyPair::generate().unwrap();
    shop.write(
        &format!("{name}.pem"),
        terms.self_signed(&key).unwrap().pem() + &key.serialize_pem(),
    );
}

/// Starts a door with the certificate of this name, in front of a shop that works.
pub fn start_door(shop: &TestShop, name: &str) -> CommandProcess {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let upstream = listener.local_addr().unwrap();
    serve_shop(listener);
    let tls = format!("--tls-certificate DIR/{name}.pem --tls-key DIR/{name}.pem");
    let flags = format!("--listen 127.0.0.1:0 --protect /a --upstream http://{upstream} {tls}");
    start(shop, &format!("door --drop shoes {flags}"))
}

fn serve_shop(listener: TcpListener) {
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let _ = stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n");
        }
    });
}

fn list(json: &Value) -> impl Iterator<Item = &Value> {
    json.as_array().into_iter().flatten()
}

fn summary(service: &Value) -> String {
    let codes = list(&service["findings"]).map(|finding| &finding["code"]);
    let words = [&service["state"]].into_iter().chain(codes);
    words.map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

#[test]
fn long_before_the_drop_a_door_names_its_shop_and_its_rules() {
    let shop = TestShop::start();
    apply(&shop, "shoes", ROOM);
    shop.write("rules.toml", "[[rule]]\npath = '/a'\nturn = 'shoes'\n[otherwise]\naccess = 'open'");
    let [listen, upstream] = [(); 2].map(|()| free_address().unwrap());
    let line =
        format!("door --rules DIR/rules.toml --listen {listen} --upstream http://{upstream}");
    let mut door = start(&shop, &line);
    expect_services(&shop, &["running shop_fails"]);
    serve_shop(TcpListener::bind(upstream).unwrap());
    shop.write("rules.toml", "[[rule");
    expect_services(&shop, &["running rules_invalid"]);
    door.stop();
    door.restart();
    expect_services(&shop, &["failed service_failed"]);
}

#[test]
fn one_door_of_three_with_an_expired_certificate_is_named_until_it_is_stopped() {
    let shop = TestShop::start();
    apply(&shop, "shoes", ROOM);
    write_certificate(&shop, "old", 0);
    write_certificate(&shop, "new", 90);
    let mut doors = ["old", "new", "new"].map(|name| start_door(&shop, name));
    expect_services(&shop, &["running", "running", "running certificate_expired"]);
    let text = expect_status(&shop, &only("door", "shoes"), 1, &["certificate_expired"]);
    assert!(!text.contains("doors serve"), "{text}");
    doors[0].stop();
    let text = expect_status(&shop, &only("door", "shoes"), 0, &[]);
    assert!(text.contains("was stopped.") && text.contains("before the drop ends"), "{text}");
}

#[test]
fn a_certificate_that_is_due_stops_only_a_drop_that_outlasts_it() {
    let shop = TestShop::start();
    write_certificate(&shop, "due", 2);
    apply(&shop, "shoes", ROOM);
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let [opens, closes] = [1, 24].map(|hours| Utc(now_ms / 1000 * 1000 + hours * 3_600_000));
    let times = format!("opens = '{opens}'\ncloses = '{closes}'");
    shop.apply(&format!("drop = 'short'\n{times}\nproducts.B.stock = 5"));
    let _door = start_door(&shop, "due");
    expect_status(&shop, &only("door", "shoes"), 1, &["certificate_expires"]);
    assert!(expect_status(&shop, &only("door", "short"), 0, &[]).contains("expires soon"));
}

#[test]
fn a_certificate_of_prepare_is_a_hint_and_a_short_one_is_due_only_after_certbot() {
    let shop = TestShop::start();
    apply(&shop, "shoes", ROOM);
    write_aged_certificate(&shop, "prepared", "Sluice authority 0123456789abcdef", [1, 700]);
    write_aged_certificate(&shop, "short", "R13", [27, 18]);
    write_aged_certificate(&shop, "missed", "R13", [35, 10]);
    let _doors = ["prepared", "short", "missed"].map(|name| start_door(&shop, name));
    expect_services(
        &shop,
        &["running", "running certificate_expires", "running certificate_private"],
    );
}

#[test]
fn a_stopped_backup_is_named_until_an_operator_forgets_it() {
    let shop = TestShop::start();
    shop.run("mkdir backups");
    let mut backup = start(&shop, &format!("backup DIR/backups --follow --ops {}", shop.node.ops));
    expect_services(&shop, &["running"]);
    assert_eq!(shop.expect("sluice status --forget backup", 0, "forgotten")["services"], 0);
    backup.stop();
    expect_services(&shop, &["stopped service_stopped"]);
    assert_eq!(shop.expect("sluice status --forget backup", 0, "forgotten")["services"], 1);
    expect_services(&shop, &[]);
}
