//! The state of the waiting room, as the door has last read it from the cluster.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value, json};
use sluice_client::drop_calls::DropCalls;
use sluice_client::{
    Client, DropState, Error, Line, LinePhase, Opening, PlaceClaims, ProductId, ReservationId,
    SaleName, Standstill, UserId,
};
use sluice_protocol::drops::{AddedRoom, DropDraws, DropStatus, EndedDrop};
use sluice_protocol::schedule::Schedule;

use crate::offer_summary::OfferSummary;
use crate::room_line::{PRODUCTS_MAX, RoomLine, RoomPhase};
use crate::seats::SeatNames;

/// The page of a drop with so many products lets a visitor choose one.
const SIZES: RangeInclusive<usize> = 2..=40;

/// What the cluster has said about the sale.
#[derive(Clone, Debug)]
pub(crate) enum RoomFacts {
    Unknown,
    NoSale,
    /// The ledger has removed the drop. Its paths stay as they were after its end.
    Ended(EndedDrop),
    NoLine {
        requires_ticket: bool,
    },
    /// Staff have switched the room off. Its line keeps the places and the tickets.
    Off(Box<Line>),
    Line(Box<RoomLines>),
}

/// The lines of a drop. A stored sale and a room that counts visitors have one, and no draws.
#[derive(Clone, Debug)]
pub(crate) struct RoomLines {
    /// At least one. A drop has them in the order of its draws.
    all: Vec<RoomLine>,
    pub(crate) drop: DropDraws,
    /// `None` without draws.
    status: Option<DropStatus>,
    titles: OfferTitles,
    pub(crate) offers: Arc<OfferSummary>,
}

/// The titles of the products that a page offers.
#[derive(Clone, Debug, Default)]
struct OfferTitles {
    version: u64,
    /// Each offered product, by its name. It is empty for one without a title.
    by_name: BTreeMap<String, String>,
}

/// What becomes of the place in a cookie.
pub(crate) enum PlaceFate<'a> {
    Waits(&'a RoomLine),
    /// Its visitor has an early place to get in another draw of the round, or is a tester.
    JoinsAgain,
    Ended,
    /// It is newer than what this door knows.
    Unknown,
}

impl RoomFacts {
    pub(crate) async fn read(client: &Client, sale: &str) -> Result<Self, Error> {
        let Some(name) = SaleName::new(sale) else { return Ok(Self::NoSale) };
        let products = client.list_sale_products(sale, ProductId(0), PRODUCTS_MAX);
        let drop = DropCalls { client, name }.draws();
        let (line, products, mut drop) = tokio::try_join!(client.line(sale), products, drop)?;
        if let Some(status) = drop.room.as_ref().filter(|status| status.is_off()) {
            return Ok(Self::Off(Box::new(
                Line::from_reply(&status.line).ok_or(Error::Unanswered)?,
            )));
        }
        // Staff can switch the room between these reads.
        let line = line.or_else(|| Line::from_reply(&drop.room.as_ref()?.line));
        let Some((line, products)) = line.zip(products) else {
            return Ok(match client.sale(sale).await? {
                Some(sale) => Self::NoLine { requires_ticket: sale.settings.requires_ticket },
                None => DropCalls { client, name }.ended().await?.map_or(Self::NoSale, Self::Ended),
            });
        };
        let names = SeatNames::of(sale);
        let has_seats = products.iter().any(|it| it.key().text() == Some(&names.turns));
        let seats = if has_seats { client.product(names.seats).await? } else { None };
        if seats.is_some() {
            // Such a drop has one draw for ever, and nothing that a visitor could buy.
            drop.draws.clear();
        }
        let mut all = Vec::new();
        for draw in &drop.draws {
            let line = Line::from_reply(&draw.line).ok_or(Error::Unanswered)?;
            all.push(RoomLine::of_draw(line, &products, &drop));
        }
        let mut status = None;
        if all.is_empty() {
            all.push(RoomLine::of_sale(line, &products, seats));
        } else {
            status = DropCalls { client, name }.status().await?.map(|(status, _)| status);
        }
        Ok(Self::Line(Box::new(RoomLines {
            all,
            drop,
            status,
            titles: OfferTitles::default(),
            offers: Arc::default(),
        })))
    }

    /// It reads the offers only after a change. If that fails, the earlier terms stay.
    pub(crate) async fn add_offer_terms(&mut self, calls: DropCalls<'_>, earlier: &Self) {
        let Self::Line(lines) = self else { return };
        let Some(status) = &lines.status else { return };
        lines.offers = earlier.lines().map(|it| Arc::clone(&it.offers)).unwrap_or_default();
        if lines.offers.source != (status.id, status.revision)
            && let Ok(products) = calls.products(None).await
        {
            lines.offers = Arc::new(OfferSummary::new(status, &products));
        }
    }

    /// Adds the titles of the offers. The list of all titles can be long, so it is read only after
    /// a change. If that fails, the earlier titles stay.
    pub(crate) async fn add_titles(&mut self, calls: DropCalls<'_>, earlier: &Self) {
        let Self::Line(lines) = self else { return };
        lines.titles = earlier.lines().map(|it| it.titles.clone()).unwrap_or_default();
        let Ok(version) = calls.title_version().await else { return };
        let mut by_name: BTreeMap<_, _> =
            lines.front().offers().map(|it| (it.key().to_string(), String::new())).collect();
        let known = &lines.titles;
        if version == 0 || (version == known.version && by_name.keys().eq(known.by_name.keys())) {
            return;
        }
        let Ok(all) = calls.titles().await else { return };
        for (product, title) in all {
            by_name.entry(product.to_string()).and_modify(|it| *it = title);
        }
        lines.titles = OfferTitles { version, by_name };
    }

    /// What the drop's file asks of the room. A sale, and a room that is off, have the defaults.
    pub(crate) fn added(&self) -> AddedRoom {
        self.lines().map(RoomLines::added).unwrap_or_default()
    }

    /// The phase for a visitor who is neither a member nor a tester.
    pub(crate) fn phase(&self) -> RoomPhase {
        match self {
            Self::Unknown | Self::NoSale => RoomPhase::NotReady,
            Self::NoLine { requires_ticket: true } => RoomPhase::NotReady,
            Self::NoLine { requires_ticket: false } | Self::Off(_) => RoomPhase::Off,
            Self::Ended(EndedDrop { was_room_on: true }) => RoomPhase::Closed,
            Self::Ended(EndedDrop { was_room_on: false }) => RoomPhase::Off,
            Self::Line(lines) => lines.joined_by(None, 0).phase(),
        }
    }

    pub(crate) fn has_sizes(&self) -> bool {
        self.lines().is_some_and(|it| it.is_drop() && SIZES.contains(&it.front().offers().count()))
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self, Self::Ended(_))
    }

    pub(crate) fn lines(&self) -> Option<&RoomLines> {
        if let Self::Line(lines) = self { Some(lines) } else { None }
    }
}

impl RoomLines {
    pub(crate) fn is_drop(&self) -> bool {
        !self.drop.draws.is_empty()
    }

    pub(crate) fn added(&self) -> AddedRoom {
        let room = self.status.as_ref().and_then(|status| status.terms.as_ref()?.room);
        room.map(|room| room.added).unwrap_or_default()
    }

    /// How long a hold and its payment can keep units, in milliseconds.
    pub(crate) fn held_ms_max(&self) -> u64 {
        // By default, a hold can be extended to twice its time.
        let hold_ms = self.front().hold_ms_max().max(2 * u64::from(self.offers.longest_hold_ms));
        let terms = self.status.as_ref().and_then(|status| status.terms.as_ref());
        hold_ms + terms.map_or(0, |terms| u64::from(terms.added.payment_hold_ms))
    }

    pub(crate) fn title(&self) -> Option<&str> {
        Some(self.status.as_ref()?.terms.as_ref()?.added.title.as_str()).filter(|it| !it.is_empty())
    }

    /// The address of the shop's form for the waiting list, until the last round has ended.
    pub(crate) fn waiting_list_form(&self) -> Option<&str> {
        let terms = self.status.as_ref()?.terms.as_ref()?;
        terms.list().and(terms.calendar.round_at(self.front().line.at.time_ms))?;
        let form = terms.added.list_form.as_str();
        // The ledger takes any text, and a browser would run a `javascript:` address.
        ["/", "http://", "https://"].iter().any(|start| form.starts_with(start)).then_some(form)
    }

    /// From when and until when a cart can enter the raffle of this round, if it has one.
    fn raffle(&self) -> Option<Value> {
        let terms = self.status.as_ref()?.terms.as_ref()?;
        let list = terms.list().filter(|list| list.opens_lead_ms > 0)?;
        let start_ms = Opening::from_field(self.all.last()?.line.state.start_ms).time_ms();
        let before = |lead_ms| start_ms.map(|it| it.saturating_sub(lead_ms));
        let opens_ms = before(list.opens_lead_ms);
        let closes_ms = before(list.closes_lead_ms);
        Some(json!({ "opens_ms": opens_ms, "closes_ms": closes_ms }))
    }

    /// From when visitors can join a draw. `None` if they always can, and `u64::MAX` while the
    /// draw has no date.
    pub(crate) fn list_opens_ms(&self, room: &RoomLine) -> Option<u64> {
        let lead_ms = Some(self.added().list_opens_ms).filter(|it| *it > 0)?;
        let start_ms = Opening::from_field(room.line.state.start_ms).time_ms();
        Some(start_ms.map_or(u64::MAX, |it| it.saturating_sub(lead_ms)))
    }

    /// The start of the first presale that is not over.
    fn presale_ms(&self) -> Option<u64> {
        let nth = self.drop.draws.iter().position(|draw| !draw.tiers.is_empty())?;
        Opening::from_field(self.all[nth].line.state.start_ms).time_ms()
    }

    pub(crate) fn standstill(&self) -> Option<Standstill> {
        self.drop.room.as_ref()?.standstill
    }

    /// How long the line keeps a place that it has passed.
    pub(crate) fn absence_ms(&self) -> u32 {
        self.drop.room.as_ref().map_or(0, |room| room.absence_ms)
    }

    /// The only line that can admit anybody now.
    pub(crate) fn front(&self) -> &RoomLine {
        &self.all[0]
    }

    pub(crate) fn find(&self, line_id: u64) -> Option<&RoomLine> {
        self.all.iter().find(|room| room.line.state.id == line_id)
    }

    pub(crate) fn joined_by(&self, user: Option<UserId>, tier: u8) -> &RoomLine {
        &self.all[self.drop.joined_by(user, tier).unwrap_or(0)]
    }

    pub(crate) fn is_trial(&self, line_id: u64) -> bool {
        self.drop.draws.first().is_some_and(|draw| draw.is_trial)
            && self.front().line.state.id == line_id
    }

    /// Whether the draw of an admission is over. No turn is dated before the start of its draw.
    pub(crate) fn is_of_earlier_draw(&self, turn: ReservationId) -> bool {
        self.is_drop() && turn.created_ms() < Some(self.front().line.state.start_ms)
    }

    pub(crate) fn fate_of(&self, place: &PlaceClaims) -> PlaceFate<'_> {
        let present = self.find(place.line_id);
        if self.is_drop() && place.joined_ms >= self.front().line.at.time_ms {
            return present.map_or(PlaceFate::Unknown, PlaceFate::Waits);
        }
        if self.is_drop() && self.gains_by_joining(place) {
            return PlaceFate::JoinsAgain;
        }
        present.map_or(PlaceFate::Ended, PlaceFate::Waits)
    }

    fn gains_by_joining(&self, place: &PlaceClaims) -> bool {
        let own = self.joined_by(Some(place.user), place.tier);
        let state = &own.line.state;
        let is_gathering = state.root.is_none();
        if state.id == place.line_id {
            // A postponement has opened the early list again.
            return place.is_late && is_gathering;
        }
        if own.phase() == RoomPhase::Closed {
            return false;
        }
        if self.find(place.line_id).is_none() {
            return is_gathering || place.tier != 0;
        }
        // A trial for everybody must not take the real places.
        if self.is_trial(state.id) { !self.drop.testers.is_empty() } else { is_gathering }
    }

    fn is_over(&self) -> bool {
        let Some(status) = &self.status else { return self.front().phase() == RoomPhase::Closed };
        DropState::new(status, Schedule::from_fields(0, 0), self.front().line.at).phase.is_over()
    }

    fn to_json(&self, is_held_up: bool, offers_products: bool) -> Value {
        let describe = |room: &RoomLine| {
            let mut draw =
                room.to_json(is_held_up, offers_products.then_some(&self.titles.by_name));
            if let Some(time_ms) = self.list_opens_ms(room) {
                draw["list_opens_ms"] = (time_ms != u64::MAX).then_some(time_ms).into();
            }
            draw
        };
        let mut public = describe(self.joined_by(None, 0));
        if self.is_drop() {
            let entry = |room: &RoomLine| (room.line.state.id.to_string(), describe(room));
            public["draws"] = Value::Object(self.all.iter().map(entry).collect());
            // Only the places of this line have positions, so an app need not look for its draw.
            public["called_below"] = self.front().to_json(is_held_up, None)["called_below"].take();
        }
        if let Some(pause) = self.drop.pause.as_ref().filter(|_| !self.is_over()) {
            public["paused"] = true.into();
            public["message"] = pause.message.as_str().into();
        }
        if self.standstill() == Some(Standstill::ShopDown) {
            public["shop_down"] = true.into();
        }
        let next_slot_ms = self.status.as_ref().and_then(|it| Some(it.following?.opens_ms));
        let optional = [
            ("title", self.title().map(Value::from)),
            ("turn_ms", Some(self.added().turn_ms).filter(|it| *it > 0).map(Value::from)),
            ("presale_ms", self.presale_ms().map(Value::from)),
            ("next_slot_ms", next_slot_ms.map(Value::from)),
            ("ticket_ms", Some(self.front().line.state.settings.ticket_ms.into())),
            ("raffle", self.raffle()),
            ("waiting_list_form", self.waiting_list_form().map(Value::from)),
        ];
        for (name, value) in optional {
            if let Some(value) = value {
                public[name] = value;
            }
        }
        public["absence_ms"] = self.absence_ms().into();
        public
    }
}

/// The facts, and what follows from them for all visitors.
pub(crate) struct RoomView {
    pub(crate) facts: RoomFacts,
    pub(crate) phase: RoomPhase,
    /// Whether the cluster is away, so that the door must not ask it for visitors.
    pub(crate) is_held_up: bool,
    /// Whether a visitor can choose a product to wait for.
    pub(crate) offers_products: bool,
    /// The public state as JSON.
    pub(crate) public: Bytes,
    pub(crate) made_ms: u64,
}

impl RoomView {
    pub(crate) fn new(
        facts: RoomFacts,
        is_held_up: bool,
        offers_products: bool,
        now_ms: u64,
    ) -> Self {
        let phase = facts.phase().unless_held_up(is_held_up);
        let mut public = match facts.lines() {
            Some(lines) => lines.to_json(is_held_up, offers_products),
            None => json!({ "phase": <&str>::from(phase) }),
        };
        if matches!(facts, RoomFacts::Unknown) {
            public["no_answer"] = true.into();
        }
        // It lets a page notice a cache that keeps the state too long.
        public["now_ms"] = now_ms.into();
        Self {
            facts,
            phase,
            is_held_up,
            offers_products,
            public: public.to_string().into(),
            made_ms: now_ms,
        }
    }

    pub(crate) fn line(&self) -> Option<&RoomLine> {
        self.facts.lines().map(RoomLines::front)
    }

    /// Whether the sale may accept the ticket of this admission.
    pub(crate) fn accepts_ticket_of(&self, turn: ReservationId) -> bool {
        if let RoomFacts::Off(line) = &self.facts {
            return line.state.phase != LinePhase::Closed
                && turn.created_ms() >= Some(line.state.start_ms);
        }
        // With turns, the ticket of a presale is valid in the next draw too.
        self.facts.lines().is_some_and(|lines| {
            self.is_held_up || !lines.is_of_earlier_draw(turn) || lines.added().turn_ms > 0
        })
    }
}
