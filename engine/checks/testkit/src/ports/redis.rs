//! Calls through the Redis port.

use std::collections::BTreeMap;

use serde_json::Value;

use super::call::{Call, Verb};
use super::reply::as_text;
use super::{Port, Reply};
use crate::resp_client::{RespClient, RespValue};

/// The statuses of a success, unless the reply has the field `ok`.
const SUCCESSES: [&str; 13] = [
    "done",
    "reserved",
    "confirmed",
    "cancelled",
    "expired",
    "refused",
    "tombstone",
    "joined",
    "admitted",
    "sold",
    "paid",
    "not_held",
    "waiting",
];

pub struct RedisPort {
    client: RespClient,
}

impl RedisPort {
    pub fn new(client: RespClient) -> Self {
        Self { client }
    }
}

impl Port for RedisPort {
    fn send(&mut self, call: &Call) -> Reply {
        let words = words_of(call);
        let bulks = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len()));
        let command = format!("*{}\r\n{}", words.len(), bulks.collect::<String>());
        self.client.send(command.as_bytes()).unwrap();
        let reply = self.client.receive().unwrap();
        let status = reply.status().to_lowercase();
        if let RespValue::Error(text) = reply {
            return Reply { status, is_success: false, fields: [("detail".into(), text)].into() };
        }
        let pairs = reply.elements()[1..].chunks(2);
        let fields: BTreeMap<String, String> =
            pairs.map(|pair| (pair[0].text().into(), pair[1].text().into())).collect();
        if let Some(ok) = fields.get("ok") {
            assert!(ok == "0" && !fields["detail"].is_empty(), "{call:?}: {reply:?}");
            return Reply { status, is_success: false, fields };
        }
        let is_waiting = call.verb == Verb::Claim && status == "queueing";
        Reply { is_success: is_waiting || SUCCESSES.contains(&&status[..]), status, fields }
    }
}

fn words_of(call: &Call) -> Vec<String> {
    let mut fields = call.fields.clone();
    let mut words = Vec::new();
    for word in format!("SLUICE.{}", syntax(call.verb)).split(' ') {
        words.push(match word {
            keyword if keyword.starts_with(char::is_uppercase) => keyword.to_owned(),
            name => as_text(&fields.shift_remove(name).unwrap()),
        });
    }
    fields.iter().for_each(|(name, value)| push_option(name, value, &mut words));
    words
}

/// The words after `SLUICE.`. The other fields follow as options.
fn syntax(verb: Verb) -> &'static str {
    match verb {
        Verb::HoldCart => "CART cart HOLD user",
        Verb::ShowCart => "CART cart SHOW",
        Verb::ShowTurn => "DROP drop TURN user",
        Verb::AnnouncePayment => "PAYMENT reference NOTICE",
        Verb::Settle => "PAYMENT reference SETTLE payment",
        Verb::ReturnPurchase => "PAYMENT reference RETURN id",
        Verb::Cancel => "ORDER id CANCEL",
        Verb::Extend => "ORDER id EXTEND deadline_ms",
        Verb::ShowOrder => "ORDER id SHOW",
        Verb::Return => "ORDER order RETURN id",
        Verb::Exchange => "ORDER order EXCHANGE id",
        Verb::Transfer => "ORDER order TRANSFER id to",
        Verb::Join => "JOIN sale user",
        Verb::Claim => "CLAIM sale user place",
        Verb::Leave => "LEAVE sale user place",
        Verb::Bind => "BIND ticket user",
        Verb::MovePlace => "MOVEPLACE sale user place to",
        Verb::Forget => "FORGET user",
        Verb::ShowLine => "LINE sale SHOW",
        Verb::PutBeaconValue => "LINE sale BEACONVALUE value",
        Verb::PutProduct => "PRODUCT product PUT stock",
        Verb::ChangeTerms => "PRODUCT product TERMS",
        Verb::ReuseName => "PRODUCT product REUSE stock",
        Verb::ShowProduct => "PRODUCT product SHOW",
        Verb::ShowAvailable => "PRODUCT product AVAILABLE",
        Verb::Restock => "PRODUCT product RESTOCK id quantity",
        Verb::WriteOff => "PRODUCT product WRITEOFF id quantity",
        Verb::Count => "PRODUCT product COUNT id units",
        Verb::SetStock => "PRODUCT product SETSTOCK id stock",
        Verb::Seal => "PRODUCT product SEAL",
        Verb::Retire => "PRODUCT product RETIRE",
        Verb::SetDraws => "PRODUCT product SETDRAWS",
        Verb::ListDraws => "PRODUCT product DRAWS",
        Verb::SetReturnTerms => "PRODUCT product SETRETURNS",
        Verb::ShowReturnTerms => "PRODUCT product RETURNS",
    }
}

/// An option is its keyword and its values. A list repeats the keyword `ITEM`.
fn push_option(name: &str, value: &Value, words: &mut Vec<String>) {
    if let Value::Array(items) = value {
        let keyword = match name {
            "new_items" => "for",
            "keys" => "key",
            _ => "item",
        };
        return items.iter().for_each(|item| push_option(keyword, item, words));
    }
    words.push(name.to_uppercase());
    let Value::Object(fields) = value else { return words.push(as_text(value)) };
    for (name, value) in fields {
        match name == "deal" {
            true => push_option(name, &fields["product"], words),
            false => words.push(as_text(value)),
        }
    }
}
