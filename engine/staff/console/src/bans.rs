//! Lists the bans that are in force.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::UserId;

use crate::desk::StaffDesk;
use crate::error::{ConsoleError, ConsoleResult};

const PAGE_LEN: usize = 25;

#[derive(Deserialize)]
pub(crate) struct BanListQuery {
    from: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct BanListPage {
    bans: Vec<BannedCustomer>,
    next: Option<String>,
    now_ms: u64,
}

#[derive(Serialize, JsonSchema)]
struct BannedCustomer {
    customer: String,
    reason: u32,
    since_ms: u64,
    until_ms: Option<u64>,
}

pub(crate) async fn list(desk: &StaffDesk<'_>, query: BanListQuery) -> ConsoleResult<BanListPage> {
    let from = query.from.as_deref().map_or(Ok(0), str::parse).map_err(ConsoleError::invalid)?;
    let found = desk.client.list_bans(UserId(from), PAGE_LEN as u32 + 1).await?;
    let bans = found.iter().take(PAGE_LEN).map(|ban| BannedCustomer {
        customer: ban.user_key().to_string(),
        reason: ban.terms.reason,
        since_ms: ban.since.time_ms,
        until_ms: Some(ban.terms.until_ms).filter(|ms| *ms > 0),
    });
    let next = found.get(PAGE_LEN).map(|ban| ban.user.0.to_string());
    let now_ms = desk.client.stream_bounds().await?.at.time_ms;
    Ok(BanListPage { bans: bans.collect(), next, now_ms })
}
