//! The sale of the demo: its product, its rules, and the tickets that its visitors present.
//!
//! Deliberately not here: who the visitors are (`workload`), and their calls (`buyers`).

use std::ops::RangeInclusive;
use std::time::Duration;

use sluice_audit::InitialTerms;
use sluice_client::outcome::Outcome;
use sluice_client::{
    BanTerms, Client, ProductId, ProductTerms, RateLimit, SaleChange, SaleOutcome, Ticket,
    TicketIssuer, UserId, new_key_secret,
};

use super::DemoError;
use super::workload::{BANNED_USERS, BotKind};

/// The product on sale.
pub(super) const PRODUCT: ProductId = ProductId(1);

const SALE: &str = "demo";
const KEY_ID: u32 = 1;

/// Each user may send this many requests a second. Some people try more often.
const USER_REQUESTS_PER_SECOND: u32 = 2;

/// How long a ticket is valid, in milliseconds. It is longer than any demo.
const TICKET_MS: u64 = 24 * 3600 * 1000;

/// The user whose ticket the bots have copied.
const COPIED_USER: u64 = 1;

/// An open sale. It issues tickets as the gateway of a shop would, and forges those of the bots.
#[derive(Debug)]
pub(super) struct DemoSale {
    pub(super) terms: InitialTerms,
    issuer: TicketIssuer,
    /// Has the id of the sale's key, and another secret.
    forger: TicketIssuer,
    ticket_period_ms: RangeInclusive<u64>,
}

impl DemoSale {
    /// Creates the product and its sale, bans the known bots, and opens the sale.
    pub(super) async fn open(
        client: &Client,
        stock: u64,
        hold: Duration,
    ) -> Result<Self, DemoError> {
        let per_user_limit = 1;
        let hold_ms = hold.as_millis() as u32;
        let terms =
            ProductTerms { opens_ms: 0, closes_ms: 0, per_user_limit, hold_ms, unlimited: false };
        let put = client.put_product(PRODUCT, stock, terms).await?;
        require(put.is_done(), &put)?;
        // A sealed product gets no further units. So "sold out" is final at the end of the sale.
        let _sealed = client.seal(PRODUCT).await?;
        let rules = SaleChange {
            requires_ticket: Some(true),
            user_rate: Some(RateLimit::per_second(USER_REQUESTS_PER_SECOND)),
            ..SaleChange::default()
        };
        let secret = new_key_secret();
        let sale = client.put_sale(SALE, rules).await?;
        require(sale.is_done(), &sale)?;
        let key = client.add_sale_key(SALE, KEY_ID, &secret).await?;
        require(key.is_done(), &key)?;
        for added in client.add_sale_products(SALE, &[PRODUCT]).await {
            added.map(|added| require(added.is_done(), &added))??;
        }
        let bans: Vec<_> = BANNED_USERS.map(|user| (UserId(user), BanTerms::default())).collect();
        for ban in client.add_bans(&bans).await {
            ban.map(|ban| require(ban.is_done(), &ban))??;
        }
        let opened_ms = match client.open_sale(SALE).await? {
            SaleOutcome::Done { at, .. } => at.time_ms,
            refusal => return Err(refused(&refusal)),
        };
        Ok(Self {
            terms: InitialTerms { stock, per_user_limit, hold_ms },
            issuer: TicketIssuer::new(SALE, KEY_ID, &secret)?,
            forger: TicketIssuer::new(SALE, KEY_ID, &new_key_secret())?,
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
        Some(issuer.issue(named_user, 0, self.ticket_period_ms.clone()))
    }
}

fn require(is_done: bool, outcome: &impl Outcome) -> Result<(), DemoError> {
    if is_done { Ok(()) } else { Err(refused(outcome)) }
}

fn refused(outcome: &impl Outcome) -> DemoError {
    DemoError::Preparation(outcome.report().explanation().to_owned())
}
