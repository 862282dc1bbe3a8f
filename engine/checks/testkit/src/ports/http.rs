//! Calls through the HTTP port.

use serde_json::{Map, Value};

use super::call::{Call, Verb};
use super::reply::as_text;
use super::{Port, Reply};
use crate::http_client::{HttpAnswer, HttpClient};

/// Its client compares each response with the OpenAPI document.
pub struct HttpPort(HttpClient);

impl HttpPort {
    /// With keep-alive, a net thread serves the requests of buyers, as it does for a real shop.
    pub fn new(http: &HttpClient) -> Self {
        Self(http.with("Connection", "keep-alive"))
    }
}

impl Port for HttpPort {
    fn send(&mut self, call: &Call) -> Reply {
        let mut fields = call.fields.clone();
        let segments = route(call.verb).split('/').map(|segment| fill(segment, &mut fields));
        let start = segments.collect::<Vec<_>>().join("/");
        let http = match fields.remove("id") {
            Some(id) => self.0.with("Idempotency-Key", &format!("%\"{}\"", encoded(&id))),
            None => self.0.clone(),
        };
        let body = if fields.is_empty() { String::new() } else { Value::from(fields).to_string() };
        let answer = http.send(&format!("{start} {body}"));
        if answer.status == 200 {
            return Reply::from_json(answer.json["status"].as_str().unwrap(), true, &answer.json);
        }
        let code = answer.json["code"].as_str().unwrap();
        check_problem(call, code, &answer);
        Reply::from_json(code, false, &answer.json)
    }
}

/// An id that is not in the path is a header. The other fields are the body.
fn route(verb: Verb) -> &'static str {
    match verb {
        Verb::HoldCart => "PUT /v1/carts/{cart}",
        Verb::ShowCart => "GET /v1/carts/{cart}",
        Verb::ShowTurn => "GET /v1/drops/{drop}/turns/{user}",
        Verb::AnnouncePayment => "POST /v1/payments/notice",
        Verb::Settle => "POST /v1/payments/settle",
        Verb::ReturnPurchase => "POST /v1/payments/return",
        Verb::Cancel => "POST /v1/reservations/{id}/cancel",
        Verb::Extend => "POST /v1/reservations/{id}/extend",
        Verb::ShowOrder => "GET /v1/reservations/{id}/items",
        Verb::Return => "POST /v1/returns",
        Verb::Exchange => "POST /v1/exchanges",
        Verb::Transfer => "POST /v1/transfers",
        Verb::Join => "POST /v1/sales/{sale}/line/join",
        Verb::Claim => "POST /v1/sales/{sale}/line/claim",
        Verb::Leave => "POST /v1/sales/{sale}/line/leave",
        Verb::Bind => "POST /v1/tickets/bind",
        Verb::MovePlace => "POST /v1/sales/{sale}/line/move",
        Verb::Forget => "POST /v1/users/forget",
        Verb::ShowLine => "GET /v1/sales/{sale}/line",
        Verb::PutBeaconValue => "PUT /v1/sales/{sale}/line/beacon-value",
        Verb::PutProduct => "PUT /v1/products/{product}",
        Verb::ChangeTerms => "PATCH /v1/products/{product}",
        Verb::ReuseName => "POST /v1/products/{product}/reuse-name",
        Verb::ShowProduct => "GET /v1/products/{product}",
        Verb::ShowAvailable => "GET /v1/products/{product}/available",
        Verb::Restock => "POST /v1/products/{product}/restock",
        Verb::WriteOff => "POST /v1/products/{product}/write-off",
        Verb::Count => "POST /v1/products/{product}/count",
        Verb::SetStock => "PUT /v1/products/{product}/stock",
        Verb::Seal => "POST /v1/products/{product}/seal",
        Verb::Retire => "POST /v1/products/{product}/retire",
        Verb::SetDraws => "PUT /v1/products/{product}/draws",
        Verb::ListDraws => "GET /v1/products/{product}/draws",
        Verb::SetReturnTerms => "PATCH /v1/products/{product}/return-terms",
        Verb::ShowReturnTerms => "GET /v1/products/{product}/return-terms",
    }
}

/// Replaces `{name}` by this field, and removes the field.
fn fill(segment: &str, fields: &mut Map<String, Value>) -> String {
    match segment.strip_prefix('{') {
        Some(name) => encoded(&fields.remove(name.trim_end_matches('}')).unwrap()),
        None => segment.to_owned(),
    }
}

fn encoded(value: &Value) -> String {
    as_text(value).bytes().map(|byte| format!("%{byte:02x}")).collect()
}

/// Checks what follows from the code of a problem.
fn check_problem(call: &Call, code: &str, answer: &HttpAnswer) {
    let problem = &answer.json;
    let status = match code {
        "invalid" if call.is_malformed => 400,
        "unknown_line" | "unknown_sale" | "unknown_product" | "unknown_reservation" => 404,
        "limited" | "queueing" => 429,
        _ => 409,
    };
    assert_eq!(answer.status, status, "{call:?}: {answer:?}");
    assert_eq!(problem["type"], format!("urn:sluice:problem:{code}"));
    if code == "limited" {
        let seconds = problem["retry_after_ms"].as_u64().unwrap().div_ceil(1000);
        assert!(answer.head.contains(&format!("retry-after: {seconds}\r\n")), "{answer:?}");
    }
}
