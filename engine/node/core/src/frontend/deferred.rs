//! The requests that cannot be decided yet, in the order of their arrival.

use sluice_protocol::Answer;
use sluice_protocol::response::LedgerPosition;

use super::crowds::CrowdCart;
use super::hold_attempt::HoldAttempt;
use super::pending_frames::{PendingFrame, ReplyTarget};
use super::routing::RoutedHolds;
use super::{BUSY_RETRY_MS, Frontend};
use crate::fault::mutant;
use crate::time::Moment;

/// A deferred request has waited long after this many applied entries and milliseconds. Normally
/// the entries that were in flight at its arrival decide it.
const LONG_WAIT: (u64, u64) = (4, 20);

/// The answers in a shared frame wait this long for a request that has its ReadIndex, and is still
/// deferred. That is many commits.
const PUT_OFF_AFTER_MS: u64 = 25;

/// When a frame of holds has arrived, and which ReadIndex its refusals need.
pub(super) struct FrameArrival {
    pub(super) frame: u32,
    pub(super) read_index: u64,
    pub(super) term: u64,
    pub(super) is_confirmed: bool,
    pub(super) applied: LedgerPosition,
    pub(super) now: Moment,
    /// Its carts that will wait together.
    pub(super) crowd: Vec<CrowdCart>,
    /// The ids of the items before this one are prefetched.
    pub(super) prefetched: u16,
}

impl FrameArrival {
    #[inline]
    pub(super) fn request(&self, holds: WaitingHolds) -> DeferredRequest {
        let wait = DeferredWait {
            frame: self.frame,
            read_index: self.read_index,
            term: self.term,
            arrival: (self.applied.index, self.now.mono_ms),
        };
        DeferredRequest { holds, wait }
    }
}

/// A hold or a crowd that will be decided again later.
#[derive(Debug)]
pub(super) struct DeferredRequest {
    pub(super) holds: WaitingHolds,
    pub(super) wait: DeferredWait,
}

#[derive(Debug)]
pub(super) enum WaitingHolds {
    /// One hold, and the position of its first item in the frame.
    Alone {
        first: u16,
        hold: Box<HoldAttempt>,
    },
    Crowd(Vec<CrowdCart>),
}

/// In which frame a request waits, for what, and since when.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeferredWait {
    pub(super) frame: u32,
    /// The number of the ReadIndex that must be confirmed before this request can be refused. The
    /// number is valid only in the Raft term `term`.
    read_index: u64,
    term: u64,
    /// The applied index and the monotonic clock when the request arrived.
    arrival: (u64, u64),
}

impl WaitingHolds {
    fn items(&self) -> usize {
        match self {
            Self::Alone { hold, .. } => hold.commands.len(),
            Self::Crowd(crowd) => crowd.len(),
        }
    }

    fn answer(&self, frame: &mut PendingFrame, answer: Answer) {
        match self {
            Self::Alone { first, hold } => frame.set_answers(*first, hold.commands.len(), answer),
            Self::Crowd(crowd) => {
                crowd.iter().for_each(|cart| frame.set_answer(cart.item_index, answer));
            }
        }
    }
}

impl DeferredWait {
    /// Whether it keeps the answers of other callers from leaving.
    fn delays_others(&self, frame: &PendingFrame, now: Moment) -> bool {
        now.mono_ms >= self.arrival.1 + PUT_OFF_AFTER_MS
            && frame.target.connection == ReplyTarget::SHARED
            && frame.has_answers()
    }
}

impl Frontend {
    /// Decides all deferred requests again, and tries the waiting fetches again.
    pub fn recheck(&mut self, now: Moment) {
        if !self.event_fetches.is_empty() {
            self.refresh_gate();
            self.retry_fetches(now, false);
        }
        if self.deferred.is_empty() {
            return;
        }
        // Load the gate last. If a new term started after the gate was loaded, a ReadIndex of the
        // new term could be used for product states from the gate of the old term.
        let confirmed = self.published.read_indexes.last_confirmed();
        let applied = self.published.applied();
        self.refresh_gate();
        self.shared_refusals.begin_pass(applied);
        let mut routed = RoutedHolds::new(None, applied);
        for _ in 0..self.deferred.len() {
            let DeferredRequest { holds, mut wait } =
                self.deferred.pop_front().expect("the deferred requests were counted before");
            if routed.frame != Some(wait.frame) {
                self.dispatch(&mut routed, wait.frame);
            }
            self.deferred_items -= holds.items();
            let frame = &mut self.pending_frames[wait.frame as usize];
            let Some(gate) = &self.gate else {
                holds.answer(frame, self.published.gate_shut_answer());
                continue;
            };
            if wait.term != gate.term() {
                wait.term = gate.term();
                wait.read_index = self.published.read_indexes.request();
            }
            if frame.deadline_ms <= now.mono_ms {
                holds.answer(frame, Answer::busy(BUSY_RETRY_MS));
                continue;
            }
            let is_confirmed = wait.read_index <= confirmed;
            let holds = match holds {
                WaitingHolds::Alone { first, hold } => {
                    let place = (wait.frame, first);
                    match self.try_hold(place, hold, &mut routed, is_confirmed, now) {
                        Some(hold) => WaitingHolds::Alone { first, hold },
                        None => continue,
                    }
                }
                WaitingHolds::Crowd(crowd) if is_confirmed => {
                    self.decide_crowd(crowd, wait, &mut routed, now);
                    continue;
                }
                crowd @ WaitingHolds::Crowd(_) => crowd,
            };
            let frame = &mut self.pending_frames[wait.frame as usize];
            if is_confirmed && wait.delays_others(frame, now) {
                holds.answer(frame, Answer::busy(Answer::PUT_OFF_RETRY_MS));
            } else {
                self.defer(DeferredRequest { holds, wait });
            }
        }
        if let Some(frame) = routed.frame {
            self.dispatch(&mut routed, frame);
        }
        self.report_long_wait(now);
    }

    /// A pause of the returning units would not help a request for an outdated product.
    fn report_long_wait(&mut self, now: Moment) {
        let has_long_wait = self.deferred.front().is_some_and(|first| {
            let (index, mono_ms) = first.wait.arrival;
            self.published.complete().index >= index + LONG_WAIT.0
                && now.mono_ms >= mono_ms + LONG_WAIT.1
        });
        mutant!(ReturnsNeverPause => return);
        if std::mem::replace(&mut self.has_long_wait, has_long_wait) != has_long_wait {
            self.published.count_long_wait(has_long_wait);
        }
    }

    pub(super) fn defer(&mut self, request: DeferredRequest) {
        self.published.read_indexes.request_number(request.wait.read_index);
        self.deferred_items += request.holds.items();
        self.deferred.push_back(request);
    }
}
