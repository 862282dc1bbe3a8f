//! Lists the payments that staff must decide.

use serde::de::IgnoredAny;
use sluice_server::ops::payments::UndecidedPayments;

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;

pub(crate) async fn unknown(
    desk: &StaffDesk<'_>,
    _: IgnoredAny,
) -> ConsoleResult<UndecidedPayments> {
    Ok(UndecidedPayments::of(desk.published))
}
