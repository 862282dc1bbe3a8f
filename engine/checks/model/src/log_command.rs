//! The commands in the log, in a form in which they can be compared with the requests of clients.
//!
//! Deliberately not here: the requests ([`crate::history`]), and the effect of a command
//! ([`crate::model`]).

use std::hash::{DefaultHasher, Hash, Hasher};

use sluice_protocol::text::TextFields;
use zerocopy::IntoBytes;

/// The kind of a command in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CommandKind {
    /// Reserves units.
    Reserve,
    /// Confirms a reservation.
    Confirm,
    /// Confirms a reservation, unless it has another version.
    ConfirmVersion,
    /// A whole basket or change. It has the answer to its first item.
    Basket,
    /// The hold or the confirm of a whole cart. It has the answer to its first item.
    Cart,
    /// Settles a payment.
    Settle,
    /// Says that a payment is under way.
    AnnouncePayment,
    /// A whole return that names a reference. It has the answer to its first item.
    ReturnPurchase,
    /// A whole return. It has the answer to its first item.
    Return,
    /// Gives a hold to another user.
    MoveHold,
    /// A whole exchange or transfer. It has the answer to its first item.
    ReplaceOrder,
    /// Has the answer to a later item of a basket or a return. Its payload is the item's position.
    LaterItem,
    /// Sets the products on which a product draws.
    SetDraws,
    /// Sets the return terms of a product.
    SetReturnTerms,
    /// Counts a purchase in another system towards the limits.
    ImportBuyer,
    /// Forgets purchase records early. No client sends it.
    ForgetPurchases,
    /// Cancels a reservation.
    Cancel,
    /// Resolves the outcome of an id.
    Resolve,
    /// Moves the deadline of a hold.
    Extend,
    /// Creates a product or changes its terms.
    Put,
    /// Like a put, but gives the name of a retired product to a new one.
    ReuseName,
    /// Sets the unsold units.
    Count,
    /// Sets the stock.
    SetStock,
    /// Adds the units of a delivery.
    Deliver,
    /// Adds stock.
    Restock,
    /// Removes free stock.
    WriteOff,
    /// Seals a product.
    Seal,
    /// Retires a product.
    Retire,
    /// Raises the limits of the ledger.
    RaiseLimits,
    /// Any change of a sale, a tier or a ban.
    Access,
    /// Any change of a line, a join, or a claim.
    Line,
    /// Any change of a consumer group other than [`Self::LeaveGroup`].
    Group,
    /// The removal of a member from a group. The leader also proposes this itself when a session
    /// has timed out.
    LeaveGroup,
    /// Acknowledges events of a pool. The leader also proposes this itself, to record deliveries.
    AckEvents,
    /// Gives events definitions from now on.
    RecordCatalogue,
    /// One item of a takeover.
    TakeOver,
    /// Records that the takeover is complete, or ends the pause.
    Resume,
}

/// A command in the log, in one form for all kinds. Two commands are equal if they request the same
/// change of the same object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogCommand {
    /// The kind of the command.
    pub kind: CommandKind,
    /// The id or the product that the command changes. For an acknowledgement in a pool, the
    /// sequence of its event. For all other kinds, a hash of the operation.
    pub subject: u128,
    /// The other parameters, which depend on the kind. Reserve: product, user and quantity. Restock
    /// and write-off: product and quantity. Count: product, units and moment. Cancel: the reason.
    /// Extend: the deadline. Put: stock (0 = unchanged), opening time, closing time, per-user
    /// limit, hold time, and the flags of the protocol.
    pub payload: [u64; 6],
    /// The hold time that a reserve names, or the maximum age of holds that a put names.
    pub duration_ms: Option<u32>,
    /// A hash of its texts, if it has any.
    pub texts: Option<u64>,
}

impl LogCommand {
    /// Creates a command. Missing parameters are 0.
    pub fn new<const N: usize>(kind: CommandKind, subject: u128, payload: [u64; N]) -> Self {
        let mut padded = [0; 6];
        padded[..N].copy_from_slice(&payload);
        Self { kind, subject, payload: padded, duration_ms: None, texts: None }
    }

    /// The acknowledgement of an event in a pool. It has the sequence 0 if the leader has found
    /// nothing to acknowledge.
    pub(crate) fn pool_ack(sequence: u64) -> Self {
        Self::new(CommandKind::AckEvents, sequence.into(), [])
    }

    /// Returns this command with its texts. If a reserve names its product, the number becomes 0,
    /// because the server has chosen it.
    pub fn with_texts(mut self, texts: TextFields<'_>) -> Self {
        if !texts.without_trace().is_empty() {
            self.texts = Some(hash_of([
                texts.product,
                texts.user,
                texts.id,
                texts.note,
                texts.keys.as_bytes(),
            ]));
        }
        if self.kind == CommandKind::Reserve && !texts.product.is_empty() {
            self.payload[0] = 0;
        }
        self
    }
}

pub(crate) fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
