//! The drop of the demo: its file, its bans, and the tickets that its visitors present.
//!
//! Deliberately not here: who the visitors are (`workload`), and their calls (`buyers`).

use std::ops::RangeInclusive;
use std::time::Duration;

use sluice_audit::{InitialTerms, buyer_name};
use sluice_client::outcome::Outcome;
use sluice_client::{BanTerms, Client, ProductId, Ticket, TicketIssuer, new_key_secret};
use sluice_drop::{DropPlan, NewStart, PlanOptions, move_start, read_drop_text};

use super::DemoError;
use super::workload::{BANNED_USERS, BotKind};

/// The product on sale.
pub(super) const SKU: &str = "SNK-AIR-42";

pub(super) const DROP: &str = "demo";
const KEY_ID: u32 = 1;

/// Each user may send this many requests a second. Some people try more often.
const USER_REQUESTS_PER_SECOND: u32 = 2;

/// How long a ticket is valid, in milliseconds. It is longer than any demo.
const TICKET_MS: u64 = 24 * 3600 * 1000;

/// The user whose ticket the bots have copied.
const COPIED_USER: u64 = 1;

/// A running drop. It issues tickets as a shop would, and forges those of the bots.
#[derive(Debug)]
pub(super) struct DemoSale {
    /// The number that the ledger has given to the SKU.
    pub(super) product: ProductId,
    pub(super) terms: InitialTerms,
    issuer: TicketIssuer,
    /// Has the id of the drop's key, and another secret.
    forger: TicketIssuer,
    ticket_period_ms: RangeInclusive<u64>,
}

impl DemoSale {
    /// Applies the file of the drop, bans the known bots, and starts the drop.
    pub(super) async fn open(
        client: &Client,
        stock: u64,
        hold: Duration,
    ) -> Result<Self, DemoError> {
        let terms = InitialTerms { stock, per_user_limit: 1, hold_ms: hold.as_millis() as u32 };
        let wanted = read_drop_text(&drop_file(terms))?;
        let plan = DropPlan::read(client, &wanted, &PlanOptions::default()).await?;
        if let Some(obstacle) = plan.obstacles.first() {
            return Err(DemoError::Preparation(obstacle.text.clone()));
        }
        if let Some(doubt) = plan.doubts.first() {
            return Err(DemoError::Preparation(doubt.text.clone()));
        }
        plan.apply(client, |_| {}).await?;
        let Some(product) = client.product(SKU).await? else {
            return Err(DemoError::Preparation(format!("{SKU} was not created")));
        };
        let secret = new_key_secret();
        require_success(&client.add_sale_key(DROP, KEY_ID, &secret).await?)?;
        let bans: Vec<_> =
            BANNED_USERS.map(|user| (buyer_name(user), BanTerms::default())).collect();
        for ban in client.add_named_bans(&bans).await {
            require_success(&ban?)?;
        }
        let opened_ms = move_start(client, wanted.name, NewStart::Now, None, "").await?.opens_ms;
        Ok(Self {
            product: product.id,
            terms,
            issuer: TicketIssuer::new(DROP, KEY_ID, &secret)?,
            forger: TicketIssuer::new(DROP, KEY_ID, &new_key_secret())?,
            ticket_period_ms: opened_ms..=opened_ms + TICKET_MS,
        })
    }

    /// The ticket that a user presents. `bot` is `None` for a person.
    pub(super) fn ticket(&self, user: u64, bot: Option<BotKind>) -> Option<Ticket> {
        let (issuer, named_user) = match bot {
            None | Some(BotKind::Banned) => (&self.issuer, user),
            Some(BotKind::ForgedTicket) => (&self.forger, user),
            Some(BotKind::CopiedTicket) => (&self.issuer, COPIED_USER),
            Some(BotKind::NoTicket) => return None,
        };
        Some(issuer.issue(buyer_name(named_user), 0, self.ticket_period_ms.clone()))
    }
}

fn drop_file(InitialTerms { stock, per_user_limit, hold_ms }: InitialTerms) -> String {
    format!(
        "drop = '{DROP}'
        needs_ticket = true
        user_rate = '{USER_REQUESTS_PER_SECOND}/s'

        [products.{SKU}]
        stock = {stock}
        limit = {per_user_limit}
        hold = '{hold_ms}ms'"
    )
}

fn require_success(outcome: &impl Outcome) -> Result<(), DemoError> {
    let report = outcome.report();
    if report.is_success {
        return Ok(());
    }
    Err(DemoError::Preparation(report.explanation().to_owned()))
}
