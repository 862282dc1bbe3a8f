//! The inputs and the calls of the commands about ticket keys, tickets and bans.

use futures_util::future::try_join;
use schemars::JsonSchema;
use serde::Deserialize;
use sluice_client::{BanTerms, Client, ReservationId, TicketClaims};
use sluice_json::port::{BanPageJson, IssuedTicketJson};
use sluice_protocol::report::ReportStatus;

use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{
    AnyCount, CountValue, FlagValue, InputValue, LongValue, MillisValue, Or, SaleValue, TierValue,
    TimeValue, UserValue,
};
use crate::context::AdapterContext;

/// A drop, or a stored sale.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct SaleInput {
    pub(super) sale: SaleValue,
}

/// A ticket key of a drop.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct SaleKeyInput<Secret> {
    pub(super) sale: SaleValue,
    /// The id of a ticket key.
    pub(super) key: AnyCount,
    pub(super) secret: Secret,
}

/// The ticket that a gateway asks for.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct TicketInput {
    sale: SaleValue,
    user: UserValue,
    tier: Or<TierValue, 0>,
    /// How long the ticket is valid.
    valid_ms: Or<MillisValue<1000, 3_600_000>, 60_000>,
    /// Whether the ticket serves only one hold of a cart.
    single_use: Option<FlagValue>,
    /// The id of the key that signs. Default: the highest id.
    key: Option<AnyCount>,
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct UserInput {
    pub(super) user: UserValue,
}

/// The terms of a ban.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct BanInput {
    pub(super) user: UserValue,
    /// When the ban ends. Default: 0 = never.
    until_ms: Option<TimeValue>,
    /// A code that your application defines.
    reason: Or<AnyCount, 0>,
}

impl BanInput {
    pub(super) fn to_terms(&self) -> BanTerms {
        let until_ms = self.until_ms.get().unwrap_or(0);
        BanTerms { until_ms, reason: self.reason.get(), cancels_holds: true }
    }
}

/// A part of the list of bans.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct BanPageInput {
    /// Only the ban of this user.
    user: Option<UserValue>,
    /// The field `next` of the previous page.
    from: Option<LongValue>,
    /// The most bans to return.
    limit: Or<CountValue<1, 1000>, 100>,
}

pub(super) async fn list_bans(client: &Client, input: &BanPageInput) -> AdapterResult {
    let from = input.from.get().unwrap_or(0);
    let limit = input.limit.get();
    let bans = match &input.user {
        Some(user) => client.ban_of(&user.0).await?.into_iter().collect(),
        // The additional ban shows whether there is a next page.
        None => client.list_bans(from, limit + 1).await?,
    };
    let next = bans.get(limit as usize).map(|ban| ban.user.0);
    let bans = bans.iter().take(limit as usize).map(Into::into).collect();
    Ok(ReplyView::Bans(BanPageJson { bans, next }).into())
}

/// Signs a ticket. The sale comes from the leader. No reply contains a secret, so the leader signs
/// if this node lacks the key.
pub(super) async fn issue_ticket(context: &AdapterContext, input: &TicketInput) -> AdapterResult {
    let client = context.client();
    let name = input.sale.as_str();
    // The cache would not know a line that an operator has just created or removed.
    let (sale, line) = try_join(client.sale(name), client.line(name)).await?;
    let sale = sale.ok_or(ReportStatus::UnknownSale)?;
    if line.is_some() {
        return Err(ReportStatus::HasLine.into());
    }
    let wanted = sale.keys.iter().rfind(|key| input.key.get().is_none_or(|id| id == key.id));
    let wanted = wanted.ok_or(ReportStatus::NoKey)?;
    let earliest_ms = sale.at.time_ms;
    let latest_ms = earliest_ms.saturating_add(input.valid_ms.get().into());
    let reservation = input.single_use.get().unwrap_or(false).then(|| {
        let mut unique = [0; 16];
        getrandom::fill(&mut unique).expect("the operating system provides random bytes");
        ReservationId::with_time(earliest_ms, u128::from_le_bytes(unique))
    });
    let user = input.user.0.id();
    let tier = input.tier.get();
    let claims = TicketClaims { sale: sale.name, user, tier, earliest_ms, latest_ms, reservation };
    let key = (context.node.ticket_key)(sale.name, wanted.id);
    let ticket = match key.filter(|key| key.fingerprint() == wanted.fingerprint) {
        Some(key) => key.sign(&claims),
        None => client.sign_ticket(wanted.id, &claims).await?.ok_or_else(|| {
            let detail = "the keys of the drop have just changed: send the same request again";
            AdapterReply::error(ReportStatus::Unavailable, detail)
        })?,
    };
    let ticket = ticket.to_string();
    let issued = IssuedTicketJson { ticket, key: wanted.id, earliest_ms, latest_ms };
    Ok(ReplyView::Ticket(issued).into())
}
