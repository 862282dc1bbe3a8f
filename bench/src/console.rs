//! `sluice-bench console`: how fast the search of the console is, and what staff cost a sale.
//!
//! It fills a node with customers and orders that have names. Then it sells at the highest rate, in
//! short slices. Beside half of them, staff search, ask for explanations and upload stock files.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use clap::Args;
use serde::Serialize;
use serde_json::{Value as Json, json};
use sluice_client::{Cart, Client, Shop};
use sluice_testkit::http_request::agent;
use ureq::Agent;

use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::protocol::READ_TIMEOUT;
use crate::purchases::hold_all;
use crate::runtime::runtime;
use crate::server::sluice::SluiceServer;
use crate::workload::{Workload, WorkloadKind};

const SEARCHES: u64 = 200;

/// Each kind of call waits this long after its answer. That is the pace of about twenty agents who
/// type at once, and of a merchandiser who uploads without a break.
const SEARCH_PAUSE: Duration = Duration::from_millis(50);
const EXPLANATION_PAUSE: Duration = Duration::from_millis(200);
const UPLOAD_PAUSE: Duration = Duration::from_secs(1);

/// The products of an upload, which is about the largest drop.
const UPLOAD_ROWS: u32 = 16_000;

/// Measure the console
#[derive(Debug, Args)]
pub struct ConsoleArgs {
    /// Search among this many customers and orders. Each slice sells a quarter as many
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1000..))]
    customers: u64,
    /// Compare this many pairs of slices
    #[arg(long, default_value_t = 24, value_parser = clap::value_parser!(u64).range(1..))]
    pairs: u64,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct ConsoleReport {
    machine: Machine,
    customers: u64,
    /// The median and the slowest search, in milliseconds.
    search_ms: [f64; 2],
    search_ms_during_sale: [f64; 2],
    held_per_second: f64,
    /// The median, over the pairs, of the rate beside staff divided by the rate without them.
    rate_beside_staff: f64,
}

/// Makes the calls that the pages make.
struct StaffBrowser {
    agent: Agent,
    url: String,
    customers: u64,
    product: String,
    upload: String,
}

impl ConsoleArgs {
    /// Measures, and prints the report.
    ///
    /// # Errors
    /// If the server cannot be started, or a call fails or finds nothing.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let server = SluiceServer::start(&bench.folder, settings)?;
        let (runtime, workload) = (runtime()?, Workload::new(WorkloadKind::Hot));
        let client = runtime.block_on(Client::connect(&server.url()))?.with_deadline(READ_TIMEOUT);
        runtime.block_on(workload.open_drop(&client))?;
        let shop = Shop::new(client);
        let sell = |numbers| runtime.block_on(hold_carts(&shop, workload.sku(), numbers));
        let staff = StaffBrowser::new(&server, self.customers, workload.sku().to_owned())?;
        sell(0..self.customers)?;
        staff.wait_for_index()?;
        let searches: Vec<_> =
            (0..SEARCHES).map(|nth| staff.search(nth)).collect::<Result<_, _>>()?;

        let mut busy_searches = Vec::new();
        let mut rates = Vec::new();
        let mut ratios = Vec::new();
        let slice = self.customers / 4;
        for pair in 0..self.pairs {
            eprintln!("pair {} of {}", pair + 1, self.pairs);
            let mut pair_rates = [0.0; 2];
            for nth in 2 * pair..2 * pair + 2 {
                let numbers = self.customers + nth * slice..self.customers + (nth + 1) * slice;
                // The order alternates, because growing tables change the rate.
                if matches!(nth % 4, 0 | 3) {
                    pair_rates[0] = sell(numbers)?;
                } else {
                    pair_rates[1] = staff.work_beside(|| sell(numbers), &mut busy_searches)?;
                }
            }
            rates.push(pair_rates[0]);
            ratios.push(pair_rates[1] / pair_rates[0]);
        }
        let spread = |times: &[f64]| [median(times), times.iter().copied().fold(0.0, f64::max)];
        let report = ConsoleReport {
            machine: Machine::here(&bench.folder),
            customers: self.customers,
            search_ms: spread(&searches),
            search_ms_during_sale: spread(&busy_searches),
            held_per_second: median(&rates),
            rate_beside_staff: median(&ratios),
        };
        bench.print_report(&report, ConsoleReport::text);
        Ok(())
    }
}

impl ConsoleReport {
    fn text(&self) -> String {
        format!(
            "{}\nsearch among {} customers, median and slowest: {:.1?} ms; during the sale: {:.1?} ms\n\
             {:.0} holds/s; rate beside staff: {:.3}",
            self.machine.summary(),
            self.customers,
            self.search_ms,
            self.search_ms_during_sale,
            self.held_per_second,
            self.rate_beside_staff
        )
    }
}

impl StaffBrowser {
    fn new(server: &SluiceServer, customers: u64, product: String) -> Result<Self, BenchError> {
        let ops = server.ops_address().ok_or(BenchError::Usage("the ops port must not use TLS"))?;
        let rows = (0..UPLOAD_ROWS).map(|row| format!("SKU-{row},{row}\n"));
        let file: String = ["sku,stock\n".to_owned()].into_iter().chain(rows).collect();
        Ok(Self {
            agent: agent(None, READ_TIMEOUT, READ_TIMEOUT),
            url: format!("http://{ops}/console/api"),
            customers,
            product,
            upload: json!({ "base64": BASE64_STANDARD.encode(file) }).to_string(),
        })
    }

    fn call(&self, name: &str, body: &str) -> Result<String, BenchError> {
        let request = self.agent.post(format!("{}/{name}", self.url));
        let sent = request.content_type("application/json").send(body);
        let mut response =
            sent.map_err(|it| BenchError::io("calling the console")(it.into_io()))?;
        let answer = response.body_mut().read_to_string().ok();
        let answer = answer.filter(|_| response.status().is_success());
        answer.ok_or(BenchError::CheckFailed("a call of the console has failed"))
    }

    /// The beginning of ten customers' names, in capitals.
    fn is_found(&self, customer: u64) -> Result<bool, BenchError> {
        let text = format!("7C9E6679-7425-40DE-944B-{:011}", customer / 10);
        let found = self.call("search", &json!({ "text": text }).to_string())?;
        Ok(found.parse::<Json>().is_ok_and(|found| found["customers"]["names"][0].is_string()))
    }

    fn wait_for_index(&self) -> Result<(), BenchError> {
        let began = Instant::now();
        while !self.is_found(self.customers - 1)? {
            if began.elapsed() > READ_TIMEOUT {
                return Err(BenchError::CheckFailed("the index lacks the last customer"));
            }
            thread::sleep(SEARCH_PAUSE);
        }
        Ok(())
    }

    /// Returns its milliseconds.
    fn search(&self, nth: u64) -> Result<f64, BenchError> {
        let began = Instant::now();
        match self.is_found(nth * 7919 % self.customers)? {
            true => Ok(began.elapsed().as_secs_f64() * 1e3),
            false => Err(BenchError::CheckFailed("a search has found nothing")),
        }
    }

    fn explain(&self, nth: u64) -> Result<String, BenchError> {
        let customer = customer(nth * 7919 % self.customers);
        let body =
            json!({ "customer": customer, "product": self.product, "quantity": 1, "tier": 0 });
        self.call("explain", &body.to_string())
    }

    /// Returns the result of `sell`, and adds the times of the searches to a list.
    fn work_beside(
        &self,
        sell: impl FnOnce() -> Result<f64, BenchError>,
        search_ms: &mut Vec<f64>,
    ) -> Result<f64, BenchError> {
        let is_over = &AtomicBool::new(false);
        thread::scope(|scope| {
            let searches = scope.spawn(|| repeat(is_over, SEARCH_PAUSE, |nth| self.search(nth)));
            let others = [
                scope.spawn(|| repeat(is_over, EXPLANATION_PAUSE, |nth| self.explain(nth))),
                scope
                    .spawn(|| repeat(is_over, UPLOAD_PAUSE, |_| self.call("upload", &self.upload))),
            ];
            let rate = sell();
            is_over.store(true, Ordering::Relaxed);
            for other in others {
                other.thread().unpark();
                other.join().expect("a call does not panic")?;
            }
            search_ms.extend(searches.join().expect("a call does not panic")?);
            rate
        })
    }
}

fn customer(number: u64) -> String {
    format!("7c9e6679-7425-40de-944b-{number:012}")
}

/// Holds a cart for each of these customers. Returns the holds in a second.
async fn hold_carts(shop: &Shop, sku: &str, numbers: Range<u64>) -> Result<f64, BenchError> {
    let (began, sku) = (Instant::now(), sku.to_owned());
    let cart_of =
        move |number| Cart::new(format!("26-{number:08}"), customer(number)).item(sku.as_str(), 1);
    hold_all(shop, numbers.clone(), cart_of).await?;
    Ok((numbers.end - numbers.start) as f64 / began.elapsed().as_secs_f64())
}

/// Makes a call at least once.
fn repeat<T>(
    is_over: &AtomicBool,
    pause: Duration,
    call: impl Fn(u64) -> Result<T, BenchError>,
) -> Result<Vec<T>, BenchError> {
    let mut results = Vec::new();
    while results.is_empty() || !is_over.load(Ordering::Relaxed) {
        results.push(call(results.len() as u64)?);
        thread::park_timeout(pause);
    }
    Ok(results)
}
