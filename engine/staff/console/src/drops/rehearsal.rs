//! Starts the rehearsal of a drop, and reads its result.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_drop::write_drop_file;
use sluice_rehearsal::{CrowdSettings, RehearsalJob, RehearsalState};

use super::figures::ShownDrop;
use super::overview::DropName;
use super::saving::read_catalogue;
use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};
use crate::stage::{RehearsalRun, supervise};

/// The customers of all rounds together.
const CUSTOMERS_MAX: u32 = 30_000;

#[derive(Deserialize)]
pub(crate) struct RehearsalRequest {
    #[serde(flatten)]
    name: DropName,
    customers: Option<u32>,
    paying_percent: u32,
}

#[derive(Deserialize)]
pub(crate) struct RehearsalQuery {
    sale: String,
    #[serde(default)]
    stops: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct LastRehearsal {
    run: Option<RehearsalRun>,
    /// Whether the drop or its stock has changed since.
    is_outdated: bool,
    customers_max: u32,
}

pub(crate) async fn start(
    desk: &StaffDesk<'_>,
    request: RehearsalRequest,
) -> ConsoleResult<RehearsalRun> {
    let RehearsalRequest { name, customers, paying_percent } = request;
    if customers.is_some_and(|it| !(1..=CUSTOMERS_MAX).contains(&it)) || paying_percent > 100 {
        return Err(ConsoleError::invalid(format_args!(
            "A rehearsal has 1 to {CUSTOMERS_MAX} customers, of whom up to 100 % pay."
        )));
    }
    let shown = ShownDrop::read(desk.client, name.read(desk.client).await?, None).await?;
    let file = rehearsed_file(desk, &shown).await?;
    let started_ms = shown.sale.at.time_ms;
    let crowd = CrowdSettings {
        customers,
        customers_max: CUSTOMERS_MAX,
        tier_percents: Vec::new(),
        paying_percent,
        seed: 1,
    };
    let job = RehearsalJob { file: file.clone(), crowd, default_ms: started_ms };
    let sequence = desk.client.stream_bounds().await?.last;
    let progress = RehearsalState::Running { minutes: 0, finished: 0 };
    let run = RehearsalRun { sale: name.sale, file: file.into(), started_ms, progress };
    let (worker, shared) = desk.rehearsals.start(job, run.clone())?;
    let node = desk.rehearsals.node.clone();
    tokio::task::spawn_local(supervise(desk.client.clone(), node, sequence, worker, shared));
    Ok(run)
}

pub(crate) async fn read(
    desk: &StaffDesk<'_>,
    query: RehearsalQuery,
) -> ConsoleResult<LastRehearsal> {
    let last = desk.rehearsals.last().filter(|run| run.lock().sale == query.sale);
    if let Some(run) = last.as_ref().filter(|_| query.stops) {
        run.lock().stop("It was stopped in the console.");
    }
    let sale = DropName { sale: query.sale }.read(desk.client).await?;
    let shown = ShownDrop::read(desk.client, sale, None).await?;
    let run = last.map(|run| run.lock().clone());
    let is_outdated = match run.as_ref().filter(|run| !run.is_running()) {
        Some(run) => *run.file != rehearsed_file(desk, &shown).await?,
        None => false,
    };
    Ok(LastRehearsal { run, is_outdated, customers_max: CUSTOMERS_MAX })
}

/// The stock in this file lacks what other drops have sold of the same products.
async fn rehearsed_file(desk: &StaffDesk<'_>, shown: &ShownDrop) -> ConsoleResult<String> {
    let catalogue = read_catalogue(desk, shown.sale.name).await?;
    let mut file: toml::Table = write_drop_file(&catalogue).parse().expect("an export is valid");
    for product in shown.calls(desk.client).products(None).await? {
        let kind = if product.is_capacity { "capacities" } else { "products" };
        let table = file.get_mut(kind).and_then(|it| it.get_mut(product.product.to_string()));
        if let Some(toml::Value::Integer(stock)) = table.and_then(|it| it.get_mut("stock")) {
            *stock = (product.free + product.results.held() + product.results.sold()).cast_signed();
        }
    }
    Ok(file.to_string())
}
