//! Generated shops lose all disks, and are restored from a backup and its log. Their ledgers and
//! their events must come back byte for byte.
//!
//! The shops are the recorded logs of the ledger's tests, in all released formats. This test writes
//! the files itself, as docs/internals/storage.md specifies them.

use std::collections::HashSet;
use std::fs::{self, File};
use std::mem::{Discriminant, discriminant};
use std::path::Path;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::{CommandBatch, EntryPayload, without_secrets};
use sluice_core::ledger::effect::{EffectSink, LedgerEvent};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{EntryKind, LogEntry};
use sluice_core::stream::EventBlock;
use sluice_protocol::event::EventRecord;
use sluice_protocol::{Answer, ClusterId, ProductId};
use sluice_storage::rescue::backup_file::{
    BackupHeader, BackupMembers, BackupRecord, BackupWriter,
};
use sluice_storage::rescue::log_file::{LogHeader, LogPosition, LogRecord};
use sluice_storage::rescue::survivor::{Survivor, apply_committed, apply_disclosed};
use sluice_testkit::command::{sluice_command, succeed};
use zerocopy::IntoBytes;

const RECORDED: [&[u8]; 3] = [
    include_bytes!("../../../node/ledger/tests/ledger/recorded_logs/formats_1_to_4.zlib"),
    include_bytes!("../../../node/ledger/tests/ledger/recorded_logs/format_5.zlib"),
    include_bytes!("../../../node/ledger/tests/ledger/recorded_logs/format_5_long.zlib"),
];

/// The kinds of steps in a recorded log.
const START: u8 = 0;
const ENTRY: u8 = 1;
const RESTORE: u8 = 2;
const LOSSLESS_MOVE: u8 = 3;
const WIDER_GAP: u8 = 4;

const KEY: &str = "0123456789abcdef0123456789abcdef";
const CLUSTER: ClusterId = ClusterId(0xabcd_ef01 << 96);
const NAME: &str = "sluice-20270115T190457.481Z-abcdef01";

#[derive(Clone, Copy)]
struct Step<'a> {
    kind: u8,
    body: &'a [u8],
}

impl Step<'_> {
    fn number(&self, nth: usize) -> u64 {
        u64::from_le_bytes(self.body.as_chunks().0[nth])
    }

    fn entry(&self, ledger: &Ledger) -> LogEntry {
        let data = self.body[16..].to_vec().into();
        LogEntry { index: ledger.index() + 1, term: self.number(1), kind: EntryKind::Normal, data }
    }

    fn apply(&self, ledger: &mut Ledger) {
        let cluster = || ClusterId(self.number(2).into());
        match self.kind {
            ENTRY => _ = apply_committed(ledger, &self.entry(ledger)).unwrap(),
            RESTORE => _ = ledger.mark_restored(cluster(), self.number(0), self.number(1)),
            LOSSLESS_MOVE => ledger.mark_lossless(cluster(), self.number(0), self.number(1)),
            _ => ledger.widen_gap(self.number(0), self.number(1)),
        }
    }
}

/// Leaves out the steps that change nothing.
fn parse_steps(mut bytes: &[u8]) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    while let Some(&kind) = bytes.first() {
        let (body, rest) =
            bytes[9..].split_at(u32::from_le_bytes(*bytes[5..].first_chunk().unwrap()) as usize);
        steps.extend((kind <= WIDER_GAP).then_some(Step { kind, body }));
        bytes = rest;
    }
    steps
}

fn seal(mut bytes: Vec<u8>, context: &[u8]) -> Vec<u8> {
    let salt = fastrand::u128(..).to_le_bytes().repeat(2);
    let secret = Salt::new(HKDF_SHA256, &salt).extract(KEY.as_bytes());
    let key =
        LessSafeKey::new(secret.expand(&[b"sluice backup 1"], &CHACHA20_POLY1305).unwrap().into());
    key.seal_in_place_append_tag(
        Nonce::assume_unique_for_key([0; 12]),
        Aad::from(context),
        &mut bytes,
    )
    .unwrap();
    [salt, bytes].concat()
}

fn write_backup(ledger: &mut Ledger, folder: &Path) {
    let mut image = ledger.freeze();
    let secrets = image.take_secrets();
    let header = BackupHeader {
        cluster: CLUSTER,
        node: 1,
        taken_ms: ledger.now_ms(),
        sequence: ledger.sequence(),
        index: ledger.index(),
        events_after: ledger.sequence(),
        secrets: secrets.len() as u64 / 32,
        sealed_secrets: seal(secrets, &[]),
        members: Some(BackupMembers { host: "db1".into(), boot: String::new(), nodes: Vec::new() }),
    };
    let file = File::create(folder.join(format!("{NAME}.backup"))).unwrap();
    let mut writer = BackupWriter::start(file, &header).unwrap();
    image.sections().for_each(|section| writer.write(&BackupRecord::Section(section)).unwrap());
    writer.finish().unwrap();
}

/// Applies the entries, and returns their events.
fn write_log(ledger: &mut Ledger, steps: &[Step<'_>], folder: &Path) -> Vec<Vec<u8>> {
    let (mut bytes, mut events) = (Vec::new(), Vec::new());
    LogHeader { cluster: CLUSTER, after: ledger.index() }.encode(&mut bytes);
    for step in steps {
        let entry = step.entry(ledger);
        events.extend(apply_committed(ledger, &entry).unwrap().iter().flat_map(encode_events));
        let position = LogPosition {
            index: entry.index,
            sequence: ledger.sequence(),
            time_ms: ledger.now_ms(),
        };
        let plain = [&entry.term.to_le_bytes()[..], &[0], &entry.data].concat();
        LogRecord::Entry(position, seal(plain, &position.sealed_context(CLUSTER)))
            .encode(&mut bytes);
    }
    fs::write(folder.join(format!("{NAME}.log")), bytes).unwrap();
    events
}

fn encode_events(block: &EventBlock) -> Vec<Vec<u8>> {
    let encode = |event: &EventRecord| {
        let mut bytes = event.as_bytes().to_vec();
        block.texts_of(event).encode(&mut bytes);
        bytes
    };
    block.events().iter().map(encode).collect()
}

fn restore(folder: &Path) -> Survivor {
    fs::write(folder.join("key"), KEY).unwrap();
    let mut command = sluice_command();
    command
        .current_dir(folder)
        .args("restore . --data new --backup-key-file key --trust-clock".split(' '));
    succeed(&mut command);
    Survivor::from_snapshot(&folder.join("new"), HashKey::new(3)).unwrap()
}

/// Makes the changes of a restore in the lost ledger too.
fn assert_same_state(mut lost: Ledger, restored: &mut Ledger, shop: usize) {
    let status = restored.restore_status().unwrap();
    let was_paused = lost.is_paused();
    lost.mark_restored(CLUSTER, status.gap_end(), status.counts_from_ms());
    if !was_paused {
        lost.note_log();
    }
    lost.set_old_nodes(restored.old_nodes().to_vec());
    let images = [lost.freeze().upgraded(), restored.freeze()];
    let [lost, restored] = images.map(|image| image.sections().collect::<Vec<_>>());
    let differing = lost.iter().zip(&restored).position(|(own, other)| own != other);
    assert_eq!((differing, lost.len()), (None, restored.len()), "shop {shop}");
}

/// Collects what a log without a key needs.
#[derive(Default)]
struct DisclosingSink {
    disclosed: Vec<u8>,
    events: Vec<LedgerEvent>,
}

impl EffectSink for DisclosingSink {
    fn on_answer(&mut self, _: Answer) {}

    fn on_available_change(&mut self, _: ProductId, _: i64) {}

    fn on_event(&mut self, event: LedgerEvent) {
        self.events.push(event);
    }

    fn on_disclosure(&mut self, value: &mut [u8]) {
        self.disclosed.extend_from_slice(value);
    }
}

fn assert_same_events_without_secrets(lost: &mut Ledger, steps: &[Step<'_>], shop: usize) {
    let mut copy = |has_secrets: bool| {
        let mut image = lost.freeze();
        if !has_secrets {
            image.take_secrets();
        }
        let sections: Vec<_> = image.sections().collect();
        Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, HashKey::new(2)).unwrap()
    };
    let (mut real, mut replayed) = (copy(true), copy(false));
    for step in steps {
        let (entry, mut sink) = (step.entry(&real), DisclosingSink::default());
        real.apply(entry.index, entry.term, &entry.data, &mut sink).unwrap();
        let data = without_secrets(&entry.data).map_or(Vec::new(), |data| data.into_owned());
        let entry = LogEntry { data: data.into(), ..entry };
        let block = apply_disclosed(&mut replayed, &entry, sink.disclosed).unwrap();
        let events = block.iter().flat_map(|block| block.events()).map(EventRecord::event);
        let expected = sink.events.into_iter().map(|it| EventRecord::from(it).event());
        assert!(events.eq(expected), "shop {shop}, entry {}", entry.index);
    }
}

fn kinds_in(step: &Step<'_>) -> Vec<Discriminant<CommandBatch>> {
    let Ok(entry) = EntryPayload::decode(&step.body[16..]) else { return Vec::new() };
    let entry = rkyv::deserialize::<EntryPayload, rkyv::rancor::Failure>(entry).unwrap();
    entry.batches.iter().map(discriminant).collect()
}

#[test]
fn generated_shops_come_back_byte_for_byte() {
    let files =
        RECORDED.map(|packed| miniz_oxide::inflate::decompress_to_vec_zlib(packed).unwrap());
    let steps: Vec<_> = files.iter().flat_map(|bytes| parse_steps(bytes)).collect();
    let mut random = fastrand::Rng::with_seed(1);
    let (mut kinds, mut upgrades) = (HashSet::new(), 0);
    for (shop, log) in steps.chunk_by(|_, next| next.kind != START).enumerate() {
        // The backup is early in the longest life of one cluster.
        let lives = log.split(|step| step.kind != ENTRY);
        let life = lives.max_by_key(|life| life.len()).unwrap();
        let begin = log.element_offset(&life[0]).unwrap();
        let backup = begin + random.usize(1..=life.len().div_ceil(4));
        let stored = &log[backup..begin + life.len()];
        let known = (kinds.len(), upgrades);
        kinds.extend(stored.iter().flat_map(kinds_in));
        let formats: HashSet<_> = stored.iter().filter_map(|step| step.body.get(16)).collect();
        upgrades += usize::from(formats.len() > 1 && upgrades < 10);
        if known == (kinds.len(), upgrades) && shop % 6 != 0 {
            continue;
        }
        let settings =
            LedgerSettings { records_max: log[0].number(0) as u32, retention_ms: log[0].number(1) };
        let mut lost = Ledger::new(settings, HashKey::new(1));
        log[1..backup].iter().for_each(|step| step.apply(&mut lost));
        let folder = tempfile::tempdir().unwrap();
        write_backup(&mut lost, folder.path());
        assert_same_events_without_secrets(&mut lost, stored, shop);
        let events = write_log(&mut lost, stored, folder.path());

        // No restore can follow the end of time.
        if lost.now_ms() == u64::MAX {
            continue;
        }
        let mut restored = restore(folder.path());
        let blocks = std::iter::from_fn(|| restored.events.read().unwrap());
        assert!(blocks.flat_map(|block| encode_events(&block)).eq(events), "events of shop {shop}");
        assert_same_state(lost, &mut restored.ledger, shop);
    }
    assert_eq!(
        (kinds.len(), upgrades),
        (59, 10),
        "all kinds of commands, and logs with an upgrade"
    );
}
