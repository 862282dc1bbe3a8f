//! The node of a shop, with its snapshots, its kills, and its restore.

use std::time::Duration;

use sluice_client::{Client, ClusterId, Event, Start, Status, Texts};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_protocol::restore::ResumeItem;
use sluice_rehearsal::MemoryNode;
use sluice_sink::reconcile::catch_up::{finish, take_over};
use sluice_sink::reconcile::record::Record;

/// The kind of the sections with the filter of forgotten sales, which grows to a fixed maximum.
const FILTER_SECTION: u8 = 13;

/// Each measure of a ledger's size, with its name.
pub type LedgerSizes = [(&'static str, u64); 4];

pub struct YearServer {
    pub node: MemoryNode,
    pub client: Client,
    cluster: ClusterId,
    snapshot: Vec<Vec<u8>>,
    backup: Option<FollowedBackup>,
}

/// A backup, and the later events that an order system has.
struct FollowedBackup {
    sections: Vec<Vec<u8>>,
    events: Vec<(Event, Texts)>,
    sequence: u64,
}

impl YearServer {
    pub fn start(time_ms: u64) -> Self {
        Self::of(MemoryNode::start(time_ms), ClusterId(1))
    }

    pub fn take_snapshot(&mut self) {
        self.snapshot = self.node.take_image().sections().collect();
    }

    pub fn measure(&mut self) -> LedgerSizes {
        self.take_snapshot();
        let sections = self.snapshot.iter().filter(|section| section[1] != FILTER_SECTION);
        let image: u64 = sections.map(|section| section.len() as u64).sum();
        let totals = self.node.read(Ledger::totals);
        let records = totals.records + totals.refusals + totals.folded_portions;
        [
            ("bytes of the image", image),
            ("bytes of the tables", totals.memory.total()),
            ("records", records),
            ("drops", totals.sales),
        ]
    }

    /// A new node loads the last snapshot, and replays the log.
    pub async fn kill(&mut self) {
        self.follow_events().await;
        let ledger = load(&self.snapshot);
        let node = MemoryNode::recover(self.cluster, ledger, self.node.log(), self.node.now_ms());
        *self = Self { backup: self.backup.take(), ..Self::of(node, self.cluster) };
    }

    pub async fn back_up(&mut self) {
        self.client.record_catalogue().await.unwrap();
        self.take_snapshot();
        let sequence = self.node.read(Ledger::sequence);
        let sections = self.snapshot.clone();
        self.backup = Some(FollowedBackup { sections, events: Vec::new(), sequence });
    }

    /// Like `sluice restore`, `sluice reconcile --catch-up` with saved events, and `sluice resume`.
    pub async fn restore(&mut self) {
        self.follow_events().await;
        let backup = self.backup.take().unwrap();
        let now_ms = self.node.now_ms();
        let mut ledger = load(&backup.sections);
        ledger.mark_restored(self.cluster, backup.sequence + 1_000_000, now_ms);
        let cluster = ClusterId(self.cluster.0 + 1);
        *self = Self::of(MemoryNode::recover(cluster, ledger, Vec::new(), now_ms), cluster);

        let status = self.client.restore_status().await.unwrap().unwrap();
        let record = Record::from_events(&status, backup.events);
        let report = take_over(&self.client, record, |_, _| {}).await.unwrap();
        assert!(report.taken_over > 0 && report.catalogue_changes > 0, "{report:?}");
        assert!(report.left_out.is_empty() && report.added.is_empty(), "{report:?}");
        assert!(finish(&self.client, &report).await.unwrap().has_catalogue(), "{report:?}");
        let resumed = self.client.resume_sales(ResumeItem::new(0, false, true)).await.unwrap();
        assert_eq!(resumed.status(), Some(Status::Done));
    }

    fn of(node: MemoryNode, cluster: ClusterId) -> Self {
        let snapshot = node.take_image().sections().collect();
        Self { client: node.client().unwrap(), node, cluster, snapshot, backup: None }
    }

    async fn follow_events(&mut self) {
        let Some(backup) = &mut self.backup else { return };
        let mut tail = self.client.tail(Start::After(backup.sequence)).await.unwrap();
        backup.sequence = self.node.read(Ledger::sequence);
        while tail.last_sequence() < backup.sequence {
            let batch = tail.next(Duration::ZERO).await.unwrap();
            assert!(!batch.events.is_empty(), "{batch:?}");
            backup.events.extend(batch.with_texts().map(|(event, texts)| (*event, texts.clone())));
        }
    }
}

fn load(sections: &[Vec<u8>]) -> Ledger {
    Ledger::from_sections(sections.iter().map(Vec::as_slice), 0, HashKey::new(2)).unwrap()
}
