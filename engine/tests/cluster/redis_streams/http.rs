//! Workers of the HTTP port and of the Redis port share a pool.

use serde_json::Value;
use sluice_testkit::http_client::{HttpClient, sequences};
use sluice_testkit::resp_client::RespValue::Integer;

use super::start;

#[test]
fn both_ports_deliver_the_same_events_of_one_pool() {
    let (server, mut redis) = start(&[]);
    let http = HttpClient::new(server.http_address());
    for is_new in [true, false] {
        assert_eq!(http.done(r#"PUT /v1/pools/g {"kinds":["reserved"]}"#)["changed"], is_new);
    }
    redis.expect("XGROUP CREATE s g $", "BUSYGROUP");
    redis.expect("SLUICE.PRODUCT shoe PUT 9", "done");
    redis.expect("SLUICE.CART A-1 HOLD ada ITEM shoe 2 NOTE größe\r\n42", "reserved");
    redis.hold(2);
    let read = redis.call("XREADGROUP GROUP g dead COUNT 1 STREAMS s >");
    let fields = &read.elements()[0].elements()[1].elements()[0].elements()[1];
    let take =
        |ms| http.done(&format!("POST /v1/pools/g/workers/w/take?wait_ms=0&claim_after_ms={ms}"));
    assert_eq!(sequences(&take(3_600_000)), [4, 5]);
    for is_new in [true, false] {
        assert_eq!(http.done(r#"POST /v1/pools/g/ack {"sequences":["5",4]}"#)["changed"], is_new);
    }
    assert!(sequences(&take(3_600_000)).is_empty());

    let claimed = take(0);
    assert_eq!(sequences(&claimed), [3]);
    let mut event = claimed["events"][0].as_object().unwrap().clone();
    assert_eq!(
        ["attempts", "redriven"].map(|it| event.remove(it).unwrap()),
        [Value::from(1), false.into()]
    );
    assert_eq!(fields.elements().len(), 2 * event.len());
    for (name, value) in event {
        let text = match value {
            Value::String(text) => text,
            Value::Bool(flag) => u8::from(flag).to_string(),
            number => number.to_string(),
        };
        assert_eq!(fields.field(&name).text(), text);
    }
    http.done(r#"POST /v1/pools/g/ack {"sequences":[3]}"#);
    assert_eq!(redis.call("XPENDING s g").elements()[0], Integer(0));
}

#[test]
fn a_group_with_partitions_is_no_pool() {
    let (server, mut redis) = start(&[]);
    let http = HttpClient::new(server.http_address());
    http.done("PUT /v1/groups/sink");
    for line in ["XGROUP CREATE s sink 0", "XGROUP SETID s sink $", "XGROUP DESTROY s sink"] {
        redis.expect(line, "WRONGTYPE");
    }
    assert_eq!(redis.call("XINFO GROUPS s").elements(), []);
    http.expect("PUT /v1/pools/sink", 404, "unknown_group");
    http.expect("POST /v1/pools/sink/workers/w/take", 404, "unknown_group");
}
