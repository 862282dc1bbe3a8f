//! The checker `pools` finds a leader that acknowledges more than its workers have.

use sluice_checker::checkers::pools::PoolChecker;
use sluice_core::ledger::command::{CommandBatch, PoolAckCommand, PutProductCommand};
use sluice_core::ledger::settings::LedgerSettings;
use sluice_model::history::RecordedRequest;
use sluice_model::model::Timeline;
use sluice_protocol::event::EventKind;
use sluice_protocol::group::{GroupName, GroupSettings, PutGroupItem};
use sluice_protocol::pool::PoolAckItem;

use crate::scripted::ScriptedLog;

/// A pool selects the events 2 and 4, and a worker acknowledges the second of them. Returns whether
/// the checker accepts that the leader passes the sequences after `after`.
fn accepts_range_after(after: u64) -> bool {
    let name = GroupName::new("mails").unwrap();
    let settings = GroupSettings { kinds: EventKind::Restocked.bit(), ..GroupSettings::default() };
    let put = |product| PutProductCommand {
        product,
        stock: Some(5),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 100,
        flags: 0,
    };
    let ack = PoolAckCommand { group_id: 1, epoch: 0, sequence: 4, after, last: 4 };
    let batches = [
        CommandBatch::CreatePool(vec![(&PutGroupItem::new(name, 0, &settings)).into()]),
        CommandBatch::PutProduct(vec![put(1), put(2)]),
        CommandBatch::AckEvents(vec![ack]),
    ];

    let mut checker = PoolChecker::default();
    checker.on_request(&RecordedRequest::AckEvent(PoolAckItem { name, sequence: 4.into() }));
    let (mut log, mut timeline) = (ScriptedLog::new(), Timeline::new(LedgerSettings::default()));
    batches.into_iter().all(|batch| {
        let entry = log.entry(vec![batch]);
        log.apply(&entry);
        timeline.replay(&entry).unwrap();
        checker.check_entry(&timeline).is_ok()
    })
}

#[test]
fn a_range_may_cover_unselected_events_but_no_unacknowledged_one() {
    assert!(accepts_range_after(2));
    assert!(!accepts_range_after(1));
}
