//! Prepares a sale that requires tickets, issues a ticket as a gateway does, and shows what a
//! member, a copied ticket and three kinds of scripts get.
//!
//! Start a server with an empty data directory with `cargo run --release -- serve`, then run
//! `cargo run -p sluice-client --example tickets [sluice://host:7400]`.

use std::error::Error;
use std::time::{SystemTime, UNIX_EPOCH};

use sluice_client::{
    BanTerms, Client, ProductId, ProductTerms, RateLimit, Reserve, ReserveOutcome, SaleChange,
    Ticket, TicketIssuer, TierTerms, UserId, new_key_secret,
};

const SALE: &str = "drop";
const PRODUCT: ProductId = ProductId(42);
const MEMBERS: u8 = 1;
const BANNED_USER: UserId = UserId(666);
const HOUR_MS: u64 = 3_600_000;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let url = std::env::args().nth(1).unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    for line in run(&url).await? {
        println!("{line}");
    }
    Ok(())
}

/// Runs the sale, and returns one line for each request.
pub(crate) async fn run(url: &str) -> Result<Vec<String>, Box<dyn Error>> {
    let client = Client::connect(url).await?;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64;
    let issuer = prepare_sale(&client, now_ms).await?;

    // The gateway issues a ticket after the login and its own checks. The period starts a little
    // in the past, because the clocks of gateway and server differ.
    let period_ms = now_ms - 10_000..=now_ms + 600_000;
    let text = issuer.issue_single_use(7, MEMBERS, period_ms.clone()).to_string();
    // The browser sends the text with the order. Take the user from the session of your shop, and
    // never from the ticket.
    let member: Ticket = text.parse()?;
    let guest = issuer.issue(8, 0, period_ms.clone());
    let banned = issuer.issue(BANNED_USER, 0, period_ms.clone());
    let forged = TicketIssuer::new(SALE, 1, &new_key_secret())?.issue(9, MEMBERS, period_ms);

    let order = |user: u64| Reserve::new(PRODUCT, user, 1);
    let requests = [
        ("member", order(7).with_ticket(member)),
        ("same ticket again", order(7).with_ticket(member)),
        ("guest", order(8).with_ticket(guest)),
        ("guest again", order(8).with_ticket(guest)),
        ("guest a third time", order(8).with_ticket(guest)),
        ("no ticket", order(9)),
        ("copied ticket", order(9).with_ticket(member)),
        ("forged ticket", order(9).with_ticket(forged)),
        ("banned user", order(BANNED_USER.0).with_ticket(banned)),
    ];
    let mut lines = Vec::new();
    for (who, request) in requests {
        lines.push(format!("{who}: {}", describe(client.reserve_with(request).await?)));
    }
    Ok(lines)
}

/// Prepares a sale that opens in half an hour, and an hour earlier for members.
async fn prepare_sale(client: &Client, now_ms: u64) -> Result<TicketIssuer, Box<dyn Error>> {
    let settings = SaleChange {
        opens_ms: Some(now_ms + HOUR_MS / 2),
        requires_ticket: Some(true),
        user_rate: Some(RateLimit { requests: 2, period_ms: HOUR_MS as u32, burst: 2 }),
        ..SaleChange::default()
    };
    assert!(client.put_sale(SALE, settings).await?.is_done());
    let secret = new_key_secret();
    let added = client.add_sale_key(SALE, 1, &secret).await?;
    assert!(added.is_done(), "{added:?}: the example needs an empty data directory");

    // A product is open to all users until it joins the sale. So it gets its stock afterwards.
    let terms = ProductTerms { per_user_limit: 1, ..ProductTerms::default() };
    assert!(client.put_product(PRODUCT, 0, terms).await?.is_done());
    assert!(client.add_sale_products(SALE, &[PRODUCT]).await.remove(0)?.is_done());
    assert!(client.restock(PRODUCT, 100).await?.is_done());

    let members = TierTerms {
        early_ms: HOUR_MS,
        per_user_limit: 2,
        set_aside: 20,
        set_aside_until_ms: now_ms + HOUR_MS,
    };
    assert!(client.put_tier(PRODUCT, MEMBERS, members).await?.is_done());
    let ban = BanTerms { reason: 3, ..BanTerms::default() };
    assert!(client.add_bans(&[(BANNED_USER, ban)]).await.remove(0)?.is_done());
    Ok(TicketIssuer::new(SALE, 1, &secret)?)
}

fn describe(outcome: ReserveOutcome) -> String {
    match outcome {
        ReserveOutcome::Reserved { repeated: false, .. } => "reserved".to_owned(),
        ReserveOutcome::Reserved { repeated: true, .. } => "has already reserved".to_owned(),
        ReserveOutcome::NotOpen { .. } => "not open yet".to_owned(),
        ReserveOutcome::BadTicket { fault, .. } => format!("bad ticket ({fault:?})"),
        ReserveOutcome::Banned { reason, .. } => format!("banned (reason {reason})"),
        // A shop answers with HTTP 429 here, and puts `retry_after` into the header Retry-After.
        ReserveOutcome::Limited { scope, .. } => format!("too many requests ({scope:?})"),
        ReserveOutcome::IdConflict { .. } => "the ticket was used for another order".to_owned(),
        other => format!("refused: {other:?}"),
    }
}
