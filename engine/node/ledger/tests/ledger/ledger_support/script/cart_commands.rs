//! The script commands for purchases.
//!
//! ```text
//! hold c1 p1 u1 2 + p2 1 for=500       a cart with two items, and its own hold time
//! settle c1 = refund sold_out          the payment of its first hold, from an earlier entry
//! ```

use std::iter;

use sluice_ledger::command::{BasketCommand, CartCommand, CartTerms, CommandBatch};
use sluice_protocol::Answer;
use sluice_protocol::cart::CartStamp;
use sluice_protocol::outcome::{Outcome, SettleOutcome};
use sluice_protocol::payment::SettleItem;
use sluice_protocol::text::TextFields;

use super::{parse_field, parse_id, parse_number};
use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{reserve_command, texts_batch};

/// Returns the command, or `None` if the words are no command of this file.
pub(super) fn parse_command(observed: &ObservedLedger, words: &[&str]) -> Option<CommandBatch> {
    match words[0] {
        "hold" => Some(CommandBatch::Cart(hold_items(words))),
        "settle" => {
            let stored = observed.ledger.reservation_texts(parse_id(words[1]));
            let reference = stored.payment_text().unwrap().reference;
            Some(CommandBatch::Settle(vec![SettleItem::new(reference, false)]))
        }
        _ => None,
    }
}

/// The texts for the items of a command that names a cart.
pub(super) fn texts_for(command: &str, items: usize) -> Option<CommandBatch> {
    let words: Vec<&str> = command.split_whitespace().collect();
    let cart = words.get(1).filter(|cart| cart.starts_with('c'))?;
    let (order, payment) = (format!("{cart}#1"), format!("pay-{cart}"));
    let first = match words[0] {
        "hold" | "cancel" | "extend" => TextFields { id: order.as_bytes(), ..TextFields::NONE },
        "settle" => TextFields { note: payment.as_bytes(), ..TextFields::NONE },
        _ => return None,
    };
    Some(texts_batch(iter::once(first).chain(iter::repeat(TextFields::NONE)).take(items)))
}

/// Formats a settle that has not sold, with its cause.
pub(super) fn render(word: &str, answer: &Answer) -> Option<String> {
    let report = SettleOutcome::from_answer(answer).filter(|_| word == "settle")?.report();
    Some(format!("{} {}", report.status.name(), report.cause?))
}

fn hold_items(words: &[&str]) -> Vec<CartCommand> {
    let id = parse_id(words[1]).0;
    let user = parse_number(words[3]);
    let further = words.windows(3).filter(|it| it[0] == "+").map(|it| (it[1], it[2]));
    let items: Vec<_> = iter::once((words[2], words[4])).chain(further).collect();
    let hold_ms = parse_field(words, "for").unwrap_or(0) as u32;
    let terms = CartTerms::new(CartStamp::None, user).as_purchase();
    let command = |(product, units): &(&str, &str)| {
        let item = reserve_command(id, parse_number(product), user, units.parse().unwrap()).into();
        let item = BasketCommand { hold_ms, item_count: items.len() as u8, ..item };
        CartCommand { item, terms }
    };
    items.iter().map(command).collect()
}
