//! Files as editors, shells and spreadsheets save them.

use std::fs;

use serde_json::{Value, json};
use sluice_input::decode;
use sluice_testkit::saved_forms::saved_forms;

use crate::shop::TestShop;

/// Imports a list. Returns the bans as `[user, until_ms, reason]`, and removes them.
fn import(shop: &TestShop, list: impl AsRef<[u8]>) -> Value {
    fs::write(shop.path("bans"), list).unwrap();
    let text = shop.run(
        "sluice ban add --file bans >&2; sluice ban list --json; sluice ban remove --file bans >&2",
    );
    let bans = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    bans.map(|ban| json!([ban["user"], ban["until_ms"], ban["reason"]])).collect()
}

#[test]
fn the_encoding_of_a_list_of_bans_can_be_named() {
    let shop = TestShop::start();
    fs::write(shop.path("bans"), b"user\r\nj\xfcrgen\r\n").unwrap();
    let error = shop.expect("sluice ban add --file bans", 2, "usage");
    assert!(error["message"].as_str().unwrap().contains("--encoding, such as windows-1252"));
    shop.run("sluice ban add --file bans --encoding windows-1252; sluice ban show jürgen");
    shop.run("sluice ban remove --file - --encoding windows-1252 < bans");
    assert_eq!(shop.run("sluice ban list"), "no bans\n");
}

#[test]
fn a_list_of_bans_is_read_as_the_clean_one() {
    let shop = TestShop::start();
    let clean = "7\n8202450611648205453,2097-01-15T19:00Z,3\n";
    let expected = json!([[7, 0, 0], [8_202_450_611_648_205_453_u64, 4_009_114_800_000_u64, 3]]);
    let lists = [
        "user;until;reason\n\"7\";;\n;;\n\"8202450611648205453\";\"2097-01-15 20:00:00+01\";\"3\"",
        "Bans\n\nReason,Note,User ID,Expires\n,\"a, \"\"b\"\"\n#c\",7.0,\n\
         3.0,order #5,\"=\"\"8202450611648205453\"\"\",4009114800000\n",
        "{\"user\":7}\n{\"user\":8202450611648206000,\"user_str\":\"8202450611648205453\",\
         \"until_ms\":4009114800000,\"reason\":3}",
        "user\tuntil\treason\n7\t\t0\n'8202450611648205453\t2097-01-15 19:00 UTC\t3\n",
        "sep=;\n# \"ids\n7\t\t0 # again; no, really\n\u{feff}8202450611648205453 2097-01-15 20:00 +01 3",
    ];
    for list in saved_forms(clean).into_iter().chain(lists.map(Vec::from)) {
        assert_eq!(import(&shop, &list), expected, "{}", list.escape_ascii());
    }
    for flag in ["", "--json"] {
        fs::write(shop.path("clean"), clean).unwrap();
        let printed = shop.run(&format!(
            "sluice ban add --file clean >&2; sluice ban list {flag}; sluice ban remove --file clean >&2"
        ));
        assert_eq!(import(&shop, &printed), expected, "{printed}");
    }
}

#[test]
fn a_damaged_list_is_refused_with_the_text_and_the_cause() {
    let shop = TestShop::start();
    for (list, cause) in [
        ("7\n#N/A\n8", "line 2: \"#N/A\" is an error of a spreadsheet"),
        ("#REF!\nuser\n7", "line 1: \"#REF!\" is an error of a spreadsheet"),
        ("user;until\n7;#VALUE!", "line 2: \"#VALUE!\" is an error of a spreadsheet"),
        ("8.20245E+18", "exponent"),
        ("8,20245E+18", "exponent"),
        ("8202450611648200000\n8202450611648210000", "look rounded"),
        ("8202450611648206000\n8302450611648208000", "look rounded"),
        ("1800000000001 1800000000002", "one user in a line"),
        ("1,234,567", "one user in a line"),
        ("id,account\n1,700", "A header needs a column `user`"),
        ("user,note\n7,\"open\n8,x", "line 2: a quote is not closed"),
        ("user,name\n7,\"Bob\n8,Al\n9,\"Cy\"\n", "line 2: a quote is not closed"),
        ("reason,user\n1,7,8", "more fields than the header"),
        ("7,01/02/2097 20:00Z", "year-month-day"),
        ("PK\u{3}\u{4}", "save it as CSV"),
    ] {
        fs::write(shop.path("bans"), list).unwrap();
        let error = shop.expect("sluice ban add --file bans", 2, "usage");
        assert!(error["message"].as_str().unwrap().contains(cause), "{list}: {error}");
    }
    assert_eq!(shop.run("sluice ban list"), "no bans\n");
}

#[test]
fn a_key_may_be_saved_in_any_form() {
    let shop = TestShop::start();
    shop.open_drop("drop", "products.A.stock = 1");
    shop.run("sluice drop key add drop 1 --key-file 1.key --generate");
    let key = shop.read("1.key");
    let commented = format!("# key 1\n\"{}\"\n", key.trim()).into_bytes();
    for form in saved_forms(&key).into_iter().chain([commented]) {
        fs::write(shop.path("saved.key"), form).unwrap();
        shop.expect("sluice drop key add drop 1 --key-file saved.key", 0, "unchanged");
    }
}

#[test]
fn a_tilde_is_the_home_folder_unless_data_is_stored_under_this_name() {
    let shop = TestShop::start();
    shop.run("mkdir home; echo 7 > home/bans; HOME=$PWD/home sluice ban add --file=~/bans");
    fs::write(shop.path("sluice.toml"), "[node]\ndata = \"~/sluice\"\n").unwrap();
    let settings = || shop.run("HOME=/home/ann sluice check-config --config sluice.toml");
    assert!(settings().contains("\"/home/ann/sluice\""), "{}", settings());
    shop.run("mkdir -p './~/sluice'");
    assert!(settings().contains("\"~/sluice\""), "{}", settings());
}

#[test]
fn line_endings_and_characters_may_span_two_chunks() {
    // The text is longer than a chunk, and the padding moves each byte to its end once.
    for padding in 0..8 {
        let text = "x".repeat(65_528 + padding) + "\n😀\n\n😀";
        let short = &text[32_768..];
        assert!(decode(&saved_forms(&text)[3][..]).unwrap() == text, "{padding}");
        assert!(decode(&saved_forms(short)[0][..]).unwrap() == short, "{padding}");
    }
    let error = decode(&b"a\r\nf\xfcr"[..]).unwrap_err().to_string();
    assert!(error.starts_with("line 2 is neither UTF-8"), "{error}");
    assert!(decode(&b"\xff\xfe7\x00\n\x008\n9"[..]).is_err());
}
