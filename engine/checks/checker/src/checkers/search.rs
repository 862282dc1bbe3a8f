//! Checks invariant 3 for small runs without the log index. It searches for an order of the calls
//! in which a simple sequential server would have given the same answers. Each call must take place
//! between its request and its answer (Wing and Gong, 1993, with Lowe's cache of visited states).
//!
//! The search ignores the log index and the sequence in the answers, so it also finds violations if
//! these numbers are wrong. The ledger time in an answer is only used to determine which holds had
//! expired. A call without an answer may have been executed at any time after it was sent, or
//! never. If its command is in the log, the search uses the ledger time of the log entry. Otherwise
//! the search omits the call. The calls are divided into *sets*, so that calls of different sets
//! share no product, no id and no cart. Each set is searched separately. Drops and bans concern
//! several products, so a run that changes them has only one set.

use std::collections::hash_map::DefaultHasher;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use sluice_core::ledger::command::TicketVerdict;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::history::{RecordedCall, RecordedRequest};
use sluice_model::log_command::LogCommand;
use sluice_model::model::{ModelState, Timeline};
use sluice_model::violation::Violation;
use sluice_protocol::cart::{CartStamp, attempt_id, cart_order_id, split_cart_order_id};
use sluice_protocol::{Answer, Status};

use super::sequential::{SequentialCall, states_after};
use super::setup::violation;

/// Sets with more calls than this are not searched.
const CALLS_MAX: usize = 400;
/// The search of a set ends without a result after this number of steps.
const STEPS_MAX: usize = 200_000;

/// Runs the search over all sets of a run and counts the results.
#[derive(Debug, Default)]
pub struct SequentialSearch {
    /// The number of sets for which an order was found.
    pub checks: u64,
    /// The number of sets that were too large or took too long.
    pub undecided: u64,
}

/// Groups products and ids that occur in the same calls (a union-find structure).
#[derive(Debug, Default)]
struct RelatedObjects {
    parents: BTreeMap<ObjectKey, ObjectKey>,
}

/// A product, an id or the rules that a call refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ObjectKey {
    /// All drops and bans.
    Access,
    Product(u64),
    /// An id, or the first order of a cart.
    Id(u128),
}

impl RelatedObjects {
    fn of_calls(calls: &[RecordedCall]) -> Self {
        let mut related = Self::default();
        let changes_access =
            calls.iter().any(|it| matches!(it.request, RecordedRequest::Access(_)));
        for call in calls {
            let mut objects = objects_of(&call.request);
            objects.extend(changes_access.then_some(ObjectKey::Access));
            // Staff can name a later order of a cart.
            let order = call.texts.id().and_then(|id| split_cart_order_id(id.as_bytes()));
            objects.extend(order.map(|(cart, _)| ObjectKey::Id(cart_order_id(cart, 1).id().0)));
            // A client can give the attempt of a hold up.
            if let Some(CartStamp::Tagged { attempt, .. }) = call.request.hold().map(|it| it.stamp)
            {
                objects.push(ObjectKey::Id(attempt_id(attempt.into()).0));
            }
            for key in &objects {
                related.merge(objects[0], *key);
            }
        }
        related
    }

    /// The key that represents all objects of the same set.
    fn representative(&self, mut key: ObjectKey) -> ObjectKey {
        while let Some(parent) = self.parents.get(&key) {
            key = *parent;
        }
        key
    }

    fn merge(&mut self, a: ObjectKey, b: ObjectKey) {
        let (a, b) = (self.representative(a), self.representative(b));
        if a != b {
            self.parents.insert(a.max(b), a.min(b));
        }
    }
}

/// The objects by which a call is assigned to a set. A request without any, such as `ListProducts`,
/// is not searched.
fn objects_of(request: &RecordedRequest) -> Vec<ObjectKey> {
    let mut products = Vec::from_iter(request.product());
    products.extend(request.run().iter().flat_map(|run| run.iter()).map(|item| item.product.0));
    let mut objects = Vec::from_iter(request.subject().map(ObjectKey::Id));
    objects.extend(products.into_iter().map(ObjectKey::Product));
    objects.extend(matches!(request, RecordedRequest::Access(_)).then_some(ObjectKey::Access));
    objects
}

/// Whether a drop sets units aside. The sequential server expires due holds before each call, but
/// the ledger expires them only if it lacks units. This changes which units a tier takes.
fn sets_units_aside(timeline: &Timeline) -> bool {
    (1..=timeline.last_index()).filter(|index| timeline.changes_access(*index)).any(|index| {
        let products = timeline.products_from(0, index);
        let mut offers = products.filter_map(|it| timeline.selling_offer(it.product.0, 0, index));
        offers.any(|offer| offer.set_aside > 0)
    })
}

impl SequentialSearch {
    /// Searches all sets of a run.
    ///
    /// # Errors
    /// [`Violation`] if no order explains the answers of a set.
    pub fn run(
        &mut self,
        calls: &[RecordedCall],
        timeline: &Timeline,
        settings: LedgerSettings,
    ) -> Result<(), Violation> {
        // The sequential server never deletes outcomes, but the real ledger deletes them after the
        // retention time. So runs that last longer than the retention time are not searched. Runs
        // in which the ledger may have evicted a refusal are not searched either. The ledger evicts
        // refusals when it stores too many, and this depends on the calls of all sets.
        let mut times = (1..=timeline.last_index())
            .map(|index| timeline.at(index).time_ms)
            .filter(|ms| *ms != 0);
        let first_ms = times.next().unwrap_or(0);
        if timeline.at(timeline.last_index()).time_ms - first_ms >= settings.retention_ms
            || timeline.state().may_have_evicted()
            || sets_units_aside(timeline)
        {
            self.undecided += 1;
            return Ok(());
        }
        let related = RelatedObjects::of_calls(calls);
        let mut sets: BTreeMap<ObjectKey, Vec<SequentialCall>> = BTreeMap::new();
        let mut positions = LogPositions::new(calls, timeline);
        for call in calls {
            let Some(&key) = objects_of(&call.request).first() else { continue };
            if let Some(sequential) = positions.sequential_call(call, timeline) {
                sets.entry(related.representative(key)).or_default().push(sequential);
            }
        }
        for (key, calls) in sets {
            self.search_set(key, calls, settings)?;
        }
        Ok(())
    }

    fn search_set(
        &mut self,
        key: ObjectKey,
        calls: Vec<SequentialCall>,
        settings: LedgerSettings,
    ) -> Result<(), Violation> {
        if calls.len() > CALLS_MAX {
            self.undecided += 1;
            return Ok(());
        }
        let mut order_search = OrderSearch {
            calls,
            visited: BTreeSet::new(),
            steps: 0,
            longest_order: 0,
            blocked: Vec::new(),
        };
        let mut executed = vec![false; order_search.calls.len()];
        match order_search.search(&mut executed, 0, &ModelState::unnumbered(settings)) {
            Some(true) => self.checks += 1,
            None => self.undecided += 1,
            Some(false) => {
                let blocked: Vec<_> = order_search
                    .blocked
                    .iter()
                    .take(4)
                    .map(|call| order_search.calls[*call].to_string())
                    .collect();
                return violation!(
                    "search",
                    "no order explains the {} calls around {key:?}. After {} calls, none \
                     of these can follow: {}",
                    order_search.calls.len(),
                    order_search.longest_order,
                    blocked.join("; ")
                );
            }
        }
        Ok(())
    }
}

/// The log positions of all commands. The ledger time of an unanswered call is taken from here. The
/// search tries calls in the order of their positions. This only affects how fast it finds an
/// order.
#[derive(Debug)]
struct LogPositions {
    /// Commands whose answer no client has received: index, position in the entry, and ledger time.
    unanswered: BTreeMap<LogCommand, Vec<(u64, usize, u64)>>,
    /// Commands whose answer a client has received. The key contains the log index, and the values
    /// are the positions in this entry with their answers. Only its answer tells which of two equal
    /// commands belongs to a call, and the verdicts on their tickets can differ.
    answered: BTreeMap<(LogCommand, u64), Vec<(usize, Answer)>>,
}

impl LogPositions {
    fn new(calls: &[RecordedCall], timeline: &Timeline) -> Self {
        // The answers that clients have received, by command and log index.
        let mut received: BTreeMap<_, Vec<Answer>> = BTreeMap::new();
        for call in calls {
            let answer = call.reply.as_ref().and_then(|(_, reply)| reply.answer());
            if let (Some(command), Some(answer)) = (call.log_command(), answer) {
                received.entry((command, answer.as_of().index)).or_default().push(answer);
            }
        }
        let mut positions = Self { unanswered: BTreeMap::new(), answered: BTreeMap::new() };
        // In descending order, so that `pop` returns the earliest.
        for index in (1..=timeline.last_index()).rev() {
            let Some(entry) = timeline.applied_entry(index) else { continue };
            for (position, (command, answer)) in entry.answers.iter().enumerate().rev() {
                let candidates = received.get_mut(&(*command, index));
                let matching = candidates.and_then(|candidates| {
                    let matching = candidates.iter().position(|candidate| candidate == answer)?;
                    Some(candidates.swap_remove(matching))
                });
                if matching.is_some() {
                    let answered = positions.answered.entry((*command, index)).or_default();
                    answered.push((position, *answer));
                } else {
                    positions.unanswered.entry(*command).or_default().push((
                        index,
                        position,
                        entry.time_ms,
                    ));
                }
            }
        }
        positions
    }

    /// The call as the search needs it. `None` if the search must omit the call.
    fn sequential_call(
        &mut self,
        call: &RecordedCall,
        timeline: &Timeline,
    ) -> Option<SequentialCall> {
        let verdict_at = |index: u64, position: usize| {
            let mut verdicts =
                timeline.applied_entry(index).into_iter().flat_map(|entry| &entry.verdicts);
            verdicts
                .find(|(at, _)| *at == position)
                .map_or(TicketVerdict::Absent, |(_, verdict)| *verdict)
        };
        let reply = call.reply.as_ref().filter(|(_, reply)| {
            reply.answer().is_none_or(|answer| answer.status() != Some(Status::OutcomeUnknown))
        });
        let Some((replied_us, reply)) = reply else {
            let (index, position, time_ms) =
                self.unanswered.get_mut(&call.log_command()?)?.pop()?;
            return Some(SequentialCall {
                request: call.request,
                texts: call.texts.clone(),
                sent_us: call.sent_us,
                reply: None,
                time_ms,
                log_position: (index, position),
                verdict: verdict_at(index, position),
            });
        };
        // Omit answers that say nothing about the state. Also omit `Full`: whether the table of
        // records is full depends on the calls of all sets.
        if reply.says_nothing_about_ledger() || reply.answer()?.status() == Some(Status::Full) {
            return None;
        }
        let answer = reply.answer()?;
        let at = answer.as_of();
        let command = call.log_command();
        let positions = command.and_then(|command| self.answered.get_mut(&(command, at.index)));
        let position = positions.and_then(|positions| {
            let earliest = positions.iter().rposition(|(_, logged)| *logged == answer)?;
            Some(positions.remove(earliest).0)
        });
        let position = position.unwrap_or(usize::MAX);
        Some(SequentialCall {
            request: call.request,
            texts: call.texts.clone(),
            sent_us: call.sent_us,
            reply: Some((*replied_us, reply.clone())),
            time_ms: at.time_ms,
            log_position: (at.index, position),
            verdict: verdict_at(at.index, position),
        })
    }
}

/// The search for an order of the calls of one set.
struct OrderSearch {
    calls: Vec<SequentialCall>,
    /// The visited states: which calls were executed, and the hash of the model state. The search
    /// does not continue from the same state twice.
    visited: BTreeSet<(Vec<bool>, u64)>,
    steps: usize,
    /// The largest number of calls that could be ordered. `blocked` contains the calls that were
    /// tried next and could not follow.
    longest_order: usize,
    blocked: Vec<usize>,
}

fn hash(state: &ModelState) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.hash(&mut hasher);
    hasher.finish()
}

impl OrderSearch {
    /// Whether the remaining calls can follow `state`. `count` calls are marked in `executed`.
    /// Returns `None` if the step limit was reached.
    fn search(
        &mut self,
        executed: &mut Vec<bool>,
        count: usize,
        state: &ModelState,
    ) -> Option<bool> {
        let mut next: Vec<usize> = (0..self.calls.len()).filter(|call| !executed[*call]).collect();
        if next.iter().all(|call| self.calls[*call].reply.is_none()) {
            return Some(true);
        }
        // If call A was answered before call B was sent, A must come before B. So a call that was
        // sent after the first remaining answer cannot be next.
        let first_reply_us = next.iter().filter_map(|call| self.calls[*call].replied_us()).min()?;
        next.retain(|call| self.calls[*call].sent_us <= first_reply_us);
        next.sort_by_key(|call| self.calls[*call].log_position);
        let mut can_continue = false;
        for call in &next {
            for state in states_after(state, &self.calls[*call]) {
                can_continue = true;
                self.steps += 1;
                if self.steps > STEPS_MAX {
                    return None;
                }
                executed[*call] = true;
                if self.visited.insert((executed.clone(), hash(&state))) {
                    let result = self.search(executed, count + 1, &state);
                    if result != Some(false) {
                        return result;
                    }
                }
                executed[*call] = false;
            }
        }
        if !can_continue && count >= self.longest_order {
            (self.longest_order, self.blocked) = (count, next);
        }
        Some(false)
    }
}
