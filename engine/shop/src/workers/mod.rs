//! The process `sluice-shop workers`, which does the work that a buyer does not wait for.
//!
//! It can be killed at any time, and several of these processes can run at the same time.
//!
//! - `orders`: writes the order rows
//! - `messages`: writes messages and bonus points to the outbox, sends them, and refunds returns
//! - `stock_line`: keeps the stock in words for the page
//! - `groups`: the consumer groups of these three workers, and the loop that they share
//! - `offers`: writes the mail for the winners and the losers of a raffle
//! - `comparison`, `reconciliation`: compare the order rows with the books of the engine

mod comparison;
mod groups;
mod messages;
mod offers;
mod orders;
mod reconciliation;
mod stock_line;

pub use comparison::{RowComparison, RowDifference};
pub use groups::{GROUPS, ORDERS_LAG_MAX, create_groups};
pub use messages::{EXPIRED_MESSAGE, PAID_MESSAGE, RETURNED_MESSAGE};
pub(crate) use orders::order_of;
pub use reconciliation::reconcile_once;

use self::groups::{ShopGroup, WorkerContext};
use crate::catalogue::ShopCatalogue;
use crate::database::Database;
use crate::settings::{ShopError, ShopSettings};

/// Runs all workers until the process ends. They wait while the engine or the database is down.
///
/// # Errors
/// The URL of PostgreSQL is invalid, or no node answers at the start.
pub async fn run(settings: ShopSettings) -> Result<(), ShopError> {
    let database = Database::open(&settings).await?;
    let client = settings.connect("shop-workers").await?;
    tracing::info!(%database, "the workers have started");
    let catalogue = ShopCatalogue::read(&settings, &client).await?;
    let shop = WorkerContext { settings, catalogue, client, database };
    tokio::join!(
        ShopGroup::Orders.consume(&shop),
        ShopGroup::Messages.consume(&shop),
        ShopGroup::StockLine.consume(&shop),
        offers::announce_forever(&shop),
        messages::send_forever(&shop.database),
        reconciliation::reconcile_forever(&shop.settings, &shop.client, &shop.database),
    );
    Ok(())
}
