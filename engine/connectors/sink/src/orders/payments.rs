//! The reference and the payment in the tables of orders and returns, and the table of refunds.

use sluice_client::statement::StatementRefund;
use sluice_client::{Event, Texts};
use sluice_protocol::payment::{PaymentText, RefundCause, is_payment_id};
use sluice_protocol::text::{TextFields, is_staff_reason, staff_mark};

/// A shop may have its own columns with these names. Those of the sink have exact lengths.
pub const PAYMENT_COLUMNS: &str = "reference, payment";

/// The `reference` of an order by staff. Its `payment` is the reason.
const BY_STAFF: &str = "staff";

/// The columns, in the order in which the sink writes them. The first two are the key, because a
/// restored cluster can decide on a payment again.
pub const REFUND_COLUMNS: &str = "reference, payment, cause, sequence, cart_id, decided_at";

/// A row of the table of refunds.
#[derive(Clone, Debug)]
pub struct RefundRow {
    pub refund: StatementRefund,
    /// The time of its event. A statement lacks it, so a repair cannot write it.
    pub decided_ms: Option<u64>,
}

/// The rows for these events.
pub fn refund_rows(events: &[(Event, &Texts)]) -> Vec<RefundRow> {
    let row = |(event, texts): &(Event, &Texts)| {
        let refund = StatementRefund::from_event(event, texts)?;
        Some(RefundRow { refund, decided_ms: Some(event.time_ms) })
    };
    events.iter().filter_map(row).collect()
}

/// Reads the first four of [`REFUND_COLUMNS`]. `None` if no sink can have written them.
pub fn stored_refund(
    reference: &str,
    payment: &str,
    cause: &str,
    sequence: u64,
) -> Option<StatementRefund> {
    let reference = reference.parse().ok()?;
    let cause = *RefundCause::ALL.iter().find(|known| known.name() == cause)?;
    is_payment_id(payment.as_bytes())
        .then(|| StatementRefund::new(sequence, reference, payment, cause))
}

/// Whether older tables must get [`PAYMENT_COLUMNS`] and the table of refunds now.
pub fn need_payments(events: &[(Event, &Texts)]) -> bool {
    events.iter().any(|(event, texts)| has_reference(texts) || event.refund_due(texts).is_some())
}

pub fn has_reference(texts: &Texts) -> bool {
    !texts.fields().payment.is_empty()
}

/// The values of [`PAYMENT_COLUMNS`] for a row with these texts.
pub fn payment_values(texts: &Texts) -> (Option<String>, Option<&str>) {
    match texts.staff_reason() {
        Some(reason) => (Some(BY_STAFF.to_owned()), Some(reason).filter(|it| !it.is_empty())),
        None => (texts.reference().map(|reference| reference.to_string()), texts.payment()),
    }
}

/// Adds the values of [`PAYMENT_COLUMNS`] to the other texts of a row, unless they are invalid.
pub fn with_stored_payment(texts: Texts, reference: Option<&str>, payment: Option<&str>) -> Texts {
    if reference == Some(BY_STAFF) {
        let mark = staff_mark(payment.filter(|it| is_staff_reason(it)).unwrap_or_default());
        return TextFields { payment: &mark, ..texts.fields() }.into();
    }
    let Some(reference) = reference.and_then(|text| text.parse().ok()) else { return texts };
    let id = payment.map(str::as_bytes).filter(|id| is_payment_id(id)).unwrap_or_default();
    TextFields { payment: &PaymentText { reference, id }.to_text(), ..texts.fields() }.into()
}

/// The texts with the reference and the payment of `source`, if that has any.
pub(crate) fn with_payment_of(texts: Texts, source: &Texts) -> Texts {
    match source.fields().payment {
        [] => texts,
        payment => TextFields { payment, ..texts.fields() }.into(),
    }
}
