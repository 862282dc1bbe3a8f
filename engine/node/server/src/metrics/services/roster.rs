//! The services that the cluster knows. Only a leader changes the roster, and each node keeps the
//! newest one that a peer has. So it lasts as long as one node runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::findings::{ServiceStats, judge};
use super::report::{ServiceId, ServiceKind, ServiceReport, ServiceState};

/// A service is silent after this time, in which it sends five reports.
pub(super) const SILENCE_MS: u64 = 10_000;

/// After a longer pause between two checks, the leader itself may have missed the reports.
const CHECK_PAUSE_MS_MAX: u64 = 2_000;

/// How long a service that has ended is remembered. It outlasts a long weekend.
pub(super) const ENDED_MS: u64 = 7 * 24 * 3600 * 1000;

/// How long a stopped service is remembered while another one does its job.
pub(super) const RELIEVED_MS: u64 = 24 * 3600 * 1000;

/// The most services of one kind. All kinds together fill about half of a frame between peers.
pub(super) const KIND_LEN_MAX: usize = 100;

/// The roster of one node. Net threads add reports, and the replica thread calls `adopt` and then
/// `lead` or `follow` several times a second.
#[derive(Debug, Default)]
pub struct ServiceBoard(Mutex<ServiceBoardState>);

/// The last report of each service. A clone shares the entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServiceRoster {
    /// The term of the last change, and the number of all changes.
    version: (u64, u64),
    #[serde(serialize_with = "write_entries", deserialize_with = "read_entries")]
    entries: Arc<Vec<RosterEntry>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct RosterEntry {
    report: ServiceReport,
    /// By the system clock of the leader.
    changed_ms: u64,
}

#[derive(Debug, Default)]
struct ServiceBoardState {
    roster: ServiceRoster,
    /// Whether a leader keeps the roster up to date. One of an earlier release does not.
    is_current: bool,
    /// The term in which this node leads.
    term: Option<u64>,
    /// These times are of the system clock. A jump counts as a pause of the leader.
    heard_ms: BTreeMap<ServiceId, u64>,
    /// The services that have lately got an entry of their own, and when.
    newcomers: Vec<(ServiceId, u64)>,
    listens_since_ms: u64,
    checked_ms: u64,
    expiry_warning: Duration,
}

impl ServiceBoard {
    /// Each service with its findings. `None` while no leader takes reports.
    pub(crate) fn stats(&self, now_ms: u64) -> Option<Vec<ServiceStats>> {
        let state = self.0.lock();
        let roster = state.is_current.then(|| state.roster.clone())?;
        let expiry_warning = state.expiry_warning;
        drop(state);
        let mut reports: Vec<_> = roster.entries.iter().map(|entry| &entry.report).collect();
        reports.sort_by_key(|report| &report.id);
        let judged = |report| judge(report, roster.is_relieved(report), now_ms, expiry_warning);
        Some(reports.into_iter().map(judged).collect())
    }

    pub(crate) fn set_expiry_warning(&self, period: Duration) {
        self.0.lock().expiry_warning = period;
    }

    pub(crate) fn roster(&self) -> ServiceRoster {
        self.0.lock().roster.clone()
    }

    /// Takes a report that has reached the leader of `term`.
    pub(crate) fn record(&self, report: ServiceReport, term: u64, now_ms: u64) {
        let mut state = self.0.lock();
        let Some(index) = state.roster.place_for(&report) else { return };
        state.heard_ms.insert(report.id.clone(), now_ms);
        if state.roster.entries.get(index).is_some_and(|entry| entry.report == report) {
            return;
        }
        if index == state.roster.entries.len() {
            state.newcomers.push((report.id.clone(), now_ms));
        }
        let entry = RosterEntry { report, changed_ms: now_ms };
        let entries = state.roster.change(term);
        match entries.get_mut(index) {
            Some(old) => *old = entry,
            None => entries.push(entry),
        }
    }

    /// Takes the roster of a peer, if it is newer.
    pub(crate) fn adopt(&self, roster: &ServiceRoster) {
        let mut state = self.0.lock();
        if roster.version > state.roster.version {
            state.roster = roster.clone();
        }
    }

    pub(crate) fn follow(&self, has_leader_roster: bool) {
        let mut state = self.0.lock();
        state.term = None;
        state.is_current = has_leader_roster;
    }

    /// Marks the silent services, and removes those that nobody misses any more.
    pub(crate) fn lead(&self, term: u64, now_ms: u64, has_group: impl Fn(&str) -> bool) {
        let state = &mut *self.0.lock();
        if state.term != Some(term) || now_ms.abs_diff(state.checked_ms) > CHECK_PAUSE_MS_MAX {
            state.listens_since_ms = now_ms;
        }
        state.term = Some(term);
        state.checked_ms = now_ms;
        state.is_current = true;
        let is_silent = |_: &_, heard_ms: &mut u64| now_ms.abs_diff(*heard_ms) >= SILENCE_MS;
        let silent: BTreeMap<_, _> = state.heard_ms.extract_if(.., is_silent).collect();
        state.newcomers.retain(|(_, since_ms)| now_ms.abs_diff(*since_ms) < 2 * SILENCE_MS);
        let has_listened = now_ms >= state.listens_since_ms + SILENCE_MS;
        for index in (0..state.roster.entries.len()).rev() {
            let RosterEntry { report, changed_ms } = &state.roster.entries[index];
            if !report.state.is_up() {
                let age_ms = now_ms.saturating_sub(*changed_ms);
                let is_old =
                    age_ms >= ENDED_MS || age_ms >= RELIEVED_MS && state.roster.is_relieved(report);
                if is_old || !report.id.group.is_empty() && !has_group(&report.id.group) {
                    state.roster.change(term).remove(index);
                }
            } else if has_listened && !state.heard_ms.contains_key(&report.id) {
                // A successor can start before the silence of a killed service is noticed.
                let succeeds = |(id, since_ms): &(ServiceId, u64)| {
                    id.has_job_of(&report.id)
                        && state.heard_ms.contains_key(id)
                        && silent.get(&report.id).is_some_and(|heard_ms| since_ms > heard_ms)
                };
                if let Some(successor) = state.newcomers.iter().position(succeeds) {
                    state.newcomers.remove(successor);
                    state.roster.change(term).remove(index);
                    continue;
                }
                let entry = &mut state.roster.change(term)[index];
                entry.report.state = ServiceState::Silent;
                entry.changed_ms = now_ms;
            }
        }
    }

    /// Removes the ended services of a kind, and returns their number. `None` on a follower.
    pub(crate) fn forget(&self, kind: ServiceKind) -> Option<usize> {
        let mut state = self.0.lock();
        let term = state.term?;
        let is_meant = |it: &mut RosterEntry| it.report.id.kind == kind && !it.report.state.is_up();
        Some(state.roster.change(term).extract_if(.., is_meant).count())
    }
}

impl ServiceRoster {
    /// Whether somebody has stopped this service, and another one does its job.
    fn is_relieved(&self, report: &ServiceReport) -> bool {
        let relieves = |it: &ServiceReport| it.state.is_up() && it.id.has_job_of(&report.id);
        report.state == ServiceState::Stopped && self.reports().any(relieves)
    }

    /// The index of the entry for a report, which can be the one after the last.
    fn place_for(&self, new: &ServiceReport) -> Option<usize> {
        if let Some(index) = self.reports().position(|old| old.id == new.id) {
            return Some(index);
        }
        // A command that somebody has mistyped was never a service.
        if !new.state.is_up() {
            return None;
        }
        // The successor of a lost host or pod has another name.
        let all = self.reports().enumerate();
        let ended = all.filter(|(_, old)| !old.state.is_up() && old.id.has_job_of(&new.id));
        if let Some((index, _)) = ended.min_by_key(|(_, old)| old.state == ServiceState::Stopped) {
            return Some(index);
        }
        let count = self.reports().filter(|old| old.id.kind == new.id.kind).count();
        (count < KIND_LEN_MAX).then_some(self.entries.len())
    }

    fn reports(&self) -> impl Iterator<Item = &ServiceReport> {
        self.entries.iter().map(|entry| &entry.report)
    }

    fn change(&mut self, term: u64) -> &mut Vec<RosterEntry> {
        self.version = (term, self.version.1 + 1);
        Arc::make_mut(&mut self.entries)
    }
}

fn write_entries<S: Serializer>(entries: &[RosterEntry], to: S) -> Result<S::Ok, S::Error> {
    entries.serialize(to)
}

fn read_entries<'a, D: Deserializer<'a>>(from: D) -> Result<Arc<Vec<RosterEntry>>, D::Error> {
    Vec::deserialize(from).map(Arc::new)
}
