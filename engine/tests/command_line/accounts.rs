//! `sluice account`, without a node.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use serde_json::json;
use sluice_access::accounts::Accounts;
use sluice_access::accounts_file::AccountsFile;
use sluice_testkit::command::{CommandResult, run_sluice, run_sluice_text};

/// Runs `sluice account` on a file.
pub fn account(file: &Path, line: &str) -> CommandResult {
    run_sluice(&arguments(file, line))
}

/// Runs `sluice account`, and returns the token that it prints.
pub fn new_token(file: &Path, line: &str) -> String {
    let result = account(file, line);
    result.json["token"].as_str().unwrap_or_else(|| panic!("{result:?}")).to_owned()
}

fn arguments<'a>(file: &'a Path, line: &'a str) -> Vec<&'a str> {
    let file = ["--file", file.to_str().unwrap()];
    ["account"].into_iter().chain(line.split(' ')).chain(file).collect()
}

fn is_valid(file: &Path, token: &str) -> bool {
    Accounts::new(Some(&AccountsFile::read(file).unwrap())).log_in(token.as_bytes()).is_ok()
}

#[test]
fn a_token_is_valid_until_it_is_revoked_or_its_account_is_removed() {
    let directory = tempfile::tempdir().unwrap();
    let file = &directory.path().join("accounts.toml");
    let other = new_token(file, "add sink --role consume,observe --group orders --group mail");
    let [first, second, third] =
        ["add shop --role buy", "rotate shop", "rotate shop"].map(|line| new_token(file, line));
    let valid = || [&other, &first, &second, &third].map(|token| is_valid(file, token));
    assert_eq!(valid(), [true; 4]);
    let text = fs::read_to_string(file).unwrap();
    assert!(text.ends_with('\n') && !text.contains("sluice_"), "{text}");
    assert_eq!(
        account(file, "list").json["accounts"],
        json!([
            { "account": "shop", "roles": ["buy"], "groups": [], "valid_tokens": 3 },
            {
                "account": "sink", "roles": ["consume", "observe"], "groups": ["orders", "mail"],
                "valid_tokens": 1,
            },
        ])
    );
    assert_eq!(account(file, "revoke shop").json["revoked_tokens"], 2);
    assert_eq!(account(file, "revoke shop").code_and_outcome(), (0, "unchanged"));
    assert_eq!(valid(), [true, false, false, true]);
    assert_eq!(account(file, "remove shop").code_and_outcome(), (0, "removed"));
    assert_eq!(valid(), [true, false, false, false]);
}

#[test]
fn a_rejected_command_does_not_change_the_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = &directory.path().join("accounts.toml");
    for line in ["list", "rotate shop", "revoke shop", "remove shop"] {
        assert_eq!(account(file, line).code_and_outcome(), (2, "accounts_file"), "{line}");
    }
    let added = account(file, "add anonymous --role buy");
    assert!(added.code == 0 && added.json["token"].is_null() && is_valid(file, ""), "{added:?}");
    let before = fs::read(file).unwrap();
    let rows = [
        ("add anonymous --role operate", 1, "exists"),
        ("add node --role buy", 2, "usage"),
        ("add Shop --role buy", 2, "usage"),
        ("add shop --role sell", 2, "usage"),
        ("add shop --role consume", 2, "usage"),
        ("add shop --role buy --group orders", 2, "usage"),
        ("rotate anonymous", 2, "usage"),
        ("rotate shop", 1, "unknown_account"),
        ("revoke shop", 1, "unknown_account"),
        ("remove shop", 1, "unknown_account"),
        ("remove anonymous", 1, "last_account"),
    ];
    for (line, code, error) in rows {
        assert_eq!(account(file, line).code_and_outcome(), (code, error), "{line}");
        assert_eq!(fs::read(file).unwrap(), before, "{line}");
    }
    fs::write(file, "[shop").unwrap();
    assert_eq!(account(file, "add sink --role buy").code_and_outcome(), (2, "accounts_file"));
    assert_eq!(fs::read_to_string(file).unwrap(), "[shop");
}

#[test]
fn a_change_replaces_the_target_of_a_link_and_keeps_its_owner_and_mode() {
    let directory = tempfile::tempdir().unwrap();
    let [file, link] = ["accounts.toml", "link"].map(|name| directory.path().join(name));
    fs::write(&file, "").unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
    // Only root can give a file to another owner.
    if rustix::process::geteuid().is_root() {
        std::os::unix::fs::chown(&file, Some(1), Some(2)).unwrap();
    }
    std::os::unix::fs::symlink(&file, &link).unwrap();
    let old = fs::metadata(&file).unwrap();
    let token = new_token(&link, "add shop --role buy");
    let new = fs::metadata(&file).unwrap();
    assert!(link.is_symlink() && is_valid(&file, &token));
    assert_eq!((new.uid(), new.gid(), new.mode()), (old.uid(), old.gid(), old.mode()));
    assert_ne!(new.ino(), old.ino(), "the command must not write into the file that nodes read");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
}

#[test]
fn concurrent_commands_lose_no_account() {
    let directory = tempfile::tempdir().unwrap();
    let file = &directory.path().join("accounts.toml");
    let tokens = std::thread::scope(|scope| {
        let add = |n| scope.spawn(move || new_token(file, &format!("add shop-{n} --role buy")));
        std::array::from_fn::<_, 12, _>(add).map(|thread| thread.join().unwrap())
    });
    assert_eq!(tokens.map(|token| is_valid(file, &token)), [true; 12]);
}

#[test]
fn the_text_output_fits_the_terminal_and_has_the_token() {
    let directory = tempfile::tempdir().unwrap();
    let file = &directory.path().join("accounts.toml");
    let texts = ["add shop --role buy", "revoke shop", "rotate shop", "list"].map(|line| {
        let (code, text) = run_sluice_text(&arguments(file, line));
        assert!(code == 0 && text.lines().all(|line| line.chars().count() <= 80), "{text}");
        text
    });
    let token = texts[0].split_whitespace().find(|word| word.starts_with("sluice_"));
    assert!(is_valid(file, token.unwrap()));
    assert_eq!(
        texts[3],
        "account  roles  groups  valid tokens\nshop     buy    –                  2\n"
    );
}

#[test]
fn only_add_creates_the_directory() {
    let directory = tempfile::tempdir().unwrap();
    let file = &directory.path().join("etc/sluice/accounts.toml");
    assert_eq!(account(file, "rotate shop").code_and_outcome(), (2, "accounts_file"));
    assert!(!directory.path().join("etc").exists());
    assert!(is_valid(file, &new_token(file, "add shop --role buy")));
}
