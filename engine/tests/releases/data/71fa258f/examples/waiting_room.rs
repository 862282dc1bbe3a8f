//! Sells two units to six users who wait in a line. It shows the calls of an operator, and the
//! calls that a shop makes for each user: join, poll, claim and reserve.
//!
//! Start a server with an empty data directory with `cargo run --release -- serve`, then run
//! `cargo run -p sluice-client --example waiting_room [sluice://host:7400]`.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use sluice_client::{
    ClaimOutcome, Client, LineCache, LineChange, LinePhase, Place, ProductId, ProductTerms,
    Reserve, SaleChange, Ticket,
};

const SALE: &str = "drop";
const PRODUCT: ProductId = ProductId(42);
const POLL: Duration = Duration::from_millis(100);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let url = std::env::args().nth(1).unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    for line in run(&url).await? {
        println!("{line}");
    }
    Ok(())
}

/// Runs the sale, and returns one line for each purchase and a summary.
pub(crate) async fn run(url: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let client = Client::connect(url).await?.with_deadline(Duration::from_secs(30));
    prepare_sale(&client).await?;

    // A real shop stores nothing here. It gives each place to its user, for example in a cookie.
    let mut places = BTreeMap::new();
    for user in 1..=6 {
        places.insert(user, join(&client, user).await?);
    }
    assert!(client.open_sale(SALE).await?.is_done());

    // All users share one state of the line, so their polls do not reach the server.
    let cache = LineCache::new(client.clone(), POLL);
    let mut report = Vec::new();
    loop {
        let line = cache.get(SALE).await?.ok_or("the line was removed")?;
        if line.state.phase == LinePhase::NoStock {
            report.push(format!("sold out: {} users got no ticket", places.len()));
            return Ok(report);
        }
        for (user, place) in places.clone() {
            if !line.estimate(&place).is_some_and(|estimate| estimate.should_claim) {
                continue;
            }
            // Take the user from the session of your shop, and never from the place.
            match client.claim_ticket(SALE, user, &place, 1).await? {
                ClaimOutcome::Admitted { ticket, .. } => {
                    buy(&client, user, ticket).await?;
                    places.remove(&user);
                    report.push(format!("user {user} has bought a unit"));
                }
                ClaimOutcome::Queueing { .. } => {}
                ClaimOutcome::PlacePassed { .. } => {
                    places.insert(user, join(&client, user).await?);
                }
                other => return Err(format!("the claim was refused: {other:?}").into()),
            }
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Prepares a sale that is not scheduled. The waves are short, so that the example ends soon.
async fn prepare_sale(client: &Client) -> Result<(), Box<dyn Error>> {
    assert!(client.put_sale(SALE, SaleChange::default()).await?.is_done());
    let change = LineChange { wave_ms: Some(1000), ..LineChange::default() };
    assert!(client.put_line(SALE, change).await?.is_done());

    // A product is open to all users until it joins the sale. So it gets its stock afterwards.
    let terms = ProductTerms { per_user_limit: 1, ..ProductTerms::default() };
    assert!(client.put_product(PRODUCT, 0, terms).await?.is_done());
    assert!(client.add_sale_products(SALE, &[PRODUCT]).await.remove(0)?.is_done());
    assert!(client.restock(PRODUCT, 2).await?.is_done());
    Ok(())
}

async fn join(client: &Client, user: u64) -> Result<Place, Box<dyn Error>> {
    let outcome = client.join_line(SALE, user, 0).await?;
    Ok(outcome.place().ok_or_else(|| format!("the join was refused: {outcome:?}"))?)
}

async fn buy(client: &Client, user: u64, ticket: Ticket) -> Result<(), Box<dyn Error>> {
    let order = Reserve::new(PRODUCT, user, 1).with_ticket(ticket);
    let outcome = client.reserve_with(order).await?;
    assert!(outcome.is_reserved(), "{outcome:?}: the example needs an empty data directory");
    // The user pays here.
    assert!(client.confirm(order.reservation_id()).await?.is_confirmed());
    Ok(())
}
