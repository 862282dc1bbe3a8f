//! One line with its products, as its visitors see it. A drop has one for each draw.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sluice_client::{Draw, Line, LinePhase, Opening, PlaceClaims, Product, WaitEstimate};
use sluice_protocol::drops::{DropDraws, LISTED_OFFERS_MAX, OfferStock};
use sluice_protocol::limits::SHORT_LINE_PLACES_MAX;
use sluice_protocol::line::order::{EARLY_END, places_between};

/// The door reads this many products of the sale. It offers them only if there are fewer.
pub(crate) const PRODUCTS_MAX: u32 = LISTED_OFFERS_MAX as u32;

/// The limits of the number of places that ask several times in each wave before they are called.
const FRONT_PLACES_MIN: u64 = 32;
const FRONT_PLACES_MAX: u64 = 2000;

/// With more tiers, the public state would get long, and each visitor asks instead.
const QUIET_TIERS_MAX: usize = 16;

/// What the page says about the room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum RoomPhase {
    /// The door has no answer yet, the sale does not exist, or it needs tickets and has no line.
    NotReady,
    /// Everybody passes.
    Off,
    Countdown,
    Admitting,
    Paused,
    /// All remaining units are held or promised.
    InCarts,
    /// The remaining units are not on sale yet.
    NotOpen,
    /// All seats are taken.
    Full,
    SoldOut,
    Closed,
}

impl RoomPhase {
    pub(crate) fn unless_held_up(self, is_held_up: bool) -> Self {
        match self {
            Self::Admitting | Self::InCarts | Self::NotOpen | Self::Full if is_held_up => {
                Self::Paused
            }
            phase => phase,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct RoomLine {
    pub(crate) line: Line,
    draw: Option<Draw>,
    /// For each tier, the first position that has nothing to ask.
    quiet_from: Vec<(u8, u64)>,
    products: Vec<RoomProduct>,
    has_all_products: bool,
    /// `None` if the shop keeps its stock in Sluice.
    pub(crate) seats: Option<Product>,
}

#[derive(Clone, Debug)]
struct RoomProduct {
    product: Product,
    /// Its word in the public state.
    stock: &'static str,
    has_held: bool,
}

impl RoomLine {
    pub(crate) fn of_sale(line: Line, products: &[Product], seats: Option<Product>) -> Self {
        let describe = |product: &Product| RoomProduct {
            product: *product,
            stock: stock_of(product),
            has_held: product.held > 0,
        };
        let room = Self {
            draw: line.state.draw(),
            quiet_from: Vec::new(),
            line,
            products: products.iter().map(describe).collect(),
            has_all_products: products.len() < PRODUCTS_MAX as usize,
            seats,
        };
        let tiers = &room.line.state.tiers;
        if room.draw.is_none() || seats.is_some() || tiers.len() > QUIET_TIERS_MAX {
            return room;
        }
        let quiet_from = tiers.iter().filter_map(|it| Some((it.tier, room.find_quiet(it.tier)?)));
        Self { quiet_from: quiet_from.collect(), ..room }
    }

    /// In a drop, the quota and the times of the round count, and not those of a product.
    pub(crate) fn of_draw(line: Line, products: &[Product], drop: &DropDraws) -> Self {
        let is_drawn = line.state.ordering_key.is_some();
        let describe = |product: &Product| {
            let offer = *drop.offers.get(&product.id.0)?;
            let stock = if is_drawn { stock_of_offer(offer) } else { "not_open" };
            Some(RoomProduct { product: *product, stock, has_held: offer.has_held })
        };
        Self {
            products: products.iter().filter_map(describe).collect(),
            ..Self::of_sale(line, products, None)
        }
    }

    /// The position after the draw, and the wait.
    pub(crate) fn standing(&self, place: &PlaceClaims) -> (Option<u64>, WaitEstimate) {
        let Line { state, at } = &self.line;
        match self.draw.as_ref().map(|draw| place.position(draw)) {
            Some(position) => {
                (Some(position), state.estimate_position(position, place.tier, at.time_ms))
            }
            None => (None, state.estimate(place, at.time_ms)),
        }
    }

    pub(crate) fn is_in_front(&self, estimate: &WaitEstimate) -> bool {
        let places = 2 * self.line.state.settings.tickets_per_wave();
        let places = places.clamp(FRONT_PLACES_MIN, FRONT_PLACES_MAX);
        estimate.ahead.is_some_and(|ahead| ahead < places)
    }

    pub(crate) fn quiet_from(&self, tier: u8) -> Option<u64> {
        self.quiet_from.iter().find(|(own, _)| *own == tier).map(|(_, position)| *position)
    }

    /// The first position that is not called, not in front, and too far back for a likely wait.
    fn find_quiet(&self, tier: u8) -> Option<u64> {
        let Line { state, at } = &self.line;
        let is_quiet = |position| {
            let estimate = state.estimate_position(position, tier, at.time_ms);
            !estimate.should_claim
                && !self.is_in_front(&estimate)
                && estimate.wait_ms_likely.is_none()
        };
        let mut near = 0;
        let mut far = EARLY_END + state.late_joins + SHORT_LINE_PLACES_MAX;
        if !is_quiet(far) {
            return None;
        }
        while far - near > 1 {
            let middle = near.midpoint(far);
            *(if is_quiet(middle) { &mut far } else { &mut near }) = middle;
        }
        Some(far)
    }

    /// What a page needs to follow a quiet place.
    fn quiet_json(&self) -> Option<Value> {
        let state = &self.line.state;
        let tiers = self.quiet_from.iter().filter_map(|&(tier, from)| {
            let front = state.front(state.tier(tier)?);
            Some((tier.to_string(), json!({ "front": front, "from": from })))
        });
        let seed = self.draw.as_ref()?.seed().to_string();
        Some(json!({ "seed": seed, "crowd": state.crowd, "tiers": Value::Object(tiers.collect()) }))
    }

    /// Whether a newcomer can take a seat that no waiting visitor needs. Places whose owners have
    /// gone stay in the line, so they count only while somebody is known to wait.
    pub(crate) fn has_spare_seat(&self, is_anybody_waiting: bool) -> bool {
        let state = &self.line.state;
        let front = state.tiers.iter().map(|tier| tier.passed_below).min();
        let waiting = match front.filter(|_| is_anybody_waiting) {
            Some(front) => places_between(front, EARLY_END + state.late_joins, state.crowd),
            None => 0,
        };
        let promised = state.tickets + state.applicants.max(waiting);
        self.seats.is_some_and(|seats| seats.free > promised)
            && waiting < state.settings.tickets_per_wave()
    }

    /// The longest time from a reserve to the end of its hold, in milliseconds.
    pub(crate) fn hold_ms_max(&self) -> u64 {
        self.products.iter().map(|it| it.product.hold_age_ms_max).max().unwrap_or(0).into()
    }

    /// The products for which a visitor can wait.
    pub(crate) fn offers(&self) -> impl Iterator<Item = &Product> {
        self.listed().map(|it| &it.product)
    }

    /// Its public state. It lists the products only if it gets their titles.
    pub(crate) fn to_json(
        &self,
        is_held_up: bool,
        titles: Option<&BTreeMap<String, String>>,
    ) -> Value {
        let state = &self.line.state;
        let called = state.tiers.iter().map(|it| (it.tier.to_string(), json!(it.called_below)));
        let offer = |it: &RoomProduct| {
            let name = it.product.key().to_string();
            Some(match titles?.get(&name).filter(|title| !title.is_empty()) {
                Some(title) => json!({ "name": name, "title": title, "stock": it.stock }),
                None => json!({ "name": name, "stock": it.stock }),
            })
        };
        json!({
            "phase": <&str>::from(self.phase().unless_held_up(is_held_up)),
            "opens_ms": Opening::from_field(state.start_ms).time_ms(),
            "called_below": Value::Object(called.collect()),
            "line_id": state.id,
            "quiet": self.quiet_json(),
            "poll_ms": (state.settings.wave_ms / 4).clamp(250, 2000),
            "products": self.listed().filter_map(offer).collect::<Value>(),
        })
    }

    pub(crate) fn phase(&self) -> RoomPhase {
        if self.seats.as_ref().is_some_and(has_closed) {
            return RoomPhase::Off;
        }
        let has = |stock: &str| self.products.iter().any(|it| it.stock == stock);
        let is_any_taken =
            self.line.state.tickets > 0 || self.products.iter().any(|it| it.has_held);
        let has_free = self.seats.as_ref().map_or_else(|| has("available"), |it| it.free > 0);
        // A line counts its units only when somebody has joined it.
        let is_unjoined = self.line.state.tiers.is_empty();
        let phase = match self.line.state.phase {
            LinePhase::Admitting if is_unjoined && !has_free => LinePhase::AllTaken,
            phase => phase,
        };
        match phase {
            LinePhase::Gathering | LinePhase::AwaitingDraw => RoomPhase::Countdown,
            LinePhase::Admitting => RoomPhase::Admitting,
            LinePhase::Paused => RoomPhase::Paused,
            LinePhase::AllTaken | LinePhase::NoStock if self.seats.is_some() => RoomPhase::Full,
            LinePhase::AllTaken if !is_any_taken && has("not_open") => RoomPhase::NotOpen,
            LinePhase::AllTaken => RoomPhase::InCarts,
            LinePhase::NoStock if has("closed") => RoomPhase::Closed,
            LinePhase::NoStock => RoomPhase::SoldOut,
            LinePhase::Closed => RoomPhase::Closed,
        }
    }

    fn listed(&self) -> impl Iterator<Item = &RoomProduct> {
        let has_list = self.seats.is_none() && self.has_all_products;
        self.products.iter().filter(move |it| has_list && !it.product.retired)
    }
}

fn has_closed(product: &Product) -> bool {
    product.retired || product.terms.schedule().has_closed(product.at.time_ms)
}

fn stock_of(product: &Product) -> &'static str {
    if product.available() + product.held == 0 {
        return "sold_out";
    }
    if has_closed(product) {
        return "closed";
    }
    if product.at.time_ms < product.terms.opens_ms {
        return "not_open";
    }
    if product.available() == 0 { "in_carts" } else { "available" }
}

fn stock_of_offer(offer: OfferStock) -> &'static str {
    match offer {
        OfferStock { has_unsold: false, .. } => "sold_out",
        OfferStock { has_closed: true, .. } => "closed",
        OfferStock { has_opened: true, has_free: true, .. } => "available",
        OfferStock { has_opened: true, has_held: true, .. } => "in_carts",
        OfferStock { .. } => "not_open",
    }
}
