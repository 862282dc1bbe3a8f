//! Tests the path of a request through frontend, replica and ledger, without threads. They check
//! what is answered, when, and from which state. `restart.rs` has the tests of restarts.

use sluice_core::published::WriteLevel;
use sluice_core::session::RequestItems;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::request::{ProductTerms, PutProductItem};
use sluice_protocol::response::ProductView;
use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::{Answer, ProductId, ReservationState, Status};
use zerocopy::FromZeros;

use crate::support::carts::{CARTS_PER_FRAME, cart, crowd, reference};
use crate::support::{START_MS, TERMS, TestNode, status};

/// Runs the node, which may apply and answer a frame only after it has synced.
#[track_caller]
fn answer_after_sync(node: &mut TestNode, frame: u64) -> Answer {
    let digest = node.replica.ledger().digest();
    node.drive();
    assert!(node.reply(frame).is_none(), "the request was answered before the disk had stored it");
    assert_eq!(node.replica.ledger().digest(), digest, "an entry was applied before its sync");
    node.sync();
    node.drive();
    let answer = node.answers(frame)[0];
    node.run_until_idle();
    answer
}

#[test]
fn nothing_is_answered_before_its_own_sync_has_returned() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    // A new cart, its change, its release, and its second order.
    for (units, expected) in [(1, Status::Reserved), (2, Status::Reserved), (0, Status::Cancelled)]
    {
        let frame = node.send_holds(&[cart(1, 1, 1, units)]);
        assert_eq!(status(answer_after_sync(&mut node, frame)), expected);
    }
    let frame = node.send_holds(&[cart(1, 1, 1, 1)]);
    let reference = reference(1, answer_after_sync(&mut node, frame));
    let frame = node.send_notice(reference);
    assert_eq!(status(answer_after_sync(&mut node, frame)), Status::Reserved);
    for (payment, expected) in [("first", Status::Confirmed), ("second", Status::Cancelled)] {
        let frame = node.send_settles(&[(reference, payment)]);
        assert_eq!(status(answer_after_sync(&mut node, frame)), expected);
    }
}

#[test]
fn a_single_request_is_written_in_one_log_step() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    node.send_holds(&[cart(1, 1, 1, 1)]);
    node.drive();
    assert_eq!(node.pending_log_steps.len(), 1);
    assert_eq!(node.pending_log_steps[0].1.entries.len(), 1);
}

#[test]
fn requests_are_batched_while_the_disk_syncs() {
    let mut node = TestNode::new();
    node.put(1, 1000, TERMS);
    for id in 1..=50 {
        node.send_holds(&[cart(id, 1, id, 1)]);
        node.drive();
    }
    assert_eq!(node.pending_log_steps.len(), 1, "requests must wait while a log step is in flight");
    node.proposed_sizes.clear();
    node.sync();
    node.drive();
    assert_eq!(node.proposed_sizes.iter().map(|(commands, _)| *commands).collect::<Vec<_>>(), [49]);
}

#[test]
fn a_frame_that_would_exceed_an_entry_is_invalid() {
    let mut node = TestNode::new();
    let line = ReturnItem::new_zeroed().with_line(ProductId(1), 1, 1);
    let exchanges = vec![ReplaceItem::exchange(line, false); 910];
    let takeovers = vec![TakeOverItem::new_zeroed(); 1024];
    for items in [RequestItems::ReplaceOrder(&exchanges), RequestItems::TakeOver(&takeovers)] {
        let frame = node.send(items);
        node.run_until_idle();
        assert_eq!(status(node.answers(frame)[909]), Status::Invalid);
    }
    assert!(node.proposed_sizes.iter().all(|(commands, _)| *commands < 910));
}

#[test]
fn full_entries_do_not_wait_for_the_disk_and_stay_within_the_size_limit() {
    let mut node = TestNode::new();
    node.put(1, 1_000_000, TERMS);
    node.send_holds(&[cart(1, 1, 1, 1)]);
    node.drive();
    for items in crowd(2..=20_001, 1).chunks(CARTS_PER_FRAME) {
        node.send_holds(items);
        node.drive();
    }
    assert!(node.pending_log_steps.len() > 1, "full entries must not wait for the disk");
    assert!(
        node.proposed_sizes
            .iter()
            .all(|(_, bytes)| *bytes <= sluice_core::replica::ENTRY_BYTES_MAX)
    );
    node.run_until_idle();
    assert_eq!(node.replies.len(), 1 + 20_000 / CARTS_PER_FRAME);
    assert_eq!(node.free(1), 1_000_000 - 20_001);
}

#[test]
fn a_repeat_gets_the_outcome_of_a_synced_but_unanswered_request() {
    let crash_after_sync = |mut node: TestNode| {
        node.drive();
        node.sync();
        node.crash()
    };
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    node.send_holds(&[cart(2, 1, 2, 1)]);
    let mut node = crash_after_sync(node);
    let held = node.retry(2, 1, 2, 1);
    assert_eq!((status(held), held.state()), (Status::Already, ReservationState::Held));
    let payment = [(reference(2, held), "payment")];
    node.send_settles(&payment);
    let sold = crash_after_sync(node).settle(payment[0].0, payment[0].1);
    assert_eq!((status(sold), sold.state()), (Status::Already, ReservationState::Confirmed));
}

#[test]
fn sold_out_is_answered_without_the_log() {
    let mut node = TestNode::new();
    node.put(1, 2, TERMS);
    let reference = node.hold_to_pay(1, 1, 1, 2);
    let last = node.last_index();
    for id in 10..1000 {
        let frame = node.send_holds(&[cart(id, 1, id, 1)]);
        let answer = node.answers(frame)[0];
        assert_eq!(status(answer), Status::Insufficient);
        assert_eq!((answer.free(), answer.held()), (0, 2));
        assert_eq!(answer.earliest_return_ms(), START_MS + 60_000);
        assert_eq!(answer.as_of().index, node.replica.ledger().index());
    }
    assert_eq!(node.last_index(), last, "a refusal was written to the log");
    node.seal(1);
    node.settle(reference, "payment");
    let frame = node.send_holds(&[cart(2000, 1, 1, 1)]);
    assert_eq!(
        status(node.answers(frame)[0]),
        Status::SoldOut,
        "a sealed product without held units must be sold out"
    );
}

#[test]
fn units_in_flight_are_no_reason_to_refuse() {
    let mut node = TestNode::new();
    let terms = ProductTerms { per_user_limit: 1, ..TERMS };
    node.put(1, 1, terms);
    node.hold(1, 1, 7, 1);
    node.cancel(1);
    node.hold(2, 1, 7, 1);
    node.cancel(2);
    // One user sends two holds, which take both tokens. The ledger will refuse the second
    // one because of the user's limit.
    node.put(2, 2, terms);
    let both = node.send_holds(&[cart(3, 2, 7, 1), cart(4, 2, 7, 1)]);
    let late = node.send_holds(&[cart(5, 2, 8, 1)]);
    node.drive();
    assert!(node.reply(late).is_none(), "units in flight must not cause a refusal");
    assert!(node.frontend.needs_recheck());
    node.run_until_idle();
    let both: Vec<_> = node.answers(both).into_iter().map(status).collect();
    assert_eq!(both, [Status::Reserved, Status::LimitReached]);
    assert_eq!(status(node.answers(late)[0]), Status::Reserved, "the released unit must be sold");
    assert!(!node.frontend.needs_recheck());
}

#[test]
fn a_deferred_request_is_answered_busy_at_its_deadline() {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    node.send_holds(&[cart(1, 1, 1, 1)]);
    let late = node.send_holds(&[cart(2, 1, 2, 1)]);
    node.drive();
    node.pass_ms(1001);
    node.drive();
    let answer = node.answers(late)[0];
    assert_eq!(status(answer), Status::Busy);
    assert_eq!(answer.as_of().index, 0);
    node.run_until_idle();
    assert_eq!(node.tokens(1), node.free(1));
}

#[test]
fn a_buyer_at_the_limit_is_refused_without_the_log_and_a_duplicate_gets_its_outcome() {
    let mut node = TestNode::new();
    node.put(1, 100, ProductTerms { per_user_limit: 2, ..TERMS });
    node.hold(1, 1, 7, 2);
    let last = node.last_index();
    let refused = node.hold(2, 1, 7, 1);
    assert_eq!(
        (status(refused), refused.limit(), refused.user_units()),
        (Status::LimitReached, 2, 2)
    );
    assert_eq!(node.last_index(), last, "a refusal was written to the log");
    assert_eq!(node.tokens(1), 98);
    // The buyer goes to the checkout again.
    let duplicate = node.hold(1, 1, 7, 2);
    assert_eq!((status(duplicate), duplicate.state()), (Status::Already, ReservationState::Held));
    node.cancel(1);
    assert_eq!(
        status(node.hold(3, 1, 7, 2)),
        Status::Reserved,
        "cancelled units must not count for the limit"
    );
    assert_eq!(node.tokens(1), node.free(1));
}

#[test]
fn a_duplicate_first_attempt_gets_its_outcome_although_no_units_are_free() {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    node.hold(1, 1, 7, 1);
    let duplicate = node.hold(1, 1, 7, 1);
    assert_eq!((status(duplicate), duplicate.state()), (Status::Already, ReservationState::Held));
    assert_eq!(status(node.hold(2, 1, 7, 1)), Status::Insufficient);
}

#[test]
fn a_retry_is_decided_in_the_log_after_its_first_attempt() {
    let mut node = TestNode::new();
    node.put(1, 5, TERMS);
    let send_terms = |node: &mut TestNode, terms| {
        node.send(RequestItems::PutProduct(&[PutProductItem::new(ProductId(1), None, terms)]));
    };
    // One entry closes the product. The next one opens it again, and has the first attempt.
    send_terms(&mut node, ProductTerms { closes_ms: START_MS, ..TERMS });
    node.drive();
    send_terms(&mut node, TERMS);
    let first = node.send_holds(&[cart(1, 1, 7, 1)]);
    node.drive();
    node.sync();
    node.drive();
    let retry = node.send_holds(&[cart(1, 1, 7, 1).retried()]);
    let other = node.send_holds(&[cart(2, 1, 7, 1)]);
    assert_eq!(status(node.answers(other)[0]), Status::Closed);
    node.run_until_idle();
    assert_eq!(status(node.answers(first)[0]), Status::Reserved);
    let repeat = node.answers(retry)[0];
    assert_eq!((status(repeat), repeat.state()), (Status::Already, ReservationState::Held));
    assert_eq!((node.free(1), node.tokens(1)), (4, 4));
}

#[test]
fn a_request_that_the_replica_does_not_accept_returns_its_tokens() {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    let frame = node.send_holds(&[cart(1, 1, 1, 1)]);
    assert_eq!(node.tokens(1), 0);
    let request = node.frontend.drain_outgoing().next().unwrap();
    node.frontend.return_unsent(request);
    assert_eq!(status(node.hold(2, 1, 2, 1)), Status::Reserved);
    assert_eq!(status(node.answers(frame)[0]), Status::Busy);
}

#[test]
fn time_alone_expires_holds_and_their_units_sell_again() {
    let mut node = TestNode::new();
    node.put(1, 3, ProductTerms { hold_ms: 1000, ..TERMS });
    let [late, ..] = [1, 2, 3].map(|id| node.hold_to_pay(id, 1, id, 1));
    assert_eq!(status(node.hold(4, 1, 4, 1)), Status::Insufficient);
    node.pass_ms(1000);
    node.run_until_idle();
    assert_eq!((node.free(1), node.tokens(1)), (3, 3));
    assert_eq!(status(node.hold(5, 1, 4, 1)), Status::Reserved);
    // A late payment takes a unit again without a token.
    assert_eq!(status(node.settle(late, "payment")), Status::Confirmed);
    assert_eq!((node.free(1), node.tokens(1)), (1, 1));
}

#[test]
fn a_product_opens_and_closes_by_the_clock() {
    let mut node = TestNode::new();
    node.put(
        1,
        10,
        ProductTerms { opens_ms: START_MS + 5000, closes_ms: START_MS + 9000, ..TERMS },
    );
    let last = node.last_index();
    let early = node.hold(1, 1, 1, 1);
    assert_eq!((status(early), early.opens_ms()), (Status::NotOpen, START_MS + 5000));
    assert_eq!(early.opens_in_ms(), START_MS + 5000 - early.as_of().time_ms);
    assert_eq!(node.last_index(), last);
    node.pass_ms(5000);
    let reference = node.hold_to_pay(2, 1, 1, 1);
    node.pass_ms(4000);
    node.run_until_idle();
    let late = node.hold(3, 1, 1, 1);
    assert_eq!((status(late), late.closes_ms()), (Status::Closed, START_MS + 9000));
    assert_eq!(
        status(node.settle(reference, "payment")),
        Status::Confirmed,
        "a hold must be sold even after its product has closed"
    );
}

#[test]
fn restock_and_write_off_while_selling_keep_gate_and_ledger_equal() {
    let mut node = TestNode::new();
    node.put(1, 5, TERMS);
    node.hold(1, 1, 1, 2);
    assert_eq!(status(node.write_off(2, 1, 2)), Status::Done);
    assert_eq!((node.free(1), node.tokens(1)), (1, 1));
    let refused = node.write_off(3, 1, 2);
    assert_eq!((status(refused), refused.free()), (Status::Insufficient, 1));
    assert_eq!(status(node.restock(4, 1, 10)), Status::Done);
    assert_eq!((node.free(1), node.tokens(1)), (11, 11));
    assert_eq!(
        status(node.restock(4, 1, 10)),
        Status::Already,
        "a repeated restock must count only once"
    );
    let view = ProductView::from(node.product(1).record);
    assert_eq!((view.stock, view.free, view.held, view.sold), (13, 11, 2, 0));
}

#[test]
fn a_write_off_that_overtakes_holds_in_flight_oversells_nothing() {
    let mut node = TestNode::new();
    node.put(1, 5, TERMS);
    let items: Vec<_> = (1..=5).map(|id| cart(id, 1, id, 1)).collect();
    // The holds take all five tokens, but the write-off comes first in the log.
    let write_off = sluice_protocol::request::StockChangeItem::new(100.into(), 1.into(), 3);
    let first = node.send(RequestItems::WriteOff(&[write_off]));
    let second = node.send_holds(&items);
    node.run_until_idle();
    assert_eq!(status(node.answers(first)[0]), Status::Done);
    let held =
        node.answers(second).into_iter().filter(|answer| status(*answer) == Status::Reserved);
    assert_eq!(held.count(), 2);
    assert_eq!((node.free(1), node.tokens(1)), (0, 0));
    node.restock(200, 1, 4);
    assert_eq!(
        (node.free(1), node.tokens(1)),
        (4, 4),
        "the gate kept a token debt that was already paid"
    );
}

#[test]
fn the_next_action_is_immediate_only_if_a_time_entry_is_needed_and_can_be_written() {
    let mut node = TestNode::new();
    node.put(1, 10, ProductTerms { hold_ms: 1000, ..TERMS });
    node.hold(1, 1, 1, 1);
    assert!(node.replica.next_action_in_ms(node.now) > 0);
    node.pass_ms(1000);
    assert_eq!(
        node.replica.next_action_in_ms(node.now),
        0,
        "a due hold needs a time entry at once"
    );
    node.drive();
    assert!(
        node.replica.next_action_in_ms(node.now) > 0,
        "a second time entry must wait for the first"
    );
    node.run_until_idle();
    node.pass_ms(5000);
    node.published.set_write_level(WriteLevel::ReadOnly);
    assert!(
        node.replica.next_action_in_ms(node.now) > 0,
        "no time entry may be written to a full disk"
    );
}

#[test]
fn a_frame_that_times_out_is_answered_unknown_and_its_repeat_gets_the_outcome() {
    let mut node = TestNode::new();
    node.put(1, 10, TERMS);
    let frame = node.send_holds(&[cart(1, 1, 1, 1)]);
    node.drive();
    node.pass_ms(1001);
    node.frontend.expire(node.now);
    node.drive();
    assert_eq!(status(node.answers(frame)[0]), Status::OutcomeUnknown);
    // The frontend stores the next frame in the place of the frame that timed out. The replica's
    // late answer to the old frame must not become the answer to the new one.
    let other = node.send_holds(&[cart(2, 1, 2, 1), cart(3, 1, 3, 1)]);
    node.run_until_idle();
    assert_eq!(
        node.answers(other).into_iter().map(status).collect::<Vec<_>>(),
        [Status::Reserved; 2]
    );
    assert!(node.replies.is_empty());
    assert_eq!(status(node.retry(1, 1, 1, 1)), Status::Already);
    assert_eq!(node.tokens(1), node.free(1));
}

#[test]
fn a_frame_is_answered_once_if_the_replica_refuses_some_items_and_proposes_others() {
    let mut node = TestNode::new();
    node.put(1, 100, ProductTerms { per_user_limit: 2, ..TERMS });
    node.hold(1, 1, 7, 2);
    node.hold(2, 1, 8, 1);
    let statuses =
        node.hold_all(&[cart(3, 1, 7, 1), cart(4, 1, 8, 1), cart(5, 1, 9, 1), cart(6, 1, 8, 9)]);
    let statuses: Vec<_> = statuses.into_iter().map(status).collect();
    assert_eq!(
        statuses,
        [Status::LimitReached, Status::Reserved, Status::Reserved, Status::LimitReached]
    );
    assert_eq!(node.frontend.in_flight(), 0);
    assert_eq!((node.free(1), node.tokens(1)), (95, 95));
}

#[test]
fn refusals_are_not_written_to_the_log_after_the_id_table_has_grown() {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    node.hold(1, 1, 1, 1);
    node.put(2, 1, ProductTerms { opens_ms: START_MS + 5000, ..TERMS });
    // The table was created for far fewer ids than these.
    node.put(4, 10_000, TERMS);
    for items in crowd(2..=10_000, 4).chunks(CARTS_PER_FRAME) {
        node.hold_all(items);
    }
    let before = (node.replica.totals().records, node.last_index());
    for id in 0..1000 {
        let id = 1 << 32 | id << 2;
        let items = [cart(id, 1, 2, 1), cart(id + 1, 2, 2, 1), cart(id + 2, 3, 2, 1)];
        let statuses: Vec<_> = node.hold_all(&items).into_iter().map(status).collect();
        assert_eq!(statuses, [Status::Insufficient, Status::NotOpen, Status::UnknownProduct]);
    }
    assert_eq!(
        (node.replica.totals().records, node.last_index()),
        before,
        "refusals were recorded"
    );
}

#[test]
fn a_retry_that_takes_a_unit_without_a_token_is_debited_at_the_gate() {
    let mut node = TestNode::new();
    node.put(1, 2, ProductTerms { per_user_limit: 1, ..TERMS });
    // Two requests of one user take both tokens, so the retry of another user is proposed without a
    // token. The retry still gets a unit, because the first user may have only one.
    node.send_holds(&[cart(1, 1, 7, 1), cart(2, 1, 7, 1)]);
    assert_eq!(status(node.retry(3, 1, 8, 1)), Status::Reserved);
    assert_eq!((node.free(1), node.tokens(1)), (0, 0));
}

#[test]
fn a_hold_above_the_user_limit_takes_no_tokens() {
    let mut node = TestNode::new();
    node.put(1, 5, ProductTerms { per_user_limit: 2, ..TERMS });
    let last = node.last_index();
    let refused = node.hold(1, 1, 7, 3);
    assert_eq!(
        (status(refused), refused.limit(), refused.user_units()),
        (Status::LimitReached, 2, 0)
    );
    assert_eq!(node.last_index(), last, "an impossible hold was written to the log");
}

#[test]
fn a_net_thread_does_not_refuse_a_folded_purchase_as_if_it_were_new() {
    let mut node = TestNode::new();
    node.put(1, 1, TERMS);
    let reference = node.hold_to_pay(1, 1, 1, 1);
    node.settle(reference, "payment");
    node.pass_ms(6 * 24 * 3_600_000);
    node.run_for_ms(62_000);
    assert_eq!(node.replica.ledger().folded(ProductId(1)).units, 1);
    assert_eq!(status(node.hold(1, 1, 1, 1)), Status::AlreadyConfirmed);
    node.replica.request_snapshot();
    node.run_until_idle();
    assert_eq!(status(node.crash().hold(1, 1, 1, 1)), Status::AlreadyConfirmed);
}
