//! Gives a restored cluster a provider's list of payments, for `sluice reconcile --catch-up` and
//! `sluice payment decide`. The ledger decides each payment, so the list can be sent again.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::{
    Client, Error, EventKind, ProductKey, ReservationState, RestoreStatus, Start, Status,
};
use sluice_input::quote;
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::payment::{PaymentText, Reference};
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use sluice_protocol::restore::rows::TakeOverRun;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ProductId, UserId};
use sluice_stock_file::orders::{ProviderList, ProviderPayment, read_provider_list};

use crate::command::input::file::usage_error;
use crate::command::input::list_file::read_list;
use crate::command::output::{
    CommandError, CommandOutput, grouped, printer, product_json, user_json,
};

/// The payments for which requests are in memory together. A line of progress follows each part.
const PART_PAYMENTS: usize = 50_000;

/// The pause before the payments are sent again for which an entry had no time left.
const BUSY_PAUSE: Duration = Duration::from_millis(5);

/// The last sale of a restored ledger is looked for in so many events, and so long before its end.
const LAST_SALE_EVENTS: u64 = 20_000;
const LAST_SALE_AGE_MS: u64 = 86_400_000;

const UNLISTED_NOTE: &str = "unlisted payment: it has bought an order, so the list is not complete. \
    Export all payments again. Until then, those under way get `unknown`.";

const FINDING_NOTES: [(&str, &str); 4] = [
    (
        "refund_due",
        "refund_due: this payment has bought nothing. Your consumer gets its event, unless that was \
         lost. See that it is refunded, and that nothing is shipped for it.",
    ),
    (
        "still_sold",
        "still_sold: the provider has given this payment back, but its order is sold. If its units \
         came back, send `sluice payment return`.",
    ),
    (
        "unknown",
        "unknown: with `lost`, the units or the goods of this payment are missing. Repeat a lost \
         restock, and run `sluice payment decide` after the pause. Otherwise look for its order in \
         your tables, and end with `sluice payment dismiss`.",
    ),
    ("refused", "refused: the ledger could not decide this payment. Settle it by hand."),
];

/// A list whose rows are clear.
pub(crate) struct PaymentList(ProviderList);

/// What has become of the payments of a list.
#[derive(Default)]
pub(crate) struct PaymentReport {
    sold: u64,
    refunds: u64,
    voided: u64,
    held: u64,
    known: u64,
    /// Those that are not paid yet, long over, or of another shop.
    untouched: u64,
    findings: Vec<Json>,
    /// The result of [`PaymentList::find_unlisted`].
    pub(crate) unlisted: Option<String>,
    /// One row for each item of the sales that a consumer may have missed, or may get twice.
    pub(crate) sales: Vec<Json>,
}

impl PaymentList {
    pub(crate) fn read(path: &Path) -> Result<Self, CommandError> {
        read_list(path, "payment", |input| read_provider_list(input, None)).map(Self)
    }

    /// Refuses a list with other ids than the shop has settled with. Each of its payments would
    /// look like a second one for its cart, and be refunded. Call it before any change.
    pub(crate) async fn check_ids(
        &self,
        client: &Client,
        status: &RestoreStatus,
    ) -> Result<(), CommandError> {
        let ids: HashSet<&str> = self.0.payments.iter().map(|it| it.id.as_str()).collect();
        let paid = self.0.payments.iter().filter(|it| it.state.has_money());
        let paid: HashMap<_, _> = paid.map(|it| (it.reference, &it.id)).collect();
        let sales = last_restored_sales(client, status).await?;
        let sales = sales.iter().filter_map(|it| Some((*paid.get(&it.reference)?, &it.payment)));
        let (listed, others): (Vec<_>, Vec<_>) =
            sales.partition(|(_, known)| ids.contains(known.as_str()));
        // A few buyers can have paid twice, and once with another provider.
        let Some((id, known)) = others.first().filter(|_| others.len() > listed.len()) else {
            return Ok(());
        };
        Err(usage_error(format!(
            "the list has other ids than your shop has settled with, such as {} for the sale of {}. \
             Export these ids as the column `payment`: those of payments or orders, and not of \
             their charges or captures. Nothing was changed",
            quote(id),
            quote(known)
        )))
    }

    /// A payment that has bought an order, and that the list lacks: one of `recorded`, or the last
    /// of the restored ledger. So an empty or an old list never counts as complete.
    pub(crate) async fn find_unlisted(
        &self,
        client: &Client,
        status: &RestoreStatus,
        recorded: impl Iterator<Item = String>,
    ) -> Result<Option<String>, Error> {
        let ids: HashSet<&str> = self.0.payments.iter().map(|it| it.id.as_str()).collect();
        let last = last_restored_sales(client, status).await?.pop();
        let last = last.filter(|it| it.time_ms + LAST_SALE_AGE_MS > status.missing_from_ms());
        let last = last.map(|sale| sale.payment);
        Ok(recorded.chain(last).find(|id| !ids.contains(id.as_str())))
    }

    /// The certain sales come first, because the other payments may want the same units.
    pub(crate) async fn decide(
        &self,
        client: &Client,
        status: &RestoreStatus,
    ) -> Result<PaymentReport, Error> {
        let products = self.find_products(client).await?;
        let mut report = PaymentReport { untouched: self.0.other_rows, ..PaymentReport::default() };
        let mut all: Vec<&ProviderPayment> = self.0.payments.iter().collect();
        // A payment that was given back renews its hold, which then gives way to no sale.
        // The newest references were the last to get units in the lost cluster.
        all.sort_by_key(|it| {
            Reverse((it.state.has_money(), it.state as u8, it.reference.sequence()))
        });
        for same in all.chunk_by(|it, next| it.state == next.state) {
            // A payment without a hold can end that of another cart, so those with one come first.
            let answers = send(client, same, &products, true).await?;
            let mut left = Vec::new();
            for (payment, answer) in same.iter().zip(answers) {
                match answer.status() {
                    Some(Status::Done) => left.push(*payment),
                    _ => report.add(payment, &answer, status),
                }
            }
            for (payment, answer) in left.iter().zip(send(client, &left, &products, false).await?) {
                report.add(payment, &answer, status);
            }
        }
        Ok(report)
    }

    async fn find_products(
        &self,
        client: &Client,
    ) -> Result<HashMap<ProductKey, ProductId>, Error> {
        let goods = self.0.payments.iter().filter_map(|payment| payment.goods.as_ref());
        let keys: HashSet<&ProductKey> =
            goods.flat_map(|(_, items)| items).map(|it| &it.0).collect();
        let keys: Vec<ProductKey> = keys.into_iter().cloned().collect();
        let found = client.find_products(&keys).await?;
        Ok(keys.into_iter().zip(found).filter_map(|(key, found)| Some((key, found?.id))).collect())
    }
}

impl PaymentReport {
    /// Whether a payment is left for staff.
    pub(crate) fn has_undecided(&self) -> bool {
        let is_open = |row: &Json| row["finding"] == "unknown" || row["finding"] == "refused";
        self.unlisted.is_some() || self.findings.iter().any(is_open)
    }

    /// Whether the ledger has lacked a sale or a hold.
    #[cfg(feature = "full")]
    pub(crate) fn has_taken_units(&self) -> bool {
        self.sold + self.held > 0
    }

    /// Lists at most `limit` findings.
    pub(crate) fn describe(&self, output: CommandOutput, limit: usize) -> CommandOutput {
        let mut output = output.fields(json!({
            "payments_sold": self.sold,
            "payments_to_refund": self.refunds,
            "payments_voided": self.voided,
            "payments_held": self.held,
            "payments_known": self.known,
            "payments_untouched": self.untouched,
        }));
        if !self.findings.is_empty() {
            output = output.table("payment_findings", self.findings.iter().take(limit).cloned());
        }
        if let Some(id) = &self.unlisted {
            output = output.field("unlisted_payment", id.as_str()).note(UNLISTED_NOTE);
        }
        for (finding, note) in FINDING_NOTES {
            output = output.note_if(self.findings.iter().any(|it| it["finding"] == finding), note);
        }
        output
    }

    fn add(&mut self, payment: &ProviderPayment, answer: &Answer, status: &RestoreStatus) {
        let is_given_back = payment.state == PaymentState::GivenBack;
        let is_sold = answer.state() == ReservationState::Confirmed;
        let is_known = answer.status() == Some(Status::Already);
        let counter = match answer.status() {
            Some(Status::Done) if answer.has_changed() => &mut self.held,
            Some(Status::Done) => &mut self.untouched,
            Some(Status::Already) => &mut self.known,
            Some(Status::Cancelled) if is_given_back => &mut self.voided,
            Some(Status::Cancelled) => &mut self.refunds,
            Some(Status::Confirmed) => &mut self.sold,
            Some(Status::Gap) => {
                return self.find("unknown", payment, answer.payment_cause().unwrap_or_default());
            }
            other => return self.find("refused", payment, other.map_or("", Status::name)),
        };
        *counter += 1;
        let [sequence, returned, _] = answer.numbers();
        if answer.state() == ReservationState::Cancelled && !is_given_back {
            self.find("refund_due", payment, answer.payment_cause().unwrap_or_default());
        } else if is_sold && is_given_back && returned == 0 {
            self.find("still_sold", payment, "");
        } else if is_sold && !is_given_back {
            let is_in_gap = (status.last_known() + 1..=status.gap_end()).contains(&sequence);
            let may_repeat = !is_known && payment.state.has_money();
            self.sales.extend(
                (is_in_gap || may_repeat).then(|| sale_rows(payment)).into_iter().flatten(),
            );
        }
    }

    fn find(&mut self, finding: &str, payment: &ProviderPayment, detail: &str) {
        self.findings.push(json!({
            "finding": finding,
            "payment": payment.id,
            "cart": payment.cart,
            "detail": detail,
        }));
    }
}

/// A sale that the restored ledger knows.
struct RestoredSale {
    reference: Reference,
    payment: String,
    time_ms: u64,
}

/// Those in its last events. The pause allows no read of an order.
async fn last_restored_sales(
    client: &Client,
    status: &RestoreStatus,
) -> Result<Vec<RestoredSale>, Error> {
    let end = status.last_known();
    let mut tail = client.tail(Start::After(end.saturating_sub(LAST_SALE_EVENTS))).await?;
    let mut sales = Vec::new();
    while tail.last_sequence() < end {
        for (event, texts) in tail.next(Duration::from_secs(1)).await?.with_texts() {
            if event.kind == EventKind::Confirmed
                && event.sequence <= end
                && let Some(payment) = texts.fields().payment_text().filter(|it| !it.id.is_empty())
            {
                sales.push(RestoredSale {
                    reference: payment.reference,
                    payment: String::from_utf8_lossy(payment.id).into_owned(),
                    time_ms: event.time_ms,
                });
            }
        }
    }
    Ok(sales)
}

fn sale_rows(payment: &ProviderPayment) -> Vec<Json> {
    let row = |user: Json, product: Json, quantity: Json| {
        json!({
            "order": payment.cart,
            "user": user,
            "product": product,
            "quantity": quantity,
            "payment": payment.id,
        })
    };
    let Some((user, items)) = &payment.goods else {
        return vec![row(Json::Null, Json::Null, Json::Null)];
    };
    items.iter().map(|(it, units)| row(user_json(user), product_json(it), json!(units))).collect()
}

fn run_of(
    payment: &ProviderPayment,
    products: &HashMap<ProductKey, ProductId>,
    needs_own_units: bool,
) -> TakeOverRun {
    let ProviderPayment { reference, state, time_ms, .. } = *payment;
    let (user, items) = payment.goods.as_ref().map(|(user, items)| (user, items)).unzip();
    let known = |(key, units): &(ProductKey, u32)| Some((*products.get(key)?, *units));
    let goods: Option<Vec<_>> = items.and_then(|items| items.iter().map(known).collect());
    let head = PaymentHead {
        cart: reference.cart(),
        user: user.map_or(UserId(0), |user| user.id()),
        state,
        time_ms,
        needs_own_units,
    };
    let first_order = (!payment.cart.is_empty()).then(|| cart_order_id(&payment.cart, 1));
    let texts = TextFields {
        user: user.and_then(|user| user.text()).unwrap_or_default().as_bytes(),
        id: first_order.as_ref().and_then(|id| id.text()).unwrap_or_default().as_bytes(),
        payment: &PaymentText { reference, id: payment.id.as_bytes() }.to_text(),
        ..TextFields::NONE
    };
    TakeOverRun::new(head.items(&goods.unwrap_or_default()), texts.into())
}

/// Returns an answer for each payment.
async fn send(
    client: &Client,
    payments: &[&ProviderPayment],
    products: &HashMap<ProductKey, ProductId>,
    needs_own_units: bool,
) -> Result<Vec<Answer>, Error> {
    let mut answers = Vec::new();
    for part in payments.chunks(PART_PAYMENTS) {
        let runs = part.iter().map(|it| run_of(it, products, needs_own_units)).collect();
        answers.extend(send_runs(client, runs).await?);
        if payments.len() > PART_PAYMENTS {
            let [done, all] = [answers.len(), payments.len()].map(|count| grouped(count as u64));
            printer::report(&format!("sent {done} of {all} payments"));
        }
    }
    Ok(answers)
}

async fn send_runs(client: &Client, runs: Vec<TakeOverRun>) -> Result<Vec<Answer>, Error> {
    let mut answers = Vec::new();
    while answers.len() < runs.len() {
        let mut new = client.take_over(&runs[answers.len()..]).await?;
        if let Some(full) = new.iter().find(|it| it.status() == Some(Status::Full)) {
            return Err(Error::Full { retry_after_ms: full.retry_after_ms() });
        }
        // Once an entry is exhausted, it decides no later payment.
        if let Some(first) = new.iter().position(|it| it.status() == Some(Status::Busy)) {
            new.truncate(first);
            tokio::time::sleep(BUSY_PAUSE).await;
        }
        answers.extend(new);
    }
    Ok(answers)
}
