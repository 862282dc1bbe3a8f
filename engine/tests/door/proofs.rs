//! What a join must prove: the work, a login, and a captcha.

use serde_json::json;
use sluice_door::{LoginClaims, SolvedPuzzle};
use sluice_testkit::door::visitor::Visitor;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;

pub const SECRET: &str = "0123456789abcdef0123456789abcdef";

pub fn log_in(visitor: &mut Visitor, account: &str, tier: u8, secret: &str) {
    let claims = LoginClaims { account: account.to_owned(), tier, expires_seconds: 1 << 40 };
    visitor.cookies.insert("sluice_login".to_owned(), claims.sign("drop", secret));
}

#[test]
fn one_proof_buys_one_id() {
    let site = GuardedShop::undated(5);
    let door = site.door(&[]);
    let solved = door.visitor("192.0.2.1").solve();
    let mut copies = [(); 4].map(|()| door.visitor("192.0.2.1"));
    let statuses = copies.each_mut().map(|copy| copy.call("join", &json!(solved)).status);
    assert_eq!(statuses, [200, 200, 200, 403]);
    site.ok("drop start drop --yes");
    let [first, second, ..] = &mut copies;
    first.wait_for("admitted");
    second.wait_for("admitted");
    assert_eq!(site.check_out(first, "ada", "A-1"), "reserved");
    assert_eq!(site.check_out(second, "bo", "B-1"), "bad_ticket");
}

#[test]
fn the_replays_of_a_proof_leave_the_joins_of_the_address_to_others() {
    let site = GuardedShop::undated(5);
    let door = site.door(&["--join-rate", "1/h, burst 5"]);
    let mut script = door.visitor("192.0.2.1");
    let solved = json!(script.solve());
    (0..10).for_each(|_| _ = script.call("join", &solved));
    assert_eq!(door.visitor("192.0.2.1").join()["state"], "waiting");
}

#[test]
fn a_person_behind_a_banned_address_can_log_in() {
    let site = GuardedShop::selling(1);
    let secret = site.write("login.secret", SECRET);
    let login = ["--login-secret-file", secret.to_str().unwrap(), "--login-page", "/login?a=1"];
    let door = site.door(&[&login[..], &["--address-rate", "1/h"]].concat());
    let mut visitor = door.visitor("192.0.2.1");
    wait_until("the ban", || visitor.get("/").body.contains("address_banned"));
    assert_eq!(visitor.get("/login?a=1&next=/").status, 200);
}

#[test]
fn a_wrong_answer_and_a_form_of_another_site_get_no_place() {
    let site = GuardedShop::selling(1);
    let door = site.door(&[]);
    let mut visitor = door.visitor("192.0.2.1");
    // The solver returns the lowest answer.
    let solved = std::iter::repeat_with(|| visitor.solve()).find(|it| it.answer > 0).unwrap();
    let wrong = SolvedPuzzle { answer: solved.answer - 1, ..solved.clone() };
    assert_eq!(visitor.call("join", &json!(wrong)).json()["error"], "wrong_answer");
    let form = visitor.send(
        "POST /_sluice/join",
        "Content-Type: text/plain\r\n",
        &json!(solved).to_string(),
    );
    assert_eq!((form.status, visitor.call("join", &json!([7])).status), (400, 400));
    assert_eq!(site.ok("room show drop")["late_joins"], 0);
}

#[test]
fn a_login_gives_an_account_one_position_and_its_tier() {
    let site = GuardedShop::undated_with(1, "products.SHOE.tiers.2.set_aside = 1");
    let secret = site.write("login.secret", format!("\u{feff}{SECRET}\r\n"));
    let door =
        site.door(&["--login-secret-file", secret.to_str().unwrap(), "--login-page", "/login"]);
    let mut visitors = [(); 3].map(|()| door.visitor("192.0.2.1"));
    let [phone, laptop, other] = &mut visitors;
    assert_eq!(phone.me()["login_page"], "/login");
    log_in(phone, "张 三", 2, "a guess");
    assert!(phone.me()["token_error"].as_str().unwrap().contains("not signed"));

    log_in(phone, "张 三", 2, SECRET);
    log_in(laptop, "张 三", 2, SECRET);
    log_in(other, "bo", 0, SECRET);
    let solved_by_phone = json!(phone.solve());
    assert_eq!(other.call("join", &solved_by_phone).status, 403);
    visitors.iter_mut().for_each(|visitor| _ = visitor.join());
    site.ok("drop start drop --yes");
    let [phone, laptop, other] = &mut visitors;
    phone.wait_for("admitted");
    laptop.wait_for("admitted");
    assert_eq!(other.me()["state"], "waiting", "the unit is set aside");
    let [first, second] = [&mut *phone, laptop].map(|it| it.get("/checkout"));
    assert_eq!(first.seen_by_shop("sluice-visitor"), Some("%E5%BC%A0%20%E4%B8%89"));
    assert_eq!(first.seen_by_shop("sluice-turn"), second.seen_by_shop("sluice-turn"));
    assert_eq!(
        site.check_out(phone, "a-friend", "A-1"),
        "bad_ticket",
        "it is the ticket of the login"
    );
}

#[test]
fn each_captcha_service_is_asked_at_its_own_path() {
    let site = GuardedShop::selling(1);
    let service_url = format!("http://{}", site.shop.address);
    for (service, path, secret, statuses) in [
        ("turnstile", "/turnstile/v0/siteverify", "s3cret", [403, 403, 200]),
        ("hcaptcha", "/siteverify", "s3cret", [403, 403, 200]),
        ("recaptcha", "/recaptcha/api/siteverify", "s3cret", [403, 403, 200]),
        // This is no fault of the visitor.
        ("hcaptcha", "/siteverify", "mistyped", [403, 503, 503]),
    ] {
        let file = site.write("captcha.secret", secret);
        let door = site.door(&[
            "--captcha",
            service,
            "--captcha-site-key",
            "public",
            "--captcha-url",
            &service_url,
            "--captcha-secret-file",
            file.to_str().unwrap(),
        ]);
        let mut visitor = door.visitor("192.0.2.1");
        assert_eq!(visitor.me()["captcha"]["site_key"], "public");
        let join = |token: Option<&str>| {
            let solved = SolvedPuzzle { captcha: token.map(str::to_owned), ..visitor.solve() };
            visitor.call("join", &json!(solved)).status
        };
        assert_eq!([None, Some("bot&response=person"), Some("person")].map(join), statuses);
        assert!(site.shop.heads().last().unwrap().starts_with(&format!("POST {path} ")));
    }
}
