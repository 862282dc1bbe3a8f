//! `sluice rehearse` finds the mistakes of a file before the day.

use serde_json::Value;

use crate::command::run_sluice;

const DROP: &str = "
sale = 'drop'
opens = '2097-01-15T20:00Z'
closes = '2097-01-15T22:00Z'
limit = 2
[products]
SHOE = { stock = 100 }
CAP = { stock = 60, limit = 1 }
";

fn rehearse(file: &str, flags: &[&str]) -> (i32, Value) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("drop.toml");
    std::fs::write(&path, file).unwrap();
    let result = run_sluice(&[&["rehearse", path.to_str().unwrap()], flags].concat());
    (result.code, result.json)
}

fn sum(rows: &Value, field: &str) -> u64 {
    rows.as_array().unwrap().iter().map(|row| row[field].as_u64().unwrap()).sum()
}

#[test]
fn a_sound_drop_accounts_for_each_unit_and_each_customer() {
    let (code, report) = rehearse(DROP, &["--customers", "900"]);
    assert_eq!(code, 0, "{report}");
    assert_eq!(sum(&report["products"], "sold") + sum(&report["products"], "left"), 160);
    assert_eq!(sum(&report["groups"], "units"), sum(&report["products"], "sold"));
    let without = report["without_purchase"].as_object().unwrap().values();
    let without: u64 = without.map(|customers| customers.as_u64().unwrap()).sum();
    assert_eq!(sum(&report["groups"], "winners") + without, 900);
}

#[test]
fn each_mistake_has_its_warning() {
    let early_tier = format!("{DROP}[each_product]\ntiers.1.early = '1h'\n");
    for (file, flags, warning) in [
        (DROP.replace("limit = 2", "limit = 20"), &[][..], "resellers_win"),
        (format!("{DROP}SET.contains.SHOE = 3"), &[], "never_sold"),
        (early_tier.clone(), &["--tier-share", "1=50"], "tier_takes_all"),
        (format!("{early_tier}[waiting_room]"), &["--tier-share", "1=50"], "tier_takes_all"),
    ] {
        let (code, report) = rehearse(&file, flags);
        assert!(code == 1 && report["findings"].to_string().contains(warning), "{file}\n{report}");
    }
    let (code, error) = rehearse(&DROP.replace("limit = 2", "limt = 2"), &[]);
    assert!(code == 2 && error["message"].as_str().unwrap().contains("limit"), "{error}");
}
