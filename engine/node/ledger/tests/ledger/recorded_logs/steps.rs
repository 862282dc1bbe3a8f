//! The steps of a recorded log, and what a ledger makes of each.
//!
//! A step is stored as its kind (1 byte), the checksum of its effects (4), the length of its body
//! (4) and the body. All numbers are little-endian.

use siphasher::sip::SipHasher13;
use sluice_ledger::command::ArchivedHandedRefusals;
use sluice_ledger::effect::{EffectSink, LedgerEvent};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{Ledger, LineVisit};
use sluice_protocol::event::EventRecord;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ClusterId, ProductId, ReservationId, UserId};
use zerocopy::IntoBytes;

/// Begins a log. Its body has the settings.
pub(super) const START: u8 = 0;
/// The distance from the last index, the term, and the data of the entry.
const ENTRY: u8 = 1;
/// The next three have the arguments of their methods.
const RESTORE: u8 = 2;
const LOSSLESS_MOVE: u8 = 3;
const WIDER_GAP: u8 = 4;
const DIGEST: u8 = 5;
/// Goes on with a ledger that is loaded from an image.
const RELOAD: u8 = 6;
/// Follows a restore whose backup had a log.
const NOTED_LOG: u8 = 7;

pub(super) struct RecordedStep<'a> {
    pub(super) kind: u8,
    pub(super) checksum: u32,
    pub(super) body: &'a [u8],
}

/// All effects of a step in their order, as bytes. Answers and events are also kept for a reader.
#[derive(Default)]
pub(super) struct StepEffects {
    pub(super) bytes: Vec<u8>,
    pub(super) answers: Vec<Answer>,
    pub(super) events: Vec<LedgerEvent>,
}

pub(super) fn parse_steps(mut bytes: &[u8]) -> Vec<RecordedStep<'_>> {
    let mut steps = Vec::new();
    while let Some(&kind) = bytes.first() {
        let word = |at: usize| u32::from_le_bytes(*bytes[at..].first_chunk().unwrap());
        let (body, rest) = bytes[9..].split_at(word(5) as usize);
        steps.push(RecordedStep { kind, checksum: word(1), body });
        bytes = rest;
    }
    steps
}

impl RecordedStep<'_> {
    fn number(&self, nth: usize) -> u64 {
        u64::from_le_bytes(self.body.as_chunks().0[nth])
    }

    /// The data of an entry. Empty for any other step.
    pub(super) fn data(&self) -> &[u8] {
        if self.kind == ENTRY { &self.body[16..] } else { &[] }
    }

    /// The empty ledger of a step of the kind [`START`].
    pub(super) fn new_ledger(&self) -> Ledger {
        let records_max = self.number(0).try_into().unwrap();
        Ledger::new(LedgerSettings { records_max, retention_ms: self.number(1) }, HashKey::new(1))
    }

    pub(super) fn apply(&self, ledger: &mut Ledger) -> StepEffects {
        let mut effects = StepEffects::default();
        let cluster = || ClusterId(self.number(2).into());
        match self.kind {
            ENTRY => {
                let index = ledger.index() + self.number(0);
                let result =
                    ledger.apply(index, self.number(1), self.data(), &mut effects).unwrap();
                effects.add("result", &[result.voided.into(), result.commands.into()]);
            }
            RESTORE => _ = ledger.mark_restored(cluster(), self.number(0), self.number(1)),
            LOSSLESS_MOVE => ledger.mark_lossless(cluster(), self.number(0), self.number(1)),
            WIDER_GAP => ledger.widen_gap(self.number(0), self.number(1)),
            NOTED_LOG => ledger.note_log(),
            DIGEST => effects.add("digest", &[ledger.digest()]),
            RELOAD => {
                let sections: Vec<_> = ledger.freeze().sections().collect();
                let key = HashKey::new(ledger.index().into());
                *ledger =
                    Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, key).unwrap();
                effects.bytes = sections.concat();
            }
            kind => panic!("a step has the unknown kind {kind}"),
        }
        effects
    }
}

impl StepEffects {
    /// Not a CRC: events and images contain their own, which can cancel a difference out.
    pub(super) fn checksum(&self) -> u32 {
        SipHasher13::new().hash(&self.bytes) as u32
    }

    fn add(&mut self, name: &str, numbers: &[u64]) {
        self.bytes.extend_from_slice(name.as_bytes());
        numbers.iter().for_each(|number| self.bytes.extend_from_slice(&number.to_le_bytes()));
    }
}

impl EffectSink for StepEffects {
    fn on_answer(&mut self, answer: Answer) {
        self.bytes.extend_from_slice(answer.as_bytes());
        self.answers.push(answer);
    }

    fn on_answer_text(&mut self, order: &[u8]) {
        self.add("order", &[order.len() as u64]);
        self.bytes.extend_from_slice(order);
    }

    fn on_answer_round(&mut self, round: &[u8]) {
        self.add("round", &[round.len() as u64]);
        self.bytes.extend_from_slice(round);
    }

    fn on_event(&mut self, event: LedgerEvent) {
        self.bytes.extend_from_slice(EventRecord::from(event).as_bytes());
        self.events.push(event);
    }

    fn on_event_texts(&mut self, texts: TextFields<'_>) {
        texts.encode(&mut self.bytes);
    }

    fn on_available_change(&mut self, product: ProductId, units: i64) {
        self.add("available", &[product.0, units.cast_unsigned()]);
    }

    fn on_buyer(&mut self, product: ProductId, user: UserId, has_units: bool) {
        self.add("buyer", &[product.0, user.0, has_units.into()]);
    }

    fn on_known_id(&mut self, id: ReservationId, is_known: bool) {
        self.add("id", &[id.0 as u64, (id.0 >> 64) as u64, is_known.into()]);
    }

    fn on_id_horizon(&mut self, time_ms: u64) {
        self.add("horizon", &[time_ms]);
    }

    fn on_ban_change(&mut self, user: UserId) {
        self.add("ban", &[user.0]);
    }

    fn on_visit(&mut self, user: UserId, visit: LineVisit) {
        let LineVisit { sale, line_id, step, number, tier, time_ms } = visit;
        self.add("visit", &[user.0, sale, line_id, step as u64, number, tier.into(), time_ms]);
    }

    fn on_refused_payment(&mut self, user: UserId, product: ProductId, answer: &Answer) {
        self.add("payment", &[user.0, product.0]);
        self.bytes.extend_from_slice(answer.as_bytes());
    }

    fn on_hand_over(&mut self, refusals: &ArchivedHandedRefusals) {
        self.add("handed", &[refusals.keep_until_ms.into(), refusals.entries.len() as u64]);
    }
}
