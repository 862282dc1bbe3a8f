//! Issues tickets as a gateway does, and shows what a member, a copied ticket and three kinds of
//! scripts get.
//!
//! Start a server with an empty data directory with `cargo run --release -- serve`. Then run these
//! commands in the folder of this file. The drop opens in half an hour, and is open for members.
//!
//! ```sh
//! sluice apply tickets.toml
//! sluice drop postpone members --until +30m --yes
//! sluice drop key add members 1 --key-file 1.key --generate
//! sluice ban add mallory --reason 3
//! cargo run -p sluice-client --example tickets 1.key [sluice://host:7400]
//! ```

use std::error::Error;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use sluice_client::shop::HoldResult;
use sluice_client::{Cart, Shop, Ticket, TicketIssuer, new_key_secret};

const DROP: &str = "members";
const PRODUCT: &str = "SNK-AIR-42";
const MEMBERS: u8 = 1;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let key_file = arguments.next().ok_or("name the file with the secret of key 1")?;
    let url = arguments.next().unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    for line in run(&url, Path::new(&key_file)).await? {
        println!("{line}");
    }
    Ok(())
}

/// Sends the carts, and returns one line for each.
pub(crate) async fn run(url: &str, key_file: &Path) -> Result<Vec<String>, Box<dyn Error>> {
    let shop = Shop::connect(url).await?;
    let issuer = TicketIssuer::new(DROP, 1, &std::fs::read_to_string(key_file)?.trim().parse()?)?;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64;

    // The gateway issues a ticket after the login and its own checks. The period starts a little
    // in the past, because the clocks of gateway and server differ.
    let period_ms = now_ms - 10_000..=now_ms + 600_000;
    let text = issuer.issue_single_use("ada", MEMBERS, period_ms.clone()).to_string();
    // The browser sends the text with the cart. Take the user from the session of your shop, and
    // never from the ticket.
    let member: Ticket = text.parse()?;
    let guest = issuer.issue("bob", 0, period_ms.clone());
    let banned = issuer.issue("mallory", 0, period_ms.clone());
    let forged = TicketIssuer::new(DROP, 1, &new_key_secret())?.issue("eve", MEMBERS, period_ms);

    let cart = |user: &str| Cart::new(format!("cart-of-{user}"), user).item(PRODUCT, 1);
    let carts = [
        ("member", cart("ada").with_ticket(member)),
        ("second click", cart("ada").with_ticket(member)),
        ("guest", cart("bob").with_ticket(guest)),
        ("guest again", cart("bob").with_ticket(guest)),
        ("guest a third time", cart("bob").with_ticket(guest)),
        ("no ticket", cart("eve")),
        ("copied ticket", cart("eve").with_ticket(member)),
        ("forged ticket", cart("eve").with_ticket(forged)),
        ("banned user", cart("mallory").with_ticket(banned)),
    ];
    let mut lines = Vec::new();
    for (who, cart) in carts {
        lines.push(match shop.hold(cart).await? {
            HoldResult::Held { order, .. } => format!("{who}: holds {order}"),
            // A shop shows the `message` of the refusal. After `limited`, it answers with HTTP 429,
            // and puts `retry_after_ms` into the header Retry-After.
            HoldResult::Refused(refusal) => format!("{who}: {}", refusal.reason),
            other => format!("{who}: {other:?}"),
        });
    }
    Ok(lines)
}
