//! The state of sales and bans, and what a product offers to the users of one tier.
//!
//! Deliberately not here: the commands (`sale_commands`, `ban_commands`, `tier_commands`).

use std::collections::{BTreeMap, BTreeSet};

use sluice_ledger::command::{ReserveCommand, TicketVerdict};
use sluice_protocol::ban::{BanTerms, BanView};
use sluice_protocol::deal::Binding;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::response::{LedgerPosition, ProductView};
use sluice_protocol::sale::{KeyView, NOT_SCHEDULED, SaleName, SaleSettings, SaleView};
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::tier::TierView;
use sluice_protocol::{Answer, Status, UserId};

use super::drops::ModelDrops;
use super::product::ModelProduct;
use super::signature::fingerprint;
use super::stored_texts::StoredTexts;

/// A sale.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ModelSale {
    /// The name.
    pub name: SaleName,
    /// The schedule, the need for tickets, and the rate limits.
    pub settings: SaleSettings,
    /// Whether the sale was closed during the early access of a tier, and its opening time has not
    /// changed since.
    pub keeps_opening: bool,
    /// The secret of each key, by the id of the key.
    pub keys: BTreeMap<u32, [u8; 32]>,
    /// The secret that signs the tickets of its line. `None` if it has no line.
    pub line_secret: Option<[u8; 32]>,
    /// The secret of each presale with turns, and that of the line which has its tickets now.
    pub(super) presale_secrets: Vec<([u8; 32], [u8; 32])>,
    /// The ids of its products.
    pub products: BTreeSet<u64>,
    /// The most units that one user may have of all of them. 0 = no limit.
    pub per_user_limit: u32,
    /// Its limits for keys and periods, sorted by kind.
    pub key_limits: Vec<KeyLimit>,
    /// Since when it is paused, and the message.
    pub pause: Option<(u64, String)>,
    /// Whether it follows a drop. Its products then keep their own sales.
    pub is_drop: bool,
}

impl ModelSale {
    /// Whether it has a line, but needs no ticket.
    pub fn is_room_off(&self) -> bool {
        self.line_secret.is_some() && !self.settings.requires_ticket
    }

    /// Whether any limit covers all its products.
    pub(super) fn has_limit(&self) -> bool {
        self.per_user_limit != 0 || !self.key_limits.is_empty()
    }

    /// Its keys, as a read shows them.
    pub(super) fn key_views(&self) -> impl Iterator<Item = KeyView> {
        self.keys.iter().map(|(id, secret)| KeyView { id: *id, fingerprint: fingerprint(secret) })
    }
}

/// A ban.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ModelBan {
    pub(super) terms: BanTerms,
    pub(super) since_index: u64,
    pub(super) since_ms: u64,
    pub(super) name: StoredTexts,
}

/// All sales, bans and drops at one index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ModelAccess {
    pub(super) sales: BTreeMap<SaleName, ModelSale>,
    /// The bans by user. A ban that has ended stays until the end of the entry.
    pub(super) bans: BTreeMap<u64, ModelBan>,
    pub(super) drops: ModelDrops,
    /// The id of the shop's secret for keys. 0 = none yet.
    pub(super) secret_id: u32,
}

impl ModelAccess {
    /// The sale with this name.
    pub fn sale(&self, name: SaleName) -> Option<&ModelSale> {
        self.sales.get(&name)
    }

    /// All sales.
    pub(crate) fn all_sales(&self) -> impl Iterator<Item = &ModelSale> {
        self.sales.values()
    }

    /// The sale to which a product belongs.
    pub fn sale_of(&self, product: u64) -> Option<&ModelSale> {
        self.sales.values().find(|sale| !sale.is_drop && sale.products.contains(&product))
    }

    /// The sale of the round that offers a product now, or else its own.
    pub fn selling_sale_of(&self, product: u64) -> Option<&ModelSale> {
        match self.drops.present.get(&product) {
            Some(round) => self.sale(self.drops.drop_name(*round)),
            None => self.sale_of(product),
        }
    }

    pub(super) fn is_sold_by(&self, sale: &ModelSale, product: u64) -> bool {
        self.selling_sale_of(product).is_some_and(|own| own.name == sale.name)
    }

    /// The length of the turns that the room of a drop gives. 0 = none.
    pub fn turn_ms(&self, name: SaleName) -> u64 {
        let room = self.drops.all.get(&name).and_then(|drop| drop.terms.room);
        room.map_or(0, |room| room.added.turn_ms.into())
    }

    /// The terms of a user's ban, if it is in force at this ledger time.
    pub fn ban(&self, user: u64, time_ms: u64) -> Option<BanTerms> {
        let terms = self.bans.get(&user)?.terms;
        (terms.until_ms == 0 || terms.until_ms > time_ms).then_some(terms)
    }

    /// The limit of the product's sale for each user. 0 = none.
    pub(super) fn sale_limit(&self, product: u64) -> u32 {
        self.sale_of(product).map_or(0, |sale| sale.per_user_limit)
    }

    pub(super) fn shares_limit(&self, product: u64) -> bool {
        self.sale_of(product).is_some_and(ModelSale::has_limit)
    }

    /// The first ban of a user or of these keys that is in force, and cancels holds.
    pub(super) fn revoking_ban(
        &self,
        user: u64,
        keys: &[BuyerKey],
        time_ms: u64,
    ) -> Option<BanTerms> {
        let numbers = [user].into_iter().chain(keys.iter().map(|key| key.number().0));
        numbers.filter_map(|number| self.ban(number, time_ms)).find(|terms| terms.cancels_holds)
    }

    /// The refusal if an item has a bad ticket, or lacks one that its sale requires.
    pub(super) fn ticket_refusal(
        &self,
        item: &ReserveCommand,
        sale: Option<SaleName>,
        at: LedgerPosition,
    ) -> Option<Answer> {
        let sale = sale.and_then(|name| self.sale(name));
        let fault = match item.ticket {
            TicketVerdict::Absent if sale?.settings.requires_ticket => TicketFault::Missing,
            TicketVerdict::Invalid(fault) => {
                TicketFault::from_byte(fault).unwrap_or(TicketFault::Malformed)
            }
            _ => return None,
        };
        Some(Answer::bad_ticket(at, fault))
    }

    /// The result of listing the sales from this name on.
    pub(super) fn sales_from(&self, from: SaleName) -> impl Iterator<Item = SaleView> {
        self.sales.range(from..).map(|(name, sale)| SaleView {
            name: *name,
            settings: sale.settings,
            products: sale.products.len() as u32,
            keys: sale.key_views().collect(),
        })
    }

    /// The result of listing the bans from this user on.
    pub(super) fn bans_from(&self, from: u64, time_ms: u64) -> impl Iterator<Item = BanView> {
        self.bans.range(from..).filter_map(move |(user, ban)| {
            let since = LedgerPosition { index: ban.since_index, time_ms: ban.since_ms };
            Some(BanView { user: UserId(*user), terms: self.ban(*user, time_ms)?, since })
        })
    }
}

/// What a product offers to the users of one tier, at one ledger time. It combines the product's
/// terms and counters with its sale and its tiers.
#[derive(Clone, Copy, Debug)]
pub struct ProductOffer {
    /// When the product opens for the tier.
    pub opens_ms: u64,
    /// When it closes. 0 = never.
    pub closes_ms: u64,
    /// The limit for each user of the tier. 0 = none.
    pub per_user_limit: u32,
    /// The free units that the tier must leave for other tiers.
    pub set_aside: u64,
    /// The free units that the tier may take.
    pub(super) free: u64,
    /// The earliest time at which held or set-aside units can become available. 0 = never.
    returns_ms: u64,
    pub(super) is_paused: bool,
    /// What limits the free units.
    pub(super) binds: Binding,
    pub(super) product: ProductView,
}

impl ProductOffer {
    /// `tier` is 0 for users without a tier.
    pub(super) fn new(
        product: ProductView,
        sale: Option<&ModelSale>,
        tiers: &[TierView],
        tier: u8,
        time_ms: u64,
    ) -> Self {
        let own = tiers.iter().find(|view| view.tier == tier).map(|view| view.terms);
        let own = own.unwrap_or_default();
        let (sale_opens_ms, sale_closes_ms) =
            sale.map_or((0, 0), |sale| (sale.settings.opens_ms, sale.settings.closes_ms));
        let opens_ms = match product.terms.opens_ms.max(sale_opens_ms) {
            NOT_SCHEDULED => NOT_SCHEDULED,
            opens_ms => opens_ms.saturating_sub(own.early_ms),
        };
        let (mut set_aside, mut returns_ms) = (0, product.earliest_return_ms);
        for other in tiers.iter().filter(|view| view.tier != tier && units_left(view, time_ms) > 0)
        {
            set_aside += units_left(other, time_ms);
            returns_ms = earlier(returns_ms, other.terms.set_aside_until_ms);
        }
        Self {
            opens_ms,
            closes_ms: earlier(product.terms.closes_ms, sale_closes_ms),
            per_user_limit: match own.per_user_limit {
                0 => product.terms.per_user_limit,
                limit => limit,
            },
            set_aside,
            free: 0,
            is_paused: sale.is_some_and(|sale| sale.pause.is_some()),
            returns_ms,
            product,
            binds: Binding::Stock,
        }
        .with_units(product.free, product.held, Binding::Stock)
    }

    /// This offer with other units of all tiers together.
    pub(super) fn with_units(mut self, free: u64, held: u64, binds: Binding) -> Self {
        (self.product.free, self.product.held) = (free, held);
        self.free = free.saturating_sub(self.set_aside);
        self.binds = if self.free < free { Binding::SetAside } else { binds };
        self
    }

    /// Adds a time at which units can become free, unless it is 0.
    pub(super) fn expect_units_at(&mut self, time_ms: u64) {
        self.returns_ms = earlier(self.returns_ms, time_ms);
        self.product.earliest_return_ms = earlier(self.product.earliest_return_ms, time_ms);
    }

    /// A capacity never opens, and has places instead of a stock and a quota.
    pub(super) fn unless_capacity(self, product: &ModelProduct) -> Self {
        if !product.is_capacity {
            return self;
        }
        let is_for_others = matches!(self.binds, Binding::Kept | Binding::SetAside);
        Self {
            opens_ms: NOT_SCHEDULED,
            binds: if is_for_others { self.binds } else { Binding::Capacity },
            ..self
        }
    }

    /// Leaves free units to other users.
    pub(super) fn withhold(&mut self, units: u64, binds: Binding) {
        if units > 0 {
            self.binds = binds;
        }
        self.free -= units;
        self.set_aside += units;
    }

    /// This offer with another number of free units in its refusals.
    pub(super) fn with_free(self, free: u64) -> Self {
        Self { free, ..self }
    }

    /// Whether a user of the tier can take this many units.
    pub(super) fn has_free(&self, units: u64) -> bool {
        self.product.terms.unlimited || self.free >= units
    }

    /// The answer `Insufficient`, with its numbers.
    pub(super) fn insufficient_answer(&self, at: LedgerPosition) -> Answer {
        Answer::insufficient(at, self.free, self.product.held + self.set_aside, self.returns_ms)
    }

    /// The answer if there are too few units. The product is sold out only if no unit is free, held
    /// or set aside.
    pub(super) fn shortage_answer(&self, at: LedgerPosition) -> Answer {
        if self.product.sealed && self.product.free + self.product.held + self.set_aside == 0 {
            return Answer::sold_out(at);
        }
        self.insufficient_answer(at)
    }

    /// The refusal if the product is closed.
    pub fn closed_answer(&self, at: LedgerPosition) -> Option<Answer> {
        let is_closed = self.product.retired || (1..=at.time_ms).contains(&self.closes_ms);
        is_closed.then(|| Answer::closed(at, self.closes_ms))
    }

    /// The refusal if the product is paused, or has not opened yet.
    pub(super) fn not_open_answer(&self, at: LedgerPosition) -> Option<Answer> {
        if self.is_paused {
            return Some(Answer::paused(at));
        }
        (at.time_ms < self.opens_ms).then(|| Answer::not_open(at, self.opens_ms))
    }

    /// All refusals that the server may give without the log, because of the times, the limit or
    /// the stock. The user already has `user_units`, and requests `units` more.
    pub fn refusals(&self, at: LedgerPosition, user_units: u64, units: u64) -> Vec<Answer> {
        let mut refusals = Vec::from_iter(self.closed_answer(at));
        refusals.extend(self.not_open_answer(at));
        // A hold is due if its deadline has passed and it was not swept yet. Sweeping it frees
        // units. So while a hold is due, neither the free units nor the limit justify a refusal.
        if (1..=at.time_ms).contains(&self.product.earliest_return_ms) {
            return refusals;
        }
        if (1..user_units + units).contains(&self.per_user_limit.into()) {
            refusals.push(Answer::limit_reached(at, self.per_user_limit, user_units));
        }
        if !self.has_free(units) {
            refusals.push(self.shortage_answer(at));
        }
        refusals
    }
}

/// The refusals of [`ProductOffer::refusals`].
pub const OFFER_REFUSALS: [Status; 5] =
    [Status::Closed, Status::NotOpen, Status::LimitReached, Status::Insufficient, Status::SoldOut];

/// The units that are still set aside for a tier at this ledger time.
pub(super) fn units_left(tier: &TierView, time_ms: u64) -> u64 {
    if time_ms >= tier.terms.set_aside_until_ms {
        return 0;
    }
    tier.terms.set_aside.saturating_sub(tier.taken)
}

/// The tier of a user. Only a valid ticket gives one.
pub(super) fn tier_of(ticket: TicketVerdict) -> u8 {
    if let TicketVerdict::Valid(tier) | TicketVerdict::SingleUse(tier) = ticket { tier } else { 0 }
}

/// The earlier of two times, where 0 means never.
pub(super) fn earlier(first_ms: u64, second_ms: u64) -> u64 {
    match (first_ms, second_ms) {
        (0, time_ms) | (time_ms, 0) => time_ms,
        _ => first_ms.min(second_ms),
    }
}
