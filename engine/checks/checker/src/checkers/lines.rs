//! Invariant 18: lines are fair, and keep their promises.
//!
//! This file checks places. A client gets the place that the log has given to it. Each claim in the
//! log belongs to a genuine place that its own user has presented, and contains the position of
//! this place. `line_order` checks the order, and `line_tickets` checks the tickets.
//!
//! Deliberately not here: how many positions a wave calls. Any number is correct.

use std::collections::{BTreeMap, BTreeSet};

use sluice_core::ledger::command::ClaimCommand;
use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItems;
use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_model::line_request::{LineRequest, LoggedLineCommand};
use sluice_model::log_command::{CommandKind, LogCommand};
use sluice_model::model::{AppliedEntry, Timeline, is_line_refusal};
use sluice_model::violation::Violation;
use sluice_protocol::line::{ClaimItem, JoinLineItem, LineView, PlaceClaims, SignedReply};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Status};
use zerocopy::IntoBytes;

use super::line_order::{check_view, position_of};
use super::line_tickets::{LineEntry, LineTickets};
use super::setup::violation;

/// The number of late joins that a user can make at once.
const LATE_JOINS_BURST: u64 = 5;

/// Checks the decisions of all lines. Report requests, replies and committed entries in order.
#[derive(Debug, Default)]
pub(super) struct LineChecker {
    /// The number of checked replies and states.
    pub(super) checks: u64,
    /// The bytes of all places that clients have received.
    genuine: BTreeSet<Vec<u8>>,
    /// The genuine places that their own users have presented, by line and user.
    presented: BTreeMap<(u64, u64), Vec<PlaceClaims>>,
    /// The number of join requests of each user.
    joins: BTreeMap<u64, u64>,
    /// The users who have asked to move a place.
    givers: BTreeSet<u64>,
    /// The items of each request to hold a cart, because its command has only their hash.
    carts: BTreeMap<LogCommand, RunItems>,
    lines: BTreeMap<u64, LineTickets>,
    /// The carts that have had a hold in a room with turns.
    with_turn: BTreeSet<u128>,
}

impl LineChecker {
    pub(super) fn on_request(&mut self, call: &RecordedCall) {
        let request = &call.request;
        if let RecordedRequest::Hold(hold) = request {
            self.carts.extend(call.log_command().map(|command| (command, hold.items)));
        }
        if let RecordedRequest::Line(request) = request
            && let Some(item) = request.join()
        {
            *self.joins.entry(item.user().0).or_default() += 1;
        }
        if let RecordedRequest::Line(request) = request
            && request.receiver().is_some()
        {
            self.givers.extend(request.claim().map(|item| item.user().0));
        }
        if let RecordedRequest::Line(request) = request
            && let Some(item) = &request.claim()
            && self.is_genuine(item)
        {
            let place = item.place.claims();
            let places = self.presented.entry((place.line_id, item.user().0)).or_default();
            if !places.contains(&place) {
                places.push(place);
            }
        }
    }

    pub(super) fn check_reply(
        &mut self,
        request: &RecordedRequest,
        reply: &RecordedReply,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let Some(answer) = reply.answer() else { return Ok(()) };
        let status = answer.status();
        let is_correct = match (request, reply) {
            (RecordedRequest::Line(line), RecordedReply::Signed(signed))
                if let Some(item) = &line.join()
                    && status == Some(Status::Done) =>
            {
                self.genuine.insert(signed.place().as_bytes().to_vec());
                is_place_of_join(item, signed)
            }
            (RecordedRequest::Line(line), _)
                if let Some(item) = line.join()
                    && status == Some(Status::Limited) =>
            {
                self.joins[&item.user().0] > LATE_JOINS_BURST
            }
            (RecordedRequest::Line(line), RecordedReply::Signed(signed))
                if line.receiver().is_some() && status == Some(Status::Done) =>
            {
                self.genuine.insert(signed.place().as_bytes().to_vec());
                self.is_place_of_move(line, signed)
            }
            (RecordedRequest::Line(line), _) if let Some(item) = &line.claim() => match status {
                Some(Status::BadTicket) if self.may_be_void(line, &answer) => true,
                Some(Status::Done) => self.is_genuine(item),
                // The server refuses a genuine place only if an operator has replaced its line.
                Some(Status::BadTicket) if self.is_genuine(item) => {
                    let line = timeline.line(item.name, timeline.last_index());
                    answer.ticket_fault() == Some(TicketFault::UnknownKey)
                        && line.is_none_or(|line| line.id > item.place.claims().line_id)
                }
                _ => true,
            },
            // All users bind genuine tickets, so a wrong signature needs a replaced line.
            (RecordedRequest::Line(LineRequest::Bind(item)), _)
                if status == Some(Status::BadTicket)
                    && answer.ticket_fault() == Some(TicketFault::BadSignature) =>
            {
                let line_at = |index| timeline.line(item.ticket.claims().sale, index);
                let ids = (1..=timeline.last_index()).filter_map(|index| Some(line_at(index)?.id));
                ids.collect::<BTreeSet<_>>().len() > 1
            }
            (RecordedRequest::Hold(hold), _) if is_line_refusal(&answer) => {
                self.may_refuse_ticket(hold, &answer, timeline)
            }
            _ => return Ok(()),
        };
        self.checks += 1;
        if is_correct { Ok(()) } else { violation!("lines", "{reply:?} is wrong for {request:?}") }
    }

    /// Checks the last entry of the timeline.
    pub(super) fn check_entry(&mut self, timeline: &Timeline) -> Result<(), Violation> {
        let index = timeline.last_index();
        let Some(entry) = timeline.applied_entry(index) else { return Ok(()) };
        for view in &entry.lines {
            self.checks += 1;
            if let Err(what) = self.check_line(view, entry, timeline) {
                return violation!("lines", "entry {index}: {what}. The line is now {view:?}");
            }
        }
        Ok(())
    }

    fn check_line(
        &mut self,
        after: &LineView,
        entry: &AppliedEntry,
        timeline: &Timeline,
    ) -> Result<(), String> {
        let index = timeline.last_index();
        let before = timeline.line(after.name, index - 1).filter(|view| view.id == after.id);
        let sale = timeline.access(index).sale(after.name).ok_or("the line has no sale")?;
        let has_turns = timeline.access(index).turn_ms(after.name) > 0;
        if !self.lines.contains_key(&after.id) {
            let presale = timeline.line(after.name, index - 1).filter(|_| has_turns);
            let tickets = presale.map(|it| self.lines[&it.id].pass_on()).unwrap_or_default();
            self.lines.insert(after.id, tickets);
        }
        let tickets = self.lines.get_mut(&after.id).expect("it was added");
        let is_change = |(command, _): &_| matches!(command, &LoggedLineCommand::Change(_));
        let line = LineEntry {
            before: before.unwrap_or(after),
            after,
            products: &sale.products,
            entry,
            has_change: entry.line_commands.iter().any(is_change),
            timeline,
        };
        tickets.begin_entry(&line)?;
        let mut line_commands = entry.line_commands.iter().map(|(command, _)| command);
        for (command, answer) in &entry.answers {
            let [_, user, ..] = command.payload;
            match command.kind {
                CommandKind::Line => {
                    let logged = (line_commands.next(), answer);
                    check_command(logged, &line, tickets, &self.presented)?;
                }
                _ => {
                    let units = new_units((command, answer), &sale.products, &self.carts);
                    let is_turn = has_turns
                        && command.kind == CommandKind::Cart
                        && answer.status() == Some(Status::Reserved);
                    if is_turn && self.with_turn.contains(&command.subject) {
                        // The cart needs no further ticket, but may have used one.
                        tickets.end_ticket(user, index);
                    } else if units > 0 && before.is_some() {
                        // In the first entry of a line, a hold can come before the line.
                        tickets.check_hold(user, if is_turn { 1 } else { units }, index)?;
                    }
                    self.with_turn.extend((is_turn && units > 0).then_some(command.subject));
                }
            }
        }
        tickets.end_entry(&line)?;
        check_view(before, after, timeline)
    }

    /// Whether the line may have refused the ticket of a hold.
    fn may_refuse_ticket(&self, hold: &RecordedHold, answer: &Answer, timeline: &Timeline) -> bool {
        let index = answer.as_of().index;
        let Some(claims) = hold.ticket.map(|ticket| ticket.claims()) else { return false };
        // With several products, the units may be promised to another ticket.
        let sale = timeline.access(index).sale(claims.sale);
        if sale.is_some_and(|sale| sale.products.len() > 1)
            && answer.ticket_fault() == Some(TicketFault::TooManyUnits)
        {
            return true;
        }
        let tickets = timeline.line(claims.sale, index).and_then(|line| self.lines.get(&line.id));
        !tickets.is_some_and(|tickets| tickets.had_ticket(hold, index))
    }

    /// Whether a refusal can be due to a place that was given away. The model checks the log's.
    fn may_be_void(&self, request: &LineRequest, answer: &Answer) -> bool {
        let mut users =
            request.claim().map(|item| item.user()).into_iter().chain(request.receiver());
        answer.ticket_fault() == Some(TicketFault::WrongUser)
            && users.any(|user| self.givers.contains(&user.0))
    }

    fn is_place_of_move(&self, request: &LineRequest, reply: &SignedReply) -> bool {
        let Some(item) = request.claim() else { return false };
        let mut expected = item.place.claims();
        if let LineRequest::MoveToTier(moved) = request
            && expected.is_late
        {
            expected.tier = moved.tier;
        }
        self.is_genuine(&item)
            && reply.place().claims() == expected
            && Some(reply.place().holder()) == request.receiver()
    }

    fn is_genuine(&self, item: &ClaimItem) -> bool {
        (item.place.claims().sale, item.place.holder()) == (item.name, item.user())
            && self.genuine.contains(item.place.as_bytes())
    }
}

fn check_command(
    (command, answer): (Option<&LoggedLineCommand>, &Answer),
    line: &LineEntry<'_>,
    tickets: &mut LineTickets,
    presented: &BTreeMap<(u64, u64), Vec<PlaceClaims>>,
) -> Result<(), String> {
    let after = line.after;
    let index = line.timeline.last_index();
    match command {
        Some(LoggedLineCommand::Claim(claim)) if claim.line_id == after.id => {
            check_place(claim, after, presented)?;
            tickets.check_claim(claim, answer, line)?;
        }
        Some(LoggedLineCommand::Wish(wish)) if wish.claim.line_id == after.id => {
            check_place(&wish.claim, after, presented)?;
            tickets.check_wish(&wish.claim, answer, line)?;
        }
        Some(LoggedLineCommand::Leave(claim))
            if claim.line_id == after.id && answer.has_changed() =>
        {
            check_place(claim, after, presented)?;
            tickets.give_back(claim.user, index);
        }
        Some(LoggedLineCommand::Bind(bind)) if bind.line_id == after.id => {
            tickets.check_bind(bind, answer, line)?;
        }
        Some(LoggedLineCommand::Move(it)) if has_joined(answer, after.id) => {
            tickets.hand_over(it.claim.user, it.place.holder().0, index);
        }
        _ => {}
    }
    Ok(())
}

/// The units of these products in the new hold that a command has made. The model checks changes.
fn new_units(
    (command, answer): (&LogCommand, &Answer),
    products: &BTreeSet<u64>,
    carts: &BTreeMap<LogCommand, RunItems>,
) -> u64 {
    match command.kind {
        _ if answer.status() != Some(Status::Reserved) => 0,
        CommandKind::Cart if answer.cart().is_some_and(|cart| cart.version == 1) => {
            let items = carts.get(command).into_iter().flat_map(RunItems::iter);
            items
                .filter(|it| products.contains(&it.product.0))
                .map(|it| u64::from(it.quantity))
                .sum()
        }
        _ => 0,
    }
}

fn has_joined(answer: &Answer, line_id: u64) -> bool {
    answer.status() == Some(Status::Done) && answer.numbers()[2] == line_id
}

fn is_place_of_join(item: &JoinLineItem, reply: &SignedReply) -> bool {
    let [number, is_late, line_id] = reply.answer.numbers();
    let (sale, user, tier, is_late) = (item.name, item.user(), item.tier, is_late != 0);
    let joined_ms = reply.answer.as_of().time_ms;
    reply.place().claims() == PlaceClaims { sale, line_id, user, tier, is_late, number, joined_ms }
}

fn check_place(
    claim: &ClaimCommand,
    view: &LineView,
    presented: &BTreeMap<(u64, u64), Vec<PlaceClaims>>,
) -> Result<(), String> {
    let places = presented.get(&(claim.line_id, claim.user)).map_or(&[][..], Vec::as_slice);
    let matches = |place: &PlaceClaims| {
        place.tier == claim.tier && position_of(place, view) == Some(claim.position)
    };
    if places.iter().any(matches) {
        return Ok(());
    }
    Err(format!("{claim:?} belongs to none of the user's genuine places {places:?}"))
}
