//! An event handler of a shop: it keeps the table of orders, and gives each buyer a point for each
//! unit. The sums stay exact if any process crashes at any time.
//!
//! `cargo run -p sluice-mysql --example loyalty_points -- sluice://127.0.0.1:7400
//! mysql://shop@127.0.0.1/shop`

use sluice_client::{Client, Event, EventKind, Texts};
use sluice_mysql::mysql_async::prelude::Queryable;
use sluice_mysql::{
    GROUP_DEFAULT, MysqlConnection, MysqlError, MysqlHandler, MysqlOrders, MysqlSink,
    MysqlTransaction,
};

#[derive(Default)]
pub(crate) struct LoyaltyPoints {
    orders: MysqlOrders,
}

impl MysqlHandler for LoyaltyPoints {
    async fn prepare(&mut self, connection: &mut MysqlConnection) -> Result<(), MysqlError> {
        let create = "CREATE TABLE IF NOT EXISTS loyalty \
            (user_id bigint unsigned PRIMARY KEY, points bigint NOT NULL) ENGINE = InnoDB";
        connection.driver().query_drop(create).await?;
        connection.check_engine("loyalty").await?;
        self.orders.prepare(connection).await
    }

    async fn apply(
        &mut self,
        transaction: &mut MysqlTransaction<'_>,
        events: &[(Event, &Texts)],
    ) -> Result<(), MysqlError> {
        let add = "INSERT INTO loyalty VALUES (?, ?) ON DUPLICATE KEY UPDATE points = points + ?";
        for (event, texts) in events {
            // A drawn item repeats the units of other items.
            let is_drawn = texts.order().is_some_and(|item| item.is_drawn);
            if event.kind == EventKind::Confirmed && !is_drawn && event.part_of().is_none() {
                transaction.execute(add, (event.user.0, event.quantity, event.quantity)).await?;
            }
        }
        self.orders.apply(transaction, events).await
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(servers), Some(database)) = (arguments.next(), arguments.next()) else {
        return Err("usage: loyalty_points sluice://HOST:PORT mysql://USER@HOST/DATABASE".into());
    };
    let client = Client::builder().name("loyalty").connect(&servers).await?;
    MysqlSink::new(client.consume(GROUP_DEFAULT), database.parse()?, LoyaltyPoints::default())
        .observe(|notice| println!("{notice:?}"))
        .run(async { drop(tokio::signal::ctrl_c().await) })
        .await?;
    Ok(())
}
