//! The requests behind the console and `sluice explain`. They write nothing to the log. This
//! module is internal to Sluice.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::request::RequestItem;
use crate::response::{Answer, LedgerPosition};
use crate::sale::SaleName;
use crate::status::byte_enum;
use crate::text::KeyKind;
use crate::ticket::TicketFault;
use crate::wire_type::layouts;
use crate::{ProductId, Status, UserId};

/// The most items of QueryPurchase in one frame. Each costs the replica as much as a hold.
pub const PURCHASES_MAX: usize = 64;

/// The most refusals that a leader keeps of one user.
pub const USER_REFUSALS_MAX: usize = 4;

/// The most rows in the reply to ListVisits.
pub const USER_VISITS_MAX: usize = 64;

/// The letters of a [`KeyKind`], in the order of their codes. So a kind fits into 6 bytes.
const KIND_LETTERS: &[u8; 38] = b"\0abcdefghijklmnopqrstuvwxyz0123456789_";

byte_enum! {
    /// What a user has done in a line, or from 32 on, where the user stands now.
    VisitStep {
        /// Has joined the early list. The number is the user.
        JoinedEarly = 1,
        /// Has joined later. The number is that among the late joins.
        JoinedLate = 2,
        /// Has got the early place of the user in the number.
        GotEarlyPlace = 3,
        /// Has got the late place with this number from another user.
        GotLatePlace = 4,
        /// Has fetched a ticket that ends at the time in the number.
        GotTicket = 5,
        /// Has reserved units with a ticket.
        UsedTicket = 6,
        /// Has given a place or a ticket to another user.
        GaveAway = 7,
        /// Has given up a turn.
        Left = 8,
        /// A join or a claim was refused with the status in the number.
        TurnedAway = 9,
        /// The line starts at the time in the number.
        AwaitsDraw = 32,
        /// About this number of places are ahead.
        Waits = 33,
        /// The line calls the place, and the user has not claimed yet.
        IsCalled = 34,
        /// The user has claimed, and waits for the end of the wave or for units.
        HasClaimed = 35,
        /// Has a ticket until the time in the number.
        HasTicket = 36,
        /// The line has passed the place, and would still forgive the absence.
        CanReturn = 37,
        /// The place can get no further ticket.
        IsPassed = 38,
        /// The line has ended, or is switched off.
        LineEnded = 39,
    }
}

layouts! {
    /// Asks which answer a reserve would get now.
    pub struct PurchaseItem: Debug, RequestItem {
        /// The product.
        product: U64 => ProductId,
        /// The user.
        user: U64 => UserId,
        /// The units.
        quantity: U32 => u32,
        /// The tier of the user. A ticket that a line has issued to the user replaces it.
        tier: u8 => u8,
        flags: u8 {
            /// It is the item of a purchase that asks for the deal. This needs version 5.
            const ASKS_DEAL: u8 = 1;
        },
        reserved: [u8; 2] as WireForm::Reserved,
    }

    /// The reply to QueryPurchase. Everything after the answer is zero unless the answer is `Done`.
    pub struct PurchaseReply: Debug {
        /// `Done`, or the reason why the node cannot judge.
        pub answer: Answer,
        /// The refusal of a reserve that has a valid ticket, or `Done` if there is none.
        pub verdict: Answer,
        /// The product that lacks the units or has the limit: the ordered one, or a drawn one.
        product: U64 => ProductId,
        /// The sale of the ordered product. Zero if it has none.
        pub sale: SaleName,
        /// The sale whose limit refuses. Zero if no limit refuses, or that of a product.
        pub limiting_sale: SaleName,
        /// Why the line of the sale has no ticket for this purchase. 0 if it has, or is missing.
        line_fault: u8,
        /// The tier that was judged.
        tier: u8 => u8,
        reserved: [u8; 6] as WireForm::Reserved,
    }

    /// One of the last refusals of a user.
    pub struct RefusalReply: Debug {
        /// `Done`, or the reason why there is no list.
        pub answer: Answer,
        /// The product. 0 if its name was unknown.
        product: U64 => ProductId,
        /// When the user was refused, in ledger time.
        time_ms: U64 => u64,
        /// The status of the refusal.
        status: u8,
        /// For `BadTicket`, the fault of the ticket. Otherwise the sum of 1 if a confirm was
        /// refused, 2 if the answer had `FLAG_OF_DROP`, and 4 if it had `FLAG_LIST`.
        fault: u8,
        /// The kind of the key that has caused the refusal, with 6 bits for each letter, or zero.
        key_letters: [u8; 6],
    }

    /// One thing that a node knows about a user in a line.
    pub struct VisitReply: Debug {
        /// `Done`, or the reason why there is no list.
        pub answer: Answer,
        /// The sale. Zero if it was removed.
        pub sale: SaleName,
        /// The id of the line.
        line_id: U64 => u64,
        /// When it happened, in ledger time.
        time_ms: U64 => u64,
        /// Its meaning depends on the step.
        number: U64 => u64,
        /// The [`VisitStep`].
        step: u8,
        reserved: [u8; 7] as WireForm::Reserved,
    }
}

impl PurchaseItem {
    /// Creates the item.
    pub fn new(product: ProductId, user: UserId, quantity: u32, tier: u8) -> Self {
        let product = product.0.into();
        Self {
            product,
            user: user.0.into(),
            quantity: quantity.into(),
            tier,
            flags: 0,
            reserved: [0; 2],
        }
    }

    /// Lets the item ask for the deal.
    #[must_use]
    pub fn with_deal(self, asks: bool) -> Self {
        Self { flags: if asks { ASKS_DEAL } else { 0 }, ..self }
    }

    /// Whether it asks for the deal.
    pub fn asks_deal(&self) -> bool {
        self.flags & ASKS_DEAL != 0
    }
}

impl PurchaseReply {
    /// Creates a reply that names no sale.
    pub fn new(at: LedgerPosition, verdict: Answer, product: ProductId, tier: u8) -> Self {
        let answer = Answer::done(at, 0);
        Self { answer, verdict, product: product.0.into(), tier, ..Self::new_zeroed() }
    }

    /// Creates a reply that has only an answer.
    pub fn undecided(answer: Answer) -> Self {
        Self { answer, ..Self::new_zeroed() }
    }

    /// Sets [`Self::line_fault`].
    #[must_use]
    pub fn with_line_fault(self, fault: Option<TicketFault>) -> Self {
        Self { line_fault: fault.map_or(0, |fault| fault as u8), ..self }
    }

    /// Why the line has no ticket for the purchase. A reserve gets this instead of the verdict.
    pub fn line_fault(&self) -> Option<TicketFault> {
        TicketFault::from_byte(self.line_fault)
    }
}

impl RefusalReply {
    /// The bit of `fault` for a refused confirm.
    pub const AT_PAYMENT: u8 = 1;

    /// The bit of `fault` for a pause, and for too many unpaid holds.
    pub const OF_DROP: u8 = 2;

    /// The bit of `fault` for a full list of waiting carts, and for a second entry.
    pub const OF_LIST: u8 = 4;

    /// Creates the row. `cause` has the bytes of the status and of the fault.
    pub fn new(answer: Answer, product: ProductId, time_ms: u64, cause: [u8; 2]) -> Self {
        let [status, fault] = cause;
        let product = product.0.into();
        Self { answer, product, time_ms: time_ms.into(), status, fault, key_letters: [0; 6] }
    }

    /// Sets [`Self::key_kind`].
    #[must_use]
    pub fn with_key(self, kind: KeyKind) -> Self {
        let code = |letter| KIND_LETTERS.iter().position(|it| *it == letter).unwrap_or(0) as u64;
        let bits = kind.as_str().bytes().rev().fold(0, |bits, letter| bits << 6 | code(letter));
        let [key_letters @ .., _, _] = u64::to_le_bytes(bits);
        Self { key_letters, ..self }
    }

    /// The kind of the key that has caused the refusal.
    pub fn key_kind(&self) -> Option<KeyKind> {
        let bits = self.key_letters.iter().rev().fold(0, |bits, byte| bits << 8 | u64::from(*byte));
        let letter =
            |nth: usize| *KIND_LETTERS.get((bits >> (6 * nth)) as usize % 64).unwrap_or(&0);
        (bits != 0).then(|| KeyKind::from_bits(u64::from_le_bytes(std::array::from_fn(letter))))
    }

    /// Whether the refusal has [`Self::AT_PAYMENT`], [`Self::OF_DROP`] or [`Self::OF_LIST`].
    pub fn has(&self, bit: u8) -> bool {
        self.status() != Some(Status::BadTicket) && self.fault & bit != 0
    }

    /// The status of the refusal. `None` if this version does not know it.
    pub fn status(&self) -> Option<Status> {
        Status::from_byte(self.status)
    }

    /// What was wrong with the ticket.
    pub fn fault(&self) -> Option<TicketFault> {
        TicketFault::from_byte(self.fault)
    }
}

impl VisitReply {
    /// Creates a row without a step.
    pub fn new(at: LedgerPosition, sale: SaleName, line_id: u64) -> Self {
        Self { answer: Answer::done(at, 0), sale, line_id: line_id.into(), ..Self::new_zeroed() }
    }

    /// Sets the step.
    #[must_use]
    pub fn with_step(self, step: VisitStep, time_ms: u64, number: u64) -> Self {
        Self { step: step as u8, time_ms: time_ms.into(), number: number.into(), ..self }
    }

    /// `None` if this version does not know it.
    pub fn step(&self) -> Option<VisitStep> {
        VisitStep::from_byte(self.step)
    }
}
