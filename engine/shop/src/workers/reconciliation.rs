//! Compares the order rows with the books of the engine, while the sale continues.
//!
//! The worker of `orders` commits the events of a product in their order. So at each moment, its
//! rows must equal the engine's state at one sequence, however much the worker lags. The
//! reconciliation finds this sequence, and asks a node for its stock statement at exactly this
//! sequence. It changes nothing. `docs/internals/statements.md` describes statements.
//!
//! Events of different products have no common order, so each product has its own sequence.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::json;
use sluice_client::{Client, Error, ProductId, ReservationId};

use super::comparison::{ExpectedRows, RowComparison, RowDifference};
use super::groups::ShopGroup;
use crate::catalogue::ShopCatalogue;
use crate::database::Database;
use crate::http_client::JsonClient;
use crate::settings::{ShopError, ShopSettings};

/// The longest pause before the first reconciliation, and after one that has failed.
const SHORT_PAUSE: Duration = Duration::from_secs(2);

/// How long a lagging node may wait for the sequence of the statement, in milliseconds.
const NODE_WAIT_MS: u64 = 2_000;

/// How often each node is asked. A node refuses a request while it writes another statement.
const ROUNDS: usize = 4;

/// The pause after all nodes have failed.
const ROUND_PAUSE: Duration = Duration::from_millis(250);

/// The largest number of differences that one reconciliation writes to the log.
const LOGGED_MAX: usize = 20;

/// The largest length of an error in a report, in bytes.
const DETAIL_MAX: usize = 200;

/// Compares all order rows with the engine. The result covers at least the events that the group
/// `orders` had acknowledged before the call.
///
/// # Errors
/// The database or the engine does not answer, or no node returns the statement. Nothing is then
/// known about the rows.
pub async fn reconcile_once(
    settings: &ShopSettings,
    client: &Client,
    database: &Database,
) -> Result<RowComparison, ShopError> {
    // The order of the four reads matters. The rows must contain each acknowledged event. They
    // can contain later events, but none that the engine does not have afterwards.
    let group = client.group(ShopGroup::Orders.name()).await?;
    let acknowledged = group.ok_or("the group orders does not exist; start the workers")?.cursor;
    let mut rows = database.all_orders().await?;
    let returns = database.all_returns().await?;
    let last = client.stream_bounds().await?.last;

    let catalogue = ShopCatalogue::read(settings, client).await?;
    if let [only] = &catalogue.0[..] {
        let unnamed = rows.iter_mut().filter(|row| row.product == ProductId(0));
        unnamed.for_each(|row| row.product = only.id);
    }
    let mut result = RowComparison { sequence: last, ..RowComparison::default() };
    let mut statement: Option<ExpectedRows> = None;
    for article in &catalogue.0 {
        let own: Vec<_> = rows.extract_if(.., |row| row.product == article.id).collect();
        let written = own.iter().map(|row| row.sequence).filter(|sequence| *sequence <= last);
        let sequence = written.fold(acknowledged, u64::max);
        let expected = match statement.filter(|it| it.header.sequence == sequence) {
            Some(same) => same,
            None => statement_from_any_node(&settings.ops, client, sequence).await?,
        };
        result.add(article.id, remembers_from_ms(client).await?, &own, &returns, &expected);
        statement = Some(expected);
    }
    result.differences.extend(rows.into_iter().map(RowDifference::Extra));
    for row in returns {
        if row.sequence > last || catalogue.article(row.product).is_none() {
            result.differences.push(RowDifference::Return(row));
        }
    }
    Ok(RowComparison { later_events: last - result.sequence, ..result })
}

/// Reconciles regularly, and sends each result to the dashboards. It never returns.
pub(super) async fn reconcile_forever(
    settings: &ShopSettings,
    client: &Client,
    database: &Database,
) {
    let http = JsonClient::new(None);
    let interval = Duration::from_secs(settings.reconcile_seconds.max(1));
    let mut pause = interval.min(SHORT_PAUSE);
    let mut is_different = false;
    loop {
        tokio::time::sleep(pause).await;
        let outcome = reconcile_once(settings, client, database).await;
        pause = if outcome.is_ok() { interval } else { interval.min(SHORT_PAUSE) };
        let (result, differences, sequence, detail) = match outcome {
            Ok(comparison) => {
                for difference in comparison.differences.iter().take(LOGGED_MAX) {
                    tracing::error!("the orders differ from the engine: {difference}");
                }
                is_different = !comparison.is_equal();
                let result = if is_different { "different" } else { "equal" };
                (result, comparison.differences.len(), comparison.sequence, comparison.to_string())
            }
            Err(error) => {
                tracing::warn!(%error, "cannot reconcile the orders; the worker tries again");
                // The report of a failure would end the alert about the difference.
                if is_different {
                    continue;
                }
                let text = error.to_string().replace(char::is_control, " ");
                ("failed", 0, 0, text[..text.floor_char_boundary(DETAIL_MAX)].to_owned())
            }
        };
        let report = json!({
            "source": "shop",
            "result": result,
            "differences": differences,
            "sequence": sequence,
            "detail": detail,
        });
        http.report(settings, "reconciliation", &report);
    }
}

/// The creation time from which the engine remembers all ids. It says so if asked for an older id.
async fn remembers_from_ms(client: &Client) -> Result<u64, ShopError> {
    match client.reservation(ReservationId::with_time(1, 1)).await {
        Ok(_) => Ok(0),
        Err(Error::TooOld { remembers_from_ms, .. }) => Ok(remembers_from_ms),
        Err(error) => Err(error.into()),
    }
}

async fn statement_from_any_node(
    nodes: &[SocketAddr],
    client: &Client,
    sequence: u64,
) -> Result<ExpectedRows, ShopError> {
    let mut failure = "the settings name no ops port".to_owned();
    for _ in 0..ROUNDS {
        for node in nodes {
            match statement_from(*node, client, sequence).await {
                Ok(statement) => return Ok(statement),
                Err(error) => failure = format!("{node}: {error}"),
            }
        }
        tokio::time::sleep(ROUND_PAUSE).await;
    }
    Err(format!("no node returned the statement at event {sequence}; {failure}").into())
}

async fn statement_from(
    node: SocketAddr,
    client: &Client,
    sequence: u64,
) -> Result<ExpectedRows, ShopError> {
    let path = format!("/statement?version=4&at={sequence}&wait_ms={NODE_WAIT_MS}");
    let response = JsonClient::new(None).send(node, &path, &[], None).await?;
    if !response.status().is_success() {
        let body = String::from_utf8_lossy(response.body());
        return Err(format!("{}: {body}", response.status()).into());
    }
    let expected = ExpectedRows::parse(response.body())?;
    let header = &expected.header;
    if Some(header.cluster) != client.cluster_id() {
        return Err("the node belongs to another cluster; correct `ops` in shop.toml".into());
    }
    if header.sequence != sequence {
        return Err(format!("the statement is at event {}", header.sequence).into());
    }
    Ok(expected)
}
