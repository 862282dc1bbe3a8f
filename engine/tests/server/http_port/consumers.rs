//! Consumer groups by long poll and by server-sent events.

use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use sluice_client::{Client, ProductTerms, Start};
use sluice_json::event::EventJson;
use sluice_testkit::harness::run;
use sluice_testkit::http_client::{HttpClient, READ_TIMEOUT, ack_request, sequences};
use sluice_testkit::{TestServer, sample_checkout};

use super::names::encoded;
use super::{hold, start};

const POLL: &str = "POST /v1/groups/orders/members/1/poll?wait_ms=0";

/// Starts a server with the group `orders`, and with events that have the sequences 1 to `events`.
fn start_with_events(events: u64) -> (TestServer, HttpClient) {
    let (server, http) = start();
    http.done(r#"PUT /v1/groups/orders {"attempts_max":2,"session_timeout_ms":600000}"#);
    for product in 1..=events {
        create_event(&http, product);
    }
    (server, http)
}

fn create_event(http: &HttpClient, product: u64) {
    let created = http.done(&format!(r#"PUT /v1/products/{product} {{"stock":"unlimited"}}"#));
    assert_eq!(created["sequence"], product.to_string());
}

fn with_native_client<T>(server: &TestServer, calls: impl AsyncFnOnce(Client) -> T) -> T {
    run(async {
        calls(Client::builder().deadline(READ_TIMEOUT).connect(&server.url()).await.unwrap()).await
    })
}

#[test]
fn a_poll_repeats_events_until_they_are_acknowledged() {
    let (_server, http) = start_with_events(5);
    http.expect("POST /v1/groups/other/members/1/poll", 404, "unknown_group");
    let first = http.done(&format!("{POLL}&limit=3"));
    assert_eq!(sequences(&first), [1, 2, 3]);
    assert_eq!(sequences(&http.done(POLL)), [1, 2, 3, 4, 5]);

    let ack_upto = |upto| {
        format!(
            "POST /v1/groups/orders/ack {}",
            json!({ "receipt": first["receipt"], "upto": upto })
        )
    };
    http.done(&ack_upto("2"));
    assert_eq!(sequences(&http.done(POLL)), [3, 4, 5]);
    // A receipt never acknowledges more than its batch.
    http.done(&ack_upto("5"));
    let rest = http.done(POLL);
    assert_eq!(sequences(&rest), [4, 5]);
    http.done(&ack_request(&rest));
    http.done(&ack_request(&first));
    assert_eq!(http.done(POLL)["events"], json!([]));
    assert_eq!(http.done("GET /v1/groups/orders")["cursor"], "5");
}

#[test]
fn events_have_the_fields_of_the_relay_with_numbers_as_strings() {
    let (server, http) = start_with_events(1);
    http.expect(&hold("C", "1", &u64::MAX.to_string()), 200, "reserved");
    http.expect(r#"POST /v1/reservations/C%231/cancel {"reason":4}"#, 200, "cancelled");
    http.done(r#"PATCH /v1/products/1 {"hold_ms":77}"#);
    let native = with_native_client(&server, async |client| {
        let mut tail = client.tail(Start::Beginning).await.unwrap();
        tail.next(Duration::ZERO).await.unwrap()
    });
    let expected = native.with_texts().map(|(event, texts)| {
        let mut object = json!(EventJson::new(event, texts));
        for (name, value) in object.as_object_mut().unwrap() {
            if value.is_number() && !["reason", "item", "item_count", "version"].contains(&&**name)
            {
                *value = value.to_string().into();
            }
        }
        (object["attempts"], object["redriven"]) = (0.into(), false.into());
        object
    });
    assert_eq!(native.events.len(), 4);
    assert_eq!(http.done(POLL)["events"], expected.collect::<Value>());

    http.done(r#"PUT /v1/groups/cancels {"kinds":["cancelled"]}"#);
    assert_eq!(sequences(&http.done("POST /v1/groups/cancels/members/1/poll")), [3]);
}

#[test]
fn many_waiting_polls_get_the_next_event() {
    let (_server, http) = start_with_events(0);
    http.done("PUT /v1/groups/orders/members/1");
    let request = "POST /v1/groups/orders/members/1/poll?wait_ms=30000";
    let poll = || (0..4).map(|_| sequences(&http.done(request))).find(|found| !found.is_empty());
    thread::scope(|scope| {
        let polls: Vec<_> = (0..80).map(|_| scope.spawn(poll)).collect();
        http.done("GET /v1/groups/orders");
        create_event(&http, 1);
        polls.into_iter().for_each(|poll| assert_eq!(poll.join().unwrap(), Some(vec![1])));
    });
}

#[test]
fn an_old_receipt_does_not_acknowledge_the_events_of_another_member() {
    let (_server, http) = start_with_events(20);
    let old = http.done(POLL);
    let other_poll = "POST /v1/groups/orders/members/2/poll?wait_ms=0";
    let moved = sequences(&http.done(other_poll));
    assert!(!moved.is_empty() && moved.len() < 20, "{moved:?}");
    http.expect(&ack_request(&old), 409, "not_member");
    assert_eq!(sequences(&http.done(other_poll)), moved);

    http.done("DELETE /v1/groups/orders/members/2");
    assert_eq!(sequences(&http.done(POLL)), moved);
}

#[test]
fn a_failed_event_is_repeated_parked_and_redriven() {
    let (server, http) = start_with_events(2);
    let nak = |batch: &Value, sequence: &str| {
        let body = json!({ "receipt": batch["receipt"], "sequence": sequence, "cause": 7 });
        format!("POST /v1/groups/orders/nak {body}")
    };
    let batch = http.done(POLL);
    http.expect(&nak(&batch, "3"), 409, "invalid");
    assert_eq!(http.done(&nak(&batch, "1"))["retry_after_ms"], 1000);
    let batch = http.done(POLL);
    assert_eq!((sequences(&batch), &batch["events"][0]["attempts"]), (vec![1, 2], &json!(1)));
    http.expect(&nak(&batch, "1"), 200, "parked");
    assert_eq!(sequences(&http.done(POLL)), [2]);

    let redrive = || {
        with_native_client(&server, async |client| {
            assert_eq!(client.dead_letters("orders", 0).await.unwrap().unwrap()[0].cause, 7);
            assert!(client.redrive("orders", 1).await.unwrap().is_done());
        });
        let batch = http.done(POLL);
        assert_eq!((sequences(&batch), &batch["events"][0]["redriven"]), (vec![1], &json!(true)));
        batch
    };
    http.expect(&nak(&redrive(), "1"), 200, "parked");
    let redriven = redrive();
    http.done(&ack_request(&redriven));
    http.done(&ack_request(&redriven));
    assert_eq!(http.done("GET /v1/groups/orders")["dead_letters"], 0);
    assert_eq!(sequences(&http.done(POLL)), [2]);
}

#[test]
fn a_stream_continues_after_the_last_acknowledgement() {
    let (server, http) = start_with_events(1);
    let path = "/v1/groups/orders/members/1/events";
    http.expect(&format!("GET {path}"), 409, "not_member");
    http.done("PUT /v1/groups/orders/members/1");
    let mut stream = http.events(path);
    let first = stream.next_batch();
    assert_eq!(sequences(&first), [1]);
    create_event(&http, 2);
    assert_eq!(sequences(&stream.next_batch()), [2]);
    http.done(&ack_request(&first));
    drop(stream);

    let mut short = http.events(&format!("{path}?duration_ms=0"));
    assert_eq!(sequences(&short.next_batch()), [2]);
    assert_eq!(short.next_message(), None);

    let mut stream = http.with("Last-Event-ID", "2").events(path);
    assert_eq!(sequences(&stream.next_batch()), [2]);
    with_native_client(&server, async |client| {
        assert!(client.seek_group("orders", 0).await.unwrap().is_done());
    });
    assert_eq!(sequences(&stream.next_batch()), [1, 2]);
    http.done("DELETE /v1/groups/orders/members/1");
    let (name, problem) = stream.next_message().unwrap();
    assert_eq!((&name[..], &problem["code"]), ("problem", &json!("not_member")));
    assert_eq!(stream.next_message(), None);
}

#[test]
fn a_consumer_cannot_park_an_event_that_its_group_does_not_select() {
    let (_server, http) = start_with_events(1);
    http.done(r#"PUT /v1/groups/paid {"kinds":["confirmed"]}"#);
    let batch = http.done("POST /v1/groups/paid/members/1/poll?wait_ms=0");
    let body = json!({ "receipt": batch["receipt"], "sequence": "1", "permanent": true });
    http.expect(&format!("POST /v1/groups/paid/nak {body}"), 409, "invalid");
    assert_eq!(http.done("GET /v1/groups/paid")["dead_letters"], 0);
}

#[test]
fn a_waiting_poll_does_not_undo_a_leave() {
    let (_server, http) = start_with_events(0);
    let members = || http.done("GET /v1/groups/orders")["members"].clone();
    let poll = "POST /v1/groups/orders/members/1/poll?wait_ms=30000";
    thread::scope(|scope| {
        let poll = scope.spawn(|| http.expect(poll, 409, "not_member"));
        while members() == 0 && !poll.is_finished() {}
        http.done("DELETE /v1/groups/orders/members/1");
    });
    assert_eq!(members(), 0);
}

#[test]
fn polls_streams_and_dead_letters_have_the_texts() {
    let (server, http) = start_with_events(0);
    http.done(r#"PUT /v1/groups/held {"kinds":["reserved"]}"#);
    let (name, note) = ("a/\"b\"\n\ndata: 😀", b"\xff\0");
    with_native_client(&server, async |client| {
        let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
        assert!(client.put_product(name, 1, terms).await.unwrap().is_done());
    });
    let items = json!([{ "product": name, "quantity": 1 }]);
    let body = json!({ "user": name, "items": items, "note_base64": "/wA=" });
    http.expect(&format!("PUT /v1/carts/{} {body}", encoded(name)), 200, "reserved");
    let id = &format!("{name}#1")[..];
    let park = |batch: &Value| {
        let event = &batch["events"][0];
        let texts = ["product", "user", "id", "note_base64"].map(|field| event[field].as_str());
        assert_eq!(texts, [name, name, id, "/wA="].map(Some), "{batch}");
        let body = json!({ "receipt": batch["receipt"], "sequence": event["sequence"], "permanent": true });
        http.expect(&format!("POST /v1/groups/held/nak {body}"), 200, "parked");
        with_native_client(&server, async |client| {
            let named = client.named_dead_letters("held", 0).await.unwrap().unwrap().remove(0);
            assert_eq!((named.texts.id(), named.texts.note()), (Some(id), Some(&note[..])));
            assert!(client.redrive("held", named.letter.sequence).await.unwrap().is_done());
        });
    };
    park(&http.done("POST /v1/groups/held/members/1/poll?wait_ms=0"));
    park(&http.events("/v1/groups/held/members/1/events").next_batch());
}

#[test]
fn an_event_that_is_parked_after_its_user_was_forgotten_has_no_name() {
    let (server, http) = start_with_events(0);
    http.done(r#"PUT /v1/groups/held {"kinds":["reserved"]}"#);
    http.done(r#"PUT /v1/products/CAP {"stock":1}"#);
    let cart = r#"{"user":"ada","items":[{"product":"CAP","quantity":1}],"note":"3rd floor"}"#;
    http.expect(&format!("PUT /v1/carts/A {cart}"), 200, "reserved");
    let batch = http.done("POST /v1/groups/held/members/1/poll?wait_ms=0");
    let forgotten = http.done(r#"POST /v1/users/forget {"user":"ada"}"#);
    assert!(forgotten.get("group_id").is_none(), "the group is not told: {forgotten}");
    http.done(r#"PUT /v1/groups/later {"start_after":0}"#);
    let later = http.done("POST /v1/groups/later/members/1/poll?wait_ms=0").to_string();
    assert!(
        later.contains("A#1") && !later.contains("\"ada\"") && !later.contains("floor"),
        "{later}"
    );
    let sequence = &batch["events"][0]["sequence"];
    let body = json!({ "receipt": batch["receipt"], "sequence": sequence, "permanent": true });
    http.expect(&format!("POST /v1/groups/held/nak {body}"), 200, "parked");
    with_native_client(&server, async |client| {
        let texts = client.named_dead_letters("held", 0).await.unwrap().unwrap().remove(0).texts;
        assert_eq!((texts.id(), texts.user(), texts.note()), (Some("A#1"), None, None));
    });
}

#[test]
fn a_group_selects_returns_and_a_dead_letter_keeps_its_order() {
    let (server, http) = start_with_events(0);
    http.done(r#"PUT /v1/groups/back {"kinds":["returned"]}"#);
    with_native_client(&server, async |client| sample_checkout::sell_and_return(&client).await);
    let poll = || http.done("POST /v1/groups/back/members/1/poll?wait_ms=0");
    let fields = |event: &Value| {
        let names =
            ["kind", "order", "item", "item_count", "drawn", "written_off", "first_sequence"];
        json!(names.map(|name| &event[name]))
    };
    let batch = poll();
    let [_, first, _, _, last] = &batch["events"].as_array().unwrap()[..] else {
        panic!("{batch}")
    };
    let expected = json!(["returned", "A-1#1", 4, 4, true, false, first["sequence"]]);
    assert_eq!((fields(last), &first["id"]), (expected.clone(), &json!("R-2")));

    let body =
        json!({ "receipt": batch["receipt"], "sequence": last["sequence"], "permanent": true });
    http.expect(&format!("POST /v1/groups/back/nak {body}"), 200, "parked");
    http.done(&ack_request(&poll()).replace("/orders/", "/back/"));
    with_native_client(&server, async |client| {
        let named = client.named_dead_letters("back", 0).await.unwrap().unwrap().remove(0);
        assert!(client.redrive("back", named.letter.sequence).await.unwrap().is_done());
    });
    assert_eq!(fields(&poll()["events"][0]), expected);
}
