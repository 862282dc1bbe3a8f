//! Reads orders, returns, refunds, counts and changes. Each function takes the columns in the order
//! of its query.

use mysql_async::Row;
use mysql_async::prelude::FromValue;
use sluice_client::statement::{StatementRefund, StatementReturn};
use sluice_client::{ProductId, ProductKey, ReservationId, ReservationKey, Texts, UserId};
use sluice_protocol::basket::OrderLink;
use sluice_protocol::restore::rows::SavedChange;
use sluice_sink::orders::TEXT_COLUMNS;
use sluice_sink::orders::customers::{KEY_COLUMN, with_stored_keys};
use sluice_sink::orders::payments::{
    PAYMENT_COLUMNS, REFUND_COLUMNS, stored_refund, with_stored_payment,
};
use sluice_sink::orders::rounds::with_stored_round;
use sluice_sink::reconcile::database::{RecordedCount, stored_texts};
use sluice_sink::{Order, OrderState};

use crate::error::MysqlError;
use crate::schema::LaterColumns;
use crate::values::TIME_MS_MAX;

pub(crate) struct RowReader {
    row: Row,
    taken: usize,
}

impl RowReader {
    pub(crate) fn new(row: Row) -> Self {
        Self { row, taken: 0 }
    }

    fn take<T: FromValue>(&mut self) -> Result<T, MysqlError> {
        self.taken += 1;
        self.row.take_opt(self.taken - 1).and_then(Result::ok).ok_or_else(|| self.invalid())
    }

    fn id(&mut self) -> Result<ReservationId, MysqlError> {
        self.take().map(u128::from_be_bytes).map(ReservationId)
    }

    fn text(&mut self) -> Result<Option<String>, MysqlError> {
        self.take()
    }

    fn texts(&mut self) -> Result<Texts, MysqlError> {
        let product = self.text()?;
        let user = self.text()?;
        let id = self.text()?;
        let note: Option<Vec<u8>> = self.take()?;
        let order: Option<[u8; 16]> = self.take()?;
        let names = [product, user, id, self.text()?];
        let [version, line, lines] =
            [self.take()?, self.take()?, self.take()?].map(Option::unwrap_or_default);
        let link = order.zip(self.take::<Option<i8>>()?).map(|(id, drawn)| {
            OrderLink::new(u128::from_be_bytes(id).into(), version, line, lines, drawn != 0)
        });
        Ok(stored_texts(names.each_ref().map(Option::as_deref), note.as_deref(), link))
    }

    fn with_round(&mut self, texts: Texts) -> Result<Texts, MysqlError> {
        Ok(with_stored_round(texts, self.text()?.as_deref(), self.take()?, self.take()?))
    }

    fn with_payment(&mut self, texts: Texts) -> Result<Texts, MysqlError> {
        Ok(with_stored_payment(texts, self.text()?.as_deref(), self.text()?.as_deref()))
    }

    fn invalid(&self) -> MysqlError {
        let columns = self.row.columns_ref();
        let table = columns[0].table_str();
        let column = columns[self.taken - 1].name_str();
        MysqlError::Invalid(format!(
            "column {column} of table {table} has a value that the sink never writes. Correct or \
             delete the row"
        ))
    }
}

pub(crate) fn select_orders(table: &str, present: LaterColumns, clauses: &str) -> String {
    let round = selected_round(present.order_rounds);
    let payment = selected_payment(present.order_payments);
    let keys = if present.keys { KEY_COLUMN } else { "NULL" };
    let times = in_ms(["deadline", "reserved_at", "updated_at"]);
    format!(
        "SELECT reservation, product, user_id, quantity, state, reason, sequence, {times}, \
         {TEXT_COLUMNS}, {payment}, {round}, {keys} FROM {table} {clauses}"
    )
}

pub(crate) fn order(mut row: RowReader) -> Result<(Order, Texts), MysqlError> {
    let order = Order {
        reservation: row.id()?,
        product: ProductId(row.take()?),
        user: UserId(row.take()?),
        quantity: row.take()?,
        state: OrderState::from_text(&row.take::<String>()?).ok_or_else(|| row.invalid())?,
        reason: row.take()?,
        sequence: row.take()?,
        deadline_ms: row
            .take::<Option<u64>>()?
            .map(|ms| if ms < TIME_MS_MAX { ms } else { u64::MAX }),
        reserved_ms: row.take()?,
        updated_ms: row.take()?,
    };
    let texts = row.texts()?;
    let texts = row.with_payment(texts)?;
    let texts = row.with_round(texts)?;
    Ok((order, with_stored_keys(texts, order.user, row.text()?.as_deref())))
}

pub(crate) fn select_returns(table: &str, present: LaterColumns, clauses: &str) -> String {
    let round = selected_round(present.return_rounds);
    let payment = selected_payment(present.return_payments);
    let time = in_ms(["returned_at"]);
    format!(
        "SELECT sequence, id, product, user_id, quantity, written_off <> 0, keeps_limit <> 0, \
         {time}, product_text, user_text, id_text, NULL, order_id, order_text, version, item, \
         item_count, drawn, {payment}, {round} FROM {table} {clauses}"
    )
}

pub(crate) fn returned_item(mut row: RowReader) -> Result<StatementReturn, MysqlError> {
    let mut item = StatementReturn::default();
    item.sequence = row.take()?;
    item.id = row.id()?;
    item.product = ProductId(row.take()?);
    item.user = UserId(row.take()?);
    item.quantity = row.take()?;
    item.is_written_off = row.take()?;
    item.keeps_limit = row.take()?;
    item.time_ms = row.take()?;
    let texts = row.texts()?;
    let texts = row.with_payment(texts)?;
    item.texts = row.with_round(texts)?;
    Ok(item)
}

pub(crate) fn select_refunds(table: &str, clauses: &str) -> String {
    format!("SELECT {REFUND_COLUMNS} FROM {table} {clauses}")
}

pub(crate) fn refund(mut row: RowReader) -> Result<StatementRefund, MysqlError> {
    let [reference, payment, cause]: [String; 3] = [row.take()?, row.take()?, row.take()?];
    stored_refund(&reference, &payment, &cause, row.take()?).ok_or_else(|| {
        MysqlError::Invalid(format!(
            "the refund of payment {payment:?} has a reference or a cause that the sink never \
             writes. Correct or delete the row"
        ))
    })
}

pub(crate) fn select_counts(table: &str, clauses: &str) -> String {
    let times = in_ms(["taken_at", "applied_at"]);
    format!(
        "SELECT sequence, id, id_text, product, product_text, units, shortfall, {times} \
         FROM {table} {clauses}"
    )
}

pub(crate) fn count(mut row: RowReader) -> Result<RecordedCount, MysqlError> {
    Ok(RecordedCount {
        sequence: row.take()?,
        id: ReservationKey::from_parts(row.id()?, row.text()?.as_deref()),
        product: ProductKey::from_parts(ProductId(row.take()?), row.text()?.as_deref()),
        units: row.take()?,
        shortfall: row.take()?,
        taken_ms: row.take()?,
        applied_ms: row.take()?,
    })
}

pub(crate) fn select_changes(table: &str, clauses: &str) -> String {
    let time = in_ms(["changed_at"]);
    format!(
        "SELECT sequence, {time}, product, product_text, id, id_text, quantity, definition \
         FROM {table} {clauses}"
    )
}

pub(crate) fn change(mut row: RowReader) -> Result<SavedChange, MysqlError> {
    Ok(SavedChange {
        sequence: row.take()?,
        time_ms: row.take()?,
        product: ProductKey::from_parts(ProductId(row.take()?), row.text()?.as_deref()),
        id: ReservationKey::from_parts(row.id()?, row.text()?.as_deref()),
        quantity: row.take()?,
        definition: row.take()?,
    })
}

fn selected_payment(has_columns: bool) -> &'static str {
    if has_columns { PAYMENT_COLUMNS } else { "NULL, NULL" }
}

fn selected_round(has_columns: bool) -> String {
    if has_columns {
        format!("round_drop, {}, round_trial <> 0", in_ms(["round_slot"]))
    } else {
        "NULL, NULL, NULL".to_owned()
    }
}

/// `unix_timestamp` would depend on the session's time zone.
fn in_ms<const N: usize>(columns: [&str; N]) -> String {
    columns
        .map(|it| format!("timestampdiff(microsecond, '1970-01-01', {it}) DIV 1000 AS {it}"))
        .join(", ")
}
