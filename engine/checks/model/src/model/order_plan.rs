//! The lines that an order or a return would have, and why a line of an order is refused. Nothing
//! here changes the state.

use std::collections::BTreeMap;

use sluice_ledger::command::{BasketCommand, ReserveCommand, TicketVerdict};
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, InvalidCause, RefusedField, Status};

use super::access::{ModelSale, tier_of};
use super::cart_plan::{KnownCart, SentCart};
use super::cart_turns::PlannedTurn;
use super::drops::{RoundId, enters_renewing_round};
use super::order_keys::{counted_number, key_ban, latest_start_ms, order_keys};
use super::shop_state::{ShopState, StoredLine};
use sluice_protocol::ReservationState;
use sluice_protocol::text::BuyerKey;

/// One line, without an id and a state.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlannedLine {
    pub(super) product: u64,
    pub(super) sale: Option<SaleName>,
    pub(super) units: u64,
    pub(super) is_drawn: bool,
    pub(super) tier: u8,
    pub(super) round: Option<RoundId>,
}

impl PlannedLine {
    /// Whether both have the same product in the same round.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        (self.product, self.round) == (other.product, other.round)
    }

    /// Whether it counts towards the limits of a sale that is no drop.
    pub(super) fn is_counted_in(&self, shop: &dyn ShopState, sale: &ModelSale) -> bool {
        self.round.is_none() && shop.is_counted(sale, self.product)
    }
}

/// The lines that a user wants, and those that they replace.
#[derive(Debug, Default)]
pub(super) struct OrderPlan {
    pub(super) user: u64,
    pub(super) lines: Vec<PlannedLine>,
    pub(super) keys: Vec<BuyerKey>,
    pub(super) old: OldUnits,
    /// Whether the lines become a hold that is not confirmed at once.
    pub(super) stays_unpaid: bool,
    /// Whether they are the goods of an earlier hold, and so no further unpaid hold.
    pub(super) is_late: bool,
    /// The key of a cart and a number in it, if the lines get a reference and a note of their own.
    pub(super) purchase: Option<(u128, u16)>,
    pub(super) turns: BTreeMap<SaleName, PlannedTurn>,
    /// Whether the units that a room has promised to others count as free.
    pub(super) ignores_promises: bool,
    /// The user of the cart's last order.
    pub(super) last_user: Option<u64>,
    /// The products that ask for the deal. `None` unless the request is a purchase.
    pub(super) asking: Option<Vec<u64>>,
    /// The products that it holds on other terms than it wants. All their units are further ones.
    pub(super) switched: Vec<u64>,
    /// The promised units that a line would lack because of each product. `None` for a buyer.
    pub(super) staff_lacks: Option<BTreeMap<u64, u64>>,
}

/// What the new lines take the place of.
#[derive(Clone, Debug, Default)]
pub(super) struct OldUnits {
    /// The user may have as many again, without a ticket and at any time.
    pub(super) lines: Vec<PlannedLine>,
    /// Those of them that become free.
    pub(super) freed: Vec<PlannedLine>,
    /// Those of them that leave the limits of the user.
    pub(super) released: Vec<PlannedLine>,
    /// The keys of their order, and those of them that leave the limits of these keys.
    pub(super) keys: Vec<BuyerKey>,
    pub(super) released_from_keys: Vec<PlannedLine>,
    pub(super) is_paid: bool,
    pub(super) is_transfer: bool,
    /// Whether the new lines count in the present period, and not in that of these keys.
    pub(super) leaves_period: bool,
    pub(super) is_after_closing: bool,
}

impl OldUnits {
    /// The lines of a hold, for a request of this user.
    pub(super) fn of_hold(shop: &dyn ShopState, stored: &[StoredLine], user: u64) -> Self {
        let lines = as_planned(shop, stored);
        let is_own = stored.iter().all(|(_, line)| line.user == user);
        let keys = stored.first().map(|(_, line)| shop.names().texts(line.texts).keys.to_vec());
        Self {
            freed: lines.clone(),
            released: if is_own { lines.clone() } else { Vec::new() },
            released_from_keys: lines.clone(),
            keys: keys.unwrap_or_default(),
            lines,
            ..Self::default()
        }
    }
}

/// Makes one line of all items of a product, and then the drawn lines. The error is the answer if
/// one product has too many units.
pub(super) fn plan_lines(
    shop: &dyn ShopState,
    items: &[(u64, u32)],
) -> Result<Vec<PlannedLine>, Answer> {
    let ordered = items.iter().map(|(product, units)| (*product, u64::from(*units), false));
    let drawn = ordered.clone().flat_map(|(product, units, _)| {
        parts(shop, product).skip(1).map(move |(source, each)| (source, units * each, true))
    });
    let mut lines: Vec<PlannedLine> = Vec::new();
    for (product, units, is_drawn) in ordered.chain(drawn) {
        let sale = sale_of(shop, product);
        match lines.iter_mut().find(|line| (line.product, line.is_drawn) == (product, is_drawn)) {
            Some(line) => line.units += units,
            None => {
                lines.push(PlannedLine { product, sale, units, is_drawn, tier: 0, round: None });
            }
        }
    }
    let high = u64::from(QUANTITY_MAX);
    let mut totals = lines.iter().map(|line| sum_units(&lines, |it| it.product == line.product));
    match totals.find(|units| *units > high) {
        Some(units) => Err(Answer::invalid(shop.at(), RefusedField::Quantity, units, 1, high)),
        None => Ok(lines),
    }
}

/// What one unit of a product takes: one of its own, and then those that it draws.
pub(super) fn parts(
    shop: &dyn ShopState,
    product: u64,
) -> impl Iterator<Item = (u64, u64)> + use<> {
    let draws = shop.product(product).map(|product| product.draws());
    [(product, 1)].into_iter().chain(draws.into_iter().flatten())
}

pub(super) fn sum_units(lines: &[PlannedLine], counts: impl Fn(&PlannedLine) -> bool) -> u64 {
    lines.iter().filter(|line| counts(line)).map(|line| line.units).sum()
}

/// The answers to a run whose items have these reasons. `None` if no item fails.
pub(super) fn refusal_answers(reasons: &[Option<Answer>]) -> Option<Vec<Answer>> {
    let first = *reasons.iter().flatten().next()?;
    Some(reasons.iter().map(|own| own.map_or(first, Answer::for_failed_line)).collect())
}

impl OrderPlan {
    /// The plan of a basket or a change. The error is the answer if it fails as a whole.
    pub(super) fn of_basket(
        shop: &dyn ShopState,
        items: &[BasketCommand],
        keys: &[BuyerKey],
    ) -> Result<Self, Answer> {
        Self::without_ban(shop, items, keys)?.unless_banned(shop)
    }

    /// The error is the answer if the user is banned.
    pub(super) fn unless_banned(self, shop: &dyn ShopState) -> Result<Self, Answer> {
        let knows_a_product = self.lines.iter().any(|line| shop.product(line.product).is_some());
        let of_user = shop.access().ban(self.user, shop.at().time_ms);
        let banned =
            of_user.map(|ban| Answer::banned(shop.at(), &ban)).or(key_ban(shop, &self.keys));
        banned.filter(|_| knows_a_product).map_or(Ok(self), Err)
    }

    /// Like [`Self::of_basket`], as if the user had no ban.
    pub(super) fn without_ban(
        shop: &dyn ShopState,
        items: &[BasketCommand],
        keys: &[BuyerKey],
    ) -> Result<Self, Answer> {
        let ReserveCommand { id, user, .. } = items[0].reserve;
        Self::replacing(shop, (items, keys), OldUnits::of_hold(shop, &shop.lines(id), user))
    }

    /// The plan of items that take the place of these units. It ignores bans.
    pub(super) fn replacing(
        shop: &dyn ShopState,
        (items, given): (&[BasketCommand], &[BuyerKey]),
        old: OldUnits,
    ) -> Result<Self, Answer> {
        let mut plan = Self::of_items(shop, items, old)?;
        plan.choose_rounds(shop);
        plan.with_tiers_and_keys(shop, items, given)
    }

    /// The plan of the items that a cart must hold. It ignores bans.
    pub(super) fn of_cart(
        shop: &dyn ShopState,
        request: &SentCart<'_>,
        cart: &KnownCart,
        items: &mut [BasketCommand],
    ) -> Result<Self, Answer> {
        let ReserveCommand { id, user, .. } = items[0].reserve;
        let mut plan = Self::of_items(shop, items, OldUnits::of_hold(shop, &shop.lines(id), user))?;
        plan.asking = request.asking();
        plan.choose_rounds(shop);
        if plan.has_mixed_terms(shop) {
            return Err(InvalidCause::MixedTerms.answer(shop.at(), 2));
        }
        plan.last_user = cart.last.as_ref().map(|order| order.first().user);
        plan.find_turns(shop, cart, items);
        plan.with_tiers_and_keys(shop, items, request.texts[0].fields().keys)
    }

    pub(super) fn of_items(
        shop: &dyn ShopState,
        items: &[BasketCommand],
        old: OldUnits,
    ) -> Result<Self, Answer> {
        let units = items.iter().map(|item| (item.reserve.product, item.reserve.quantity));
        let lines = plan_lines(shop, &units.collect::<Vec<_>>())?;
        let user = items[0].reserve.user;
        Ok(Self { user, lines, old, stays_unpaid: !items[0].confirms, ..Self::default() })
    }

    fn with_tiers_and_keys(
        mut self,
        shop: &dyn ShopState,
        items: &[BasketCommand],
        given: &[BuyerKey],
    ) -> Result<Self, Answer> {
        let old = &self.old;
        let all = self.lines.clone();
        for line in &mut self.lines {
            let is_in_sale = |id| {
                line.sale.is_some() && all.iter().any(|it| (it.product, it.sale) == (id, line.sale))
            };
            let is_sibling = |it: &&PlannedLine| {
                (it.sale, it.round) == (line.sale, line.round)
                    && (it.sale, it.round) != (None, None)
            };
            let kept = old.lines.iter().find(|it| it.is_like(line));
            let kept = kept.or(old.lines.iter().find(is_sibling));
            let gives_tier = |product| is_in_sale(product) || product == line.product;
            let item = items.iter().find(|item| gives_tier(item.reserve.product));
            let ticket = item.map_or(TicketVerdict::Absent, |item| item.reserve.ticket);
            line.tier = kept.map_or(tier_of(ticket), |old| old.tier);
        }
        let mut earlier = if old.is_transfer { Vec::new() } else { old.keys.clone() };
        let leaves_period = old.leaves_period || enters_renewing_round(shop, &all, old);
        earlier.retain(|key| !leaves_period || key.period_start_ms().is_none());
        self.keys = order_keys(shop, self.user, &self.lines, given, &earlier)?;
        Ok(self)
    }

    /// The plan of a late confirm.
    pub(super) fn of_expired(shop: &dyn ShopState, lines: &[StoredLine]) -> Self {
        let keys = shop.names().texts(lines[0].1.texts).keys.to_vec();
        Self { user: lines[0].1.user, lines: as_planned(shop, lines), keys, ..Self::default() }
    }

    /// The plan of a held or expired order that gets keys. The error is the answer to too many.
    pub(super) fn of_confirm(
        shop: &dyn ShopState,
        lines: &[StoredLine],
        given: &[BuyerKey],
    ) -> Result<Self, Answer> {
        let mut plan = Self::of_expired(shop, lines);
        plan.keys = order_keys(shop, plan.user, &plan.lines, given, &plan.keys)?;
        if lines[0].1.state == ReservationState::Held {
            plan.old = OldUnits::of_hold(shop, lines, plan.user);
        }
        Ok(plan)
    }

    /// The records that its lines and their keys count as.
    pub(super) fn records(&self) -> usize {
        self.lines.len() * (1 + self.keys.len())
    }

    /// By how many units some of the lines grow together.
    pub(super) fn growth(&self, counts: impl Fn(&PlannedLine) -> bool) -> u64 {
        self.beyond(&self.old.freed, counts)
    }

    pub(super) fn beyond(&self, old: &[PlannedLine], counts: impl Fn(&PlannedLine) -> bool) -> u64 {
        sum_units(&self.lines, &counts).saturating_sub(sum_units(old, &counts))
    }

    /// The units for which a ticket of this sale is needed.
    pub(super) fn ticket_units(&self, sale: Option<SaleName>) -> u64 {
        match sale.and_then(|name| self.turns.get(&name)) {
            Some(turn) => turn.with_ticket,
            None => self.beyond(&self.old.lines, |line| line.sale == sale && !line.is_drawn),
        }
    }

    /// Why each item fails, as a single reserve would be told.
    pub(super) fn reasons(
        &self,
        shop: &dyn ShopState,
        items: &[BasketCommand],
    ) -> Vec<Option<Answer>> {
        let reason = |item: &ReserveCommand| match shop.product(item.product) {
            None => Some(Answer::status_only(shop.at(), Status::UnknownProduct)),
            Some(_) => self
                .access_reason(shop, item)
                .or(self.promise_reason(shop, item.product))
                .or(self.stock_reason(shop, item.product)),
        };
        items.iter().map(|item| reason(&item.reserve)).collect()
    }

    /// Whether an item fails because a waiting room keeps its free units for others.
    pub(super) fn meets_promise(&self, shop: &dyn ShopState, items: &[BasketCommand]) -> bool {
        let mut known = items.iter().filter(|item| shop.product(item.reserve.product).is_some());
        known.any(|item| {
            self.access_reason(shop, &item.reserve).is_none()
                && self.promise_reason(shop, item.reserve.product).is_some()
        })
    }

    /// The answers to the items of a basket. `None` if no item fails.
    pub(super) fn refusals(
        &self,
        shop: &dyn ShopState,
        items: &[BasketCommand],
    ) -> Option<Vec<Answer>> {
        let reasons = self
            .reasons(shop, items)
            .into_iter()
            .zip(items)
            .map(|(reason, item)| Some(self.item_answer(shop, item.reserve.product, reason?)));
        refusal_answers(&reasons.collect::<Vec<_>>())
    }

    /// The refusal of a line because of the limits or the free units.
    pub(super) fn stock_reason(&self, shop: &dyn ShopState, product: u64) -> Option<Answer> {
        let limit = |(id, _)| {
            self.product_limit(shop, id).or(self.sale_limit(shop, id)).or(self.key_limit(shop, id))
        };
        let shortage = |(id, _)| {
            let (offer, units) =
                (self.offer(shop, id)?, sum_units(&self.lines, |line| line.product == id));
            let free = self.most_units(shop, product).filter(|_| !offer.has_free(units))?;
            Some(offer.with_free(free).shortage_answer(shop.at()))
        };
        let first = |reason: &dyn Fn((u64, u64)) -> Option<Answer>| {
            let mut numbered = parts(shop, product).enumerate();
            numbered.find_map(|(draw, part)| Some(reason(part)?.with_refusing_draw(draw)))
        };
        first(&limit).filter(|_| self.staff_lacks.is_none()).or_else(|| first(&shortage))
    }

    /// The refusal if the lines exceed the limit of the sale of this product.
    pub(super) fn sale_limit(&self, shop: &dyn ShopState, product: u64) -> Option<Answer> {
        if let Some(round) = self.line(product)?.round {
            return self.round_limit(shop, round);
        }
        let sale = shop.access().sale_of(product)?;
        let more = self.beyond(&self.old.released, |line| line.is_counted_in(shop, sale));
        exceeded(shop, sale.per_user_limit, shop.sale_units(sale, self.user), more)
    }

    /// The refusal if a key would exceed a limit of the sale of this product.
    pub(super) fn key_limit(&self, shop: &dyn ShopState, product: u64) -> Option<Answer> {
        if let Some(round) = self.line(product)?.round {
            return self.round_key_limit(shop, round);
        }
        let sale = shop.access().sale_of(product)?;
        sale.key_limits.iter().find_map(|limit| {
            let number = counted_number(limit, self.user, &self.keys)?;
            let had_key = self.old.keys.iter().any(|key| key.number() == number);
            let released = if had_key { &self.old.released_from_keys[..] } else { &[] };
            let more = self.beyond(released, |line| line.is_counted_in(shop, sale));
            let refusal = exceeded(shop, limit.units(), shop.sale_units(sale, number.0), more)?;
            let began_ms = latest_start_ms(&self.keys);
            let period = began_ms.and_then(|it| limit.renewal.period_at(it));
            Some(refusal.with_key(limit.kind).with_renewal(period.map_or(0, |it| it.1)))
        })
    }

    fn product_limit(&self, shop: &dyn ShopState, product: u64) -> Option<Answer> {
        let limit = self.offer(shop, product)?.per_user_limit;
        let own = self.line(product)?;
        // The product's own limit also counts the units of deals.
        let leaves_deal = own.round.is_none() && self.switched.contains(&product);
        let more = self.beyond(&self.old.released, |line| {
            line.is_like(own) || (leaves_deal && line.product == product)
        });
        exceeded(shop, limit, shop.units_in(own.round, product, self.user), more)
    }

    /// The refusal of a line because of its ticket or its times.
    fn access_reason(&self, shop: &dyn ShopState, item: &ReserveCommand) -> Option<Answer> {
        let own = self.line(item.product)?;
        if self.asks(item.product) && own.round.is_none() {
            return Some(Answer::closed(shop.at(), 0));
        }
        if self.staff_lacks.is_none()
            && self.beyond(&self.old.lines, |line| line.is_like(own) && !line.is_drawn) == 0
        {
            return None;
        }
        let (offer, at) = (self.offer(shop, item.product)?, shop.at());
        let times =
            offer.closed_answer(at).or(offer.not_open_answer(at)).or(self.foreign_part(shop, own));
        match self.ticket_units(own.sale).try_into().unwrap_or(u32::MAX) {
            0 => times,
            quantity => (shop.access().ticket_refusal(item, own.sale, at).or(times)).or(own
                .sale
                .and_then(|it| shop.room_refusal(it, &ReserveCommand { quantity, ..*item }))),
        }
    }
}

/// Whether the units of due holds could turn this reason into a success.
pub(super) fn depends_on_holds(reason: &Answer) -> bool {
    matches!(reason.status(), Some(Status::Insufficient | Status::LimitReached))
}

pub(super) fn exceeded(shop: &dyn ShopState, limit: u32, units: u64, more: u64) -> Option<Answer> {
    let is_exceeded = limit != 0 && more != 0 && units + more > u64::from(limit);
    is_exceeded.then(|| Answer::limit_reached(shop.at(), limit, units))
}

fn sale_of(shop: &dyn ShopState, product: u64) -> Option<SaleName> {
    shop.access().sale_of(product).map(|sale| sale.name)
}

fn as_planned(shop: &dyn ShopState, lines: &[StoredLine]) -> Vec<PlannedLine> {
    let drops = &shop.access().drops;
    let planned = |(_, line): &StoredLine| PlannedLine {
        product: line.product,
        sale: shop.sale_in(drops.round_of(line), line.product),
        round: drops.round_of(line),
        units: line.quantity.into(),
        is_drawn: line.is_drawn(),
        tier: line.tier,
    };
    lines.iter().map(planned).collect()
}
