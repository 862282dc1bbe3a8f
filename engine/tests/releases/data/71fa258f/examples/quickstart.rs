//! A complete sale in one small program: it creates a product, reserves a unit, confirms the
//! reservation, and reads the stock.
//!
//! Start a server with `cargo run --release -- serve`, then run
//! `cargo run -p sluice-client --example quickstart [sluice://host:7400]`.

use std::time::Duration;

use sluice_client::{Client, Error, ProductTerms, Reserve, ReserveOutcome, new_reservation_id};

const PRODUCT: u64 = 7;
const USER: u64 = 4242;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let url = std::env::args().nth(1).unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    let client =
        Client::builder().name("quickstart").deadline(Duration::from_secs(2)).connect(&url).await?;
    println!("connected, a ping takes {:?}", client.ping().await?);

    // 100 units, and at most one for each user. A reservation is held for 15 minutes. The buyer
    // must pay in this time.
    let terms = ProductTerms {
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 1,
        hold_ms: 900_000,
        unlimited: false,
    };
    println!("product created: {:?}", client.put_product(PRODUCT, 100, terms).await?);

    // The application chooses the id. Store the id with the order before this call. After a crash,
    // the application can then find out whether the units were reserved.
    let id = new_reservation_id();
    match client.reserve_with(Reserve::new(PRODUCT, USER, 1).with_new_id(id)).await {
        Ok(ReserveOutcome::Reserved { deadline_ms, .. }) => {
            println!("reserved {id} until {deadline_ms}");
            println!("confirmed: {:?}", client.confirm(id).await?);
        }
        Ok(refused) => println!("refused: {refused:?}"),
        Err(Error::Unresolved { id }) => {
            println!("outcome after a lost answer: {:?}", client.resolve(id).await?);
        }
        Err(error) => println!("nothing was reserved: {error}"),
    }

    if let Some(product) = client.product(PRODUCT).await? {
        println!(
            "{} free, {} held, {} sold of {}",
            product.free, product.held, product.sold, product.stock
        );
    }
    Ok(())
}
