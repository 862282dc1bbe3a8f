//! Decides one reserve request: it is admitted, refused, deferred, or decided by the ledger.
//!
//! This module implements the rule for refusals: a request is refused only because of committed
//! state that the replica has applied and published. To ensure this, the caller must load the
//! published applied index (`applied`) before this module reads the product's state. In a cluster
//! with other voters, a ReadIndex that started after the request's arrival must also have
//! completed. The gate alone never refuses a request.

use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::{LedgerPosition, RefusedField};
use sluice_protocol::{Answer, Status, limits};

use crate::fault::{self, Mutant};
use crate::gate::ProductGate;
use crate::ledger::command::ReserveCommand;
use crate::published::PublishedState;
use crate::time::Moment;

/// The decision about one request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ReserveDecision {
    /// The gate has granted tokens for the units. The request is proposed to the log.
    Admit,
    /// The request is proposed to the log without tokens, because it is a retry and the gate had
    /// too few tokens. Only the log may decide a retry.
    Propose,
    /// The user may have reached the limit, or the id may be known. The replica checks this in the
    /// ledger, and then refuses or proposes the request.
    CheckLedger,
    /// The request is refused with this answer.
    Refuse(Answer),
    /// The request cannot be decided yet. There are three possible reasons: other requests in
    /// flight hold the remaining tokens, expired holds of the product are not swept yet, or a
    /// ReadIndex has not completed.
    Defer,
}

/// The answer to a request with invalid fields, independent of the ledger's state. `None` if all
/// fields are valid.
pub(super) fn invalid_field_answer(item: &ReserveCommand, at: LedgerPosition) -> Option<Answer> {
    if item.id == 0 {
        return Some(Answer::invalid(at, RefusedField::Reservation, 0, 1, u64::MAX));
    }
    if item.product == 0 {
        return Some(Answer::invalid(at, RefusedField::Product, 0, 1, u64::MAX));
    }
    if item.quantity == 0 || item.quantity > limits::QUANTITY_MAX {
        let (got, high) = (u64::from(item.quantity), u64::from(limits::QUANTITY_MAX));
        return Some(Answer::invalid(at, RefusedField::Quantity, got, 1, high));
    }
    None
}

/// Decides a first attempt. The caller must have loaded `applied` before this call. `is_confirmed`
/// says whether the ReadIndex has completed. Only then may the request be refused.
pub(super) fn decide_first_attempt(
    published: &PublishedState,
    product_gate: Option<&ProductGate>,
    item: &ReserveCommand,
    stripe: usize,
    applied: LedgerPosition,
    is_confirmed: bool,
    now: Moment,
) -> ReserveDecision {
    let decision = decide_from_published(published, product_gate, item, stripe, applied, now);
    match decision {
        ReserveDecision::Refuse(_) if !is_confirmed => ReserveDecision::Defer,
        // The filter of known ids is read after the product's state. So it contains every id that
        // has taken units in that state. Only the ledger knows whether the id really has an
        // outcome. So the replica looks the id up. Proposing the request instead would be correct
        // but expensive: an overfull filter matches every id, so every refusal would be written to
        // the log and stored.
        ReserveDecision::Refuse(_) if published.may_contain_id(item.id.into()) => {
            ReserveDecision::CheckLedger
        }
        decision => decision,
    }
}

fn decide_from_published(
    published: &PublishedState,
    product_gate: Option<&ProductGate>,
    item: &ReserveCommand,
    stripe: usize,
    applied: LedgerPosition,
    now: Moment,
) -> ReserveDecision {
    let Some(product_gate) = product_gate else {
        return ReserveDecision::Refuse(Answer::status_only(applied, Status::UnknownProduct));
    };
    let published_product = product_gate.state.read();
    let at = LedgerPosition {
        index: applied.index.max(published_product.index),
        time_ms: applied.time_ms.max(published_product.time_ms),
    };
    let product_state = published_product.to_product_state(item.product.into());
    if let Some(answer) = product_state.window_answer(at, published.ledger_clock_ms(now)) {
        return ReserveDecision::Refuse(answer);
    }
    if !product_state.has_free(u64::from(item.quantity)) {
        // The units of an expired hold are available, but `free` does not contain them until the
        // sweep has ended the hold. So the request is not refused while there are such holds.
        let is_certain = product_state.has_no_due_holds(at.time_ms);
        return if is_certain {
            ReserveDecision::Refuse(product_state.shortage_answer(at))
        } else {
            ReserveDecision::Defer
        };
    }
    if product_state.per_user_limit != 0 {
        if published.may_contain_buyer(item.product.into(), item.user.into()) {
            return ReserveDecision::CheckLedger;
        }
        // The request exceeds the limit for any user. It is refused here, so that it does not hold
        // tokens until the ledger refuses it.
        if item.quantity > product_state.per_user_limit {
            return ReserveDecision::Refuse(Answer::limit_reached(
                at,
                product_state.per_user_limit,
                0,
            ));
        }
    }
    if product_gate.tokens.try_take(stripe, item.quantity) {
        return ReserveDecision::Admit;
    }
    if fault::is_on(Mutant::GateRefuses) {
        ReserveDecision::Refuse(product_state.shortage_answer(at))
    } else {
        ReserveDecision::Defer
    }
}

/// Converts a request item to a command.
pub(super) fn to_command(item: &ReserveItem) -> ReserveCommand {
    ReserveCommand {
        id: item.id().0,
        product: item.product().0,
        user: item.user().0,
        quantity: item.quantity(),
    }
}
