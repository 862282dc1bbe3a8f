//! Twins: WordPress must give the same answers directly, through a door and behind each gateway.
//!
//! - `server` runs Debian's WordPress, and `ways` the doors and gateways that lead to it
//! - `requests` and `spellings` are what the tests send
//! - `comparison` has the table of the allowed differences

mod comparison;
mod requests;
pub mod server;
mod spellings;
mod ways;

mod thorough {
    use sluice_testkit::command::sluice_command;
    use sluice_testkit::door::DoorProcess;

    use super::requests::{CHECKOUT, OPEN};
    use super::server::WordPress;
    use super::spellings::spellings;
    use super::ways::WaysToShop;
    use crate::curl::Curl;
    use crate::guarded_shop::GuardedShop;

    #[test]
    #[ignore = "needs WordPress and the gateways"]
    fn an_admitted_buyer_gets_the_same_answers() {
        let ways = WaysToShop::start();
        ways.assert_agreement(&[OPEN, CHECKOUT].concat(), &ways.door.admitted("").cookies);
    }

    #[test]
    #[ignore = "needs WordPress and the gateways"]
    fn open_paths_give_the_same_answers() {
        WaysToShop::start().assert_agreement(OPEN, &[].into());
    }

    #[test]
    #[ignore = "needs WordPress and the gateways"]
    fn with_the_room_off_everybody_gets_the_same_answers() {
        let ways = WaysToShop::start();
        ways.switch_room_off();
        ways.assert_agreement(&[OPEN, CHECKOUT].concat(), &[].into());
    }

    #[test]
    #[ignore = "needs WordPress and the gateways"]
    fn no_spelling_of_the_checkout_passes_without_a_badge() {
        WaysToShop::start().assert_protection(&spellings());
    }

    /// `--protect` sees only the path, so the guide advises such rules.
    #[test]
    #[ignore = "needs WordPress"]
    fn no_parameter_turns_a_page_that_a_rule_opens_into_the_checkout() {
        let shop = WordPress::start();
        let site = GuardedShop::selling(1);
        let rules = "[[rule]]
            exact_path = '/'
            path = '/contact'
            method = 'GET'
            parameters = ['page', 'utm_*']
            access = 'open'
            [otherwise]
            room = 'drop'";
        let mut command = sluice_command();
        command.args(["door", "--json", "--listen=127.0.0.1:0", "--metrics-listen=127.0.0.1:0"]);
        command.args(["--server", &site.node.url, &format!("--upstream=http://{}", shop.address)]);
        let door = DoorProcess::start(command.arg("--rules").arg(site.write("rules.toml", rules)));
        door.wait_for_phase("admitting");
        let [direct, guarded] = [shop.address, door.address].map(Curl::http1);
        assert_eq!(guarded.send("/contact/?utm_source=a", &[]).status, 200);
        for (target, flag) in [
            ("/?pagename=checkout", "-XGET"),
            ("/?utm_source=a&+page%6Eame=check~out", "-XGET"),
            ("/contact/?pagename=checkout", "-XGET"),
            ("/?page.id=100", "-XPOST"),
            ("/contact/", "-dpagename=checkout"),
        ] {
            assert!(direct.send(target, &[flag]).text().contains("THE CHECKOUT"), "{target}");
            assert_eq!(guarded.send(target, &[flag]).status, 403, "{target}");
        }
    }
}
