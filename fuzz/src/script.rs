//! Creates commands from the bytes of the fuzzer. There are only a few ids, products and users, so
//! that the commands affect each other. Some numbers are at the limits of their ranges.
//!
//! A new variant in one of these enums changes the meaning of all stored inputs, which cover the
//! commands of old logs. So the commands of purchases are an enum of their own.
//!
//! Deliberately not here: the expected results.

mod access;
mod lines;
mod orders;
mod purchases;

use arbitrary::Arbitrary;
use sluice_core::ledger::command::{
    CancelCommand, CommandBatch, PutProductCommand, ReserveCommand, StockChangeCommand,
};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_protocol::basket::line_id;
use sluice_protocol::limits::{HOLD_MS_MAX, NAME_MAX, NOTE_MAX, QUANTITY_MAX, STOCK_MAX};
use sluice_protocol::request::PUT_KEEP_TERMS;
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::{TextFields, TraceParent};

pub use self::access::{ScriptRule, sale_names};
pub use self::lines::ScriptLine;
pub use self::orders::ScriptOrder;
pub use self::purchases::ScriptPurchase;

/// Time of the first entry, in milliseconds.
pub const BEGIN_MS: u64 = 1_000_000;

/// The number of a named product is this plus the number of earlier products.
pub const FIRST_NAMED_PRODUCT: u64 = 8_000_000_000_000_000;

/// The settings of the ledger.
#[derive(Clone, Copy, Debug, Arbitrary)]
pub struct ScriptSettings {
    records: u8,
    retention: u8,
}

impl ScriptSettings {
    /// Converts the values to ledger settings.
    pub fn settings(self) -> LedgerSettings {
        let retention_ms = match self.retention {
            255 => u64::MAX,
            254 => 0,
            byte => u64::from(byte) * 16,
        };
        LedgerSettings { records_max: u32::from(self.records), retention_ms }
    }
}

/// One entry, or an operation between two entries.
#[derive(Debug, Arbitrary)]
pub enum ScriptStep<Command> {
    /// A log entry.
    Entry {
        /// The time of the entry, relative to the previous one.
        time: ScriptTime,
        /// The commands of the entry.
        commands: Vec<Command>,
    },
    /// An entry that was proposed in one term and committed in another, so it has no effect.
    OtherTerm(Vec<Command>),
    /// The empty entry of a new leader.
    NoOp,
    /// Freezes the ledger. The image is encoded only at the next `Freeze` or at the end, so the
    /// ledger changes in between.
    Freeze,
    /// Writes an image and loads it at once.
    Reload,
}

/// The time of an entry, relative to the previous one.
#[derive(Clone, Copy, Debug, Arbitrary)]
pub enum ScriptTime {
    /// The same time.
    Same,
    /// Later by this many milliseconds.
    Later(u8),
    /// Later by this number times 64 ms.
    MuchLater(u16),
    /// Earlier, because the clock was set back.
    Earlier(u8),
    /// A minute later, after an outage.
    Leap,
    /// An arbitrary time.
    Any(u64),
}

impl ScriptTime {
    /// The length of the grace period that the entry starts.
    pub fn grace_ms(self) -> u32 {
        if matches!(self, Self::Leap) { 200 } else { 0 }
    }

    /// Returns the time of an entry that follows `last_ms`.
    pub fn after(self, last_ms: u64) -> u64 {
        match self {
            Self::Same => last_ms,
            Self::Later(by) => last_ms.saturating_add(by.into()),
            Self::MuchLater(by) => last_ms.saturating_add(u64::from(by) * 64),
            Self::Earlier(by) => last_ms.saturating_sub(by.into()),
            Self::Leap => last_ms.saturating_add(60_000),
            Self::Any(time_ms) => time_ms,
        }
    }
}

/// Commands of one kind.
#[derive(Debug, Arbitrary)]
pub enum ScriptCommand {
    /// Reserves units. The bytes select the id, the product, the user and the quantity.
    Reserve(Vec<(u8, u8, u8, u8)>),
    /// Confirms reservations.
    Confirm(Vec<u8>),
    /// Cancels reservations. The bytes select the id and the reason.
    Cancel(Vec<(u8, u8)>),
    /// Returns the outcome of each id. An id without an outcome becomes a tombstone.
    Resolve(Vec<u8>),
    /// Creates products, or changes their terms.
    Put(Vec<ScriptTerms>),
    /// Adds stock. The bytes select the id, the product and the quantity.
    Restock(Vec<(u8, u8, u8)>),
    /// Removes stock. The bytes are used as in `Restock`.
    WriteOff(Vec<(u8, u8, u8)>),
    /// Prevents further stock from being added.
    Seal(Vec<u8>),
    /// Retires a product.
    Retire(u8),
    /// Changes a sale, a tier or a ban.
    Rule(ScriptRule),
    /// Changes a line, joins it, or claims tickets.
    Line(ScriptLine),
    /// Moves deadlines. The numbers select the id and the time.
    Extend(Vec<(u8, u16)>),
    /// The texts of the next commands, whether or not their kind can have them. Two bits each
    /// select the product, the user, the id and the note.
    Texts(Vec<u8>),
    /// Sets the unsold units. The bytes select the id, the product, the units and the moment.
    Count(Vec<(u8, u8, u8, u8)>),
    /// Gives the names of retired products to new ones.
    ReuseName(Vec<ScriptTerms>),
    /// A basket, a change, a return, or one of their settings.
    Order(ScriptOrder),
}

/// The creation of a product, or a change of its terms.
#[derive(Clone, Copy, Debug, Arbitrary)]
pub struct ScriptTerms {
    product: u8,
    stock: Option<u8>,
    opens: u8,
    closes: u8,
    limit: u8,
    hold: u8,
    unlimited: bool,
}

impl ScriptCommand {
    /// Like [`Self::to_batch`], after the texts that the commands require.
    pub fn to_batches(&self) -> impl Iterator<Item = CommandBatch> + use<> {
        let texts = if let Self::Order(order) = self { order.required_texts() } else { None };
        texts.into_iter().chain([self.to_batch()])
    }

    /// Converts the commands to their form in a log entry.
    pub fn to_batch(&self) -> CommandBatch {
        match self {
            Self::Reserve(items) => CommandBatch::Reserve(items.iter().map(reserve).collect()),
            Self::Confirm(ids) => CommandBatch::Confirm(ids.iter().map(|byte| id(*byte)).collect()),
            Self::Cancel(items) => CommandBatch::Cancel(items.iter().map(cancel).collect()),
            Self::Resolve(ids) => CommandBatch::Resolve(ids.iter().map(|byte| id(*byte)).collect()),
            Self::Put(items) => CommandBatch::PutProduct(items.iter().map(put_product).collect()),
            Self::Restock(items) => CommandBatch::Restock(items.iter().map(stock_change).collect()),
            Self::WriteOff(items) => {
                CommandBatch::WriteOff(items.iter().map(stock_change).collect())
            }
            Self::Extend(items) => CommandBatch::Extend(
                items.iter().map(|(byte, ms)| (id(*byte), BEGIN_MS + u64::from(*ms))).collect(),
            ),
            Self::Texts(choices) => {
                let mut bytes = Vec::new();
                choices.iter().for_each(|choice| texts(*choice).encode(&mut bytes));
                CommandBatch::Texts(bytes)
            }
            Self::Count(items) => CommandBatch::SetCount(items.iter().map(count).collect()),
            Self::ReuseName(items) => {
                CommandBatch::ReuseName(items.iter().map(|it| (put_product(it), 0)).collect())
            }
            Self::Order(order) => order.to_batch(),
            Self::Rule(rule) => rule.to_batch(),
            Self::Line(line) => line.to_batch(),
            Self::Retire(byte) => CommandBatch::Retire(vec![product(*byte)]),
            Self::Seal(products) => {
                CommandBatch::Seal(products.iter().map(|byte| product(*byte)).collect())
            }
        }
    }
}

// The following functions convert the bytes of the fuzzer to the fields of commands.

fn reserve((id_byte, product_byte, user_byte, quantity_byte): &(u8, u8, u8, u8)) -> ReserveCommand {
    ReserveCommand {
        id: id(*id_byte),
        product: product(*product_byte),
        user: user(*user_byte),
        quantity: quantity(*quantity_byte),
        ticket: access::verdict(*user_byte),
        hold_ms: None,
    }
}

fn cancel((id_byte, reason): &(u8, u8)) -> CancelCommand {
    CancelCommand { id: id(*id_byte), reason: u32::from(*reason) }
}

fn stock_change((id_byte, product_byte, quantity_byte): &(u8, u8, u8)) -> StockChangeCommand {
    StockChangeCommand {
        id: id(*id_byte),
        product: product(*product_byte),
        quantity: quantity(*quantity_byte),
    }
}

fn count((id_byte, product_byte, units, moment): &(u8, u8, u8, u8)) -> CountItem {
    let id = id(*id_byte).into();
    let product = product(*product_byte).into();
    CountItem::new(id, product, quantity(*units), time(*moment))
}

fn texts(byte: u8) -> TextFields<'static> {
    const NAMES: [&[u8]; 4] = [b"", b"a", b"01", &[b'z'; NAME_MAX]];
    const NOTES: [&[u8]; 4] = [b"", b"", &[0], &[0xff; NOTE_MAX]];
    const TRACE: &TraceParent = &TraceParent::from_wire([1; 25]);
    let [product, user, id, note] = [0, 2, 4, 6].map(|shift| usize::from((byte >> shift) & 3));
    TextFields {
        product: NAMES[product],
        user: NAMES[user],
        id: NAMES[id],
        note: NOTES[note],
        trace: (note % 2 == 1).then_some(TRACE),
        ..TextFields::NONE
    }
}

fn put_product(terms: &ScriptTerms) -> PutProductCommand {
    PutProductCommand {
        product: product(terms.product),
        stock: terms.stock.map(stock),
        opens_ms: time(terms.opens),
        closes_ms: time(terms.closes),
        per_user_limit: match terms.limit {
            255 => u32::MAX,
            limit => u32::from(limit % 8),
        },
        hold_ms: hold(terms.hold),
        // The `PUT_KEEP_TERMS` flags reuse bits of `opens`. A separate field in `ScriptTerms` would
        // change the meaning of the stored fuzzer inputs.
        flags: u8::from(terms.unlimited) | terms.opens & PUT_KEEP_TERMS as u8,
    }
}

/// Returns the largest id, that of a line of the ids 1 to 4, that of a cart's order, or one of 64
/// small ones, including 0.
fn id(byte: u8) -> u128 {
    match byte {
        255 => u128::MAX,
        240.. => {
            let [version, line] = [4, 8].map(|bit| 1 + u16::from(byte & bit != 0));
            line_id(u128::from(1 + byte % 4).into(), version, line).0
        }
        224..230 => orders::cart_order(byte).id().0,
        byte => u128::from(byte % 64),
    }
}

/// Returns the largest product id, that of a named product, or one of five small ones, including 0.
fn product(byte: u8) -> u64 {
    match byte {
        255 => u64::MAX,
        224.. => FIRST_NAMED_PRODUCT + u64::from(byte % 8),
        byte => u64::from(byte % 5),
    }
}

fn user(byte: u8) -> u64 {
    u64::from(byte % 4)
}

fn quantity(byte: u8) -> u32 {
    match byte {
        250 => QUANTITY_MAX,
        251 => QUANTITY_MAX + 1,
        252.. => u32::MAX,
        byte => u32::from(byte % 8),
    }
}

fn stock(byte: u8) -> u64 {
    match byte {
        252 => STOCK_MAX,
        253 => STOCK_MAX + 1,
        254 => STOCK_MAX - u64::from(QUANTITY_MAX),
        255 => u64::MAX,
        byte => u64::from(byte),
    }
}

/// Returns how long holds last: a value at the limits, or a short time. The ledger limits how many
/// different hold times a product can use at once. This function returns more different times than
/// that, so scripts can reach the limit.
fn hold(byte: u8) -> u32 {
    match byte {
        251 => HOLD_MS_MAX,
        252 => HOLD_MS_MAX + 1,
        253.. => u32::MAX,
        byte => u32::from(byte) * 8,
    }
}

/// Returns the start or the end of a sale, or the moment of a count: 0 for none, the largest time,
/// or a time soon after [`BEGIN_MS`].
fn time(byte: u8) -> u64 {
    match byte {
        0 => 0,
        255 => u64::MAX,
        byte => BEGIN_MS + u64::from(byte) * 16,
    }
}
