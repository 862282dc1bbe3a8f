//! The values of rows, as lists of literals in the order of the columns of their table.

use sluice_client::statement::StatementReturn;
use sluice_client::{Event, Texts};
use sluice_sink::Order;
use sluice_sink::orders::changes::ChangeRow;
use sluice_sink::orders::customers::key_text;
use sluice_sink::orders::payments::{RefundRow, payment_values};
use sluice_sink::orders::rounds::slot_ms_of;
use sluice_sink::orders::{link_of, order_name};

use crate::values::{Binary, Id, Nullable, Text, TimeMs};

pub(super) fn order(order: &Order) -> String {
    format!(
        "{},{},{},{},'{}',{},{},{},{},{}",
        Id(order.reservation.0),
        order.product.0,
        order.user.0,
        order.quantity,
        order.state,
        Nullable(order.reason),
        Nullable(order.deadline_ms.map(TimeMs)),
        order.sequence,
        Nullable(order.reserved_ms.map(TimeMs)),
        TimeMs(order.updated_ms)
    )
}

pub(super) fn texts(texts: &Texts) -> String {
    let [product, user, id] = [texts.product(), texts.user(), texts.id()].map(name);
    format!("{product},{user},{id},{},{}", Nullable(texts.note().map(Binary)), link(texts))
}

pub(super) fn keys(texts: &Texts) -> String {
    Nullable(key_text(texts).map(|keys| format!("'{keys}'"))).to_string()
}

pub(super) fn round(texts: &Texts) -> String {
    let Some(round) = texts.round() else { return "NULL,NULL,NULL".to_owned() };
    let slot = Nullable(slot_ms_of(round).map(TimeMs));
    format!("{},{slot},{}", Text(round.drop.as_str()), round.is_trial)
}

pub(super) fn payment(texts: &Texts) -> String {
    let (Some(reference), payment) = payment_values(texts) else { return "NULL,NULL".to_owned() };
    format!("'{reference}',{}", name(payment))
}

pub(super) fn refund(RefundRow { refund, decided_ms }: &RefundRow) -> String {
    format!(
        "'{}',{},'{}',{},{},{}",
        refund.reference,
        Text(&refund.payment),
        refund.cause.name(),
        refund.sequence,
        Id(refund.reference.cart().0),
        Nullable(decided_ms.map(TimeMs))
    )
}

/// `None` if the event is no count.
pub(super) fn count((event, texts): &(Event, &Texts)) -> Option<String> {
    let (taken_ms, shortfall) = event.moment_and_shortfall()?;
    Some(format!(
        "{},{},{},{},{},{},{shortfall},{},{}",
        event.sequence,
        Id(event.id.0),
        name(texts.id()),
        event.product.0,
        name(texts.product()),
        event.quantity,
        TimeMs(taken_ms),
        TimeMs(event.time_ms)
    ))
}

pub(super) fn change(ChangeRow { kind, change }: &ChangeRow) -> String {
    format!(
        "{},'{kind}',{},{},{},{},{},{},{}",
        change.sequence,
        change.product.id().0,
        name(change.product.text()),
        Id(change.id.id().0),
        name(change.id.text()),
        change.quantity,
        Binary(&change.definition),
        TimeMs(change.time_ms)
    )
}

pub(super) fn returned_item(line: &StatementReturn) -> String {
    format!(
        "{},{},{},{},{},{},{},{},{},{},{},{}",
        line.sequence,
        Id(line.id.0),
        name(line.texts.id()),
        link(&line.texts),
        line.product.0,
        name(line.texts.product()),
        line.user.0,
        name(line.texts.user()),
        line.quantity,
        line.is_written_off,
        line.keeps_limit,
        TimeMs(line.time_ms)
    )
}

fn link(texts: &Texts) -> String {
    let Some(link) = link_of(texts) else { return "NULL,NULL,NULL,NULL,NULL,NULL".to_owned() };
    let id = Id(link.order().0);
    let text = name(order_name(texts));
    format!("{id},{text},{},{},{},{}", link.version(), link.line(), link.lines(), link.is_drawn())
}

fn name(text: Option<&str>) -> Nullable<Text<'_>> {
    Nullable(text.map(Text))
}
