//! What a provider's list would do. A copy of the ledger runs the rule, so the plan has no logic of
//! its own, and only the rows without an answer go to the cluster.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use serde_json::{Value as Json, json};
use sluice_client::{Client, Error, ProductKey, RestoreStatus, Status};
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::payment::{PaymentText, RefundCause, UnknownCause};
use sluice_protocol::restore::payments::{PaymentHead, PaymentState};
use sluice_protocol::restore::rows::TakeOverRun;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, UserId};
use sluice_server::backup::ledger_copy::{ClaimStanding, Ledger, PaymentAnswer, PaymentClaim};
use sluice_stock_file::payments::ProviderPayment;

use super::payment_list::{Disagreement, PaymentList, text_of};
use crate::command::output::{
    CommandError, CommandOutput, Exit, grouped, printer, product_json, user_json,
};

/// A line of progress follows so many payments.
const PROGRESS_PAYMENTS: usize = 50_000;

/// The pause between two looks at a ledger that is deciding.
const BUSY_PAUSE: Duration = Duration::from_millis(10);

const UNLISTED_NOTE: &str = "unlisted: this payment has bought an order, so the list is not \
    complete. Export all payments again. Until then, those under way get `unknown`.";

const FINDING_NOTES: [(&str, &str); 4] = [
    (
        "still_sold",
        "still_sold: the provider has no money for this payment, but its order is sold. Begin with \
         these. Unless it was shipped, send `sluice payment return REFERENCE --failed-payment \
         PAYMENT`.",
    ),
    (
        "unknown",
        "unknown: nobody can tell whether this payment has bought its cart, so it keeps the units \
         that there are. Repeat a lost restock or return. If your order system has its order, send \
         `sluice payment settle REFERENCE PAYMENT --anew`. If it has none, refund it at your \
         provider, and give a new list to `sluice payment decide`.",
    ),
    (
        "to_refund",
        "to_refund: this payment is unknown too, but it lacks its units and cannot have been \
         shipped. `sluice payment decide FILE --accept-refunds N` refunds all N of these. The \
         payments that they contest are then sold.",
    ),
    (
        "refund_due",
        "refund_due: this payment has had the answer `refund`, but the provider still has it. See \
         that it is refunded, and that nothing is shipped for it.",
    ),
];

/// Create it, [`Self::send`] it if it shall count, and [`Self::describe`] it.
pub(crate) struct PaymentPlan<'a> {
    list: &'a PaymentList,
    ledger: Ledger,
    /// The rows that the cluster must get.
    runs: Vec<TakeOverRun>,
    /// All claims, as they were before the rule.
    claims: Vec<PaymentClaim>,
    known: u64,
    untouched: u64,
    /// The payments that are sold, although the provider has no money for them.
    still_sold: Vec<&'a ProviderPayment>,
    /// Those that have had `refund`, although the provider still has them.
    refunds_due: Vec<(&'a ProviderPayment, RefundCause)>,
    /// The sales that only the lost cluster has announced.
    lost_sales: Vec<&'a ProviderPayment>,
    unlisted: Option<String>,
}

impl<'a> PaymentPlan<'a> {
    /// It changes nothing in the cluster. Check the list first.
    pub(crate) async fn new(
        list: &'a PaymentList,
        ledger: Ledger,
        client: &Client,
    ) -> Result<Self, CommandError> {
        let status = ledger.restore_status().ok_or(Error::Unanswered)?;
        let mut plan = Self {
            list,
            unlisted: list.find_unlisted(&ledger),
            ledger,
            runs: Vec::new(),
            claims: Vec::new(),
            known: 0,
            untouched: list.0.other_rows,
            still_sold: Vec::new(),
            refunds_due: Vec::new(),
            lost_sales: Vec::new(),
        };
        let open: Vec<_> = list.0.payments.iter().filter(|it| plan.is_open(it, &status)).collect();
        let products = find_products(client, &open).await?;
        plan.runs = open.into_iter().map(|it| run_of(it, &products)).collect();
        plan.ledger.rehearse_list(&plan.runs);
        plan.claims = plan.ledger.claims().cloned().collect();
        // A table can have brought the answer since an earlier list.
        plan.claims.retain(|claim| plan.ledger.answer_to(claim.payment()).is_none());
        plan.ledger.rehearse_decisions();
        plan.still_sold
            .retain(|it| plan.ledger.answer_to(text_of(it)) != Some(PaymentAnswer::Failed));
        Ok(plan)
    }

    /// Whether the ledger has had each payment that the lost cluster can have answered.
    pub(crate) fn is_complete(&self) -> bool {
        self.unlisted.is_none()
    }

    /// Whether it has a sale or a hold that the other records lack.
    #[cfg(feature = "full")]
    pub(crate) fn takes_units(&self) -> bool {
        self.claims.iter().any(|claim| claim.state() != PaymentState::GivenBack)
    }

    /// Gives the cluster the rows. They count when it next decides.
    pub(crate) async fn send(&self, client: &Client) -> Result<(), CommandError> {
        send(client, &self.runs).await
    }

    /// Adds the refunds to the plan, and returns the runs with which the cluster gets them.
    pub(super) fn accept_refunds(&mut self) -> Vec<TakeOverRun> {
        let refund = |claim: &PaymentClaim| decision(claim.payment(), PaymentState::Refused);
        let runs: Vec<_> = self.refundable().map(refund).collect();
        self.ledger.rehearse_list(&runs);
        self.ledger.rehearse_decisions();
        runs
    }

    /// The undecided payments that lack their units, and that cannot have been shipped.
    pub(super) fn refundable(&self) -> impl Iterator<Item = &PaymentClaim> {
        use ClaimStanding::{Barred, LacksGoods, LacksUnits, SameCart};
        let has_orders = self.list.0.payments.iter().any(|it| it.state == PaymentState::Sold);
        let unpaid: HashSet<_> = self.still_sold.iter().map(|it| it.reference.cart()).collect();
        self.ledger.claims().filter(move |claim| {
            let is_unshipped = has_orders || claim.state() == PaymentState::Authorised;
            match claim.standing() {
                _ if claim.state() == PaymentState::Sold => false,
                _ if unpaid.contains(&claim.payment().reference.cart()) => false,
                Barred(_) => true,
                LacksUnits | SameCart | LacksGoods => is_unshipped,
                _ => false,
            }
        })
    }

    /// Each needs something from staff.
    pub(crate) fn findings(&self) -> Vec<Json> {
        let refundable: HashSet<_> = self.refundable().map(|it| it.payment().id).collect();
        let undecided = self.ledger.claims().map(|claim| {
            let is_refundable = refundable.contains(claim.payment().id);
            let kind = if is_refundable { "to_refund" } else { "unknown" };
            let cart = String::from_utf8_lossy(claim.cart());
            finding(kind, claim.payment(), &cart, cause_of(claim.standing()))
        });
        let unlisted = self.unlisted.iter().map(|id| {
            json!({ "finding": "unlisted", "payment": id, "reference": "", "cart": "", "detail": "" })
        });
        let still_sold =
            self.still_sold.iter().map(|it| finding("still_sold", text_of(it), &it.cart, ""));
        let due = self.refunds_due.iter();
        let due = due.map(|(it, cause)| finding("refund_due", text_of(it), &it.cart, cause.name()));
        unlisted.chain(still_sold).chain(due).chain(undecided).collect()
    }

    /// One row for each item of the sales that a consumer may have missed, or may get twice.
    pub(crate) fn sales(&self) -> Vec<Json> {
        let mut sold: HashMap<_, _> = self.sold().map(|it| (it.payment().id, it)).collect();
        let new = self.list.0.payments.iter().filter(|it| sold.remove(it.id.as_bytes()).is_some());
        let mut rows = Vec::new();
        for payment in self.lost_sales.iter().copied().chain(new) {
            let row = |item| sale_row(&payment.cart, &payment.id, item);
            match &payment.goods {
                Some((user, items)) => rows.extend(items.iter().map(|(product, units)| {
                    row([user_json(user), product_json(product), json!(units)])
                })),
                None => rows.push(row(Default::default())),
            }
        }
        // An earlier list has had these.
        for claim in self.sold().filter(|claim| sold.contains_key(claim.payment().id)) {
            let [cart, id] = [claim.cart(), claim.payment().id].map(String::from_utf8_lossy);
            rows.push(sale_row(&cart, &id, Default::default()));
        }
        rows
    }

    /// Lists at most `limit` findings.
    pub(crate) fn describe(&self, output: CommandOutput, limit: usize) -> CommandOutput {
        let in_state = |state| self.claims.iter().filter(|it| it.state() == state).count();
        let findings = self.findings();
        let totals = self.ledger.totals();
        let mut output = output.fields(json!({
            "free": totals.free,
            "held": totals.held,
            "sold": totals.sold,
            "payments_sold": self.sold().count(),
            "payments_unknown": self.ledger.claims().count(),
            "payments_to_refund": self.refundable().count(),
            "payments_voided": in_state(PaymentState::GivenBack),
            "payments_held": in_state(PaymentState::Pending),
            "payments_known": self.known,
            "payments_untouched": self.untouched,
        }));
        if let Some(id) = &self.unlisted {
            output = output.json_only(json!({ "unlisted_payment": id })).note(UNLISTED_NOTE);
        }
        for (kind, note) in FINDING_NOTES {
            output = output.note_if(findings.iter().any(|it| it["finding"] == kind), note);
        }
        match findings.is_empty() {
            true => output,
            false => output.table("payment_findings", findings.into_iter().take(limit)),
        }
    }

    fn sold(&self) -> impl Iterator<Item = &PaymentClaim> {
        self.claims.iter().filter(|claim| {
            claim.state().is_live()
                && matches!(
                    self.ledger.answer_to(claim.payment()),
                    Some(PaymentAnswer::Sold { .. })
                )
        })
    }

    /// Whether the ledger needs a row. Any other is counted, and compared with its answer.
    fn is_open(&mut self, row: &'a ProviderPayment, status: &RestoreStatus) -> bool {
        let payment = text_of(row);
        let Some(answer) = self.ledger.answer_to(payment) else {
            let is_open = self.ledger.takes_claim(head_of(row), payment);
            self.untouched += u64::from(!is_open);
            return is_open;
        };
        self.known += 1;
        match (answer, Disagreement::of(row, Some(answer))) {
            (PaymentAnswer::Sold { sequence, .. }, _) if row.state.is_live() => {
                let is_lost = (status.last_known() + 1..=status.gap_end()).contains(&sequence);
                self.lost_sales.extend((is_lost && !status.is_selling()).then_some(row));
            }
            (PaymentAnswer::Sold { has_returns: false, .. }, Some(_)) => self.still_sold.push(row),
            (PaymentAnswer::Refund(cause), Some(_)) => self.refunds_due.push((row, cause)),
            _ => {}
        }
        false
    }
}

/// The run with which staff dismiss or refund a payment.
pub(super) fn decision(payment: PaymentText<'_>, state: PaymentState) -> TakeOverRun {
    let head = PaymentHead { cart: payment.reference.cart(), user: UserId(0), state, time_ms: 0 };
    let texts = TextFields { payment: &payment.to_text(), ..TextFields::NONE };
    TakeOverRun::new(head.items(&[]), texts.into())
}

pub(super) async fn send(client: &Client, runs: &[TakeOverRun]) -> Result<(), CommandError> {
    let mut sent = 0;
    while sent < runs.len() {
        for answer in client.take_over(&runs[sent..]).await? {
            match answer.status() {
                Some(Status::Done | Status::Already | Status::Cancelled) => sent += 1,
                // Once an entry is exhausted, it takes no later payment.
                Some(Status::Busy) => {
                    tokio::time::sleep(BUSY_PAUSE).await;
                    break;
                }
                Some(Status::Full) => Err(Error::Full { retry_after_ms: answer.retry_after_ms() })?,
                other => {
                    let status = other.map_or("", Status::name);
                    let message =
                        format!("the cluster has refused a payment of the list: {status}");
                    return Err(CommandError::new(Exit::Refused, "refused", message));
                }
            }
            if sent % PROGRESS_PAYMENTS == 0 {
                let [done, all] = [sent, runs.len()].map(|count| grouped(count as u64));
                printer::report(&format!("sent {done} of {all} payments"));
            }
        }
    }
    Ok(())
}

/// Returns the status once the cluster has decided its claims.
pub(crate) async fn await_decisions(client: &Client) -> Result<Option<RestoreStatus>, Error> {
    loop {
        match client.restore_status().await? {
            Some(status) if status.is_deciding() => tokio::time::sleep(BUSY_PAUSE).await,
            status => return Ok(status),
        }
    }
}

fn cause_of(standing: ClaimStanding) -> &'static str {
    match standing {
        ClaimStanding::Listed | ClaimStanding::Clear | ClaimStanding::Contested => "contested",
        ClaimStanding::LacksUnits => "lacks_units",
        ClaimStanding::SameCart => "same_cart",
        ClaimStanding::LacksGoods => "lacks_items",
        ClaimStanding::Barred(cause) => RefundCause::from_byte(cause).map_or("", RefundCause::name),
        ClaimStanding::Doubted(cause) => {
            UnknownCause::from_byte(cause).map_or("", UnknownCause::name)
        }
    }
}

fn finding(kind: &str, payment: PaymentText<'_>, cart: &str, detail: &str) -> Json {
    json!({
        "finding": kind,
        "payment": String::from_utf8_lossy(payment.id),
        "reference": payment.reference.to_string(),
        "cart": cart,
        "detail": detail,
    })
}

fn sale_row(cart: &str, payment: &str, [user, product, quantity]: [Json; 3]) -> Json {
    json!({ "order": cart, "user": user, "product": product, "quantity": quantity, "payment": payment })
}

async fn find_products(
    client: &Client,
    payments: &[&ProviderPayment],
) -> Result<HashMap<ProductKey, ProductId>, Error> {
    let goods = payments.iter().filter_map(|payment| payment.goods.as_ref());
    let keys: HashSet<&ProductKey> = goods.flat_map(|(_, items)| items).map(|it| &it.0).collect();
    let keys: Vec<ProductKey> = keys.into_iter().cloned().collect();
    let found = client.find_products(&keys).await?;
    Ok(keys.into_iter().zip(found).filter_map(|(key, found)| Some((key, found?.id))).collect())
}

fn head_of(row: &ProviderPayment) -> PaymentHead {
    let user = row.goods.as_ref().map_or(UserId(0), |(user, _)| user.id());
    PaymentHead { cart: row.reference.cart(), user, state: row.state, time_ms: row.time_ms }
}

fn run_of(row: &ProviderPayment, products: &HashMap<ProductKey, ProductId>) -> TakeOverRun {
    let (user, items) = row.goods.as_ref().map(|(user, items)| (user, items)).unzip();
    let known = |(key, units): &(ProductKey, u32)| Some((*products.get(key)?, *units));
    let goods: Option<Vec<_>> = items.and_then(|items| items.iter().map(known).collect());
    let first_order = (!row.cart.is_empty()).then(|| cart_order_id(&row.cart, 1));
    let texts = TextFields {
        user: user.and_then(|user| user.text()).unwrap_or_default().as_bytes(),
        id: first_order.as_ref().and_then(|id| id.text()).unwrap_or_default().as_bytes(),
        payment: &text_of(row).to_text(),
        ..TextFields::NONE
    };
    TakeOverRun::new(head_of(row).items(&goods.unwrap_or_default()), texts.into())
}
