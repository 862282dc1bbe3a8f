//! A shop's calls in the two compact forms of `POST /v1/batch`.

use std::net::SocketAddr;

use serde_json::{Value, json};

use super::call::{Call, Verb};
use super::{HttpPort, Port, Reply};
use crate::http_client::HttpClient;
use crate::http_request::{READ_TIMEOUT, agent};
use crate::shop_frame::{MEDIA_TYPE, ShopFrame};

/// Sends each call in a frame of its own.
pub struct FramePort {
    pub address: SocketAddr,
    /// Whether a net thread serves the request. Otherwise, an adapter thread does.
    pub is_direct: bool,
}

/// Sends holds and settles as short calls.
pub struct ShortCallPort(pub HttpClient);

impl FramePort {
    /// Returns the HTTP status, and the body.
    pub fn post(&self, frame: &[u8]) -> (u16, Vec<u8>) {
        let request = agent(None, READ_TIMEOUT, READ_TIMEOUT)
            .post(format!("http://{}/v1/batch", self.address))
            .content_type(MEDIA_TYPE)
            .header("Connection", if self.is_direct { "keep-alive" } else { "close" });
        let mut response = request.send(frame).unwrap();
        (response.status().as_u16(), response.body_mut().read_to_vec().unwrap())
    }

    pub fn answers(&self, frame: &ShopFrame) -> Vec<Value> {
        let (status, body) = self.post(&frame.bytes);
        assert_eq!(status, 200, "{}", String::from_utf8_lossy(&body));
        frame.read_answers(&body)
    }
}

impl Port for FramePort {
    fn send(&mut self, call: &Call) -> Reply {
        let mut options = Vec::new();
        for (name, value) in options_of(call) {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let text = |it: &Value| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
            options.extend(values.iter().map(|value| (name, text(value))));
        }
        let options: Vec<_> = options.iter().map(|(name, text)| (*name, text.as_str())).collect();
        let text = |name: &str| call.fields[name].as_str().unwrap();
        let mut frame = ShopFrame::default();
        match call.verb {
            Verb::HoldCart => frame.hold(text("cart"), text("user"), &items_of(call), &options),
            Verb::AnnouncePayment => frame.paying(text("reference"), &options),
            Verb::Settle => frame.settle(text("reference"), text("payment"), &options),
            verb => panic!("a frame has no {verb:?}"),
        }
        let mut answer = self.answers(&frame).remove(0);
        if let Some(number) = answer.get("order_number") {
            answer["order"] = format!("{}#{number}", text("cart")).into();
        }
        if call.verb == Verb::HoldCart
            && let [(product, _)] = items_of(call)[..]
        {
            answer = answer.to_string().replace("\\u0000", product).parse().unwrap();
        }
        reply_of(&answer)
    }
}

impl Port for ShortCallPort {
    fn send(&mut self, call: &Call) -> Reply {
        let fields = &call.fields;
        let options: Value = options_of(call).map(|(name, value)| (name, value.clone())).collect();
        let short = match call.verb {
            Verb::HoldCart => {
                let items = items_of(call).into_iter().flat_map(|it| [json!(it.0), json!(it.1)]);
                json!(["hold", fields["cart"], fields["user"], Value::from_iter(items), options])
            }
            Verb::Settle => json!(["settle", fields["reference"], fields["payment"], options]),
            _ => return HttpPort::new(&self.0).send(call),
        };
        let request = format!("POST /v1/batch {}", json!({ "calls": [short] }));
        let response = self.0.with("Connection", "keep-alive").send_unchecked(&request).json;
        let answer = &response["answers"][0];
        reply_of(&match answer[0].as_str() {
            Some("held") => {
                json!({ "status": "reserved", "reference": answer[1], "order": answer[2] })
            }
            Some(_) => json!({ "status": "sold", "order": answer[1], "repeated": answer[2] }),
            None => answer.clone(),
        })
    }
}

fn options_of(call: &Call) -> impl Iterator<Item = (&str, &Value)> {
    let fields = call.fields.iter().map(|(name, value)| (name.as_str(), value));
    fields.filter(|(name, _)| !["cart", "user", "items", "reference", "payment"].contains(name))
}

fn items_of(call: &Call) -> Vec<(&str, u32)> {
    let items = call.fields["items"].as_array().unwrap().iter();
    items
        .map(|it| (it["product"].as_str().unwrap(), it["quantity"].as_u64().unwrap() as u32))
        .collect()
}

fn reply_of(document: &Value) -> Reply {
    match document["code"].as_str() {
        Some(code) => Reply::from_json(code, false, document),
        None => Reply::from_json(document["status"].as_str().unwrap(), true, document),
    }
}
