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
    assert_eq!(built.len(), 59, "number of requests in the document's session");
    for line in built {
        assert_eq!(line["equal"], true, "{line}");
    }
}

#[test]
#[ignore = "needs python3"]
fn the_client_parses_the_replies_of_the_document() {
    let lines = run(&["--page", PAGE]);
    let item = |name: &str, at: usize| step(&lines, name)[0]["items"][at].clone();
    let deadline = item("reserve-reply", 0)["b"].clone();
    assert_eq!(item("reserve-reply", 0)["status"], "Reserved");
    assert_eq!(item("reserve-reply", 1)["status"], "Insufficient");
    assert_eq!(
        item("reserve-reply", 1)["c"],
        deadline,
        "the reply says when Anna's unit may become free"
    );
    assert_eq!(item("reserve-again-reply", 0)["state"], "Held");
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
/// `e` in the steps are names of reservations.
const SALE: &[(&str, &str, &str)] = &[
    ("put", "Done", "None"),
    ("put again", "Done", "None"),
    ("put other stock", "StockDiffers", "None"),
    ("reserve a", "Reserved", "Held"),
    ("reserve a again", "Already", "Held"),
    ("reserve a for another", "IdConflict", "None"),
    ("reserve b", "Reserved", "Held"),
    ("reserve c", "Insufficient", "None"),
    ("reserve nothing", "Invalid", "None"),
    ("confirm a", "Confirmed", "Confirmed"),
    ("confirm a again", "Already", "Confirmed"),
    ("cancel b", "Cancelled", "Cancelled"),
    ("cancel a", "AlreadyConfirmed", "Confirmed"),
    ("resolve d", "Tombstone", "Tombstone"),
    ("reserve d", "Tombstone", "Tombstone"),
    ("query a and b", "Done", "Confirmed"),
    ("query a and b", "Done", "Cancelled"),
    ("query product", "Done", "None"),
    ("restock", "Done", "None"),
    ("restock again", "Already", "Applied"),
    ("write off", "Done", "None"),
    ("seal", "Done", "None"),
    ("reserve e", "SoldOut", "None"),
    ("list", "Done", "None"),
    ("query before ping", "Done", "None"),
    ("put for tickets", "Done", "None"),
    ("put sale", "Done", "None"),
    ("add key", "Done", "None"),
    ("add product", "Done", "None"),
    ("no ticket", "BadTicket", "None"),
    ("forged ticket", "BadTicket", "None"),
    ("copied ticket", "BadTicket", "None"),
    ("valid ticket", "Reserved", "Held"),
    ("too many", "Limited", "None"),
    ("retry at the limit", "Already", "Held"),
    ("ban", "Done", "None"),
    ("banned", "Banned", "None"),
    ("retry when banned", "Already", "Cancelled"),
    ("remove ban", "Done", "None"),
    ("put with age", "Done", "None"),
    ("reserve for", "Reserved", "Held"),
    ("extend too far", "Invalid", "Held"),
    ("extend", "Reserved", "Held"),
    ("extend again", "Already", "Held"),
    ("put name", "Done", "None"),
    ("reserve name", "Reserved", "Held"),
    ("look up", "Done", "Held"),
    ("count", "Done", "None"),
    ("query name", "Done", "None"),
    ("limit", "Done", "None"),
    ("draw", "Done", "None"),
    ("list draws", "Done", "None"),
    ("too many laces", "Insufficient", "None"),
    ("too many laces", "Insufficient", "None"),
    ("basket", "Reserved", "Held"),
    ("basket", "Reserved", "Held"),
    ("second pair", "LimitReached", "None"),
    ("change", "Reserved", "Held"),
    ("change", "Reserved", "Held"),
    ("drawn line", "Done", "Held"),
    ("confirm old version", "IdConflict", "Held"),
    ("confirm version", "Confirmed", "Confirmed"),
    ("return", "Done", "None"),
    ("return again", "Already", "Applied"),
    ("wish", "Done", "None"),
    ("leave", "Done", "None"),
    ("wish", "Done", "None"),
    ("buy at once", "Confirmed", "Confirmed"),
    ("set stock", "Done", "Applied"),
    ("hold cart", "Reserved", "Held"),
    ("change cart", "Reserved", "Held"),
    ("late copy", "IdConflict", "None"),
    ("confirm cart", "Confirmed", "Confirmed"),
    ("hold purchase", "Reserved", "Held"),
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

    assert_eq!(step(&lines, "look up")[0]["texts"], json!(["SKU", "ada", "2026-000123", "gift"]));
    assert_eq!(step(&lines, "query name")[0]["b"], 1, "the shortfall");

    let [shoes, laces] = step(&lines, "too many laces")[..] else { panic!("{lines:?}") };
    assert_eq!([&shoes["flags"], &laces["flags"], &laces["a"]], [0, 2, 2]);
    assert_eq!(step(&lines, "list draws")[0]["aux"], 2, "the drawn units");
    assert_eq!(step(&lines, "drawn line")[0]["order"], json!(["A-2", 2, 3, 3, 1]));
    assert_eq!(step(&lines, "confirm old version")[0]["aux"], 2, "the current version");
    let returned = step(&lines, "returned")[0];
    assert_eq!([&returned["kind"], &returned["user"], &returned["detail"]], [13, 7, 0x1_0002]);
    assert_eq!(returned["order"], json!(["A-2", 2, 1, 2, 0]));
    assert_eq!(returned["traceparent"], "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01");

    // Version 1 gets `TermsChanged` (7) in the place of `Extended` (11).
    let [stand_in, event] = step(&lines, "extension")[..] else { panic!("{lines:?}") };
    assert_eq!([&stand_in["kind"], &stand_in["detail"], &event["kind"]], [7, 0, 11]);
    assert_eq!([&stand_in["sequence"], &stand_in["intact"]], [&event["sequence"], &true.into()]);
    assert_eq!(event["detail"], step(&lines, "extend")[0]["b"]);

    // The fields `a`, `b` and `c` below are the numbers of an answer. Their meaning depends on the
    // status, see `docs/internals/protocol.md`.
    let reserved = step(&lines, "reserve a")[0];
    assert_eq!(
        step(&lines, "reserve a again")[0]["b"],
        reserved["b"],
        "a retry gets the same deadline"
    );
    assert_eq!(step(&lines, "put again")[0]["a"], 0, "nothing changed");
    assert_eq!(step(&lines, "put other stock")[0]["a"], 3, "stock at creation");
    let short = step(&lines, "reserve c")[0];
    assert_eq!((&short["a"], &short["b"], &short["c"]), (&0.into(), &3.into(), &reserved["b"]));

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
