//! Claims and bindings: checks places, and signs places and tickets.
//!
//! A claim reaches the log if its place is genuine, and the line has called or passed it. It also
//! does if this node does not know its line. The other claims are answered here. They need no
//! ReadIndex: `Queueing` and `Limited` are not final, and a forged or void place stays so.
//!
//! Deliberately not here: the decision which users get tickets, which the ledger makes.

use sluice_protocol::line::order::late_position;
use sluice_protocol::line::{
    BindTicketItem, ClaimItem, JoinLineItem, MoveToTierItem, Place, PlaceClaims, SignedReply,
    WishItem, WishObstacle,
};
use sluice_protocol::operation::Operation;
use sluice_protocol::sale::{RateLimit, RateScope, SaleName};
use sluice_protocol::ticket::{SignTicketItem, TicketClaims, TicketFault, TicketKey};
use sluice_protocol::{Answer, ProductId, Status, UserId};

use super::access::BOUND_EARLIEST_MS;
use super::pending_frames::NewFrame;
use super::{FrameReply, Frontend, ReplyTarget};
use crate::fault::mutant;
use crate::gate::{PublishedLine, UserBucket};
use crate::ledger::command::{
    BindCommand, ClaimCommand, CommandBatch, MovePlaceCommand, WishCommand,
};
use crate::ledger::settings::blocked_poll_ms;
use crate::published::PublishedState;
use crate::request::{ReplicaOperation, ReplicaRequest, ReplyItems};
use crate::time::Moment;

/// The limit for the claims of each user that reach the log. It does not follow the sale's limit,
/// because a low limit would make a called user miss the wave.
const CLAIM_RATE: RateLimit = RateLimit { requests: 4, period_ms: 1000, burst: 10 };

/// The limit for the claims of a passed place in any sale, because each of them reaches the log.
/// It allows the pace that the shortest wave asks for.
const PASSED_CLAIM_RATE: RateLimit = RateLimit { requests: 20, period_ms: 1000, burst: 100 };

impl Frontend {
    pub(super) fn submit_claims(&mut self, frame: NewFrame, items: &[ClaimItem], now: Moment) {
        let decisions = items.iter().map(|item| {
            self.check_claim(item, now, |line, claims| {
                self.position_for_log(line, &item.place, now, line.called_position(claims))
            })
        });
        self.send_line_commands(frame, decisions.collect(), CommandBatch::Claim);
    }

    pub(super) fn submit_wishes(&mut self, frame: NewFrame, items: &[WishItem], now: Moment) {
        let decide = |item: &WishItem| {
            let claim = self.check_claim(&item.claim, now, |line, claims| {
                let called =
                    self.check_wish(line, claims, item).and_then(|()| line.called_position(claims));
                self.position_for_log(line, &item.claim.place, now, called)
            })?;
            Ok(WishCommand { claim, wanted: item.wanted })
        };
        let decisions = items.iter().map(decide).collect();
        self.send_line_commands(frame, decisions, CommandBatch::Wish);
    }

    pub(super) fn submit_leaves(&mut self, frame: NewFrame, items: &[ClaimItem], now: Moment) {
        let position = |line: &PublishedLine, claims: &PlaceClaims| {
            Ok(line
                .draw_for(claims)
                .map_or(ClaimCommand::BEFORE_DRAW, |draw| claims.position(draw)))
        };
        let decisions = items.iter().map(|item| self.check_claim(item, now, position));
        self.send_line_commands(frame, decisions.collect(), CommandBatch::LeaveLine);
    }

    pub(super) fn submit_binds(&mut self, frame: NewFrame, items: &[BindTicketItem], now: Moment) {
        let decisions = items.iter().map(|item| self.check_bind(item, now));
        self.send_line_commands(frame, decisions.collect(), CommandBatch::BindTicket);
    }

    pub(super) fn submit_place_moves(
        &mut self,
        frame: NewFrame,
        items: &[MoveToTierItem],
        now: Moment,
    ) {
        // An early place has no position before the draw, and all places of a giver end together.
        let position = |_: &PublishedLine, claims: &PlaceClaims| {
            Ok(if claims.is_late { late_position(claims.number) } else { 0 })
        };
        let decide = |item: &MoveToTierItem| {
            let claim = self.check_claim(&item.claim, now, position)?;
            Ok(MovePlaceCommand {
                claim,
                place: item.claim.place.moved_to(item.user()).in_tier(item.tier),
            })
        };
        let decisions = items.iter().map(decide).collect();
        self.send_line_commands(frame, decisions, CommandBatch::MovePlace);
    }

    /// Signs for a node that lacks the key. This needs no ReadIndex, because a ticket is checked
    /// against the current keys when it is used.
    pub(super) fn sign_tickets(&mut self, target: ReplyTarget, items: &[SignTicketItem]) {
        let at = self.published.applied();
        let done = Answer::status_only(at, Status::Done);
        let items = ReplyItems::from_rows(items.iter().map(|item| {
            let claims = item.claims();
            match self.published.ticket_key(claims.sale, item.key_id()) {
                Some(key) => SignedReply::with_ticket(done, key.sign(&claims)),
                None => Answer::bad_ticket(at, TicketFault::UnknownKey).into(),
            }
        }));
        self.replies.push(FrameReply { target, items });
    }

    /// Sends the reply to the frame with this key. It adds a place or a ticket to each success.
    pub(super) fn complete_line_frame(&mut self, key: usize, request: &ReplicaRequest) {
        let (ReplicaOperation::Commands(batch), ReplyItems::Answers(answers)) =
            (&request.operation, &request.reply_items)
        else {
            unreachable!("joins and claims are commands");
        };
        let (target, unknown) = self.pending_frames.remove(key).into_parts();
        let mut replies: Vec<_> = unknown.into_iter().map(SignedReply::from).collect();
        for (item_index, answer) in &request.answered_early {
            replies[usize::from(*item_index)] = (*answer).into();
        }
        for (at, (item_index, answer)) in request.item_indexes.iter().zip(answers).enumerate() {
            let reply = match batch {
                _ if answer.status() != Some(Status::Done) => Some((*answer).into()),
                _ if let Some(join) = join_in(batch, at) => {
                    sign_place(&self.published, join, answer)
                }
                CommandBatch::MovePlace(items) => {
                    let MovePlaceCommand { claim, place } = items[at];
                    let place = sign_for_line(&self.published, claim.name, claim.line_id, |key| {
                        place.signed_with(key)
                    });
                    place.map(|place| SignedReply::with_place(*answer, place))
                }
                _ => sign_ticket(&self.published, batch, at, answer),
            };
            // If an operator has just removed the line, the outcome stays unknown.
            if let Some(reply) = reply {
                replies[usize::from(*item_index)] = reply;
            }
        }
        self.replies.push(FrameReply { target, items: ReplyItems::from_rows(replies) });
    }

    /// Sends the commands of a frame to the replica. An error is the answer to its item.
    pub(super) fn send_line_commands<T>(
        &mut self,
        frame: NewFrame,
        decisions: Vec<Result<T, Answer>>,
        to_batch: fn(Vec<T>) -> CommandBatch,
    ) {
        let mut commands = Vec::new();
        let mut item_indexes = Vec::new();
        let mut answered = Vec::new();
        for (decision, item_index) in decisions.into_iter().zip(0..) {
            match decision {
                Ok(command) => {
                    commands.push(command);
                    item_indexes.push(item_index);
                }
                Err(answer) => answered.push((item_index, answer)),
            }
        }
        if commands.is_empty() {
            return self.reply_answers(
                frame.target,
                answered.into_iter().map(|(_, answer)| answer).collect(),
            );
        }
        let operation = ReplicaOperation::Commands(to_batch(commands));
        self.send_items_to_replica(frame, operation, item_indexes, answered);
    }

    /// The command for a place. `position_of` can answer it without the log.
    fn check_claim(
        &self,
        item: &ClaimItem,
        now: Moment,
        position_of: impl Fn(&PublishedLine, &PlaceClaims) -> Result<u64, Answer>,
    ) -> Result<ClaimCommand, Answer> {
        let name = item.name;
        let user = item.user().0;
        let quantity = item.quantity();
        // Only the log may say that a sale has no line.
        let unchecked = ClaimCommand { name, line_id: 0, user, position: 0, quantity, tier: 0 };
        let Some(line) = &self.published.line(name) else { return Ok(unchecked) };
        let claims = self.check_place(line, item)?;
        let is_known = line.sale.source.has_line(claims.line_id);
        let (line_id, position) = match is_known {
            true => (claims.line_id, position_of(line, &claims)?),
            false => (line.view.id, ClaimCommand::OTHER_LINE),
        };
        let user = item.place.holder().0;
        self.take_claim_token(line, UserId(user), now)?;
        Ok(ClaimCommand { line_id, user, position, tier: claims.tier, ..unchecked })
    }

    /// Decides whether the claim of a genuine place reaches the log. `called` is its position, or
    /// the answer that tells it to wait.
    fn position_for_log(
        &self,
        line: &PublishedLine,
        place: &Place,
        now: Moment,
        called: Result<u64, Answer>,
    ) -> Result<u64, Answer> {
        if line.is_void(place) {
            return Err(Answer::bad_ticket(self.published.applied(), TicketFault::WrongUser));
        }
        let claims = place.claims();
        // Only the log may say that the room is off.
        let is_off = line.sale.source.is_room_off();
        let position = match line.draw_for(&claims) {
            Some(draw) if is_off => claims.position(draw),
            None if is_off => ClaimCommand::BEFORE_DRAW,
            _ => called?,
        };
        if is_off || line.view.tier(claims.tier).is_some_and(|it| position < it.passed_below) {
            let user = place.holder().0;
            take_token(Some(self.published.line_bucket(
                line.view.id,
                PASSED_CLAIM_RATE,
                user,
                now.mono_ms,
            )))?;
        }
        Ok(position)
    }

    /// The end of the ticket is not checked here, because a pause of the line moves it.
    fn check_bind(&self, item: &BindTicketItem, now: Moment) -> Result<BindCommand, Answer> {
        let TicketClaims { sale: name, user: owner, earliest_ms, .. } = item.ticket.claims();
        let giver = if earliest_ms == BOUND_EARLIEST_MS { item.user() } else { owner };
        let unchecked = BindCommand { name, line_id: 0, owner: giver.0, user: item.user().0 };
        // Only the log may say that a sale has no line.
        let Some(line) = &self.published.line(name) else { return Ok(unchecked) };
        // The same key signs places, which have another version.
        if !item.ticket.is_well_formed() {
            return Err(Answer::bad_ticket(self.published.applied(), TicketFault::Malformed));
        }
        if !line.key().has_signed(&item.ticket) && !line.is_of_presale(&item.ticket) {
            return Err(Answer::bad_ticket(self.published.applied(), TicketFault::BadSignature));
        }
        self.take_claim_token(line, owner, now)?;
        Ok(BindCommand { line_id: line.view.id, ..unchecked })
    }

    /// Answers a wish that waiting cannot fulfil. A called or passed place goes to the log, so
    /// that the line keeps it while its user chooses something else.
    fn check_wish(
        &self,
        line: &PublishedLine,
        claims: &PlaceClaims,
        &WishItem { claim, wanted }: &WishItem,
    ) -> Result<(), Answer> {
        let at = self.published.applied();
        wanted.invalid_answer(at, claim.quantity()).map_or(Ok(()), Err)?;
        let progress = line.draw_for(claims).zip(line.view.tier(claims.tier));
        if progress.is_some_and(|(draw, tier)| claims.position(draw) < tier.called_below) {
            return Ok(());
        }
        // The products of a drop can still have the offers of another.
        if line.draw_for(claims).is_none() && line.sale.source.marks.is_some() {
            return Ok(());
        }
        // One of the products can be outdated, so only a later poll can warn of an obstacle.
        if self.published.complete().index < at.index {
            return Ok(());
        }
        let bounds = |product| self.unsold_bounds(line, product, at.time_ms);
        let obstacle = if wanted.items().any(|(product, _)| bounds(product).is_none()) {
            WishObstacle::NotInSale
        } else if wanted.count_within(|it| bounds(it).unwrap_or_default()) < claim.quantity() {
            WishObstacle::NoStock
        } else {
            return Ok(());
        };
        Err(Answer::wish_blocked(obstacle, blocked_poll_ms(&line.view.settings)))
    }

    /// The free and held units of a product and of its components, as bounds of a wish.
    /// `None` if it is not in the sale.
    fn unsold_bounds(
        &self,
        line: &PublishedLine,
        product: ProductId,
        now_ms: u64,
    ) -> Option<Vec<(u64, u64, u64)>> {
        let gate = self.gate.as_ref()?;
        let mut rules = None;
        let schedule = gate.product_gate(product)?.state.read_with_rules(&mut rules).schedule();
        let rules = rules
            .filter(|it| it.sale.as_ref().is_some_and(|sale| sale.source.name == line.view.name))?;
        // A closed sale only pauses its line.
        let has_closed = schedule.has_closed(now_ms)
            && schedule.closing_ms() != line.sale.settings.schedule().closing_ms();
        let bound = |(id, each): (ProductId, u32)| {
            let state = gate.product_gate(id)?.state.read();
            let unsold = if state.unlimited { u64::MAX } else { state.free + state.held };
            Some((id.0, each.into(), if has_closed { 0 } else { unsold }))
        };
        rules.components.iter().copied().chain([(product, 1)]).map(bound).collect()
    }

    fn check_place(&self, line: &PublishedLine, item: &ClaimItem) -> Result<PlaceClaims, Answer> {
        let claims = item.place.claims();
        mutant!(PlaceUnchecked => return Ok(claims));
        let fault = if !item.place.is_well_formed() {
            TicketFault::Malformed
        } else if claims.sale != item.name {
            TicketFault::WrongSale
        } else if !self.published.is_same_user(item.user(), item.place.holder()) {
            TicketFault::WrongUser
        } else if let Some(key) = line.sale.source.later_key(claims.line_id) {
            if item.place.is_signed_by(&key) {
                return Ok(claims);
            }
            TicketFault::BadSignature
        } else if claims.line_id > line.view.id {
            // Another leader may have replaced the line. Only the log may say that it has not.
            return Ok(claims);
        } else if claims.line_id < line.view.id {
            TicketFault::UnknownKey
        } else if !item.place.is_signed_by(line.key()) {
            TicketFault::BadSignature
        } else {
            return Ok(claims);
        };
        Err(Answer::bad_ticket(self.published.applied(), fault))
    }

    /// Takes a token of the limit for claims, if the sale has a limit for each user.
    fn take_claim_token(
        &self,
        line: &PublishedLine,
        user: UserId,
        now: Moment,
    ) -> Result<(), Answer> {
        let bucket = || self.published.line_bucket(line.view.id, CLAIM_RATE, user.0, now.mono_ms);
        take_token((line.sale.settings.user_rate != RateLimit::NONE).then(bucket))
    }
}

/// Whether a success of this write comes with a place or a ticket.
pub(super) fn has_signed_replies(operation: Operation) -> bool {
    use Operation::{
        BindTicket, ClaimItems, ClaimTicket, JoinAtDoor, JoinLine, JoinLineOnce, MovePlace,
        MovePlaceToTier,
    };
    matches!(
        operation,
        JoinLine
            | JoinLineOnce
            | JoinAtDoor
            | ClaimTicket
            | ClaimItems
            | BindTicket
            | MovePlace
            | MovePlaceToTier
    )
}

pub(super) fn take_token(bucket: Option<UserBucket<'_>>) -> Result<(), Answer> {
    let taken = bucket.map_or(Ok(()), |bucket| bucket.take());
    taken.map_err(|empty| Answer::limited(RateScope::User, empty.wait_ms))
}

fn join_in(batch: &CommandBatch, at: usize) -> Option<&JoinLineItem> {
    match batch {
        CommandBatch::JoinLine(items) => Some(&items[at]),
        CommandBatch::JoinLineOnce(items) => Some(&items[at].join),
        CommandBatch::JoinAtDoor(items) => Some(&items[at].once.join),
        _ => None,
    }
}

fn sign_place(
    published: &PublishedState,
    item: &JoinLineItem,
    answer: &Answer,
) -> Option<SignedReply> {
    let [number, is_late, line_id] = answer.numbers();
    let claims = PlaceClaims {
        sale: item.name,
        line_id,
        user: item.user(),
        tier: item.tier,
        is_late: is_late != 0,
        number,
        joined_ms: answer.as_of().time_ms,
    };
    let place = sign_for_line(published, item.name, line_id, |key| Place::sign(&claims, key))?;
    Some(SignedReply::with_place(*answer, place))
}

/// Signs the ticket for the command at this index of a batch.
fn sign_ticket(
    published: &PublishedState,
    batch: &CommandBatch,
    at: usize,
    answer: &Answer,
) -> Option<SignedReply> {
    let (sale, user, earliest_ms) = match batch {
        CommandBatch::Claim(items) => (items[at].name, items[at].user, 0),
        CommandBatch::Wish(items) => (items[at].claim.name, items[at].claim.user, 0),
        CommandBatch::BindTicket(items) => (items[at].name, items[at].user, BOUND_EARLIEST_MS),
        _ => unreachable!("only claims and bindings get tickets"),
    };
    let [latest_ms, _, line_id] = answer.numbers();
    let claims = TicketClaims {
        sale,
        user: UserId(user),
        tier: answer.admitted_tier(),
        earliest_ms,
        latest_ms,
        reservation: None,
    };
    let ticket = sign_for_line(published, sale, line_id, |key| key.sign(&claims))?;
    Some(SignedReply::with_ticket(*answer, ticket))
}

/// Signs with the key of the sale's line, or of a later one. `None` if that line has ended.
fn sign_for_line<T>(
    published: &PublishedState,
    name: SaleName,
    line_id: u64,
    sign: impl FnOnce(&TicketKey) -> T,
) -> Option<T> {
    let line = published.line(name)?;
    if line.view.id == line_id {
        return Some(sign(line.key()));
    }
    line.sale.source.later_key(line_id).as_ref().map(sign)
}
