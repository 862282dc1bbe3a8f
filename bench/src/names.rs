//! `sluice-bench names`: what texts and lookups cost.
//!
//! Each round fills a new node with numbers, and another one with a SKU, a UUID as the user and an
//! order number. The Rust client sends them, so its work is included. Then it looks users and the
//! product up, and sells on with and without lookups beside it.

use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use sluice_client::{Client, Lookup, NamedReserve, ProductKey, ProductTerms, Reserve, UserKey};
use tokio::task::{JoinSet, LocalSet, spawn_local};

use crate::args::ServerBenchArgs;
use crate::error::BenchError;
use crate::machine::Machine;
use crate::measure::median;
use crate::server::sluice::SluiceServer;

/// The reservations of one call, and the calls in flight.
const BATCH: u64 = 1024;
const CALLERS: u64 = 8;

/// The number of first pages that a round reads.
const LOOKUPS: u64 = 21;

/// The number of short sales, of which half have lookups beside them.
const SLICES: u64 = 48;

/// Measure texts and lookups
#[derive(Debug, Args)]
pub struct NamesArgs {
    /// Make this many reservations in each round, and a fifth more during lookups
    #[arg(long, default_value_t = 2_000_000, value_parser = clap::value_parser!(u64).range(10..))]
    live: u64,
    /// Measure this many times; the report shows the medians
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    #[command(flatten)]
    server: ServerBenchArgs,
}

#[derive(Debug, Serialize)]
struct NamesReport {
    machine: Machine,
    live: u64,
    numbers: NamingFigures,
    texts: NamingFigures,
}

#[derive(Debug, Serialize)]
struct NamingFigures {
    reserved_per_second: f64,
    /// The growth of the server's resident memory.
    bytes_per_reservation: f64,
    /// The slowest first page of a round, in milliseconds.
    first_page_ms_max: f64,
    /// The rate while one client looks users up without a pause, divided by the rate without it.
    rate_beside_lookups: f64,
}

impl NamingFigures {
    fn median(rounds: &[Self]) -> Self {
        let of = |figure: fn(&Self) -> f64| median(&rounds.iter().map(figure).collect::<Vec<_>>());
        Self {
            reserved_per_second: of(|it| it.reserved_per_second),
            bytes_per_reservation: of(|it| it.bytes_per_reservation),
            first_page_ms_max: of(|it| it.first_page_ms_max),
            rate_beside_lookups: of(|it| it.rate_beside_lookups),
        }
    }

    fn line(&self, name: &str) -> String {
        format!(
            "{name}: {:.0} reservations/s, {:.0} bytes each; slowest first page {:.1} ms; \
             rate beside lookups {:.2}",
            self.reserved_per_second,
            self.bytes_per_reservation,
            self.first_page_ms_max,
            self.rate_beside_lookups
        )
    }
}

impl NamesArgs {
    /// Runs all rounds and prints the report.
    ///
    /// # Errors
    /// If the server cannot be started, refuses a reservation, or does not find one.
    pub fn run(self) -> Result<(), BenchError> {
        let ServerBenchArgs { bench, settings } = &self.server;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(BenchError::io("starting the runtime"))?;
        let mut rounds = [Vec::new(), Vec::new()];
        for (has_texts, round) in
            (1..=self.rounds).flat_map(|round| [(false, round), (true, round)])
        {
            eprintln!("round {round} of {}, texts: {has_texts}", self.rounds);
            let server = SluiceServer::start(&bench.folder, settings)?;
            let figures =
                LocalSet::new().block_on(&runtime, measure(&server, has_texts, self.live));
            rounds[usize::from(has_texts)].push(figures?);
        }
        let [numbers, texts] = rounds.map(|rounds| NamingFigures::median(&rounds));
        let machine = Machine::here(&bench.folder);
        bench.print_report(&NamesReport { machine, live: self.live, numbers, texts }, |report| {
            let ratio = report.texts.reserved_per_second / report.numbers.reserved_per_second;
            let (numbers, texts) = (report.numbers.line("numbers"), report.texts.line("texts"));
            format!("{}\n{numbers}\n{texts}\ntexts / numbers: {ratio:.2}", report.machine.summary())
        });
        Ok(())
    }
}

/// A shop that has one product, and names everything by number or by text.
#[derive(Clone)]
pub(crate) struct NamingShop {
    client: Client,
    has_texts: bool,
}

impl NamingShop {
    pub(crate) async fn open(server: &SluiceServer, has_texts: bool) -> Result<Self, BenchError> {
        let client = Client::connect(&server.url()).await?.with_deadline(Duration::from_secs(60));
        let shop = Self { client, has_texts };
        let terms =
            ProductTerms { per_user_limit: 1, hold_ms: 3_600_000, ..ProductTerms::default() };
        let _ = shop.client.put_product(shop.product(), 1 << 30, terms).await?;
        Ok(shop)
    }

    pub(crate) fn product(&self) -> ProductKey {
        if self.has_texts { "SNK-AIR-42-BLK".into() } else { 1.into() }
    }

    fn user(&self, number: u64) -> UserKey {
        match self.has_texts {
            true => {
                with_digits(*b"7c9e6679-7425-40de-944b-000000000000", number, |text| text.into())
            }
            false => number.into(),
        }
    }

    async fn reserve_batch(&self, numbers: Range<u64>) -> Result<(), BenchError> {
        let results = if self.has_texts {
            let order = |number| {
                let order = NamedReserve::new(self.product(), self.user(number), 1);
                with_digits(*b"26-00000000", number, |id| order.with_new_id(id))
            };
            self.client.reserve_orders(&numbers.map(order).collect::<Vec<_>>()).await
        } else {
            let orders: Vec<_> = numbers.map(|user| Reserve::new(1, user, 1)).collect();
            self.client.reserve_many(&orders).await
        };
        let is_reserved =
            |result| Ok::<_, BenchError>(sluice_client::ReserveOutcome::is_reserved(&result?));
        results.into_iter().try_for_each(|result| match is_reserved(result)? {
            true => Ok(()),
            false => Err(BenchError::CheckFailed("a reservation was refused")),
        })
    }

    /// Returns the reservations in a second.
    pub(crate) async fn sell(&self, numbers: Range<u64>) -> Result<f64, BenchError> {
        let (began, mut callers) = (Instant::now(), JoinSet::new());
        for caller in 0..CALLERS {
            let (shop, Range { start, end }) = (self.clone(), numbers.clone());
            callers.spawn_local(async move {
                for first in (start + caller * BATCH..end).step_by((CALLERS * BATCH) as usize) {
                    shop.reserve_batch(first..end.min(first + BATCH)).await?;
                }
                Ok::<_, BenchError>(())
            });
        }
        callers.join_all().await.into_iter().collect::<Result<(), _>>()?;
        Ok((numbers.end - numbers.start) as f64 / began.elapsed().as_secs_f64())
    }

    /// Like [`Self::sell`], while a client looks earlier buyers up without a pause.
    async fn sell_beside_lookups(&self, numbers: Range<u64>) -> Result<f64, BenchError> {
        let (is_selling, users) = (Rc::new(Cell::new(true)), 0..numbers.start);
        let (reader, goes_on) = (self.clone(), Rc::clone(&is_selling));
        let lookups = spawn_local(async move {
            for user in users.cycle().step_by(7919).take_while(|_| goes_on.get()) {
                reader.first_page(Lookup::of_user(reader.user(user))).await?;
            }
            Ok::<_, BenchError>(())
        });
        let rate = self.sell(numbers).await;
        is_selling.set(false);
        lookups.await.expect("the lookups do not panic").and(rate)
    }

    async fn first_page(&self, lookup: Lookup) -> Result<Duration, BenchError> {
        let began = Instant::now();
        match self.client.look_up(&lookup).await? {
            Some(page) if !page.reservations.is_empty() => Ok(began.elapsed()),
            _ => Err(BenchError::CheckFailed("a lookup has found nothing")),
        }
    }
}

/// Writes a number into the last digits of a text. `format!` would be a large part of the work.
fn with_digits<const LEN: usize, T>(
    mut text: [u8; LEN],
    mut number: u64,
    use_text: impl FnOnce(&str) -> T,
) -> T {
    for digit in text.iter_mut().rev().take(8) {
        (*digit, number) = (b'0' + (number % 10) as u8, number / 10);
    }
    use_text(str::from_utf8(&text).expect("digits are UTF-8"))
}

async fn measure(
    server: &SluiceServer,
    has_texts: bool,
    live: u64,
) -> Result<NamingFigures, BenchError> {
    let shop = NamingShop::open(server, has_texts).await?;
    let resident = || server.process().resident_bytes().unwrap_or(0) as f64;
    let empty_bytes = resident();
    let reserved_per_second = shop.sell(0..live).await?;
    let bytes_per_reservation = (resident() - empty_bytes) / live as f64;

    let mut slowest = shop.first_page(Lookup::of_product(shop.product())).await?;
    for nth in 0..LOOKUPS {
        slowest =
            slowest.max(shop.first_page(Lookup::of_user(shop.user(nth * live / LOOKUPS))).await?);
    }

    // Snapshots and growing tables change the rate, so the two kinds of slice alternate.
    let (slice, mut rates) = ((live / 5).div_ceil(SLICES), [Vec::new(), Vec::new()]);
    for nth in 0..SLICES {
        let numbers = live + nth * slice..live + (nth + 1) * slice;
        match nth % 4 {
            0 | 3 => rates[0].push(shop.sell(numbers).await?),
            _ => rates[1].push(shop.sell_beside_lookups(numbers).await?),
        }
    }
    let [alone, beside] = rates.map(|rates| median(&rates));
    let (first_page_ms_max, rate_beside_lookups) = (slowest.as_secs_f64() * 1e3, beside / alone);
    Ok(NamingFigures {
        reserved_per_second,
        bytes_per_reservation,
        first_page_ms_max,
        rate_beside_lookups,
    })
}
