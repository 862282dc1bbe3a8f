//! Sells two units to six users in a waiting room. It shows the calls that a shop makes for each
//! user: join, poll, claim, hold and settle.
//!
//! Start a server with an empty data directory with `cargo run --release -- serve`. Then run these
//! commands in the folder of this file:
//!
//! ```sh
//! sluice apply waiting_room.toml
//! sluice drop start crowded --yes
//! cargo run -p sluice-client --example waiting_room [sluice://host:7400]
//! ```

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{Cart, ClaimOutcome, Client, LineCache, LinePhase, Place, Shop, Ticket};

const DROP: &str = "crowded";
const PRODUCT: &str = "SNK-AIR-42";
const POLL: Duration = Duration::from_millis(100);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let url = std::env::args().nth(1).unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    for line in run(&url).await? {
        println!("{line}");
    }
    Ok(())
}

/// Sells the units, and returns one line for each purchase and a summary.
pub(crate) async fn run(url: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let client = Client::connect(url).await?.with_deadline(Duration::from_secs(30));
    let shop = Shop::new(client.clone());

    // A real shop stores nothing here. It gives each place to its user, for example in a cookie.
    let mut places = BTreeMap::new();
    for user in 1..=6 {
        places.insert(user, join(&client, user).await?);
    }

    // All users share one state of the room, so their polls do not reach the server.
    let cache = LineCache::new(client.clone(), POLL);
    let mut report = Vec::new();
    loop {
        let line = cache.get(DROP).await?.ok_or("the drop has no waiting room")?;
        if line.state.phase == LinePhase::NoStock {
            report.push(format!("sold out: {} users got no ticket", places.len()));
            return Ok(report);
        }
        for (user, place) in places.clone() {
            if !line.estimate(&place).is_some_and(|estimate| estimate.should_claim) {
                continue;
            }
            // Take the user from the session of your shop, and never from the place.
            match client.claim_ticket(DROP, user, &place, 1).await? {
                ClaimOutcome::Admitted { ticket, .. } => {
                    buy(&shop, user, ticket).await?;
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

async fn join(client: &Client, user: u64) -> Result<Place, Box<dyn Error>> {
    let outcome = client.join_line(DROP, user, 0).await?;
    Ok(outcome.place().ok_or_else(|| format!("the join was refused: {outcome:?}"))?)
}

async fn buy(shop: &Shop, user: u64, ticket: Ticket) -> Result<(), Box<dyn Error>> {
    let cart = Cart::new(format!("cart-{user}"), user).item(PRODUCT, 1).with_ticket(ticket);
    let hold = shop.hold(cart).await?;
    let HoldResult::Held { reference, .. } = hold else {
        return Err(format!("nothing is held: {hold:?}").into());
    };
    // The user pays here.
    match shop.settle(reference, &format!("pay-{user}")).await? {
        Settlement::Sold { .. } => Ok(()),
        other => Err(format!("nothing is sold: {other:?}").into()),
    }
}
