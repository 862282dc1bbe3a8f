//! Calls through the Redis port.

use std::collections::{BTreeMap, HashMap};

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
    /// The first product that each id has named. A command about the id must name it again.
    products: HashMap<String, String>,
}

impl RedisPort {
    pub fn new(client: RespClient) -> Self {
        Self { client, products: HashMap::new() }
    }

    fn words_of(&mut self, call: &Call) -> Vec<String> {
        let mut fields = call.fields.clone();
        let id = fields.get("id").map(as_text).unwrap_or_default();
        let first_item = fields.get("items").and_then(|items| items.get(0)?.get("product"));
        if let Some(product) = fields.get("product").or(first_item) {
            self.products.entry(id.clone()).or_insert_with(|| as_text(product));
        }
        let mut words = Vec::new();
        for word in format!("SLUICE.{}", syntax(call.verb)).split(' ') {
            words.push(match word {
                "product_of_id" => self.products.get(&id).map_or("1", String::as_str).to_owned(),
                keyword if keyword.starts_with(char::is_uppercase) => keyword.to_owned(),
                name => as_text(&fields.shift_remove(name).unwrap()),
            });
        }
        fields.iter().for_each(|(name, value)| push_option(name, value, &mut words));
        words
    }
}

impl Port for RedisPort {
    fn send(&mut self, call: &Call) -> Reply {
        let words = self.words_of(call);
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
        if let (Verb::HoldCart, "reserved") = (call.verb, &status[..]) {
            self.products
                .insert(fields["order"].clone(), as_text(&call.fields["items"][0]["product"]));
        }
        if let Some(ok) = fields.get("ok") {
            assert!(ok == "0" && !fields["detail"].is_empty(), "{call:?}: {reply:?}");
            return Reply { status, is_success: false, fields };
        }
        let is_waiting = call.verb == Verb::Claim && status == "queueing";
        Reply { is_success: is_waiting || SUCCESSES.contains(&&status[..]), status, fields }
    }
}

/// The words after `SLUICE.`. The other fields follow as options.
fn syntax(verb: Verb) -> &'static str {
    match verb {
        Verb::Reserve => "RESERVE product id user quantity",
        Verb::Basket => "ORDER id RESERVE user",
        Verb::Change => "ORDER id CHANGE user version",
        Verb::HoldCart => "CART cart HOLD user",
        Verb::ConfirmCart => "CART cart CONFIRM user",
        Verb::ShowCart => "CART cart SHOW",
        Verb::ShowTurn => "DROP drop TURN user",
        Verb::AnnouncePayment => "PAYMENT reference NOTICE",
        Verb::Settle => "PAYMENT reference SETTLE payment",
        Verb::ReturnPurchase => "PAYMENT reference RETURN id",
        Verb::Confirm => "CONFIRM product_of_id id",
        Verb::Cancel => "CANCEL product_of_id id",
        Verb::Extend => "EXTEND product_of_id id deadline_ms",
        Verb::Resolve => "RESOLVE product_of_id id",
        Verb::Show => "SHOW product_of_id id",
        Verb::ShowOrder => "ORDER id SHOW",
        Verb::Return => "ORDER order RETURN id",
        Verb::Move => "ORDER id MOVE user to",
        Verb::Exchange => "ORDER order EXCHANGE id",
        Verb::Transfer => "ORDER order TRANSFER id to",
        Verb::Join => "JOIN sale user",
        Verb::Claim => "CLAIM sale user place",
        Verb::Leave => "LEAVE sale user place",
        Verb::Bind => "BIND ticket user",
        Verb::MovePlace => "MOVEPLACE sale user place to",
        Verb::SetKeyLimit => "SALE sale KEYLIMIT kind limit",
        Verb::Forget => "FORGET user",
        Verb::ShowLine => "LINE sale SHOW",
        Verb::PutLine => "LINE sale PUT",
        Verb::PutBeaconValue => "LINE sale BEACONVALUE value",
        Verb::RemoveLine => "LINE sale REMOVE",
        Verb::SetSaleLimit => "SALE sale LIMIT per_user_limit",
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
    words.push(if name == "announcement" { "ANNOUNCE".into() } else { name.to_uppercase() });
    let Value::Object(fields) = value else { return words.push(as_text(value)) };
    for (name, value) in fields {
        match value.is_object() {
            true => push_option(name, value, words),
            false if name == "deal" => push_option(name, &fields["product"], words),
            false => words.push(as_text(value)),
        }
    }
}
