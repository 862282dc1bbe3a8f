//! The audit of a sale: it compares what clients were told with the state of the engine.
//!
//! [`SaleAudit`] has the rules about units, which are the same for each sale: the counters add up,
//! no stock, quota or limit is ever exceeded, and each refusal is true. Whoever has watched a sale
//! describes it with [`SaleEvents`]. The audit shares no state with the engine, so a bug in the
//! engine cannot corrupt the audit's own records.
//!
//! An [`AuditLog`] does this for carts with one item, their payments, and changes of the stock. It
//! records the requests and the answers while a sale runs and servers crash. After the sale,
//! [`read_final_state`] reads the engine. [`AuditLog::check`] then applies the rules, and also
//! checks that each id has one outcome, and that no answered effect is lost.
//!
//! A client that is audited must follow two rules. It repeats no change of the stock that was
//! refused. While a payment has no answer, it sends nothing else for its cart.
//!
//! - `rules`: the rules about units; [`Findings`]: what the checks have found
//! - [`AuditLog`]: the recorded requests and answers; [`outcome_claim`]: what an answer claims
//! - [`RecordingClient`]: calls through the client crate, recorded in an audit log
//! - `checks`: the answers about one id; `reservation_events`: the events that they describe
//! - `carts`: the orders of each cart; `cart_checks`: the answers about a whole cart
//! - `answers`: finds the answers about an id; `final_state`: reads the engine
//!
//! Deliberately not here: what the clients of a sale do. The demo and the crash test decide that.
//!
//! This crate is internal to Sluice. Its Rust API promises nothing, and can change in any release.

mod answers;
mod cart_checks;
mod carts;
mod checks;
mod final_state;
mod findings;
pub mod outcome_claim;
mod recording_client;
mod reservation_events;
mod rules;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use sluice_client::{LedgerPosition, ProductId, ProductKey, Reference, ReservationId, UserId};

use carts::CartLink;
pub use carts::buyer_name;
pub use final_state::{FinalReservation, FinalState, read_final_state};
pub use findings::{Contradiction, Findings};
pub use outcome_claim::OutcomeClaim;
pub use recording_client::RecordingClient;
pub use rules::{
    BookedUnits, BoundBreach, ClaimedRefusal, RefusalFigures, SaleAudit, SaleEvents, UnitAccount,
    UnitLevels,
};

/// The terms with which a product was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialTerms {
    /// Units at creation.
    pub stock: u64,
    /// The maximum number of units per user. 0 = no limit.
    pub per_user_limit: u32,
    /// How long a hold lasts, in milliseconds.
    pub hold_ms: u32,
}

/// What a request does to the units of its product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestPurpose {
    /// Take units for a cart.
    Hold,
    /// Add units.
    Restock,
    /// Remove units.
    WriteOff,
}

/// One id: an order of a cart, or a change of the stock.
#[derive(Clone, Copy, Debug)]
pub struct AuditedRequest {
    /// The id.
    pub id: ReservationId,
    /// The product.
    pub product: ProductId,
    /// The user that the units are held for. 0 for a change of the stock.
    pub user: UserId,
    /// The number of units.
    pub quantity: u32,
    /// What the request does.
    pub purpose: RequestPurpose,
    /// Whether a change of the stock was given up. Only then may its id have a tombstone.
    was_given_up: bool,
    cart: Option<CartLink>,
}

/// One answer about an id.
#[derive(Clone, Copy, Debug)]
pub struct AuditedAnswer {
    request: RequestIndex,
    /// Whether it says that the cart of this id has no hold, which is no outcome of the id.
    is_about_cart: bool,
    /// The outcome that the answer claims.
    pub claim: OutcomeClaim,
    /// The log index and ledger time at which the answer is true.
    pub at: LedgerPosition,
}

/// The position of an [`AuditedRequest`] in its audit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestIndex(u32);

/// All requests and answers of a sale. Add the products first, then record each request before it
/// is sent and each answer when it arrives.
#[derive(Clone, Debug, Default)]
pub struct AuditLog {
    products: BTreeMap<ProductId, InitialTerms>,
    skus: BTreeMap<ProductId, ProductKey>,
    /// Those of the orders that an answer has named as a hold.
    references: BTreeMap<RequestIndex, Reference>,
    requests: Vec<AuditedRequest>,
    answers: Vec<AuditedAnswer>,
}

impl AuditLog {
    /// Creates a log with space for this many ids, so that its tables do not have to grow during
    /// the sale.
    pub fn with_capacity(ids: usize) -> Self {
        Self {
            products: BTreeMap::new(),
            skus: BTreeMap::new(),
            references: BTreeMap::new(),
            requests: Vec::with_capacity(ids),
            answers: Vec::with_capacity(ids),
        }
    }

    /// Adds a product whose units the audit counts.
    pub fn add_product(&mut self, product: ProductId, terms: InitialTerms) {
        self.products.insert(product, terms);
    }

    /// Records a restock or a write-off. Call this before the request is sent.
    pub fn add_stock_change(
        &mut self,
        id: ReservationId,
        product: ProductId,
        quantity: u32,
        purpose: RequestPurpose,
    ) -> RequestIndex {
        let user = UserId(0);
        let was_given_up = false;
        self.add(AuditedRequest { id, product, user, quantity, purpose, was_given_up, cart: None })
    }

    /// The recorded request.
    pub fn request(&self, index: RequestIndex) -> AuditedRequest {
        self.requests[index.0 as usize]
    }

    /// Records an answer.
    pub fn record_answer(&mut self, index: RequestIndex, claim: OutcomeClaim, at: LedgerPosition) {
        self.answers.push(AuditedAnswer { request: index, is_about_cart: false, claim, at });
    }

    /// The number of ids so far.
    pub fn id_count(&self) -> usize {
        self.requests.len()
    }

    /// All products.
    pub fn products(&self) -> Vec<ProductId> {
        self.products.keys().copied().collect()
    }

    /// The carts and the changes of the stock that have no answer so far.
    pub fn unanswered(&self) -> Vec<RequestIndex> {
        let is_own_request = |it: &AuditedRequest| it.cart.is_none_or(|link| link.number == 1);
        let mut is_unanswered: Vec<bool> = self.requests.iter().map(is_own_request).collect();
        for AuditedAnswer { request, .. } in &self.answers {
            let first = self.request(*request).cart.map_or(*request, |link| link.first);
            is_unanswered[first.0 as usize] = false;
        }
        let indexes = (0..self.next_index().0).map(RequestIndex);
        indexes.filter(|index| is_unanswered[index.0 as usize]).collect()
    }

    /// The number of answers so far.
    pub fn answer_count(&self) -> usize {
        self.answers.len()
    }

    fn next_index(&self) -> RequestIndex {
        RequestIndex(self.requests.len().try_into().expect("an audit log has fewer than 2³² ids"))
    }

    fn add(&mut self, request: AuditedRequest) -> RequestIndex {
        let index = self.next_index();
        self.requests.push(request);
        index
    }
}
