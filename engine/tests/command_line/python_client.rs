//! Tests a Python client that was written only from `docs/internals/protocol.md`. The client must
//! produce the bytes of the example session, and must run a sale on a real server. This shows that
//! the document is sufficient.
//!
//! The tests need `python3`, which may not be installed, so they are ignored by default. `.ci/run`
//! runs them. Deliberately not here: tests of the Rust client, and the server under load.

use std::process::Command;

use serde_json::{Value, json};
use sluice_testkit::command::{json_lines, succeed};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/python_client.py");
const PAGE: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../protocol/tests/wire_format/example_session.md");

/// Runs the client and parses the lines that it prints.
fn run(arguments: &[&str]) -> Vec<Value> {
    json_lines(&succeed(Command::new("python3").arg(CLIENT).args(arguments)))
}

/// Returns the lines that the client printed for the step with this name.
fn step<'a>(lines: &'a [Value], name: &str) -> Vec<&'a Value> {
    let steps: Vec<_> = lines.iter().filter(|line| line["step"] == name).collect();
    assert!(!steps.is_empty(), "no step {name:?}");
    steps
}

#[test]
#[ignore = "needs python3"]
fn the_client_builds_the_requests_of_the_document() {
    let lines = run(&["--page", PAGE]);
    let built: Vec<_> = lines.iter().filter(|line| line.get("equal").is_some()).collect();
    assert_eq!(built.len(), 56, "number of requests in the document's session");
    for line in built {
        assert_eq!(line["equal"], true, "{line}");
    }
}

#[test]
#[ignore = "needs python3"]
fn the_client_parses_the_replies_of_the_document() {
    let lines = run(&["--page", PAGE]);
    let item = |name: &str, at: usize| step(&lines, name)[0]["items"][at].clone();
    assert_eq!(item("hold-reply", 0)["status"], "Reserved");
    assert_eq!(item("hold-again-reply", 0)["state"], "Held");
    assert_eq!(item("hold-again-reply", 0)["b"], item("hold-reply", 0)["b"], "the same deadline");
    assert_eq!(item("settle-reply", 0)["texts"][2], "cart-7#1");
    assert_eq!(
        item("query-reservation-reply", 0)["record"]["id"],
        "019900000000700080000000000000a1"
    );
    let product = &item("list-products-reply", 0)["record"];
    assert_eq!((&product["stock"], &product["sold"]), (&1.into(), &1.into()));
    let events = item("fetch-reply", 0)["events"].clone();
    assert_eq!(events.as_array().expect("a list of events").len(), 2);
    assert_eq!((&events[0]["intact"], &events[1]["intact"]), (&true.into(), &true.into()));
    assert_eq!((&events[0]["sequence"], &events[1]["detail"]), (&5.into(), &17.into()));
    assert_eq!(item("fetch-redriven-reply", 0)["last_redrive"], 1);
    assert_eq!(item("fault", 0)["text"], "idle");
}

/// The expected answer to each step of the client's sales: step, status, state. The letters `a` to
/// `e` in the steps are names of carts.
const SALE: &[(&str, &str, &str)] = &[
    ("put", "Done", "None"),
    ("put again", "Done", "None"),
    ("put other stock", "StockDiffers", "None"),
    ("hold a", "Reserved", "Held"),
    ("hold a again", "Already", "Held"),
    ("hold b", "Reserved", "Held"),
    ("hold c", "Insufficient", "None"),
    ("hold nothing", "Invalid", "None"),
    ("settle a", "Confirmed", "Confirmed"),
    ("settle a again", "Already", "Confirmed"),
    ("cancel b", "Cancelled", "Cancelled"),
    ("cancel a", "AlreadyConfirmed", "Confirmed"),
    ("give up", "Tombstone", "Tombstone"),
    ("query a and b", "Done", "Confirmed"),
    ("query a and b", "Done", "Cancelled"),
    ("query product", "Done", "None"),
    ("restock", "Done", "None"),
    ("restock again", "Already", "Applied"),
    ("write off", "Done", "None"),
    ("seal", "Done", "None"),
    ("hold e", "SoldOut", "None"),
    ("list", "Done", "None"),
    ("query before ping", "Done", "None"),
    ("create drop", "Done", "None"),
    ("add key", "Done", "None"),
    ("no ticket", "BadTicket", "None"),
    ("forged ticket", "BadTicket", "None"),
    ("copied ticket", "BadTicket", "None"),
    ("valid ticket", "Reserved", "Held"),
    ("too many", "Limited", "None"),
    ("ban", "Done", "None"),
    ("banned", "Banned", "None"),
    ("remove ban", "Done", "None"),
    ("put with age", "Done", "None"),
    ("hold for an hour", "Reserved", "Held"),
    ("extend too far", "Invalid", "Held"),
    ("extend", "Reserved", "Held"),
    ("extend again", "Already", "Held"),
    ("put name", "Done", "None"),
    ("hold name", "Reserved", "Held"),
    ("look up", "Done", "Held"),
    ("count", "Done", "None"),
    ("query name", "Done", "None"),
    ("draw", "Done", "None"),
    ("list draws", "Done", "None"),
    ("create drop", "Done", "None"),
    ("too many laces", "Insufficient", "None"),
    ("too many laces", "Insufficient", "None"),
    ("two items", "Reserved", "Held"),
    ("two items", "Reserved", "Held"),
    ("second pair", "LimitReached", "None"),
    ("change", "Reserved", "Held"),
    ("change", "Reserved", "Held"),
    ("drawn line", "Done", "Held"),
    ("settle the change", "Confirmed", "Confirmed"),
    ("return", "Done", "None"),
    ("return again", "Already", "Applied"),
    ("create drop", "Done", "None"),
    ("wish", "Done", "None"),
    ("leave", "Done", "None"),
    ("wish", "Done", "None"),
    ("admitted", "Reserved", "Held"),
    ("set stock", "Done", "Applied"),
    ("hold cart", "Reserved", "Held"),
    ("change cart", "Reserved", "Held"),
    ("late copy", "IdConflict", "None"),
    ("notice", "Reserved", "Held"),
    ("settle", "Confirmed", "Confirmed"),
    ("second payment", "Cancelled", "Cancelled"),
    ("read cart", "Done", "Confirmed"),
    ("return purchase", "Done", "None"),
];

/// The step, status and state of each answer that the client has printed.
fn answers(lines: &[Value]) -> Vec<(&str, &str, &str)> {
    let answers = lines.iter().filter(|line| line.get("status").is_some());
    let texts = answers.map(|line| ["step", "status", "state"].map(|field| line[field].as_str()));
    texts.map(|texts| texts.map(Option::unwrap_or_default).into()).collect()
}

#[test]
#[ignore = "needs python3"]
fn the_client_sells_with_a_real_server() {
    use sluice_protocol::FaultCode;
    use sluice_protocol::sale::RateScope;
    use sluice_protocol::ticket::TicketFault;

    let server = sluice_testkit::TestServer::start();
    let lines = run(&[&server.address().to_string()]);

    assert_eq!(answers(&lines), SALE);

    assert_eq!(step(&lines, "look up")[0]["texts"], json!(["SKU", "ada", "2026-000123#1", "gift"]));
    assert_eq!(step(&lines, "query name")[0]["b"], 1, "the shortfall");

    let [shoes, laces] = step(&lines, "too many laces")[..] else { panic!("{lines:?}") };
    let has_failed = |line: &Value| line["flags"].as_u64().unwrap() & 2 != 0;
    assert_eq!([has_failed(shoes), has_failed(laces)], [false, true]);
    assert_eq!(laces["a"], 2, "the free units");
    assert_eq!(step(&lines, "list draws")[0]["aux"], 2, "the drawn units");
    assert_eq!(step(&lines, "drawn line")[0]["order"], json!(["A-2#1", 2, 3, 3, 1]));
    assert_eq!(step(&lines, "change")[0]["aux"], 0x1_0002, "the second version of order 1");
    assert_eq!(step(&lines, "change")[0]["drop"], "shoes");
    assert_eq!(step(&lines, "settle")[0]["texts"][2], "P#1");
    assert_eq!(step(&lines, "read cart")[0]["payment"], "pi_1");
    let returned = step(&lines, "returned")[0];
    assert_eq!([&returned["kind"], &returned["user"], &returned["detail"]], [13, 7, 0x1_0002]);
    assert_eq!(returned["order"], json!(["A-2#1", 2, 1, 2, 0]));
    assert_eq!(returned["traceparent"], "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01");

    let event = step(&lines, "extension")[0];
    assert_eq!([&event["kind"], &event["intact"]], [&json!(11), &json!(true)]);
    assert_eq!(event["detail"], step(&lines, "extend")[0]["b"]);

    // The fields `a`, `b` and `c` below are the numbers of an answer. Their meaning depends on the
    // status, see `docs/internals/protocol.md`.
    let held = step(&lines, "hold a")[0];
    assert_eq!(step(&lines, "hold a again")[0]["b"], held["b"], "a retry gets the same deadline");
    assert_eq!(step(&lines, "put again")[0]["a"], 0, "nothing changed");
    assert_eq!(step(&lines, "put other stock")[0]["a"], 3, "stock at creation");
    let short = step(&lines, "hold c")[0];
    assert_eq!((&short["a"], &short["b"], &short["c"]), (&0.into(), &3.into(), &held["b"]));

    let product = &step(&lines, "query product")[0]["record"];
    let counts = ["stock", "free", "held", "sold"].map(|field| product[field].as_u64());
    assert_eq!(counts, [Some(3), Some(2), Some(0), Some(1)]);
    let product = &step(&lines, "list")[0]["record"];
    let counts = ["stock", "free", "held", "sold", "flags"].map(|field| product[field].as_u64());
    assert_eq!(
        counts,
        [Some(1), Some(0), Some(0), Some(1), Some(4)],
        "sealed, and only the sold unit is left"
    );
    assert_eq!(step(&lines, "query a and b")[1]["record"]["reason"], 17);
    assert_eq!(step(&lines, "damaged frame")[0]["fault"], FaultCode::BadChecksum as u16);

    assert_eq!(step(&lines, "no ticket")[0]["aux"], TicketFault::Missing as u8);
    assert_eq!(step(&lines, "forged ticket")[0]["aux"], TicketFault::BadSignature as u8);
    assert_eq!(step(&lines, "copied ticket")[0]["aux"], TicketFault::WrongUser as u8);
    assert_eq!(step(&lines, "too many")[0]["a"], RateScope::User as u8);
    assert_eq!(step(&lines, "banned")[0]["b"], 5, "the reason of the ban");
}
