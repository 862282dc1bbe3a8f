//! Commands that cannot be undone ask a person in a terminal, and never a script.

use std::fs::File;
use std::io::{Read, Write};
use std::process::Command;

use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{ptsname, unlockpt};

use crate::counts::SOLD_FOUR;
use crate::shop::TestShop;

pub const SLUICE: &str = env!("CARGO_BIN_EXE_sluice");
pub const QUESTION: &str = "Continue? [y/N]";

/// Runs a program in a terminal of its own, and types `keys`. Returns its exit code and the screen.
pub fn in_terminal(shop: &TestShop, words: &[&str], keys: &str) -> (i32, String) {
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let mut screen = File::from(open("/dev/ptmx", flags, Mode::empty()).unwrap());
    unlockpt(&screen).unwrap();
    let terminal = open(ptsname(&screen, Vec::new()).unwrap(), flags, Mode::empty()).unwrap();
    let mut child = Command::new("setsid")
        .args(["--ctty", "--wait"])
        .args(words)
        .env("SLUICE_SERVER", &shop.node.url)
        .stdin(terminal.try_clone().unwrap())
        .stdout(terminal.try_clone().unwrap())
        .stderr(terminal)
        .spawn()
        .unwrap();
    screen.write_all(keys.as_bytes()).unwrap();
    let mut shown = Vec::new();
    // A terminal ends with an error when its last program has closed it.
    let _ = screen.read_to_end(&mut shown);
    (child.wait().unwrap().code().unwrap(), String::from_utf8(shown).unwrap())
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn seal_and_retire_ask_in_a_terminal() {
    let shop = TestShop::start();
    shop.run("sluice product put 42 --stock 1000");
    for (command, field) in [("seal", "sealed"), ("retire", "retired")] {
        let words = [SLUICE, "product", command, "42"];
        let state = || shop.expect("sluice product show 42", 0, "product")[field].clone();
        // The last one is the end of the input.
        for refusal in ["\n", "no\n", "\u{4}"] {
            let (exit, screen) = in_terminal(&shop, &words, refusal);
            assert!(screen.contains("1,000 free units") && screen.contains(QUESTION), "{screen}");
            assert_eq!((exit, state()), (1, false.into()), "{screen}");
        }
        assert_eq!((in_terminal(&shop, &words, "Y\n").0, state()), (0, true.into()));
        let (exit, screen) = in_terminal(&shop, &words, "n\n");
        assert!(exit == 0 && !screen.contains(QUESTION), "nothing is left to ask: {screen}");
    }
    for words in [&["remove", "2"][..], &["replace", "2", "--by", "3"]] {
        let cluster = sluice_launcher::free_address().unwrap().to_string();
        let words = [&[SLUICE, "node"], words, &["--cluster", &cluster]].concat();
        let (exit, screen) = in_terminal(&shop, &words, "n\n");
        assert!(exit == 1 && screen.contains(QUESTION), "{screen}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn a_count_and_an_import_ask_before_they_free_sold_units() {
    let shop = TestShop::start();
    shop.run(&format!("{SOLD_FOUR}; printf 'sku,stock\\nA,10\\n' > stock.csv"));
    let file = shop.path("stock.csv");
    let count = [SLUICE, "product", "count", "A", "10"];
    let free = || shop.expect("sluice product show A", 0, "product")["free"].clone();
    for words in [&count[..], &[SLUICE, "product", "import", file.to_str().unwrap()]] {
        let (exit, screen) = in_terminal(&shop, words, "n\n");
        assert!(screen.contains("--taken-at") && screen.contains("are of now? [y/N]"), "{screen}");
        assert_eq!((exit, free()), (1, 6.into()), "{screen}");
    }
    let dated = [&count[..], &["--taken-at", "now"]].concat();
    let (exit, screen) = in_terminal(&shop, &dated, "n\n");
    assert!(exit == 1 && screen.contains("include no sold unit? [y/N]"), "{screen}");
    let (exit, screen) = in_terminal(&shop, &[&dated[..], &["--unshipped", "4"]].concat(), "n\n");
    assert!(exit == 0 && !screen.contains("[y/N]"), "{screen}");
    assert_eq!((in_terminal(&shop, &count, "y\n").0, free()), (0, 10.into()));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setsid")]
fn a_script_in_a_terminal_is_not_asked() {
    let shop = TestShop::start();
    shop.run("sluice product put 1 --stock 5; sluice product put 2 --stock 5");
    let script =
        ["sh", "-ec", "\"$0\" product seal 1; timeout 100 \"$0\" product retire 1; true", SLUICE];
    for words in [&script[..], &[SLUICE, "product", "retire", "2", "--yes"]] {
        let (exit, screen) = in_terminal(&shop, words, "n\nn\n");
        assert!(exit == 0 && screen.contains("retired") && !screen.contains(QUESTION), "{screen}");
    }
}
