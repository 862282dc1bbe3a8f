//! Checks the order of a line from public data, and computes the exact place of one user.
//!
//! 1. Get the public state of the line as [`LineEvidence`].
//! 2. Create a [`LineAudit`], and push each user of the early list in the order of the list. The
//!    list is in the `Joined` events of the line. It shows who has joined, so a buyer checks
//!    [without it](LineAudit::without_list).
//! 3. Call [`LineAudit::finish`] with the [`VerifierKnowledge`] that you have without the server.
//!
//! The audit needs no server. It keeps 8 bytes for each join. Deliberately not here: the signature
//! of a place, which only a server can check.

mod finding;

use sluice_protocol::UserId;
use sluice_protocol::line::order::{self, Bytes32, Draw};
use sluice_protocol::line::{Beacon, PlaceClaims};
use sluice_protocol::sale::SaleName;

use crate::beacon_schedule::BeaconSchedule;
use crate::view::Line;
pub use finding::{LineFinding, LineVerdict};

/// The parts of a line's public state that fix its order. [`LineView`](crate::LineView) describes
/// the fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LineEvidence {
    /// The id of the line.
    pub line_id: u64,
    /// The ledger time of this state.
    pub time_ms: u64,
    /// The time of the draw.
    pub start_ms: u64,
    /// The announced end of the early list. 0 means the start.
    pub early_until_ms: u64,
    /// When the line has published its root. 0 before.
    pub listed_ms: u64,
    /// The length of the early list.
    pub early_joins: u64,
    /// The hash of the ordering key.
    pub commitment: Bytes32,
    /// The Merkle root of the early list.
    pub root: Option<Bytes32>,
    /// The announced beacon.
    pub beacon: Option<Beacon>,
    /// The value that the operator has passed in.
    pub beacon_value: Option<Bytes32>,
    /// The ordering key.
    pub ordering_key: Option<Bytes32>,
}

impl From<&Line> for LineEvidence {
    fn from(Line { state, at }: &Line) -> Self {
        Self {
            line_id: state.id,
            time_ms: at.time_ms,
            start_ms: state.start_ms,
            early_until_ms: state.settings.announcement.early_until_ms,
            listed_ms: state.listed_ms,
            early_joins: state.early_joins,
            commitment: state.commitment,
            root: state.root,
            beacon: state.settings.announcement.beacon,
            beacon_value: state.beacon_value,
            ordering_key: state.ordering_key,
        }
    }
}

/// Computes the Merkle root of an early list. Push the users in the order of the list.
#[derive(Clone, Debug, Default)]
pub struct EarlyListHasher {
    peaks: Vec<[u8; 32]>,
    joins: u64,
}

impl EarlyListHasher {
    /// Adds the next join.
    pub fn push(&mut self, user: UserId) {
        order::push_leaf(&mut self.peaks, self.joins, user);
        self.joins += 1;
    }

    /// Whether the line has published exactly this list.
    pub fn matches(&self, evidence: &LineEvidence) -> bool {
        (self.joins, Some(order::root_of(&self.peaks))) == (evidence.early_joins, evidence.root)
    }
}

/// Whose place an audit computes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditSubject {
    /// The owner of this place. The audit also checks that the list contains the join.
    Place(PlaceClaims),
    /// A user of the early list.
    User(UserId),
}

/// What the verifier knows without the operator's files.
#[derive(Clone, Debug, Default)]
pub struct VerifierKnowledge {
    /// The value of the announced round. Take it from its source, and never from the line.
    pub value: Option<Bytes32>,
    /// States that you have read from the line. A proof needs two. One is from after the end of the
    /// early list and before the value existed. The other is from after the draw.
    pub saved: Vec<LineEvidence>,
    /// You have checked that the source is independent of the operator, and did not reveal the
    /// round before the announced time. A source with a [`BeaconSchedule`] does not need this.
    pub trusts_source: bool,
}

/// The result of an audit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineAuditReport {
    /// All reasons why the order is not proven, contradictions first.
    pub findings: Vec<LineFinding>,
    /// The exact place. The first is 1. Each early user counts once, and late places follow. `None`
    /// before the draw, without the list, after a contradiction, or if the subject is not in this
    /// line.
    pub rank: Option<u64>,
    /// The place that the position makes likely, if the audit has no list.
    pub likely_rank: Option<u64>,
    /// The position from which `rank` follows.
    pub position: Option<u64>,
    /// The number of different users in the list.
    pub early_users: u64,
}

impl LineAuditReport {
    /// The verdict that follows from the findings.
    pub fn verdict(&self) -> LineVerdict {
        self.findings.first().map_or(LineVerdict::Proven, |finding| finding.verdict())
    }
}

/// One check of a line. The documentation of the module lists the steps.
#[derive(Debug)]
pub struct LineAudit {
    sale: SaleName,
    evidence: LineEvidence,
    subject: AuditSubject,
    /// The draw, and the position of the subject in it.
    draw: Option<(Draw, u64)>,
    /// `None` if the audit has no list.
    list: Option<EarlyListHasher>,
    /// Whether the list has the join of the subject.
    is_listed: bool,
    /// The users of the joins before the subject, and those of all other joins.
    ahead: Vec<u64>,
    others: Vec<u64>,
}

impl LineAudit {
    /// Starts an audit of the line of this sale.
    pub fn new(sale: SaleName, evidence: LineEvidence, subject: AuditSubject) -> Self {
        let draw = evidence.ordering_key.zip(evidence.root).map(|(key, root)| {
            let draw = Draw::new(&key, &root, evidence.beacon_value.as_ref());
            let position = match subject {
                AuditSubject::Place(place) => place.position(&draw),
                AuditSubject::User(user) => draw.position(user),
            };
            (draw, position)
        });
        Self {
            sale,
            evidence,
            subject,
            draw,
            list: Some(EarlyListHasher::default()),
            is_listed: false,
            ahead: Vec::new(),
            others: Vec::new(),
        }
    }

    /// Checks all but the list. A position depends only on the user and on the draw, so this still
    /// proves that it was random. It cannot say who has joined, or count those ahead.
    #[must_use]
    pub fn without_list(self) -> Self {
        Self { list: None, ..self }
    }

    /// Adds the next join of the early list.
    pub fn push(&mut self, user: UserId) {
        let list = self.list.get_or_insert_default();
        list.push(user);
        let (subject, is_own_number) = match self.subject {
            AuditSubject::Place(place) => (place.user, place.number == list.joins),
            AuditSubject::User(user) => (user, true),
        };
        self.is_listed |= user == subject && is_own_number;
        let is_ahead = self
            .draw
            .as_ref()
            .is_some_and(|(draw, position)| (draw.position(user), user.0) < (*position, subject.0));
        if is_ahead { &mut self.ahead } else { &mut self.others }.push(user.0);
    }

    /// Ends the audit.
    pub fn finish(self, known: &VerifierKnowledge) -> LineAuditReport {
        let evidence = &self.evidence;
        let subject_finding = self.check_subject();
        let mut findings = self.check_hashes();
        findings.extend(subject_finding);
        findings.extend(check_beacon(evidence, known));
        for finding in known.saved.iter().filter_map(|saved| check_saved(evidence, saved)) {
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
        findings.sort_by_key(|finding| finding.verdict() != LineVerdict::Contradicted);

        let is_consistent =
            findings.iter().all(|finding| finding.verdict() != LineVerdict::Contradicted);
        let position = self.draw.as_ref().map(|(_, position)| *position);
        let position = position.filter(|_| is_consistent && subject_finding.is_none());
        let ahead = count_different(self.ahead);
        let others = count_different(self.others);
        let rank = match self.subject {
            AuditSubject::Place(place) if place.is_late => ahead.saturating_add(place.number),
            _ => ahead + 1,
        };
        LineAuditReport {
            findings,
            rank: position.and(self.list.as_ref()).map(|_| rank),
            likely_rank: position
                .filter(|_| self.list.is_none())
                .map(|it| order::places_between(0, it, evidence.early_joins) + 1),
            position,
            early_users: ahead + others,
        }
    }

    fn check_hashes(&self) -> Vec<LineFinding> {
        let LineEvidence { commitment, root, ordering_key, .. } = self.evidence;
        let is_wrong_key = ordering_key.is_some_and(|key| order::commitment(&key.0) != commitment);
        let is_other_list = self.list.as_ref().is_some_and(|list| !list.matches(&self.evidence));
        select([
            (is_wrong_key, LineFinding::WrongKey),
            (root.is_some() && is_other_list, LineFinding::WrongList),
            (self.draw.is_none(), LineFinding::NotDrawn),
        ])
    }

    fn check_subject(&self) -> Option<LineFinding> {
        let LineEvidence { line_id, listed_ms, root, .. } = self.evidence;
        match self.subject {
            AuditSubject::Place(place) if (place.sale, place.line_id) != (self.sale, line_id) => {
                Some(LineFinding::OtherLine)
            }
            _ if root.is_none() => None,
            AuditSubject::Place(place) if place.is_late => {
                (place.joined_ms < listed_ms).then_some(LineFinding::JoinNotListed)
            }
            _ if self.is_listed || self.list.is_none() => None,
            AuditSubject::Place(_) => Some(LineFinding::JoinNotListed),
            AuditSubject::User(_) => Some(LineFinding::UserNotListed),
        }
    }
}

fn check_beacon(evidence: &LineEvidence, known: &VerifierKnowledge) -> Vec<LineFinding> {
    let Some(beacon) = evidence.beacon else { return vec![LineFinding::NoBeacon] };
    let VerifierKnowledge { value, ref saved, trusts_source } = *known;
    let schedule = BeaconSchedule::of(beacon.source);
    // An operator can replace the value until the draw.
    let is_drawn = evidence.ordering_key.is_some();
    let used = evidence.beacon_value.filter(|_| is_drawn);
    let is_root_in_time = (1..beacon.time_ms).contains(&evidence.listed_ms);
    let is_draw_witnessed = saved.iter().any(|saved| saved.ordering_key.is_some());
    let is_root_witnessed = saved.iter().any(|saved| {
        saved.root.is_some() && saved.beacon_value.is_none() && saved.time_ms < beacon.time_ms
    });
    select([
        (schedule.is_some_and(|times| !times.agrees_with(&beacon)), LineFinding::WrongRoundTime),
        (used.zip(value).is_some_and(|(used, value)| used != value), LineFinding::WrongValue),
        (is_drawn && used.is_none(), LineFinding::NoValueUsed),
        (evidence.root.is_some() && !is_root_in_time, LineFinding::RootTooLate),
        (used.is_some() && evidence.start_ms < beacon.time_ms, LineFinding::ValueTooEarly),
        (used.is_some() && value.is_none(), LineFinding::ValueNotCompared),
        (used.is_some() && !is_root_witnessed, LineFinding::RootNotWitnessed),
        (used.is_some() && !is_draw_witnessed, LineFinding::DrawNotWitnessed),
        (used.is_some() && schedule.is_none() && !trusts_source, LineFinding::UnknownSource),
    ])
}

fn check_saved(evidence: &LineEvidence, saved: &LineEvidence) -> Option<LineFinding> {
    let fixed_by_root =
        |state: &LineEvidence| (state.root, state.early_joins, state.listed_ms, state.beacon);
    let fixed_by_draw = |state: &LineEvidence| (state.ordering_key, state.beacon_value);
    let are_drawn = saved.ordering_key.is_some() && evidence.ordering_key.is_some();
    if (saved.line_id, saved.commitment) != (evidence.line_id, evidence.commitment)
        || saved.root.is_some() && fixed_by_root(saved) != fixed_by_root(evidence)
        || are_drawn && fixed_by_draw(saved) != fixed_by_draw(evidence)
    {
        return Some(LineFinding::SavedStateDiffers);
    }
    if saved.beacon != evidence.beacon {
        return Some(LineFinding::BeaconChanged);
    }
    let is_early = evidence.root.is_some() && evidence.listed_ms < saved.early_until_ms;
    is_early.then_some(LineFinding::ListClosedEarly)
}

/// The findings whose conditions are true.
fn select<const N: usize>(checks: [(bool, LineFinding); N]) -> Vec<LineFinding> {
    checks.into_iter().filter_map(|(applies, finding)| applies.then_some(finding)).collect()
}

fn count_different(mut users: Vec<u64>) -> u64 {
    users.sort_unstable();
    users.dedup();
    users.len() as u64
}
