//! The published state as a view for the rule of admission.
//!
//! A net thread knows neither how many units a user has, nor all promises of a room. So in its view
//! each user has no units, and none are promised. If that may be wrong, the replica checks.

use sluice_ledger::DropMarks;
use sluice_protocol::ProductId;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::TicketFault;

use super::room_passage::RoomPassage;
use crate::gate::{ProductRules, PublishedProductState};
use crate::ledger::admission::AdmissionView;
use crate::ledger::demand::{ProductDemand, TierOffer};
use crate::ledger::key_reader::KeyReader;
use crate::ledger::outcome::Refusal;

/// The published state as the request of one user meets it.
pub(super) struct PublishedView<'a> {
    pub(super) at: LedgerPosition,
    /// The ledger clock. It is at least the ledger time of `at`.
    pub(super) clock_ms: u64,
    pub(super) ban: Option<Refusal>,
    /// By the number of the ordered product.
    pub(super) passages: &'a [(u64, RoomPassage)],
}

impl AdmissionView for PublishedView<'_> {
    #[inline]
    fn position(&self) -> LedgerPosition {
        self.at
    }

    #[inline]
    fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    #[inline]
    fn ban(&self) -> Option<Refusal> {
        self.ban
    }

    #[inline]
    fn line_fault(&self, item: &ProductDemand) -> Option<TicketFault> {
        self.passages.iter().find(|(product, _)| *product == item.product)?.1.fault
    }

    #[inline]
    fn takes_promised_units(&self, _: &ProductDemand) -> bool {
        false
    }

    #[inline]
    fn product_units(&self, _: &ProductDemand) -> u64 {
        0
    }

    #[inline]
    fn sale_units(&self, _: &ProductDemand) -> u64 {
        0
    }

    #[inline]
    fn key_refusal(&self, _: &ProductDemand) -> Option<Refusal> {
        None
    }
}

/// What a product offers to a user of one tier at this ledger time.
#[inline(always)]
pub(super) fn published_offer(
    product: ProductId,
    published: &PublishedProductState,
    rules: Option<&ProductRules>,
    (user, tier): (u64, u8),
    time_ms: u64,
) -> TierOffer {
    // Retirement is not published, because it also closes the product.
    let mut offer = TierOffer {
        state: published.to_product_state(product),
        is_retired: false,
        is_paused: false,
        requires_ticket: false,
        sale_limit: 0,
        key_limit: 0,
    };
    if let Some(rules) = rules {
        offer.state = offer.state.for_tier(&rules.tiers, tier, time_ms);
        if let Some(sale) = &rules.sale {
            offer.obey(&sale.source, user);
        }
        offer.sale_limit = rules.sale_limit;
        offer.key_limit = rules.key_limit;
    }
    offer
}

/// Removes the limits from an offer that lacks the units, for a request of this product alone. It
/// is refused in any case, and "sold out" must cost no lookup of the user, and no work on the
/// replica thread.
#[inline(always)]
pub(super) fn skip_limits_if_short(offer: &mut TierOffer, units: u64) {
    if !offer.state.has_free(units) {
        offer.state.per_user_limit = 0;
        offer.sale_limit = 0;
        offer.key_limit = 0;
    }
}

/// Whether the rule of admission has come as far as the limits of this product.
#[inline]
pub(super) fn reaches_limits(wanted: &ProductDemand) -> bool {
    match wanted.refusal {
        Some(Refusal::Closed { .. } | Refusal::Paused | Refusal::NotOpen { .. }) => {
            wanted.as_component > 0
        }
        Some(refusal) if refusal.denies_access() => wanted.as_component > 0,
        _ => true,
    }
}

/// Whether the user or a key may have units that count towards a limit of this known product.
#[inline(always)]
pub(super) fn may_have_units(
    tables: &KeyReader,
    (part, rules): (&ProductDemand, Option<&ProductRules>),
    user: u64,
    keys: &[BuyerKey],
) -> bool {
    if let Some(marks) = rules.and_then(ProductRules::marks) {
        return may_have_tallies(tables, (part, marks), user, keys);
    }
    let offer = part.known_offer();
    (offer.state.per_user_limit != 0 && tables.may_contain_buyer(part.known_slot(), user))
        || (offer.sale_limit != 0 && tables.may_contain_sale_buyer(part.sale, user))
        || (offer.key_limit != 0 && may_reach_key_limit(tables, part, user, keys))
}

/// The same in a round of a drop.
fn may_have_tallies(
    tables: &KeyReader,
    (part, marks): (&ProductDemand, &DropMarks),
    user: u64,
    keys: &[BuyerKey],
) -> bool {
    let offer = part.known_offer();
    if offer.key_limit == 0 {
        let limits = offer.state.per_user_limit | offer.sale_limit | marks.unpaid_holds;
        return limits != 0 && tables.may_contain_tally(part.round, user);
    }
    let holders = || keys.iter().map(|key| key.number().0).chain([user]);
    let mut scopes = marks.period_scopes.iter().copied().chain([part.round]);
    part.sale_growth > offer.key_limit.into()
        || scopes.any(|scope| holders().any(|holder| tables.may_contain_tally(scope, holder)))
}

/// Whoever has units in a period also has units in the sale.
fn may_reach_key_limit(
    tables: &KeyReader,
    part: &ProductDemand,
    user: u64,
    keys: &[BuyerKey],
) -> bool {
    let numbers = keys.iter().map(|key| key.number().0).chain([user]);
    part.sale_growth > part.known_offer().key_limit.into()
        || tables.may_contain_sale_buyers(part.sale, numbers)
}
