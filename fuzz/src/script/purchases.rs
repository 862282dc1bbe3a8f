//! Creates holds, notices, settles and returns of purchases from the fuzzer's bytes.

use arbitrary::Arbitrary;
use sluice_core::ledger::command::{BasketCommand, CartCommand, CartTerms, CommandBatch};
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::cart::CartStamp;
use sluice_protocol::payment::{PayingItem, PurchaseReturnItem, Reference, SettleItem};
use sluice_protocol::text::TextFields;

use super::orders::cart_order;
use super::{ScriptCommand, hold, id, reserve, user};
use crate::observed_purchases::ObservedPurchases;

/// A command of a shop. `reference` selects one that an answer has had, or invents one. `payment`
/// selects the id of a payment.
#[derive(Debug, Arbitrary)]
#[allow(missing_docs, reason = "the variants and fields have the names of the commands")]
pub enum ScriptPurchase {
    /// Each item selects a product and a quantity. Without items, it releases the hold.
    Hold {
        cart: u8,
        buyer: u8,
        stamp: u8,
        hold_ms: Option<u8>,
        items: Vec<(u8, u8)>,
    },
    Notice {
        reference: u8,
        is_slow: bool,
    },
    Settle {
        reference: u8,
        payment: u8,
        is_anew: bool,
    },
    /// Returns all units. With a payment that it does not name, this has failed.
    Return {
        own_id: u8,
        reference: u8,
        payment: Option<(u8, bool)>,
    },
    /// Any other command, which can change a purchase or its products.
    Other(ScriptCommand),
}

impl ScriptPurchase {
    /// Converts the command to its form in a log entry, after its texts.
    pub fn to_batches(&self, known: &ObservedPurchases) -> Vec<CommandBatch> {
        let reference = |byte| to_reference(byte, known.references());
        let of_payment = |note| texts([TextFields { note, ..TextFields::NONE }]);
        match *self {
            Self::Hold { cart, buyer, stamp, hold_ms, ref items } => {
                let items = if items.is_empty() { &[(0, 0)] } else { &items[..] };
                let order = cart_order(cart);
                let terms = CartTerms::new(to_stamp(stamp, known.last_tag()), user(buyer));
                let command = |(product, units): &(u8, u8)| {
                    let mut item = BasketCommand::from(reserve(&(0, *product, buyer, *units)));
                    item.reserve.id = order.id().0;
                    item.item_count = items.len() as u8;
                    item.hold_ms = hold_ms.map_or(0, hold);
                    CartCommand { item, terms: terms.as_purchase() }
                };
                let mut fields = vec![TextFields::NONE; items.len()];
                fields[0].id = order.text().expect("the order of a cart has a name").as_bytes();
                vec![texts(fields), CommandBatch::Cart(items.iter().map(command).collect())]
            }
            Self::Notice { reference: byte, is_slow } => {
                vec![CommandBatch::AnnouncePayment(vec![PayingItem::new(reference(byte), is_slow)])]
            }
            Self::Settle { reference: byte, payment, is_anew } => {
                let item = SettleItem::new(reference(byte), is_anew);
                vec![of_payment(payment_id(payment)), CommandBatch::Settle(vec![item])]
            }
            Self::Return { own_id, reference: byte, payment } => {
                let (note, names) = payment.map_or((&[][..], false), |it| (payment_id(it.0), it.1));
                let line = ReturnItem::new(id(own_id).into(), reference(byte).cart(), None);
                let item = PurchaseReturnItem::new(line, reference(byte)).naming_payment(names);
                vec![of_payment(note), CommandBatch::ReturnPurchase(vec![item])]
            }
            Self::Other(ref command) => command.to_batches().collect(),
        }
    }
}

fn texts<'a>(items: impl IntoIterator<Item = TextFields<'a>>) -> CommandBatch {
    let mut bytes = Vec::new();
    items.into_iter().for_each(|fields| fields.encode(&mut bytes));
    CommandBatch::Texts(bytes)
}

/// Small bytes count from the newest known reference.
fn to_reference(byte: u8, known: &[Reference]) -> Reference {
    if byte >= 224 || known.is_empty() {
        let [number, version] = [2, 4].map(|bit| 1 + u16::from(byte & bit != 0));
        return Reference::new(cart_order(byte % 2).id(), (byte % 32).into(), number, version);
    }
    known[known.len() - 1 - usize::from(byte) % known.len()]
}

/// One of three ids, or an invalid one.
fn payment_id(byte: u8) -> &'static [u8] {
    if byte == 255 { b"\0" } else { [b"p", b"q", b"r"][usize::from(byte % 3)] }
}

fn to_stamp(byte: u8, last_tag: u32) -> CartStamp {
    let attempt = u32::from(byte % 4);
    match byte {
        0..128 => CartStamp::None,
        128..160 => CartStamp::Tagged { attempt, tag: 0 },
        160..208 => CartStamp::Tagged { attempt, tag: last_tag },
        208..224 => CartStamp::Attempt(1 + u64::from(attempt)),
        255 => CartStamp::Revision(u64::MAX),
        _ => CartStamp::Revision((byte % 8).into()),
    }
}
