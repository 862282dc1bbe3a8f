//! `sluice product import` and `export` against a server. The formats of the files are tested in
//! `sluice-stock-file`.

use std::fs;
use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::process::Stdio;

use serde_json::{Value, json};
use sluice_client::{Client, ProductPut};
use sluice_testkit::command::sluice_command;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::shop::TestShop;

const IMPORT: &str = "XDG_STATE_HOME=$PWD/state sluice product import";

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/staff/stock-file/tests/files/data");

fn write(shop: &TestShop, name: &str, text: &str) {
    fs::write(shop.path(name), text).unwrap();
}

/// Imports these rows from `stock.csv`.
fn import(shop: &TestShop, rows: &str, flags: &str, exit: i32, word: &str) -> Value {
    write(shop, "stock.csv", &format!("sku,stock\n{rows}\n"));
    shop.expect(&format!("{IMPORT} stock.csv {flags}"), exit, word)
}

/// The free, held and sold units.
fn units(shop: &TestShop, product: &str) -> Value {
    let shown = shop.expect(&format!("sluice product show '{product}'"), 0, "product");
    json!([shown["free"], shown["held"], shown["sold"]])
}

fn sell(shop: &TestShop, product: &str, order: &str) {
    shop.buy(&format!("{order} {product}=2 --user 7"));
}

fn last_sequence(shop: &TestShop) -> u64 {
    run(async {
        Client::connect(&shop.node.url).await.unwrap().stream_bounds().await.unwrap().last
    })
}

/// Checks that an import is refused with these words, and that it has caused no event.
#[track_caller]
fn assert_refused(shop: &TestShop, rows: &str, flags: &str, words: &[&str]) {
    let before = last_sequence(shop);
    let error = import(shop, rows, flags, 2, "usage");
    for words in words {
        assert!(error["message"].as_str().unwrap().contains(words), "{words}: {error}");
    }
    assert_eq!(last_sequence(shop), before);
}

#[test]
fn an_import_creates_products_and_gives_existing_ones_the_count() {
    let shop = TestShop::start();
    shop.run("sluice product put TRAIL-42 --stock 50; sluice cart hold held TRAIL-42=3 --user 1");
    sell(&shop, "TRAIL-42", "order-1");
    let (command, before) = (
        format!("{IMPORT} {SAMPLES}/shopify.csv --taken-at now --accept-loss 34"),
        last_sequence(&shop),
    );
    let plan = shop.expect(&format!("{command} --dry-run"), 0, "dry_run");
    let first = &plan["actions"][0];
    assert_eq!(
        json!([first["action"], first["unsold_now"], first["units"]]),
        json!(["count", 48, 14])
    );
    assert_eq!((&plan["actions"][2]["action"], last_sequence(&shop)), (&json!("create"), before));
    assert!(!shop.path("state").exists());

    let text = shop.run(&command);
    assert!(text.contains("20 units") && text.contains("row 4: the count is negative"), "{text}");
    assert_eq!(units(&shop, "TRAIL-42"), json!([11, 3, 2]));
    assert_eq!(units(&shop, "SCARF 60\" RED"), json!([6, 0, 0]));
    // After a complete import, the same file is a new count.
    sell(&shop, "TRAIL-42", "order-2");
    assert_eq!(shop.expect(&command, 0, "done")["resumed"], false);
    assert_eq!(units(&shop, "TRAIL-42"), json!([11, 3, 4]));
    let done = shop.expect(&format!("cat {SAMPLES}/saved.xlsx | {IMPORT} -"), 0, "done");
    assert_eq!((&done["new_products"], units(&shop, "01234")), (&json!(7), json!([5, 0, 0])));
}

#[test]
fn an_import_changes_nothing_if_the_file_or_the_ledger_refuses_a_row() {
    let shop = TestShop::start();
    shop.run(
        "for p in OLD SEALED TAKEN; do sluice product put $p --stock 5 --hold 1m; done
        sluice product put FREE --unlimited --opens +1h; sluice product count TAKEN 4
        sluice product put SHORT --stock 1 --hold 1m --max-hold-age 5m
        sluice product retire OLD --yes; sluice product seal SEALED --yes",
    );
    assert_refused(&shop, "NEW,1\nA,1.5\n,1\n,2", "", &["row 3: \"1.5\"", "rows 4, 5: "]);
    let causes = ["3: \"OLD\" is retired", "sealed", "has unlimited stock", "has limited stock"];
    assert_refused(&shop, "NEW,1\nOLD,1\nSEALED,6\nFREE,1\nTAKEN,unlimited", "", &causes);
    let number = &shop.expect("sluice product show TAKEN", 0, "product")["product_number"];
    assert_refused(&shop, &format!("'{number},2"), "", &["number for a product with a name"]);
    for (rows, flags, cause) in [
        ("NEW,1\nTAKEN,1", "--taken-at 2020-01-01T00:00Z", "after --taken-at"),
        ("NEW,1", "--taken-at 2099-01-01T00:00Z", "in the future"),
        ("NEW,1", "--id mine", "--id needs --taken-at"),
        ("NEW,1\nFREE,unlimited", "--closes +1m", "close before it opens"),
        ("NEW,1\nSHORT,1", "--hold 6m", "--max-hold-age"),
    ] {
        assert_refused(&shop, rows, flags, &[cause]);
    }
    let before = last_sequence(&shop);
    let error =
        shop.expect("XDG_STATE_HOME=$PWD/stock.csv sluice product import stock.csv", 2, "usage");
    assert!(error["message"].as_str().unwrap().contains("XDG_STATE_HOME"), "{error}");
    assert_eq!(last_sequence(&shop), before);
    import(&shop, "OLD,0\nSEALED,3", "", 0, "done");
    assert_eq!(units(&shop, "SEALED"), json!([3, 0, 0]));
    assert_eq!(sluice_stock_file::FILE_PRODUCTS_MAX, sluice_core::ledger::settings::PRODUCTS_MAX);
}

#[test]
fn the_flag_that_a_refusal_names_imports_the_file() {
    let shop = TestShop::start();
    let command = format!("{IMPORT} {SAMPLES}/shopify-without-skus.csv");
    let error = shop.expect(&command, 2, "usage");
    let lines = error["message"].as_str().unwrap().lines();
    let flags =
        Vec::from_iter(lines.filter_map(|line| line.strip_prefix("With ")?.split(',').next()));
    assert_eq!(flags, ["--skip-unclear", "--make-names"]);
    let text = shop.run(&format!("{command} {} --dry-run", flags[0]));
    assert!(text.contains("rows 2, 3 are left out: the product has no SKU"), "{text}");
    let done = shop.expect(&format!("{command} {}", flags[0]), 0, "done");
    let left_out = &done["left_out"][0]["row_numbers"];
    assert_eq!(json!([done["units"], done["unclear_rows"], left_out]), json!([2, 2, [2, 3]]));
    shop.expect(&format!("{command} {}", flags[1]), 0, "done");
    assert_eq!(units(&shop, "tin-robot/Red"), json!([1, 0, 0]));

    let file = b"sku,location,stock,reserved,limit\n\xA3\xF3d\x9F,N,10,4,1\nX,Total,10,4,1";
    fs::write(shop.path("polish.csv"), file).unwrap();
    let command = format!("{IMPORT} polish.csv --encoding windows-1250 --ignore-column limit");
    let text = shop.run(&command);
    for words in ["\"reserved\" is subtracted", "row 3 is left out"] {
        assert!(text.contains(words), "{words}: {text}");
    }
    assert_eq!(units(&shop, "Łódź"), json!([6, 0, 0]));
    shop.run(&format!("{command} --ignore-column reserved --location N"));
    assert_eq!(units(&shop, "Łódź"), json!([10, 0, 0]));
}

#[test]
fn a_sealed_product_takes_a_count_from_before_its_sales() {
    let shop = TestShop::start();
    shop.run("sluice product put S --stock 10; sluice product seal S --yes");
    sell(&shop, "S", "order-1");
    assert_refused(&shop, "S,11", "--taken-at 2020-01-01T00:00Z", &["count it again"]);
    import(&shop, "S,10", "--taken-at 2020-01-01T00:00Z", 0, "done");
    assert_eq!(units(&shop, "S"), json!([8, 0, 2]));
}

#[test]
fn products_get_their_terms_before_their_units() {
    let shop = TestShop::start();
    shop.run("sluice product put OLD --stock 0");
    let flags = "--opens 4100000000000 --per-user-limit 2 --hold 5m";
    import(&shop, "A,5\nB,unlimited\nOLD,2", flags, 0, "done");
    for product in ["A", "B", "OLD"] {
        let shown = shop.expect(&format!("sluice product show {product}"), 0, "product");
        let terms = json!([shown["per_user_limit"], shown["hold_ms"], shown["opens_ms"]]);
        assert_eq!(terms, json!([2, 300_000, 4_100_000_000_000_u64]));
        shop.expect(&format!("sluice cart hold C {product} --user 1"), 1, "not_open");
    }
    let last = last_sequence(&shop);
    let events = shop.run(&format!("sluice tail --from beginning --limit {last} --json"));
    let kinds = events.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let kinds: Vec<Value> = kinds.map(|event| event["kind"].clone()).collect();
    assert_eq!(kinds[kinds.len() - 4..], ["counted", "restocked", "counted", "restocked"]);
    shop.run("sluice product open A; sluice product open B; sluice cart hold C A B --user 1");
}

#[test]
fn a_repeat_after_a_kill_brings_nothing_back_that_was_sold() {
    let shop = TestShop::start();
    let rows: String = (0..5000).map(|product| format!("P-{product},10\n")).collect();
    write(&shop, "stock.csv", &format!("sku,stock\n{rows}"));
    // Its output is full, so the import cannot end before it is killed.
    let (_reader, mut output) = UnixStream::pair().unwrap();
    output.set_nonblocking(true).unwrap();
    while output.write(&[0; 4096]).map_err(|it| it.kind()) != Err(io::ErrorKind::WouldBlock) {}
    output.set_nonblocking(false).unwrap();
    let mut process = sluice_command()
        .args(["product", "import", "stock.csv", "--server", &shop.node.url, "--deadline", "60s"])
        .env("XDG_STATE_HOME", shop.path("state"))
        .current_dir(&shop.dir)
        .stdout(std::os::fd::OwnedFd::from(output))
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap();
        let has_units = async || client.product("P-0").await.unwrap().is_some_and(|it| it.free > 0);
        until("the first product has its units", has_units).await;
    });
    process.kill().unwrap();
    process.wait().unwrap();
    sell(&shop, "P-0", "order-1");
    shop.run("sluice product count P-1 3");

    let repeat = shop.shell(&format!("cat stock.csv | {IMPORT} - --deadline 60s --json"));
    let done: Value = serde_json::from_slice(&repeat.stdout).unwrap();
    assert_eq!(json!([done["outcome"], done["resumed"]]), json!(["done", true]), "{done}");
    assert!(String::from_utf8_lossy(&repeat.stderr).contains("imported 5,000 of 5,000 products"));
    let expected = [json!([8, 0, 2]), json!([3, 0, 0]), json!([10, 0, 0])];
    assert_eq!(["P-0", "P-1", "P-4999"].map(|product| units(&shop, product)), expected);
    assert_eq!(shop.run("ls state/sluice/imports"), "");
}

#[test]
fn an_import_with_an_id_and_a_moment_subtracts_later_sales_once() {
    let shop = TestShop::start();
    shop.run("sluice product put B --stock 50");
    let first = import(&shop, "A,10", "", 0, "done");
    let flags = format!(
        "--id {} --taken-at {} --accept-loss 40 --accept correction",
        first["id"].as_str().unwrap(),
        first["taken_ms"]
    );
    // The moment is the next millisecond of the ledger.
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap();
        let is_later = async || {
            let now_ms = client.stream_bounds().await.unwrap().at.time_ms;
            now_ms > first["taken_ms"].as_u64().unwrap()
        };
        until("the moment has passed", is_later).await;
    });
    sell(&shop, "A", "order-1");
    sell(&shop, "B", "order-2");
    assert_eq!(import(&shop, "A,10\nB,10", &flags, 0, "done")["counted_earlier"], 1);
    assert_eq!([units(&shop, "A"), units(&shop, "B")], [json!([8, 0, 2]), json!([8, 0, 2])]);
    for (rows, free) in [("A,11\nC,1", 9), ("A,10", 8)] {
        import(&shop, rows, &flags, 0, "done");
        assert_eq!(units(&shop, "A"), json!([free, 0, 2]), "a corrected file counts");
    }
    sell(&shop, "B", "order-3");
    shop.run("sluice product retire B --yes; sluice product put B --stock 0 --reuse-name");
    import(&shop, "A,10\nB,10", &flags, 0, "done");
    assert_eq!(units(&shop, "B"), json!([0, 0, 0]), "the count is of the retired product");
}

#[test]
fn an_import_reads_back_what_the_export_has_written() {
    let (shop, other) = (TestShop::start(), TestShop::start());
    let names =
        ["42", "5901234123457", "01234", "=1+1", "-a", " a\n\"b\";", "Total", "😀", "MAR-1"];
    run(async {
        let client = Client::connect(&shop.node.url).await.unwrap();
        for result in client.put_products(&names.map(|name| ProductPut::new(name, 9))).await {
            assert!(matches!(result, Ok(sluice_client::PutProductOutcome::Done { .. })));
        }
    });
    sell(&shop, "42", "order-1");
    shop.run(
        "sluice product put GIFT --unlimited; sluice product put OLD --stock 1
        sluice product retire OLD --yes; sluice cart hold held 01234=4 --user 1
        sluice product count 01234 3",
    );
    shop.open_drop("drop", "products.GIFT = {}");
    assert_eq!(shop.expect("sluice product export stock.csv", 0, "done")["product_count"], 10);
    let csv = shop.read("stock.csv");
    assert_eq!(csv, shop.run("sluice product export"));
    for row in ["\n42,7,7,0,2,0\n", "\n\"=\"\"01234\"\"\",3,0,4,0,1\n", "\n'=1+1,9,"] {
        assert!(csv.contains(row), "{row}: {csv}");
    }
    let of_drop =
        "\u{feff}product,unsold,free,held,sold,shortfall\nGIFT,unlimited,unlimited,0,0,0\n";
    assert_eq!(shop.run("sluice product export --drop drop"), of_drop);

    assert_eq!(shop.expect(&format!("{IMPORT} stock.csv"), 0, "done")["new_products"], 0);
    assert_eq!(shop.run("sluice product export"), csv);
    write(&other, "stock.csv", &csv);
    other.expect(&format!("{IMPORT} stock.csv"), 0, "done");
    let moved = csv.replace(",7,7,0,2,0", ",7,7,0,0,0").replace(",3,0,4,0,1", ",3,3,0,0,0");
    assert_eq!(other.run("sluice product export"), moved);
    shop.expect("sluice product export stock.xlsx", 2, "usage");
}

#[test]
fn a_product_that_has_the_bare_value_of_a_cell_keeps_its_units() {
    let shop = TestShop::start();
    shop.run("sluice product put 124 --stock 9");
    let text = shop.run(&format!("{IMPORT} {SAMPLES}/formats.xlsx"));
    assert!(text.contains("the sheet shows \"SKU-00124\""), "{text}");
    assert_eq!(units(&shop, "124"), json!([3, 0, 0]));
    assert_eq!(units(&shop, "00125"), json!([3, 0, 0]));
    shop.expect("sluice product show SKU-00124", 1, "unknown_product");
}

#[test]
fn the_deliveries_of_a_product_are_added_on_request() {
    let shop = TestShop::start();
    assert_refused(&shop, "A,1\nA,2", "", &["--add-rows"]);
    import(&shop, "A,1\nA,2", "--add-rows", 0, "done");
    assert_eq!(units(&shop, "A"), json!([3, 0, 0]));
}
