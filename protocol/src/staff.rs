//! The requests behind the console and `sluice explain`. They need version 3 of the protocol, and
//! write nothing to the log. This module is internal to Sluice.

use zerocopy::FromZeros;
use zerocopy::little_endian::{U32, U64};

use crate::request::RequestItem;
use crate::response::{Answer, LedgerPosition};
use crate::sale::SaleName;
use crate::ticket::TicketFault;
use crate::wire_type::layouts;
use crate::{ProductId, Status, UserId};

/// The most items of QueryPurchase in one frame. Each costs the replica as much as a basket.
pub const PURCHASES_MAX: usize = 64;

/// The most refusals that a leader keeps of one user.
pub const USER_REFUSALS_MAX: usize = 4;

/// The longest time for which one request locks a sale, in milliseconds.
pub const SALE_LOCK_MS_MAX: u32 = 10_000;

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
        reserved: [u8; 3] as WireForm::Reserved,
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
        /// For `BadTicket`, the fault of the ticket.
        fault: u8,
        reserved: [u8; 6] as WireForm::Reserved,
    }

    /// Takes, renews or ends the lock of a sale. The lock stops only other requests of this kind.
    pub struct SaleLockItem: Debug, RequestItem {
        /// The sale, which need not exist.
        pub name: SaleName,
        /// A random number that the holder has chosen.
        holder: U64 => u64,
        /// How long the lock lasts, up to 10,000. 0 ends it.
        lock_ms: U32 => u32,
        reserved: [u8; 4] as WireForm::Reserved,
    }
}

impl PurchaseItem {
    /// Creates the item.
    pub fn new(product: ProductId, user: UserId, quantity: u32, tier: u8) -> Self {
        let product = product.0.into();
        Self { product, user: user.0.into(), quantity: quantity.into(), tier, reserved: [0; 3] }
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
    /// Creates the row. `cause` has the bytes of the status and of the fault.
    pub fn new(answer: Answer, product: ProductId, time_ms: u64, cause: [u8; 2]) -> Self {
        let [status, fault] = cause;
        let product = product.0.into();
        Self { answer, product, time_ms: time_ms.into(), status, fault, reserved: [0; 6] }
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

impl SaleLockItem {
    /// Creates the item.
    pub fn new(name: SaleName, holder: u64, lock_ms: u32) -> Self {
        Self { name, holder: holder.into(), lock_ms: lock_ms.into(), reserved: [0; 4] }
    }
}
