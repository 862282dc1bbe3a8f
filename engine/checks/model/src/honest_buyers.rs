//! Invariant 19: a buyer with a place or a ticket who does everything in time loses nothing because
//! of other buyers, or because the service does not sell for a while.
//!
//! - A ticket keeps its units until it is used or its time is over. Only an operator ends it
//!   earlier, or the line if its user has not fetched it for ten seconds.
//! - While the leader refuses buyers because of its disk, no wave and no ticket ends.
//! - The rate of a line never drops a user with set-aside units in favour of one without.
//! - The first user of a tier is told how many places are ahead.
//! - Closing and opening a sale does not shorten the early access of a tier.
//!
//! The checker reads the model, which `replicas` compares with the ledger after each entry. So it
//! also finds a bad rule on which both agree.
//!
//! Deliberately not here: passed places, lag and outages (`line_tickets`).

use std::collections::{BTreeMap, BTreeSet};

use sluice_ledger::command::SaleCommand;
use sluice_protocol::line::LineView;
use sluice_protocol::line::order::late_position;
use sluice_protocol::sale::NOT_SCHEDULED;
use sluice_protocol::{Answer, Status};

use crate::access_operation::AccessOperation;
use crate::line_request::LoggedLineCommand;
use crate::log_command::CommandKind;
use crate::model::{AppliedEntry, CommandAnswer, ModelPromise, ModelSale, Timeline};
use crate::violation::Violation;

/// Checks what the committed entries do to buyers. Call [`Self::check_entry`] after each entry.
#[derive(Debug, Default)]
pub struct HonestBuyerChecker {
    /// The number of checked states of lines.
    pub checks: u64,
    lines: BTreeMap<u64, LineBuyers>,
}

/// The buyers of one line after the last entry.
#[derive(Debug, Default)]
struct LineBuyers {
    promises: Vec<ModelPromise>,
    /// The users whose units an operator may have taken away since they were promised. The line
    /// notices this only at its next step, and a promise can move to another user before that.
    exposed: BTreeSet<u64>,
    /// When each ticket was issued that its user has not fetched yet.
    unfetched_ms: BTreeMap<u64, u64>,
    /// The tier and the position of each late place.
    late_places: Vec<(u8, u64)>,
}

/// The last entry, and one line before and after it.
struct LineChange<'a> {
    timeline: &'a Timeline,
    entry: &'a AppliedEntry,
    sale: &'a ModelSale,
    before: &'a LineView,
    after: &'a LineView,
    promises: &'a [ModelPromise],
}

impl HonestBuyerChecker {
    /// Checks the last entry of the timeline.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_entry(&mut self, timeline: &Timeline) -> Result<(), Violation> {
        let index = timeline.last_index();
        let Some(entry) = timeline.applied_entry(index) else { return Ok(()) };
        let mut result = check_public_opening(timeline, entry);
        for after in &entry.lines {
            self.checks += 1;
            let before = timeline.line(after.name, index - 1).filter(|view| view.id == after.id);
            let change = LineChange {
                timeline,
                entry,
                sale: timeline.access(index).sale(after.name).expect("each line has a sale"),
                before: before.unwrap_or(after),
                after,
                promises: timeline.promises(after.name),
            };
            result = result.and(self.lines.entry(after.id).or_default().check(&change));
        }
        result.map_err(|what| Violation {
            checker: "honest buyers",
            what: format!("entry {index}: {what}"),
        })
    }
}

impl LineBuyers {
    fn check(&mut self, change: &LineChange<'_>) -> Result<(), String> {
        if change.may_take_units() {
            self.exposed.extend(self.promises.iter().chain(change.promises).map(|it| it.user));
        }
        let results =
            [self.check_tickets(change), self.check_rate(change), self.check_joins(change)];
        self.note_fetches(change);
        self.follow_moved_promises(change);
        self.promises = change.promises.to_vec();
        self.exposed.retain(|user| change.promise(*user).is_some());
        results.into_iter().collect()
    }

    fn note_fetches(&mut self, change: &LineChange<'_>) {
        let had_ticket =
            |user| self.promises.iter().any(|it| it.user == user && it.latest_ms.is_some());
        for ticket in
            change.promises.iter().filter(|it| it.latest_ms.is_some() && !had_ticket(it.user))
        {
            self.unfetched_ms.insert(ticket.user, change.entry.time_ms);
        }
        for (command, answer) in &change.entry.line_commands {
            let claim = match command {
                LoggedLineCommand::Claim(claim) => claim,
                LoggedLineCommand::Wish(wish) => &wish.claim,
                _ => continue,
            };
            if answer.status() == Some(Status::Done) && claim.line_id == change.after.id {
                self.unfetched_ms.remove(&claim.user);
            }
        }
    }

    /// A promise that has moved is as exposed as it was with its giver.
    fn follow_moved_promises(&mut self, change: &LineChange<'_>) {
        let origin_of = |user| {
            let position = change.promise(user)?.position;
            self.promises.iter().find(|it| it.position == position && change.is_giver(it.user))
        };
        let moves = change.hand_overs().filter_map(|(_, user)| Some((origin_of(user)?.user, user)));
        let moves = moves.map(|(giver, receiver)| (receiver, self.exposed.contains(&giver)));
        for (receiver, is_exposed) in moves.collect::<Vec<_>>() {
            if is_exposed {
                self.exposed.insert(receiver);
            } else {
                self.exposed.remove(&receiver);
            }
        }
    }

    fn check_tickets(&self, change: &LineChange<'_>) -> Result<(), String> {
        let entry = change.entry;
        if entry.pauses_lines && change.after.issued > change.before.issued {
            return Err("a wave has ended while the leader refused claims".to_owned());
        }
        for ticket in self.promises.iter().filter(|it| !self.exposed.contains(&it.user)) {
            let Some(latest_ms) = ticket.latest_ms else { continue };
            let fetch_ms = self.unfetched_ms.get(&ticket.user).map_or(u64::MAX, |ms| ms + 10_000);
            let is_over = latest_ms.min(fetch_ms) < entry.time_ms && !entry.pauses_lines;
            let is_used = entry.answers.iter().any(|(command, answer)| {
                answer.status() == Some(Status::Reserved) && command.payload[1] == ticket.user
            });
            let is_given_back = entry.line_commands.iter().any(|(command, _)| {
                matches!(command, LoggedLineCommand::Leave(claim)
                    if (claim.user, claim.position) == (ticket.user, ticket.position))
            });
            // `line_tickets` checks that the new owner has it.
            let is_bound = change.is_giver(ticket.user);
            let is_kept = change
                .promise(ticket.user)
                .is_some_and(|now| now.units == ticket.units && now.latest_ms >= ticket.latest_ms);
            if !(is_over || is_used || is_given_back || is_bound || is_kept) {
                return Err(format!("the line has taken units or time from {ticket:?}"));
            }
        }
        Ok(())
    }

    /// Checks an entry that contains one claim, and changes no stock.
    fn check_rate(&self, change: &LineChange<'_>) -> Result<(), String> {
        let LineChange { timeline, entry, before, after, .. } = *change;
        let ([(LoggedLineCommand::Claim(claim), answer)], 1, Some(product)) =
            (&entry.line_commands[..], entry.answers.len(), change.only_open_product())
        else {
            return Ok(());
        };
        if !entry.products.is_empty() || before.wave_ends_ms == 0 || after.issued > before.issued {
            return Ok(());
        }
        let tiers = timeline.tiers(product, timeline.last_index());
        let set_aside = |tier: u8| {
            tiers.iter().find(|view| view.tier == tier).map_or(0, |view| view.free(entry.time_ms))
        };
        let promised = |tier: u8| -> u64 {
            change.promises.iter().filter(|it| it.tier == tier).map(|it| it.units).sum()
        };
        let was_called = answer.status() == Some(Status::Queueing)
            && claim.name == before.name
            && before
                .tier(claim.tier)
                .is_some_and(|it| (it.passed_below..it.called_below).contains(&claim.position));
        let applicants = self.promises.iter().filter(|it| it.latest_ms.is_none());
        let applicants = applicants.map(|it| (it.user, it.tier));
        let dropped = applicants.chain(was_called.then_some((claim.user, claim.tier))).find(
            |(user, tier)| change.promise(*user).is_none() && set_aside(*tier) > promised(*tier),
        );
        let kept =
            change.promises.iter().find(|it| it.latest_ms.is_none() && set_aside(it.tier) == 0);
        match dropped.zip(kept) {
            Some(((user, _), kept)) => {
                Err(format!("units are set aside for user {user}, but the wave prefers {kept:?}"))
            }
            None => Ok(()),
        }
    }

    fn check_joins(&mut self, change: &LineChange<'_>) -> Result<(), String> {
        let LineChange { entry, before, after, .. } = *change;
        let mut result = Ok(());
        for (command, answer) in &entry.line_commands {
            let (LoggedLineCommand::Join(item), Some(position)) =
                (command, late_position_in(answer, after.id))
            else {
                continue;
            };
            let is_waiting = |(tier, at): &&(u8, u64)| *at >= threshold(after, *tier);
            let ahead = self.late_places.iter().filter(is_waiting).count() as u64;
            self.late_places.push((item.tier, position));
            let estimate = after.estimate_position(position, item.tier, entry.time_ms);
            let is_first = before.tier(item.tier).is_none() && !change.has_line_change();
            if is_first && estimate.ahead_min < ahead {
                result = Err(format!("{item:?} has {ahead} places ahead, but gets {estimate:?}"));
            }
        }
        result
    }
}

impl LineChange<'_> {
    fn promise(&self, user: u64) -> Option<&ModelPromise> {
        self.promises.iter().find(|promise| promise.user == user)
    }

    /// The giver and the receiver of each ticket and each place that the entry has moved.
    fn hand_overs(&self) -> impl Iterator<Item = (u64, u64)> {
        self.entry.line_commands.iter().filter_map(|(command, answer)| match command {
            _ if answer.status() != Some(Status::Done) => None,
            LoggedLineCommand::Bind(it) => Some((it.owner, it.user)),
            LoggedLineCommand::Move(it) => Some((it.claim.user, it.place.holder().0)),
            _ => None,
        })
    }

    fn is_giver(&self, user: u64) -> bool {
        self.hand_overs().any(|(giver, _)| giver == user)
    }

    fn has_line_change(&self) -> bool {
        self.entry.line_commands.iter().any(|(it, _)| matches!(it, LoggedLineCommand::Change(_)))
    }

    /// The product of the sale, if it has only one, and all users may buy it.
    fn only_open_product(&self) -> Option<u64> {
        let (index, product) = (self.timeline.last_index(), *self.sale.products.first()?);
        let offer = self.timeline.offer(product, 0, index)?;
        let is_closed = offer.closed_answer(self.timeline.at(index)).is_some();
        (self.sale.products.len() == 1 && offer.opens_ms <= self.entry.time_ms && !is_closed)
            .then_some(product)
    }

    /// Whether an operator may have banned a user, or taken units from the line. With several
    /// products, a buyer can take a unit that the line has counted for another tier.
    fn may_take_units(&self) -> bool {
        use CommandKind::{Access, Count, Put, Retire, WriteOff};
        let (index, products) = (self.timeline.last_index(), &self.sale.products);
        let is_operator = |(command, _): &CommandAnswer| {
            matches!(command.kind, Access | Count | Put | Retire | WriteOff)
        };
        let has_closed = |id: &u64| {
            let view = self.timeline.product(*id, index);
            view.is_some_and(|view| (1..=self.entry.time_ms).contains(&view.terms.closes_ms))
        };
        self.entry.answers.iter().any(is_operator)
            || products.iter().any(has_closed)
            || products.len() > 1
            || self.sale.is_room_off()
    }
}

/// The position that a join has got, if it is a late one in this line.
fn late_position_in(answer: &Answer, line_id: u64) -> Option<u64> {
    let [number, is_late, id] = answer.numbers();
    (answer.status() == Some(Status::Done) && is_late != 0 && id == line_id)
        .then(|| late_position(number))
}

/// Checks an entry that only closes a sale, or opens a closed one.
fn check_public_opening(timeline: &Timeline, entry: &AppliedEntry) -> Result<(), String> {
    let [(command, _)] = entry.answers[..] else { return Ok(()) };
    let (index, now_ms) = (timeline.last_index(), entry.time_ms);
    for before in
        timeline.access(index - 1).all_sales().filter(|_| command.kind == CommandKind::Access)
    {
        let (name, opens_ms) = (before.name, before.settings.opens_ms);
        let is_closed = (1..=now_ms).contains(&before.settings.closes_ms);
        let toggle = if is_closed { SaleCommand::Open(name) } else { SaleCommand::Close(name) };
        let has_early_access = |id: &u64| {
            let mut tiers = timeline.tiers(*id, index).iter();
            timeline.product(*id, index).is_some_and(|view| !view.retired)
                && tiers.any(|view| opens_ms.saturating_sub(view.terms.early_ms) <= now_ms)
        };
        if command == AccessOperation::Sale(toggle).log_command()
            && now_ms < opens_ms
            && opens_ms != NOT_SCHEDULED
            && before.products.iter().any(has_early_access)
            && timeline.access(index).sale(name).is_some_and(|it| it.settings.opens_ms != opens_ms)
        {
            return Err(format!("{toggle:?} has moved the public opening from {opens_ms}"));
        }
    }
    Ok(())
}

/// The threshold of a tier. 0 if no user of this tier has joined.
pub fn threshold(view: &LineView, tier: u8) -> u64 {
    view.tier(tier).map_or(0, |progress| progress.passed_below)
}
