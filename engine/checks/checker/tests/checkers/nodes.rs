//! Tests the checkers of node behaviour: disks, elections, applied entries, snapshots and gates.
//! Correct runs must pass, and each kind of violation must be found.

use sluice_checker::checkers::{CheckerSetup, Checkers, MemberAction, RecoveredDisk};
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::command::CommandBatch;
use sluice_core::ledger::effect::DiscardEffects;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{HardState, LogEntry, LogStep, Membership};
use sluice_model::history::RecordedRequest;
use sluice_protocol::request::PutProductItem;
use sluice_protocol::{Answer, ProductId};

use crate::scripted::run::{
    NODES, ScriptedRun, TERMS, assert_found, batches_of, entry_of, hold, retry,
};

fn put(product: u64, stock: u64) -> CommandBatch {
    let item = PutProductItem::new(ProductId(product), Some(stock), TERMS);
    CommandBatch::PutProduct(vec![(&item).into()])
}

/// A log step that stores these entries, and a vote for node `vote` in this term. 0 means no vote.
fn append(term: u64, vote: u64, entries: &[LogEntry]) -> LogStep {
    let hard_state = Some(HardState { term, vote, commit: 0 });
    LogStep { hard_state, entries: entries.to_vec(), compact_to: 0, reset: None }
}

#[test]
fn two_leaders_in_a_term_are_found() {
    let mut run = ScriptedRun::new();
    run.checkers.on_leader(1, 1).unwrap();
    run.checkers.on_log_synced(3, &append(2, 2, &[])).unwrap();
    run.checkers.on_leader(2, 2).unwrap();
    assert_found(run.checkers.on_leader(3, 2), "raft");
}

#[test]
fn a_leader_without_a_quorum_of_synced_votes_is_found() {
    let mut run = ScriptedRun::new();
    run.checkers.on_log_synced(2, &append(2, 2, &[])).unwrap();
    run.checkers.on_log_synced(3, &append(2, 0, &[])).unwrap();
    assert_found(run.checkers.on_leader(2, 2), "raft");
    // The vote remains valid if the disk of the voter is lost later.
    run.checkers.on_log_synced(3, &append(3, 2, &[])).unwrap();
    run.checkers.on_disk_recovered(
        3,
        &RecoveredDisk { hard_state: HardState::default(), snapshot: (0, 0), log: &[] },
    );
    run.checkers.on_leader(2, 3).unwrap();
}

#[test]
fn a_changed_vote_is_found() {
    let mut checkers = Checkers::new(CheckerSetup::new(&NODES));
    checkers.on_log_synced(2, &append(1, 0, &[])).unwrap();
    checkers.on_log_synced(2, &append(1, 1, &[])).unwrap();
    checkers.on_log_synced(2, &append(1, 1, &[])).unwrap();
    assert_found(checkers.on_log_synced(2, &append(1, 3, &[])), "raft");
    assert_found(checkers.on_log_synced(2, &append(1, 0, &[])), "raft");
    assert_found(checkers.on_log_synced(2, &append(0, 0, &[])), "raft");
    checkers.on_log_synced(2, &append(2, 3, &[])).unwrap();
}

#[test]
fn logs_that_do_not_match_are_found() {
    let mut checkers = Checkers::new(CheckerSetup::new(&NODES));
    let (one, other) = (entry_of(1, 1, vec![put(1, 1)]), entry_of(1, 1, vec![put(1, 2)]));
    checkers.on_log_synced(1, &append(1, 1, std::slice::from_ref(&one))).unwrap();
    assert_found(checkers.on_log_synced(2, &append(1, 1, &[other])), "raft");
    // In two logs, the same entry follows different predecessors.
    let third = entry_of(1, 2, vec![]);
    let next = entry_of(2, 3, vec![]);
    checkers.on_log_synced(1, &append(3, 1, std::slice::from_ref(&next))).unwrap();
    checkers.on_log_synced(3, &append(2, 3, &[third])).unwrap();
    assert_found(checkers.on_log_synced(3, &append(3, 1, &[next])), "raft");
    assert_found(checkers.on_log_synced(2, &append(3, 1, &[entry_of(9, 3, vec![])])), "raft");
}

#[test]
fn a_committed_entry_that_is_replaced_truncated_or_missing_is_found() {
    let commit_two_entries = |run: &mut ScriptedRun| {
        run.put(1, 1, TERMS);
        run.put(2, 1, TERMS);
    };
    let mut run = ScriptedRun::new();
    commit_two_entries(&mut run);
    assert_found(run.checkers.on_log_synced(2, &append(2, 2, &[entry_of(2, 2, vec![])])), "raft");
    let mut run = ScriptedRun::new();
    commit_two_entries(&mut run);
    let first = run.log.entries[0].clone();
    assert_found(run.checkers.on_log_synced(2, &append(2, 2, &[first])), "raft");

    // A committed entry must also not be replaced by an entry with an older term. Only a node that
    // did not have the committed entry yet may store an older one at its index.
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let second = run.log.entry(vec![]);
    let mut second = LogEntry { term: 3, ..second };
    second.data = bytes::Bytes::new();
    for node in &NODES[..2] {
        run.checkers.on_log_synced(*node, &append(3, 1, std::slice::from_ref(&second))).unwrap();
    }
    run.lead(&second).unwrap();
    let stale = [entry_of(2, 1, vec![]), entry_of(3, 1, vec![])];
    run.checkers.on_log_synced(3, &append(3, 1, &stale)).unwrap();
    run.checkers.on_log_synced(3, &append(3, 1, std::slice::from_ref(&second))).unwrap();
    assert_found(run.checkers.on_log_synced(3, &append(3, 1, &stale)), "raft");
    assert_found(run.checkers.on_log_synced(2, &append(3, 1, &stale)), "raft");

    // The leader of term 2 writes an entry at index 2. Then an entry of term 1 is applied at this
    // index.
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let old = run.log.entry(vec![]);
    run.checkers.on_log_synced(3, &append(2, 3, &[entry_of(2, 2, vec![])])).unwrap();
    run.durable(1, &old).unwrap();
    run.durable(2, &old).unwrap();
    assert_found(run.lead(&old).map(|_| ()), "raft");
}

/// Figure 8 of the Raft paper: the leader of term 4 commits an entry of term 2 that the leader of
/// term 3 did not have.
#[test]
fn a_later_leader_may_commit_an_earlier_entry() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let old = LogEntry { term: 2, ..run.log.entry(vec![]) };
    let old = LogEntry { data: bytes::Bytes::new(), ..old };
    let between = entry_of(2, 3, vec![]);
    run.checkers.on_log_synced(1, &append(2, 1, std::slice::from_ref(&old))).unwrap();
    run.checkers.on_log_synced(3, &append(3, 3, std::slice::from_ref(&between))).unwrap();
    run.checkers.on_log_synced(1, &append(4, 1, &[entry_of(3, 4, vec![])])).unwrap();
    run.checkers.on_log_synced(2, &append(4, 1, &[old.clone(), entry_of(3, 4, vec![])])).unwrap();
    run.log.apply(&old);
    run.checkers.on_entry_applied(1, &old, 4, &run.log.ledger).unwrap();
    // The leader of term 3 does not know the newer leader yet.
    run.checkers.on_log_synced(3, &append(3, 3, std::slice::from_ref(&between))).unwrap();
    // Each leader of a later term must have the committed entry.
    assert_found(run.checkers.on_log_synced(3, &append(5, 3, &[entry_of(2, 5, vec![])])), "raft");
    assert_found(run.checkers.on_log_synced(3, &append(5, 3, &[entry_of(2, 4, vec![])])), "raft");
}

#[test]
fn two_different_entries_at_one_index_are_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let mut entry = run.log.entry(vec![put(2, 1)]);
    for node in NODES {
        run.durable(node, &entry).unwrap();
    }
    run.lead(&entry).unwrap();
    entry.term = 2;
    assert_found(run.follow(2, &entry), "raft");
}

#[test]
fn an_entry_that_no_quorum_has_synced_is_found() {
    let mut run = ScriptedRun::new();
    let entry = run.log.entry(vec![put(1, 1)]);
    assert_found(run.lead(&entry).map(|_| ()), "quorum");

    let mut run = ScriptedRun::new();
    let entry = run.log.entry(vec![put(1, 1)]);
    run.durable(1, &entry).unwrap();
    assert_found(run.lead(&entry).map(|_| ()), "quorum");

    let mut run = ScriptedRun::new();
    let entry = run.log.entry(vec![put(1, 1)]);
    run.durable(1, &entry).unwrap();
    run.durable(3, &entry).unwrap();
    run.lead(&entry).unwrap();
}

#[test]
fn an_entry_that_a_quorum_has_synced_counts_after_the_loss_of_a_disk() {
    let mut run = ScriptedRun::new();
    let entry = run.log.entry(vec![put(1, 1)]);
    run.durable(1, &entry).unwrap();
    run.durable(2, &entry).unwrap();
    let hard_state = HardState::default();
    run.checkers.on_disk_recovered(2, &RecoveredDisk { hard_state, snapshot: (0, 0), log: &[] });
    run.lead(&entry).unwrap();
}

#[test]
fn a_quorum_is_counted_among_the_voters_at_its_index() {
    let joint =
        Membership { voters: vec![1, 4, 5], outgoing: vec![1, 2, 3], ..Membership::default() };
    let five = Membership { voters: vec![1, 2, 3, 4, 5], ..Membership::default() };
    let apply_if_synced_on = |members: &Membership, nodes: &[u64]| {
        let mut run = ScriptedRun::new();
        for _ in 0..4 {
            run.commit(vec![]);
        }
        for index in 2..=4 {
            run.checkers.on_membership(index, members);
        }
        let entry = run.log.entry(vec![]);
        // New nodes get the earlier entries with a snapshot.
        for node in [4, 5] {
            run.checkers
                .on_log_synced(node, &LogStep { reset: Some((4, 1)), ..LogStep::default() })
                .unwrap();
        }
        for node in nodes {
            run.durable(*node, &entry).unwrap();
        }
        run.lead(&entry).map(|_| ())
    };
    apply_if_synced_on(&joint, &[1, 2, 4]).unwrap();
    assert_found(apply_if_synced_on(&joint, &[1, 2, 3]), "quorum");
    assert_found(apply_if_synced_on(&joint, &[1, 4, 5]), "quorum");
    apply_if_synced_on(&five, &[1, 4, 5]).unwrap();
    assert_found(apply_if_synced_on(&five, &[1, 2]), "quorum");
}

#[test]
fn an_answer_before_its_node_has_applied_the_entry_is_found() {
    let mut run = ScriptedRun::new();
    let request = RecordedRequest::PutProduct(PutProductItem::new(ProductId(1), Some(1), TERMS));
    let call = run.send(request);
    let entry = run.log.entry(batches_of(&request));
    for node in NODES {
        run.durable(node, &entry).unwrap();
    }
    run.follow(2, &entry).unwrap();
    let answer = Answer::done(run.others[&2].position(), 2);
    assert_found(run.receive(call, answer), "quorum");
    run.lead(&entry).unwrap();
    run.receive(call, answer).unwrap();
}

#[test]
fn a_replica_that_differs_is_found() {
    // The ledgers differ in a record that the entry changed.
    let mut run = ScriptedRun::new();
    let answers = run.commit(vec![put(1, 1)]);
    assert_eq!(answers.len(), 1);
    let entry = run.log.entry(batches_of(&hold(1, 1, 7, 1)));
    for node in NODES {
        run.durable(node, &entry).unwrap();
    }
    run.lead(&entry).unwrap();
    let other = run.log.entry(batches_of(&hold(1, 1, 8, 1)));
    let ledger = run.others.get_mut(&2).unwrap();
    ledger.apply(entry.index, entry.term, &other.data, &mut DiscardEffects).unwrap();
    assert_found(run.checkers.on_entry_applied(2, &entry, entry.term, ledger), "replicas");

    // The ledgers differ in another record. Only the digest shows this.
    let mut run = ScriptedRun::new();
    run.commit(vec![put(1, 1)]);
    run.commit(vec![put(2, 1)]);
    let mut ledger = Ledger::new(LedgerSettings::default(), HashKey::new(9));
    ledger.apply(1, 1, &entry_of(1, 1, vec![put(1, 3)]).data, &mut DiscardEffects).unwrap();
    let second = run.log.entries[1].clone();
    ledger.apply(2, 1, &second.data, &mut DiscardEffects).unwrap();
    run.checkers.on_node_started(2);
    assert_found(run.checkers.on_entry_applied(2, &second, second.term, &ledger), "replicas");
}

#[test]
fn a_skipped_entry_is_found() {
    let mut run = ScriptedRun::new();
    for entry in [run.log.entry(vec![put(1, 1)])] {
        for node in NODES {
            run.durable(node, &entry).unwrap();
        }
        run.lead(&entry).unwrap();
        run.follow(3, &entry).unwrap();
    }
    let second = run.log.entry(vec![]);
    run.durable(1, &second).unwrap();
    run.durable(3, &second).unwrap();
    run.lead(&second).unwrap();
    let third = run.log.entry(vec![]);
    run.durable(1, &third).unwrap();
    run.durable(3, &third).unwrap();
    run.lead(&third).unwrap();
    assert_found(run.follow(3, &third), "replicas");
}

#[test]
fn a_snapshot_with_another_state_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.hold(1, 1, 7, 1);
    let replay = |entries: &[LogEntry]| {
        let mut ledger = Ledger::new(LedgerSettings::default(), HashKey::new(9));
        for entry in entries {
            ledger.apply(entry.index, entry.term, &entry.data, &mut DiscardEffects).unwrap();
        }
        ledger
    };
    let whole = replay(&run.log.entries);
    run.checkers.on_snapshot_installed(2, 2, &whole).unwrap();
    let mut without = run.log.entries.clone();
    without[1] = entry_of(2, 1, vec![]);
    assert_found(run.checkers.on_snapshot_installed(2, 2, &replay(&without)), "replicas");
    without[1] = entry_of(2, 1, batches_of(&hold(1, 1, 8, 1)));
    assert_found(run.checkers.on_snapshot_installed(2, 2, &replay(&without)), "replicas");
    assert_found(run.checkers.on_snapshot_installed(2, 9, &whole), "replicas");
}

#[test]
fn several_entries_may_be_applied_at_once() {
    let mut run = ScriptedRun::new();
    let request = hold(1, 1, 7, 1);
    run.send(RecordedRequest::PutProduct(PutProductItem::new(ProductId(1), Some(1), TERMS)));
    run.send(request);
    let first = run.log.entry(vec![put(1, 1)]);
    run.log.apply(&first);
    let second = run.log.entry(batches_of(&request));
    run.log.apply(&second);
    for entry in [&first, &second] {
        for node in NODES {
            run.durable(node, entry).unwrap();
        }
    }
    for entry in [&first, &second] {
        run.checkers.on_entry_applied(1, entry, entry.term, &run.log.ledger).unwrap();
        run.follow(2, entry).unwrap();
        run.follow(3, entry).unwrap();
    }
    run.check_idle().unwrap();
    run.finish().unwrap();
}

#[test]
fn a_node_that_still_lags_at_the_end_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    let entry = run.log.entry(vec![]);
    for node in NODES {
        run.durable(node, &entry).unwrap();
    }
    run.lead(&entry).unwrap();
    run.follow(2, &entry).unwrap();
    assert_found(run.check_idle(), "replicas");
}

#[test]
fn extra_and_missing_tokens_are_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 5, TERMS);
    run.checkers.check_gate(1, 1, 5, 5).unwrap();
    run.checkers.check_gate(1, 1, 0, 5).unwrap();
    assert_found(run.checkers.check_gate(1, 1, 6, 5), "gate");
    run.check_idle_with(&[(1, 5)]).unwrap();
    assert_found(run.check_idle_with(&[(1, 4)]), "gate");
    assert_found(run.check_idle_with(&[(1, 6)]), "gate");
    assert_found(run.check_idle_with(&[]), "gate");
    assert_found(run.check_idle_with(&[(1, 5), (2, 0)]), "gate");
}

#[test]
fn a_stopped_node_that_acts_is_found() {
    let mut run = ScriptedRun::new();
    for what in [MemberAction::Vote, MemberAction::Lead, MemberAction::Serve] {
        run.checkers.on_member_action(2, what).unwrap();
        run.checkers.on_node_stopped(2);
        assert_found(run.checkers.on_member_action(2, what), "exclusion");
        assert_found(run.checkers.on_leader(2, 9), "exclusion");
        run.checkers.on_node_started(2);
        run.checkers.on_member_action(2, what).unwrap();
    }
}

#[test]
fn a_node_that_acts_after_it_lost_synced_data_is_found() {
    let entries = [entry_of(1, 1, vec![]), entry_of(2, 1, vec![]), entry_of(3, 1, vec![])];
    let hard_state = HardState { term: 3, vote: 2, commit: 1 };
    let vote_after_recovery = |kept: &RecoveredDisk<'_>| {
        let mut run = ScriptedRun::new();
        run.checkers.on_log_synced(2, &append(3, 2, &entries)).unwrap();
        run.checkers.on_log_synced(2, &LogStep { compact_to: 1, ..LogStep::default() }).unwrap();
        run.checkers.on_node_stopped(2);
        run.checkers.on_disk_recovered(2, kept);
        run.checkers.on_node_started(2);
        run.checkers.on_member_action(2, MemberAction::Vote)
    };
    let whole = RecoveredDisk { hard_state, snapshot: (1, 1), log: &entries[1..] };
    vote_after_recovery(&whole).unwrap();
    vote_after_recovery(&RecoveredDisk { snapshot: (3, 1), log: &[], ..whole }).unwrap();
    vote_after_recovery(&RecoveredDisk { snapshot: (0, 0), log: &entries, ..whole }).unwrap();
    assert_found(vote_after_recovery(&RecoveredDisk { log: &entries[1..2], ..whole }), "exclusion");
    assert_found(vote_after_recovery(&RecoveredDisk { log: &[], ..whole }), "exclusion");
    assert_found(
        vote_after_recovery(&RecoveredDisk { snapshot: (0, 0), log: &[], ..whole }),
        "exclusion",
    );
    let other = [entry_of(2, 1, vec![]), entry_of(3, 2, vec![])];
    assert_found(vote_after_recovery(&RecoveredDisk { log: &other, ..whole }), "exclusion");
    let unvoted = HardState { vote: 0, ..hard_state };
    assert_found(vote_after_recovery(&RecoveredDisk { hard_state: unvoted, ..whole }), "exclusion");
    let earlier = HardState { term: 2, ..hard_state };
    assert_found(vote_after_recovery(&RecoveredDisk { hard_state: earlier, ..whole }), "exclusion");
}

#[test]
fn a_late_or_missing_answer_is_found() {
    let answer_after_ms = |have_faults_ended: bool, ms: u64| {
        let mut run = ScriptedRun::new();
        run.put(1, 1, TERMS);
        if have_faults_ended {
            run.checkers.on_faults_ended(run.now_us);
        }
        let call = run.send(hold(1, 1, 7, 1));
        run.advance_ms(ms);
        run.receive(call, Answer::busy(5))
    };
    // During faults, an answer may take any time. Without faults, the default limit is 15 s.
    answer_after_ms(false, 60_000).unwrap();
    answer_after_ms(true, 10_000).unwrap();
    assert_found(answer_after_ms(true, 20_000), "liveness");

    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.checkers.on_faults_ended(run.now_us);
    run.send(hold(1, 1, 7, 1));
    assert_found(run.check_idle(), "liveness");
}

#[test]
fn a_hold_whose_outcome_stays_unknown_is_found() {
    let mut run = ScriptedRun::new();
    run.put(1, 1, TERMS);
    run.send(hold(1, 1, 7, 1));
    run.checkers.on_faults_ended(run.now_us + 1);
    run.advance_ms(1);
    assert_found(run.check_idle(), "liveness");
    run.execute(retry(1, 1, 7, 1));
    run.check_idle().unwrap();
    run.finish().unwrap();
}

#[test]
fn with_unreliable_disks_only_ledgers_and_gates_are_checked() {
    let mut run =
        ScriptedRun::with(CheckerSetup { disks_are_reliable: false, ..CheckerSetup::new(&NODES) });
    let entry = run.log.entry(vec![put(1, 1)]);
    run.lead(&entry).unwrap();
    let call = run.send(hold(1, 1, 7, 1));
    run.receive(call, Answer::sold_out(run.at())).unwrap();
    assert_found(run.checkers.check_gate(1, 1, 2, 1), "gate");
    run.finish().unwrap();
}
