//! Takes over the orders of a shop's own list. It first compares each of them with the ledger, so
//! that a list with one unclear order changes nothing.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum, ValueHint};
use serde_json::json;
use sluice_client::statement::StatementRefund;
use sluice_client::{Client, Error, Product, ProductKey, RestoreStatus, Status};
use sluice_input::TextEncoding;
use sluice_protocol::Answer;
use sluice_protocol::definition::Definition;
use sluice_protocol::payment::{PaymentText, RefundCause};
use sluice_protocol::restore::listed::ListedHead;
use sluice_protocol::restore::rows::TakeOverRun;
use sluice_protocol::text::TextFields;
use sluice_sink::reconcile::catch_up::CatchUpReport;
use sluice_sink::reconcile::record::saved_refund;
use sluice_stock_file::orders::{FileOrder, FilePayment, FilePayments, OrderFile, read_order_file};

use super::verdict::{OrderFacts, OrderVerdict};
use crate::command::input::file::input_name;
use crate::command::input::list_file::{read_list, rows_error};
use crate::command::output::{CommandError, CommandOutput, grouped, printable, printer};

/// The orders for which requests are in memory together. A line of progress follows each part.
const PART_ORDERS: usize = 50_000;

/// How far a time in a list can be ahead of the ledger's.
const CLOCK_LEAD_MS_MAX: u64 = 86_400_000;

const DOUBT_ADVICE: &str = "Correct these rows or their times. Or add `--doubtful-orders take` if \
    they were all sold after the backup, or `--doubtful-orders skip` if none was";

/// The flags for a list of orders.
#[derive(Debug, Args)]
pub(crate) struct OrderListArgs {
    /// Catch up from this CSV with the columns order, user, product, quantity, state and time
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    orders: Option<PathBuf>,
    /// Encoding of --orders, such as windows-1250 or gbk [default: UTF-8 or UTF-16]
    #[arg(long, value_name = "NAME", requires = "orders")]
    encoding: Option<TextEncoding>,
    /// Take or skip the paid orders of which it is unclear whether the backup lacks them
    #[arg(long, value_name = "take|skip", hide_possible_values = true, requires = "orders")]
    doubtful_orders: Option<DoubtChoice>,
    /// Skip the rows of --orders whose products the cluster does not have
    #[arg(long, requires = "orders")]
    skip_unknown_products: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum DoubtChoice {
    Take,
    Skip,
}

/// A list whose rows are clear.
pub(crate) struct OrderList<'a> {
    flags: &'a OrderListArgs,
    name: String,
    file: OrderFile,
}

/// What a list adds to the report of a catch-up.
#[derive(Debug, Default)]
pub(crate) struct ListReport {
    /// The ids of the sold orders about which the list says something else.
    pub(crate) different: Vec<String>,
    has_states: bool,
    columns: Vec<String>,
    known: u64,
    older: u64,
    skipped_orders: u64,
    skipped_rows: u64,
    incomplete_payments: u64,
}

impl ListReport {
    pub(crate) fn describe(&self, output: CommandOutput) -> CommandOutput {
        let fields = json!({
            "columns": self.columns,
            "older_orders": self.older,
            "skipped_orders": self.skipped_orders,
            "skipped_rows": self.skipped_rows,
        });
        let output = match self.incomplete_payments {
            0 => output,
            rows => output.field("incomplete_payments", rows).note(
                "incomplete payments: these rows lack a reference or a payment, so a settle can \
                 get `unknown`. Add both, and run the command again.",
            ),
        };
        output
            .fields(fields)
            .note(
                "If you have an order table, `sluice reconcile --repair` adds these orders to it.",
            )
            .note(
                "These orders count only in the drops that the cluster has now. If you add a drop \
                 that has sold some of them, lower its quota by their units.",
            )
            .note_if(!self.has_states, "The file has no states, so all its orders count as paid.")
            .note_if(
                !self.different.is_empty(),
                "different: the ledger has sold this order, and the file has other items, another \
                 payment or a cancellation. If units came back, send the return after `sluice \
                 resume`. If that was an exchange or a transfer, keep your order system from \
                 refunding it.",
            )
    }
}

impl OrderListArgs {
    pub(crate) fn path(&self) -> Option<&Path> {
        self.orders.as_deref()
    }

    /// `None` without `--orders`.
    pub(crate) fn read(&self) -> Result<Option<OrderList<'_>>, CommandError> {
        let Some(path) = self.path() else { return Ok(None) };
        let file = read_list(path, "order", |input| read_order_file(input, self.encoding))?;
        Ok(Some(OrderList { flags: self, name: input_name(path), file }))
    }
}

impl OrderList<'_> {
    pub(crate) async fn take_over(
        mut self,
        client: &Client,
        status: &RestoreStatus,
        total: &mut CatchUpReport,
    ) -> Result<ListReport, CommandError> {
        if !status.takes_changes() {
            return Err(Error::NeedsUpgrade.into());
        }
        let columns = self.file.columns.clone();
        let has_states = self.file.has_states;
        let mut report = ListReport { columns, has_states, ..ListReport::default() };
        report.incomplete_payments = self.file.payments.incomplete_rows;
        let products = self.find_products(client).await?;
        report.skipped_rows = self.remove_unknown_products(&products)?;
        let requests = ListRequests { client, products: &products, payments: &self.file.payments };
        let lacking = self.compare(&requests, status, &mut report).await?;
        for (order, answer) in lacking.iter().zip(requests.send(&lacking, false).await?) {
            total.guessed_rounds += u64::from(answer.has_guessed_round());
            match answer.status().ok_or(Error::Unanswered)? {
                Status::Done if answer.has_changed() => total.taken_over += 1,
                Status::Done => report.known += 1,
                refusal => total.refused.push((order.id.clone(), refusal)),
            }
        }
        let refunds = &self.file.payments.refunds;
        let runs: Vec<_> = refunds.iter().map(|refund| requests.run_of_refund(refund)).collect();
        for (refund, answer) in refunds.iter().zip(requests.send_runs(&runs).await?) {
            match answer.status().ok_or(Error::Unanswered)? {
                Status::Done => total.refunds += u64::from(answer.has_changed()),
                // This payment has bought the cart.
                Status::IdConflict => report.different.push(refund.order.to_string()),
                refusal => total.refused.push((refund.order.clone(), refusal)),
            }
        }
        total.known += report.known;
        add_raised_stock(client, products.into_values().collect(), total).await?;
        Ok(report)
    }

    async fn find_products(&self, client: &Client) -> Result<HashMap<ProductKey, Product>, Error> {
        let items = self.file.orders.iter().flat_map(|order| &order.items);
        let keys: HashSet<&ProductKey> = items.map(|item| &item.product).collect();
        let keys: Vec<ProductKey> = keys.into_iter().cloned().collect();
        let found = client.find_products(&keys).await?;
        Ok(keys.into_iter().zip(found).filter_map(|(key, found)| Some((key, found?))).collect())
    }

    /// Returns the number of removed rows.
    fn remove_unknown_products(
        &mut self,
        products: &HashMap<ProductKey, Product>,
    ) -> Result<u64, CommandError> {
        let mut rows = Vec::new();
        for order in &mut self.file.orders {
            for item in order.items.extract_if(.., |item| !products.contains_key(&item.product)) {
                let cause = format!("the cluster has no product {}", printable(&item.product));
                rows.push((item.row, cause));
            }
        }
        self.file.orders.retain(|order| !order.items.is_empty());
        if self.file.orders.is_empty() && !rows.is_empty() {
            let advice = "No row has a product of the cluster: check the column and --server";
            return Err(rows_error("unknown_products", "order", &self.name, &rows)
                .with_lines(&[advice.into()]));
        }
        if !rows.is_empty() && !self.flags.skip_unknown_products {
            let advice = "Create the products that are newer than the backup, with their draws and \
                          limits. If Sluice does not sell the others, add --skip-unknown-products";
            return Err(rows_error("unknown_products", "order", &self.name, &rows)
                .with_lines(&[advice.into()]));
        }
        Ok(rows.len() as u64)
    }

    /// Returns the orders that the ledger is to take over.
    async fn compare(
        &self,
        requests: &ListRequests<'_>,
        status: &RestoreStatus,
        report: &mut ListReport,
    ) -> Result<Vec<&FileOrder>, CommandError> {
        let orders: Vec<&FileOrder> = self.file.orders.iter().collect();
        let mut lacking = Vec::new();
        let mut faults = Vec::new();
        let mut doubts = Vec::new();
        for (order, answer) in orders.iter().copied().zip(requests.send(&orders, true).await?) {
            let Some(facts) = requests.facts(order, &answer, status) else {
                faults.push((order.row(), refusal_cause(&answer)?));
                continue;
            };
            match facts.verdict() {
                OrderVerdict::TakeOver => lacking.push(order),
                // The ledger may lack only its payment.
                OrderVerdict::Known if requests.payments.of_order(&order.id).is_some() => {
                    lacking.push(order);
                }
                OrderVerdict::Known => report.known += 1,
                OrderVerdict::Older => report.older += 1,
                OrderVerdict::Different => report.different.push(order.id.to_string()),
                OrderVerdict::Doubtful(cause) => match self.flags.doubtful_orders {
                    Some(DoubtChoice::Take) => lacking.push(order),
                    Some(DoubtChoice::Skip) => report.skipped_orders += 1,
                    None => doubts.push((order.row(), cause.to_owned())),
                },
            }
        }
        if !faults.is_empty() {
            return Err(rows_error("bad_rows", "order", &self.name, &faults));
        }
        if !doubts.is_empty() {
            let error = rows_error("doubtful_orders", "order", &self.name, &doubts);
            return Err(error.with_lines(&[DOUBT_ADVICE.into()]));
        }
        Ok(lacking)
    }
}

/// Sends orders whose products are all known.
struct ListRequests<'a> {
    client: &'a Client,
    products: &'a HashMap<ProductKey, Product>,
    payments: &'a FilePayments,
}

impl ListRequests<'_> {
    /// Returns an answer for each order.
    async fn send(&self, orders: &[&FileOrder], is_question: bool) -> Result<Vec<Answer>, Error> {
        let mut answers: Vec<Answer> = Vec::new();
        for part in orders.chunks(PART_ORDERS) {
            let runs: Vec<_> = part.iter().map(|order| self.run_of(order, is_question)).collect();
            answers.extend(self.send_runs(&runs).await?);
            if orders.len() > PART_ORDERS {
                let [done, all] = [answers.len(), orders.len()].map(|it| grouped(it as u64));
                let step = if is_question { "compared" } else { "sent" };
                printer::report(&format!("{step} {done} of {all} orders"));
            }
        }
        Ok(answers)
    }

    async fn send_runs(&self, mut rest: &[TakeOverRun]) -> Result<Vec<Answer>, Error> {
        let mut answers = Vec::new();
        while !rest.is_empty() {
            let new = self.client.take_over(rest).await?;
            if let Some(full) = new.iter().find(|it| it.status() == Some(Status::Full)) {
                return Err(Error::Full { retry_after_ms: full.retry_after_ms() });
            }
            rest = &rest[new.len()..];
            answers.extend(new);
        }
        Ok(answers)
    }

    /// A list has neither the sequence nor the cause of a refund.
    fn run_of_refund(&self, refund: &FilePayment) -> TakeOverRun {
        let is_paid = self.payments.paid.contains_key(&refund.reference.cart());
        let cause = if is_paid { RefundCause::PaidTwice } else { RefundCause::Cancelled };
        let change = saved_refund(&StatementRefund::new(0, refund.reference, &refund.id, cause));
        let definition = Definition::decode(&change.definition).expect("the row was checked");
        change.to_run(change.product.id(), &definition)
    }

    fn run_of(&self, order: &FileOrder, is_question: bool) -> TakeOverRun {
        // The time only chooses the round of a drop. The latest may still have a quota to sell.
        let time_ms = order.time_ms.as_ref().map_or(0, |span| *span.end());
        let head =
            ListedHead { time_ms, ..ListedHead::new(order.id.id(), order.user.id(), order.state) };
        let head = if is_question { head.as_question() } else { head };
        let items = order.items.iter();
        let lines: Vec<_> =
            items.map(|item| (self.products[&item.product].id, item.quantity, false)).collect();
        let [user, id] =
            [order.user.text(), order.id.text()].map(|text| text.unwrap_or_default().as_bytes());
        let payment = &self.payments.of_order(&order.id).map_or(Vec::new(), |paid| {
            PaymentText { reference: paid.reference, id: paid.id.as_bytes() }.to_text()
        });
        let texts = TextFields { user, id, payment, ..TextFields::NONE }.into();
        TakeOverRun::new(head.items(&lines), texts)
    }

    /// `None` if the ledger has refused the question.
    fn facts(
        &self,
        order: &FileOrder,
        answer: &Answer,
        status: &RestoreStatus,
    ) -> Option<OrderFacts> {
        let (standing, forgotten_ms) = answer.standing_and_forgotten_ms()?;
        // A time in the future is a number with another meaning.
        let latest_ms = answer.as_of().time_ms.saturating_add(CLOCK_LEAD_MS_MAX);
        let time_ms = order.time_ms.clone().filter(|span| *span.start() <= latest_ms);
        Some(OrderFacts {
            standing,
            state: order.state,
            time_ms: time_ms.unwrap_or(0..=u64::MAX),
            forgotten_ms,
            missing_from_ms: status.missing_from_ms(),
            has_retired_product: order.items.iter().any(|it| self.products[&it.product].retired),
        })
    }
}

/// Reports the units that the stock of these products, or of their sources, lacked for the orders.
async fn add_raised_stock(
    client: &Client,
    mut all: Vec<Product>,
    total: &mut CatchUpReport,
) -> Result<(), Error> {
    if all.iter().any(|product| product.draws > 0) {
        let mut catalogue = client.products();
        while let Some(product) = catalogue.next().await? {
            all.extend(product.is_drawn_on.then_some(product));
        }
    }
    let mut added: HashMap<ProductKey, u64> = total.added.drain(..).collect();
    let ids: Vec<_> = all.iter().map(|product| product.id).collect();
    for (product, row) in all.iter().zip(client.read_restore(&ids).await?) {
        added.insert(product.key(), row.answer.numbers()[0]);
    }
    total.added.extend(added.into_iter().filter(|(_, units)| *units > 0));
    total.added.sort_by_key(|(product, _)| product.id());
    Ok(())
}

fn refusal_cause(answer: &Answer) -> Result<String, Error> {
    Ok(match answer.status().ok_or(Error::Unanswered)? {
        Status::IdConflict => "Sluice has this id with another user, or for something else: check \
                               that the file names users and orders as the shop sends them. The \
                               order of a cart has an id such as `cart-7#1`"
            .to_owned(),
        Status::Invalid => "the order has too many units: correct the quantity".to_owned(),
        status => format!("the ledger has answered {}", status.name()),
    })
}
