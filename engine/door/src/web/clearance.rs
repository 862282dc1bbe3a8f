//! Compares the badges of a request with the rooms that its rules name.

use std::sync::Arc;

use bytes::Bytes;
use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use sluice_client::UserId;
use tokio::time::Instant;

use super::choice::product_header;
use super::readers::{is_nearly_empty, is_reader};
use super::renewal::{RENEWAL_TIME_MAX, find_turn, fresh_until_ms};
use super::visit::{Visit, without_site};
use crate::room::{Room, RoomLines, RoomPhase};
use crate::rules::{RuleEffect, RuledRequest};
use crate::turns::TurnFinding;
use crate::visitor::{CheckedBadge, KeptPlace, StaffPass, cookies};

const ROOM_HEADER: HeaderName = HeaderName::from_static("sluice-room");
const TICKETS_HEADER: HeaderName = HeaderName::from_static("sluice-tickets");
const PRODUCT_HEADER: HeaderName = HeaderName::from_static("sluice-product");

/// What a request has, and what it lacks.
#[derive(Default)]
pub(super) struct Clearance<'a> {
    /// Most buyers have only this one, which needs no allocation.
    first: Option<HeldBadge<'a>>,
    further: Vec<HeldBadge<'a>>,
    /// The rooms of each `turn` rule for which it has only stale badges.
    doubted: Vec<&'a [Arc<Room>]>,
    /// The room in which the visitor must wait first.
    pub(super) lacking: Option<&'a Arc<Room>>,
    /// The owner of a pass that has replaced a badge.
    pub(super) staff: Option<UserId>,
    /// Whether it needs no seat, because it only reads.
    pub(super) is_reader: bool,
    /// The visitor whose place opens the form of a waiting list.
    pub(super) entrant: Option<String>,
}

pub(super) struct HeldBadge<'a> {
    pub(super) room: &'a Arc<Room>,
    pub(super) checked: Box<CheckedBadge>,
    /// A sale would refuse the ticket of a line that has ended.
    has_ticket: bool,
    /// Whether a rule of this request names its room.
    is_wanted: bool,
    /// Whether its ticket has run out, so that only the cluster knows whether it can buy.
    is_stale: bool,
    /// Whether the request may hold units of its room. Others must not use up its tickets.
    may_hold: bool,
}

/// What the shop learns about an admitted visitor.
pub(super) struct BadgeHeaders {
    checked: Box<CheckedBadge>,
    room: Option<HeaderValue>,
    tickets: Option<HeaderValue>,
    product: Option<HeaderValue>,
}

impl<'a> Clearance<'a> {
    /// `None` if the request bypasses the door.
    pub(super) fn of(visit: &Visit<'a>) -> Option<Self> {
        let rules = visit.rules;
        let request = RuledRequest::new(
            rules.known_host(visit.host),
            visit.method,
            visit.target,
            visit.headers,
        );
        let mut effects = rules.effects(&request).peekable();
        if matches!(effects.peek(), Some(RuleEffect::Bypass)) {
            return None;
        }
        let mut clearance = Self::with_badges(visit);
        // One request can take the units of two drops, so each rule needs a badge of its own.
        while clearance.lacking.is_none() {
            match effects.next() {
                Some(RuleEffect::Rooms(rooms)) => clearance.require_badge(rooms, visit),
                Some(RuleEffect::Turn(rooms)) => clearance.require_turn(rooms, visit),
                Some(RuleEffect::Open | RuleEffect::Bypass) | None => break,
            }
        }
        Some(clearance)
    }

    pub(super) fn has_doubts(&self) -> bool {
        self.lacking.is_none() && self.badges().any(HeldBadge::is_in_doubt)
    }

    /// Renews the tickets that the request may need. Returns the room in which it must wait.
    pub(super) async fn settle_doubts(&mut self, visit: &Visit<'_>) -> Option<&'a Arc<Room>> {
        let deadline = Instant::now() + RENEWAL_TIME_MAX;
        for held in self.first.iter_mut().chain(&mut self.further) {
            if held.is_in_doubt() {
                let badge = &mut held.checked.badge;
                let finding =
                    find_turn(&Visit { room: held.room, ..*visit }, badge, deadline).await;
                if let TurnFinding::Renewed(ticket) = finding {
                    badge.ticket = Some(ticket);
                }
                held.is_stale = matches!(finding, TurnFinding::Lacking);
            }
        }
        for rooms in std::mem::take(&mut self.doubted) {
            if self.lacking.is_none() && !self.has_turn(rooms) {
                self.do_without_badge(rooms, visit);
            }
        }
        self.lacking
    }

    pub(super) fn badges(&self) -> impl Iterator<Item = &HeldBadge<'a>> {
        self.first.iter().chain(&self.further)
    }

    pub(super) fn into_headers(self, visit: &Visit<'_>) -> Option<BadgeHeaders> {
        let tickets = self.all_tickets();
        let HeldBadge { room, checked, .. } = self.into_best()?;
        let product = product_header(&Visit { room, ..*visit });
        Some(BadgeHeaders { checked, room: room.label.clone(), tickets, product })
    }

    fn with_badges(visit: &Visit<'a>) -> Self {
        let mut badges = visit.rules.rooms.iter().filter_map(|room| HeldBadge::find(visit, room));
        Self { first: badges.next(), further: badges.collect(), ..Self::default() }
    }

    /// The badge of a drop that is over counts too, because its owner may be paying.
    fn require_badge(&mut self, rooms: &'a [Arc<Room>], visit: &Visit<'_>) {
        if !self.want(rooms, !visit.is_read()) {
            self.do_without_badge(rooms, visit);
        }
    }

    fn require_turn(&mut self, rooms: &'a [Arc<Room>], visit: &Visit<'_>) {
        if !self.want(rooms, true) {
            self.do_without_badge(rooms, visit);
        } else if !self.has_turn(rooms) {
            self.doubted.push(rooms);
        }
    }

    fn has_turn(&self, rooms: &[Arc<Room>]) -> bool {
        self.badges().any(|held| !held.is_stale && held.is_of(rooms))
    }

    /// Marks the badges of these rooms, and returns whether it has any.
    fn want(&mut self, rooms: &[Arc<Room>], may_hold: bool) -> bool {
        let mut has_badge = false;
        for held in self.first.iter_mut().chain(&mut self.further).filter(|it| it.is_of(rooms)) {
            held.is_wanted = true;
            held.may_hold |= may_hold;
            has_badge = true;
        }
        has_badge
    }

    /// Looks for another way past a rule, and otherwise chooses the room to wait in.
    fn do_without_badge(&mut self, rooms: &'a [Arc<Room>], visit: &Visit<'_>) {
        if visit.is_for_login_page() {
            return;
        }
        // The form needs a place at all times, because a raffle opens long before a rule applies.
        if let Some(room) = rooms.iter().find(|room| is_list_form(visit, room)) {
            match find_place(visit, room) {
                Some(kept) => self.entrant = Some(kept.visitor),
                None => self.lacking = Some(room),
            }
            return;
        }
        let now_ms = visit.now.ms;
        let is_checked = |room: &Room| {
            cookies::values(visit.headers, cookies::CHECK).any(|it| it == room.sale.as_bytes())
        };
        let guarding = || rooms.iter().filter(|room| room.is_guarding(now_ms) || is_checked(room));
        match guarding().find_map(|room| find_pass(visit, room)) {
            Some(pass) => self.staff = Some(pass.user()),
            None => self.lacking = best_to_wait_in(guarding(), visit),
        }
        let has_space =
            |room| is_reader(&Visit { room, ..*visit }) && is_nearly_empty(room, now_ms);
        if self.lacking.is_some_and(has_space) {
            self.lacking = None;
            self.is_reader = true;
        }
    }

    /// The badge of the drop that a rule names, or else the one with the newest ticket.
    fn into_best(self) -> Option<HeldBadge<'a>> {
        if self.further.is_empty() {
            return self.first;
        }
        self.first.into_iter().chain(self.further).max_by_key(|held| {
            let ends_ms = held.checked.badge.ticket.map(|ticket| ticket.claims().latest_ms);
            (held.is_wanted && ends_ms.is_some(), held.has_ticket, ends_ms)
        })
    }

    /// The door does not see the cart, so the node chooses among the tickets.
    fn all_tickets(&self) -> Option<HeaderValue> {
        let mut list = Vec::new();
        for held in self.badges().filter(|held| held.has_ticket) {
            held.checked.list_ticket(&held.room.sale, &mut list);
        }
        (!list.is_empty()).then(|| {
            HeaderValue::from_maybe_shared(Bytes::from(list)).expect("names and tickets are ASCII")
        })
    }
}

impl<'a> HeldBadge<'a> {
    fn find(visit: &Visit<'_>, room: &'a Arc<Room>) -> Option<Self> {
        let view = room.view.load();
        let checked = Visit { room, ..*visit }.badge(room.keys.load().as_ref()?, &view)?;
        let has_ticket = checked.badge.ticket.is_some()
            && view.accepts_ticket_of(checked.badge.turn)
            && !room.is_dormant(&view, visit.now.ms);
        let is_of_front =
            view.facts.lines().is_some_and(|it| !it.is_of_earlier_draw(checked.badge.turn));
        let is_stale = checked.badge.ticket.as_ref().is_some_and(|ticket| {
            let is_fresh = has_ticket && is_of_front && visit.now.ms < fresh_until_ms(ticket);
            // The badge of `sluice door check` has a blank ticket, which buys nothing.
            !is_fresh && ticket.is_well_formed()
        });
        Some(Self { room, checked, has_ticket, is_wanted: false, is_stale, may_hold: false })
    }

    fn is_of(&self, rooms: &[Arc<Room>]) -> bool {
        rooms.iter().any(|room| Arc::ptr_eq(room, self.room))
    }

    fn is_in_doubt(&self) -> bool {
        self.is_stale && self.may_hold
    }
}

impl BadgeHeaders {
    pub(super) fn add_to(&self, headers: &mut HeaderMap) {
        for (name, value) in self.checked.headers() {
            headers.insert(name, value);
        }
        if let Some(room) = &self.room {
            headers.insert(ROOM_HEADER, room.clone());
        }
        if let Some(tickets) = &self.tickets {
            headers.insert(TICKETS_HEADER, tickets.clone());
        }
        if let Some(product) = &self.product {
            headers.insert(PRODUCT_HEADER, product.clone());
        }
    }
}

/// The room to which a refusal leads. nginx asks for the refusal in a second request, perhaps at
/// another door, so it follows from the request alone.
pub(super) fn room_to_wait_in<'a>(visit: &Visit<'a>) -> &'a Arc<Room> {
    if visit.rules.rooms.len() == 1 {
        return visit.room;
    }
    Clearance::of(visit).and_then(|it| it.lacking).unwrap_or_else(|| likeliest_room(visit))
}

/// The room of a visitor whose request names none.
pub(super) fn likeliest_room<'a>(visit: &Visit<'a>) -> &'a Arc<Room> {
    let newest = Clearance::with_badges(visit).into_best().filter(|held| held.has_ticket);
    match newest {
        Some(held) => held.room,
        None => best_to_wait_in(visit.rules.rooms.iter(), visit).unwrap_or(visit.room),
    }
}

fn is_list_form(visit: &Visit<'_>, room: &Room) -> bool {
    let view = room.view.load();
    let form = view.facts.lines().and_then(RoomLines::waiting_list_form);
    form.and_then(|form| without_site(form).split('#').next()) == Some(visit.target)
}

pub(super) fn find_place(visit: &Visit<'_>, room: &Arc<Room>) -> Option<KeptPlace> {
    Visit { room, ..*visit }.place(room.keys.load().as_ref()?)
}

pub(super) fn find_pass(visit: &Visit<'_>, room: &Room) -> Option<StaffPass> {
    let mut values = cookies::room_values(visit.headers, cookies::PASS, &room.sale);
    values.find_map(|sealed| StaffPass::open(sealed, room.keys.load().as_ref()?, visit.now.ms))
}

/// A room without keys comes first, because the visitor may have its badge.
fn best_to_wait_in<'a>(
    rooms: impl Iterator<Item = &'a Arc<Room>>,
    visit: &Visit<'_>,
) -> Option<&'a Arc<Room>> {
    let rank = |room: &Arc<Room>| {
        let view = room.view.load();
        let is_in_vain = matches!(
            view.phase,
            RoomPhase::SoldOut | RoomPhase::Closed | RoomPhase::Off | RoomPhase::NotReady
        );
        let start_ms = view.line().map(|front| front.line.state.start_ms);
        let is_idle = !room.is_guarding(visit.now.ms);
        (room.is_informed(), is_idle, is_in_vain, find_place(visit, room).is_none(), start_ms)
    };
    rooms.reduce(|best, room| if rank(room) < rank(best) { room } else { best })
}
