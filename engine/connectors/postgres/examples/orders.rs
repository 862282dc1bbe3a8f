//! A small order system. It keeps a PostgreSQL table with one row for each reservation. The table
//! stays correct if any process crashes at any time.
//!
//! Run this example in one or more terminals: `cargo run -p sluice-postgres --example orders --
//! sluice://127.0.0.1:7400 postgres://shop@127.0.0.1/shop [group]`
//!
//! Then query the table: `SELECT state, count(*) FROM sluice_orders GROUP BY state`.

use sluice_client::Client;
use sluice_postgres::orders::OrdersTable;
use sluice_postgres::{GROUP_DEFAULT, PostgresSink, SinkNotice};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(servers), Some(database)) = (arguments.next(), arguments.next()) else {
        return Err("usage: orders sluice://HOST:PORT postgres://USER@HOST/DATABASE [GROUP]".into());
    };
    let group = arguments.next().unwrap_or_else(|| GROUP_DEFAULT.to_owned());
    let client = Client::builder().name("orders").connect(&servers).await?;
    let consumer = client.consume(group);
    let sink =
        PostgresSink::new(consumer, database.parse()?, OrdersTable::default()).observe(|notice| {
            match notice {
                SinkNotice::Connected => println!("connected to PostgreSQL"),
                SinkNotice::Committed { applied, repeated } => {
                    println!("{applied} events, {repeated} already stored");
                }
                SinkNotice::ConnectionLost { reason } => {
                    println!("lost the connection to PostgreSQL: {reason}; reconnecting");
                }
                SinkNotice::Gap { from, to } => println!(
                    "events {from} to {to} were deleted before they were read: \
                compare the table with a stock statement"
                ),
                other => println!("{other:?}"),
            }
        });
    let counts = sink
        .run(async {
            // If the signal handler cannot be installed, the sink runs until the process is killed.
            if tokio::signal::ctrl_c().await.is_err() {
                std::future::pending::<()>().await;
            }
        })
        .await?;
    println!("{counts:?}");
    Ok(())
}
