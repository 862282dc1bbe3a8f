//! The claims that name products. The model tries the units of a wish one by one.

use std::collections::BTreeMap;

use sluice_ledger::command::WishCommand;
use sluice_protocol::limits::LINE_WISHES_MAX;
use sluice_protocol::line::{WantedUnits, WishObstacle};

use super::access::ModelSale;
use super::applier::ModelApplier;
use super::drops::lists::CARTS;
use super::line_state::{ModelLine, ModelPromise, ModelWish, REACTION_MS, UnitsByProduct};
use super::line_stock::LineStock;
use super::room_debts::{RoomDebts, unnamed_units};

impl ModelApplier<'_> {
    /// The first units of a wish that the limits of its user allow.
    pub(super) fn units_within_limits(&self, sale: &ModelSale, wish: &WishCommand) -> u64 {
        let (user, tier) = (wish.claim.user, wish.claim.tier);
        let fits = |_, taken: &UnitsByProduct| self.exceeded_limit(sale, user, taken).is_none();
        self.first_units(sale, (wish.wanted, tier), u64::MAX, fits).0
    }

    /// The first units of a wish that a ticket for `most` units could buy, and what they take.
    pub(super) fn exchanged_units(
        &self,
        sale: &ModelSale,
        wish: &WishCommand,
        most: u64,
    ) -> (u64, UnitsByProduct) {
        let user = wish.claim.user;
        let is_free = |(part, units): (&(u64, u8), &u64)| {
            units + self.kept_units(sale, *part, Some(user)) <= self.free_units(part.0, part.1)
        };
        self.first_units(sale, (wish.wanted, wish.claim.tier), most, |product, taken| {
            self.unclosed_products(sale).contains(&product)
                && taken.iter().all(is_free)
                && self.exceeded_limit(sale, user, taken).is_none()
        })
    }

    /// Lists a wish. Returns why the line cannot grant it now.
    pub(super) fn list_wish(
        &self,
        line: &mut ModelLine,
        sale: &ModelSale,
        wish: ModelWish,
    ) -> Option<WishObstacle> {
        let WishCommand { claim, wanted } = wish.command;
        let is_unsold = |product, taken: &UnitsByProduct| {
            self.unclosed_products(sale).contains(&product)
                && taken.iter().all(|((id, _), units)| *units <= self.unsold_units(*id))
                && self.ordered_units(taken) <= self.shared_units(sale).1
        };
        let (unsold, _) = self.first_units(sale, (wanted, 0), u64::MAX, is_unsold);
        let is_listed = self.make_room(line, sale, &wish);
        if is_listed {
            self.add_wish(line, wish);
        } else {
            line.keep_place(claim, wish.seen_ms);
        }
        let (needed, free) = (claim.quantity.into(), self.grant(line, sale, &wish, u64::MAX).0);
        let obstacles = [
            (unsold < needed, WishObstacle::NoStock),
            (!is_listed, WishObstacle::Outnumbered),
            (free < needed, WishObstacle::AllTaken),
        ];
        obstacles.into_iter().find_map(|(applies, obstacle)| applies.then_some(obstacle))
    }

    /// Puts a wish in the place of the user's last one. If there are too many, the last one ends.
    pub(super) fn add_wish(&self, line: &mut ModelLine, wish: ModelWish) {
        line.end_wish(wish.user());
        line.wishes.push(wish);
        line.wishes.sort_by_key(ModelWish::rank);
        if let Some(last) = line.wishes.get(LINE_WISHES_MAX).copied() {
            self.displace(line, last);
            line.call_only_below(last.command.claim.tier, last.command.claim.position);
        }
    }

    /// Goes through the applicants and the wishes of a wave that ends, in the order of the line.
    /// Returns the place of the last waiting cart to which it leaves units, or 0.
    pub(super) fn grant_wishes(
        &self,
        line: &mut ModelLine,
        sale: &ModelSale,
        stock: &LineStock,
    ) -> u64 {
        let (stock, mut carts) = (&mut stock.clone(), self.rival_carts(sale.name));
        let mut last_cart = 0;
        let patience_ms = REACTION_MS + u64::from(line.public.settings.wave_ms);
        let mut turns: BTreeMap<_, _> =
            line.applicants().map(|it| ((it.position, it.user), (*it, None))).collect();
        line.promises.retain(|promise| promise.latest_ms.is_some());
        for wish in line.wishes.iter().filter(|it| self.at.time_ms <= it.seen_ms + patience_ms) {
            let ((position, user), tier) = (wish.rank(), wish.command.claim.tier);
            let promise = ModelPromise { user, tier, position, units: 0, latest_ms: None };
            turns.insert(wish.rank(), (promise, Some(*wish)));
        }
        for (mut promise, wish) in turns.into_values() {
            if promise.position >= line.progress_mut(promise.tier).called_below {
                continue;
            }
            if let Some(carts) = &mut carts {
                let place = self.leave_units_to_carts(carts, promise.position, (line, sale), stock);
                last_cart = place.unwrap_or(last_cart);
            }
            if let Some(wish) = wish {
                let (own, common) = stock.spare(line, promise.tier);
                if own + common == 0 {
                    line.call_only_below(promise.tier, promise.position);
                }
                let (units, taken) = self.grant(line, sale, &wish, own + common);
                let wanted = u64::from(wish.command.claim.quantity);
                if units >= wanted {
                    promise.units = units;
                    line.named.insert(promise.user, taken);
                } else if wish.command.wanted.items().next().is_none() && own + common > 0 {
                    promise.units = wanted.min(own + common);
                } else {
                    continue;
                }
            }
            line.promises.push(promise);
            line.keep_within_limits(stock);
        }
        line.named.remove(&CARTS);
        last_cart
    }

    /// Whether a wish could have free units if its place were called for all of them.
    pub(super) fn could_grant(&self, line: &ModelLine, sale: &ModelSale, wish: &ModelWish) -> bool {
        let mut line = line.clone();
        line.wave.common_below = u64::MAX;
        let (units, _) = self.grant(&line, sale, wish, self.shared_units(sale).0);
        wish.command.wanted.items().next().is_none() || units >= wish.command.claim.quantity.into()
    }

    /// [`RoomDebts::kept_units`] for the line of a sale.
    pub(super) fn kept_units(&self, sale: &ModelSale, part: (u64, u8), holder: Option<u64>) -> u64 {
        let line = self.promising_line(sale.name);
        line.map_or(0, |line| RoomDebts::of(line).kept_units(self.shop(), part, holder))
    }

    /// Whether these units are free, but the line of the sale keeps some of them for others.
    pub(super) fn takes_kept_units(
        &self,
        sale: &ModelSale,
        part: (u64, u8),
        units: u64,
        holder: Option<u64>,
    ) -> bool {
        let free = self.free_units(part.0, part.1);
        units <= free && units + self.kept_units(sale, part, holder) > free
    }

    /// Whether a wish gets into the list, if necessary in place of the last equal one.
    fn make_room(&self, line: &mut ModelLine, sale: &ModelSale, wish: &ModelWish) -> bool {
        let kind = |it: &WishCommand| (it.wanted, it.claim.tier, it.claim.quantity);
        let equal = line.wishes.iter().filter(|it| kind(&it.command) == kind(&wish.command));
        let equal: Vec<_> = equal.map(ModelWish::rank).collect();
        let first = wish.command.wanted.items().next().map_or(0, |(product, _)| product.0);
        let parts = self.parts(sale, first, 0).into_iter();
        let unsold = parts
            .map(|((id, _), each)| self.unsold_units(id) / each)
            .chain([self.shared_units(sale).1])
            .min();
        let unsold = unsold.filter(|_| self.unclosed_products(sale).contains(&first)).unwrap_or(0);
        if equal.contains(&wish.rank()) || (equal.len() as u64) < 4 * unsold + 16 {
            return true;
        }
        let last = equal.into_iter().fold(wish.rank(), Ord::max);
        if let Some(other) = line.wish(last.1).copied().filter(|_| last != wish.rank()) {
            self.displace(line, other);
        }
        last != wish.rank()
    }

    fn displace(&self, line: &mut ModelLine, wish: ModelWish) {
        line.end_wish(wish.user());
        line.keep_place(wish.command.claim, wish.seen_ms);
    }

    /// The units that the line can promise to a wish, up to `most`, and what they take.
    fn grant(
        &self,
        line: &ModelLine,
        sale: &ModelSale,
        wish: &ModelWish,
        most: u64,
    ) -> (u64, UnitsByProduct) {
        let WishCommand { claim, wanted } = wish.command;
        let may_share = claim.position < line.wave.common_below;
        let has_own = |part: &(u64, u8)| unnamed_units(self.shop(), &line.named, *part).0 > 0;
        self.first_units(sale, (wanted, claim.tier), most, |product, taken| {
            let is_free = |(part, units): (&(u64, u8), &u64)| {
                let (own, common) = unnamed_units(self.shop(), &line.named, *part);
                *units <= own + if may_share || own == 0 { common } else { 0 }
            };
            self.unclosed_products(sale).contains(&product)
                && self.open_units(product, sale, claim.tier).is_some()
                && (may_share || self.parts(sale, product, claim.tier).keys().any(has_own))
                && taken.iter().all(is_free)
                && self.exceeded_limit(sale, claim.user, taken).is_none()
        })
    }

    /// Takes one unit after the other, while `fits` accepts its product and all that is taken.
    fn first_units(
        &self,
        sale: &ModelSale,
        (wanted, tier): (WantedUnits, u8),
        most: u64,
        fits: impl Fn(u64, &UnitsByProduct) -> bool,
    ) -> (u64, UnitsByProduct) {
        let (mut count, mut taken) = (0, UnitsByProduct::new());
        for product in wanted.items().flat_map(|(id, units)| (0..units).map(move |_| id.0)) {
            let mut more = taken.clone();
            for (part, each) in self.parts(sale, product, tier) {
                *more.entry(part).or_default() += each;
            }
            if count == most || !fits(product, &more) {
                break;
            }
            (count, taken) = (count + 1, more);
        }
        (count, taken)
    }
}
