//! The check of `sluice drop check`, and the ticket key that it can ask for.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_drop::SaleReadiness;
use sluice_protocol::ticket::KeySecret;

use super::overview::DropName;
use super::review::{ReviewProblem, review_problem};
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};

#[derive(Serialize, JsonSchema)]
pub(crate) struct CheckedDrop {
    problems: Vec<ReviewProblem>,
}

#[derive(Deserialize)]
pub(crate) struct TypedTicketKey {
    sale: String,
    id: u32,
    #[serde(deserialize_with = "parsed")]
    secret: KeySecret,
}

pub(crate) async fn read(desk: &StaffDesk<'_>, name: DropName) -> ConsoleResult<CheckedDrop> {
    let readiness = SaleReadiness::read(desk.client, &name.read(desk.client).await?).await?;
    Ok(CheckedDrop { problems: readiness.problems.iter().map(review_problem).collect() })
}

pub(crate) async fn add_key(desk: &StaffDesk<'_>, key: TypedTicketKey) -> ConsoleResult<()> {
    let TypedTicketKey { sale, id, secret } = &key;
    let add = async { ConsoleError::check(&desk.client.add_sale_key(sale, *id, secret).await?) };
    desk.audited(&format_args!("AddTicketKey {{ sale: {sale:?}, id: {id} }}"), add).await
}
