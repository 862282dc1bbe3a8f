//! What the threads of one sale share, and what they count.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use serde::Serialize;

use super::members::MemberGroup;

/// How long a thread sleeps before it looks at a condition again.
pub(super) const PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
pub(super) struct CrowdProgress {
    pub(super) counts: CrowdCounts,
    /// The floods send as fast as they can until they have sent this many requests.
    pub(super) flood_goal: AtomicU64,
    /// The locked phones whose pages have yet to ask the door again.
    pub(super) locks_left: AtomicU64,
    pub(super) opened: OnceLock<Instant>,
    cache: Mutex<CachedRoom>,
    is_over: AtomicBool,
}

/// The public state, as the cache in front of the doors has it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CachedRoom {
    pub(super) is_drawn: bool,
    pub(super) called_below: u64,
    pub(super) poll_interval: Duration,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct CrowdCounts {
    pub(super) honest_requests: AtomicU64,
    pub(super) script_requests: AtomicU64,
    pub(super) script_joins_refused: AtomicU64,
    /// The honest visitors who have lost their place.
    pub(super) honest_missed: AtomicU64,
    /// Their requests that were refused in spite of a badge.
    pub(super) honest_refused: AtomicU64,
    pub(super) honest_joins_repeated: AtomicU64,
    /// The visitors whose phone was locked during their turn.
    pub(super) called_while_locked: AtomicU64,
    pub(super) bought_after_lock: AtomicU64,
    pub(super) alone: GroupCounts,
    pub(super) office: GroupCounts,
    pub(super) script: GroupCounts,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct GroupCounts {
    pub(super) joins: AtomicU64,
    pub(super) captchas: AtomicU64,
    /// The work of their puzzles, as a multiple of the easiest one.
    pub(super) work: AtomicU64,
    /// Those whom the draw has put into the first tenth of the line.
    pub(super) in_first_tenth: AtomicU64,
    pub(super) bought: AtomicU64,
}

impl CrowdProgress {
    pub(super) fn cache(&self) -> MutexGuard<'_, CachedRoom> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn since_opening(&self) -> Duration {
        self.opened.get().map_or(Duration::ZERO, Instant::elapsed)
    }

    pub(super) fn is_flood_sent(&self) -> bool {
        self.counts.script_requests.load(Relaxed) >= self.flood_goal.load(Relaxed)
    }

    pub(super) fn end(&self) {
        self.is_over.store(true, Relaxed);
    }

    pub(super) fn has_ended(&self) -> bool {
        self.is_over.load(Relaxed)
    }
}

impl CrowdCounts {
    pub(super) fn of(&self, group: MemberGroup) -> &GroupCounts {
        match group {
            MemberGroup::Alone => &self.alone,
            MemberGroup::Office => &self.office,
            MemberGroup::Script => &self.script,
        }
    }

    pub(super) fn add_requests(&self, group: MemberGroup, requests: u64) {
        let counter = if group.is_honest() { &self.honest_requests } else { &self.script_requests };
        counter.fetch_add(requests, Relaxed);
    }

    /// It includes those that have got no place.
    pub(super) fn joins(&self) -> u64 {
        let all =
            [&self.alone.joins, &self.office.joins, &self.script.joins, &self.script_joins_refused];
        all.iter().map(|it| it.load(Relaxed)).sum()
    }
}
