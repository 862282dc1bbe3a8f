//! Who has signed in, and which pages this person gets.

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::IgnoredAny;
use sluice_access::role::{Account, Permission};
use sluice_drop::SENT_SHEET_BYTES_MAX;
use sluice_support::BanReasons;

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

/// The reply to the call `session`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct StaffSession {
    name: String,
    may_merchandise: bool,
    may_support: bool,
    may_stock: bool,
    may_observe: bool,
    may_read: bool,
    may_operate: bool,
    ban_reasons: Vec<BanReasonChoice>,
    file_bytes_max: usize,
}

#[derive(Debug, Serialize, JsonSchema)]
struct BanReasonChoice {
    code: u32,
    words: String,
}

impl StaffSession {
    /// Needs nothing from the ledger.
    pub(crate) fn new(account: &Account, ban_reasons: &BanReasons) -> Self {
        let may = |permission| account.check(permission).is_ok();
        let reasons = ban_reasons.iter().filter(|_| may(Permission::Support));
        let reasons = reasons.map(|(code, words)| BanReasonChoice { code, words: words.into() });
        Self {
            name: account.name.clone(),
            may_merchandise: may(Permission::Merchandise),
            may_support: may(Permission::Support),
            may_stock: may(Permission::Stock),
            may_observe: may(Permission::Observe),
            may_read: may(Permission::Read),
            may_operate: may(Permission::Operate),
            ban_reasons: reasons.collect(),
            file_bytes_max: SENT_SHEET_BYTES_MAX,
        }
    }
}

pub(crate) async fn read(desk: &StaffDesk<'_>, _: IgnoredAny) -> ConsoleResult<StaffSession> {
    Ok(StaffSession::new(desk.account, desk.ban_reasons))
}
