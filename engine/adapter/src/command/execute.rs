//! Executes commands: checks the permission of the account, calls the client, and logs the changes
//! of operators.
//!
//! Each id is sent as *unmarked*, because Redis clients, HTTP clients and proxies repeat requests
//! without saying so.

use futures_util::future::{join, join_all};
use sluice_access::AUDIT_TARGET;
use sluice_access::accounts::Login;
use sluice_access::role::{Account, Permission};
use sluice_client::{
    Client, Error, FrameKind, ProductId, ReservationId, Reserve, RetireOutcome, StockChange,
};

use super::outcomes::{FINAL, ToReply, error_reply, no_product, no_reservation};
use super::server_time::with_server_time;
use super::{
    AdapterCommand, AdapterReply, GroupAction, ProductAction, ReplyStatus, ReservationAction,
};
use super::{bans, groups, lines, lists, sales};
use crate::context::AdapterContext;

/// Executes one command for an account.
pub(crate) async fn execute(
    context: &AdapterContext,
    account: &Account,
    command: &AdapterCommand,
) -> AdapterReply {
    let permission = command.permission();
    if let Err(forbidden) = authorize(context, account, permission) {
        return forbidden;
    }
    // The first message remains if this node fails after the leader has executed the change.
    let is_logged = permission == Permission::Operate && !context.node.access.accounts.is_open();
    let account = &account.name;
    if is_logged {
        tracing::info!(target: AUDIT_TARGET, %account, ?command, "an operator sent a change");
    }
    let result = call(context, command).await;
    let reply = result.unwrap_or_else(|error| error_reply(&error, growing_request(command)));
    let reply = with_server_time(reply);
    if is_logged {
        let status = reply.status.name();
        tracing::info!(target: AUDIT_TARGET, %account, ?command, %status, "the node answered a change");
    }
    reply
}

/// Checks that an account has a permission. The error is the reply to its request.
pub(crate) fn authorize(
    context: &AdapterContext,
    account: &Account,
    permission: Permission<'_>,
) -> Result<(), AdapterReply> {
    account.check(permission).map_err(|error| {
        context.node.metrics.requests_forbidden.inc();
        AdapterReply::error(ReplyStatus::Forbidden, error)
    })
}

/// Checks that a login is still valid and has a permission, after its request has waited.
pub(crate) fn authorize_again(
    context: &AdapterContext,
    login: &mut Login,
    permission: Permission<'_>,
) -> Result<(), AdapterReply> {
    context.node.access.accounts.refresh(login).map_err(|error| {
        context.node.metrics.logins_refused.inc();
        AdapterReply::error(ReplyStatus::Unauthenticated, error)
    })?;
    authorize(context, login.account(), permission)
}

/// Executes commands concurrently. Returns their replies in the order of the commands.
pub(crate) async fn execute_all(
    context: &AdapterContext,
    account: &Account,
    commands: &[AdapterCommand],
) -> Vec<AdapterReply> {
    if let [command] = commands {
        return vec![execute(context, account, command).await];
    }
    // One call of the client for all reserves costs less than one for each.
    let may_buy = account.check(Permission::Buy).is_ok();
    let batched = |command| to_reserve(command).filter(|_| may_buy);
    let reserves: Vec<_> = commands.iter().filter_map(batched).collect();
    let others = commands.iter().filter(|command| batched(command).is_none());
    let others: Vec<_> = others.map(|command| execute(context, account, command)).collect();
    let (reserved, others) = join(context.client().reserve_many(&reserves), join_all(others)).await;
    let (mut reserved, mut others) = (reserved.into_iter(), others.into_iter());
    let next_reply = |command| match batched(command) {
        Some(_) => reserved.next().map(|result| match result {
            Ok(outcome) => with_server_time(outcome.to_reply()),
            Err(error) => with_server_time(error.to_reply()),
        }),
        None => others.next(),
    };
    let replies = commands.iter().map(next_reply);
    let replies: Vec<_> = replies.map(|reply| reply.expect("each command has a reply")).collect();
    if replies.iter().all(|reply| reply.status != ReplyStatus::Expired) {
        return replies;
    }
    let mut completed = Vec::new();
    for (command, reply) in commands.iter().zip(replies) {
        completed.push(async move {
            match *command {
                AdapterCommand::Reserve { id, .. } => {
                    with_finality(context.client(), id, reply).await
                }
                _ => reply,
            }
        });
    }
    join_all(completed).await
}

/// If the reply reports an expiry, adds whether it is final. This is `false` if the read fails.
async fn with_finality(client: &Client, id: ReservationId, reply: AdapterReply) -> AdapterReply {
    if reply.status != ReplyStatus::Expired {
        return reply;
    }
    reply.with(FINAL, Box::pin(client.is_expiry_final(id)).await.unwrap_or(false))
}

/// The request with which a command can find a table of the ledger full.
fn growing_request(command: &AdapterCommand) -> FrameKind {
    match command {
        AdapterCommand::Reservation { .. } => FrameKind::Cancel,
        AdapterCommand::Product(_, ProductAction::Put(_)) => FrameKind::PutProduct,
        AdapterCommand::Ban(..) => FrameKind::AddBan,
        AdapterCommand::Group(_, GroupAction::Create(..)) => FrameKind::PutGroup,
        AdapterCommand::Group(..) => FrameKind::Join,
        _ => FrameKind::Reserve,
    }
}

fn to_reserve(command: &AdapterCommand) -> Option<Reserve> {
    let AdapterCommand::Reserve { id, product, user, quantity, ticket } = *command else {
        return None;
    };
    let request = Reserve::unmarked(id, product, user, quantity);
    Some(ticket.map_or(request, |ticket| request.with_ticket(ticket)))
}

async fn call(context: &AdapterContext, command: &AdapterCommand) -> Result<AdapterReply, Error> {
    let client = context.client();
    // The other calls have large futures. In boxes, they do not slow down a reserve.
    match *command {
        AdapterCommand::Reserve { id, .. } => {
            let request = to_reserve(command).expect("the command is a reserve");
            let reply = client.reserve_with(request).await?.to_reply();
            Ok(with_finality(client, id, reply).await)
        }
        AdapterCommand::Reservation { id, product, action } => {
            Box::pin(call_reservation(client, id, product, action)).await
        }
        AdapterCommand::Product(product, action) => {
            Box::pin(call_product(client, product, action)).await
        }
        AdapterCommand::ListProducts(page) => Box::pin(lists::products(client, page)).await,
        AdapterCommand::ListSales => Box::pin(lists::sales(client)).await,
        AdapterCommand::Sale(name, action) => Box::pin(sales::call(context, name, action)).await,
        AdapterCommand::Line(name, action) => Box::pin(lines::call(context, name, action)).await,
        AdapterCommand::Ban(user, action) => Box::pin(bans::call(client, user, action)).await,
        AdapterCommand::Group(name, action) => Box::pin(groups::call(context, name, action)).await,
    }
}

async fn call_reservation(
    client: &Client,
    id: ReservationId,
    product: Option<ProductId>,
    action: ReservationAction,
) -> Result<AdapterReply, Error> {
    // The engine finds a reservation by its id alone, so the product is checked here. This read
    // needs no log entry.
    let found = match product.is_some() || action == ReservationAction::Show {
        true => client.reservation(id).await,
        false => Ok(None),
    };
    match &found {
        // A tombstone has the product 0.
        Ok(Some(found)) if found.product.0 != 0 && product.is_some_and(|p| p != found.product) => {
            return Ok(AdapterReply::refusal(ReplyStatus::IdConflict));
        }
        // A cancel or a resolve must still block such an id.
        Ok(_) | Err(Error::MaybeForgotten { .. }) => {}
        Err(error) => return Err(error.clone()),
    }
    Ok(match action {
        ReservationAction::Confirm => client.confirm(id).await?.to_reply(),
        ReservationAction::Cancel(reason) => client.cancel(id, reason).await?.to_reply(),
        ReservationAction::Resolve => {
            let resolution = client.resolve(id).await?;
            match resolution.to_reply() {
                reply if reply.status == ReplyStatus::Expired => {
                    with_finality(client, id, reply).await
                }
                reply if reply.is_success => reply.with(FINAL, resolution.is_final()),
                reply => reply,
            }
        }
        ReservationAction::Show => found?.map_or_else(no_reservation, |found| found.to_reply()),
    })
}

async fn call_product(
    client: &Client,
    product: ProductId,
    action: ProductAction,
) -> Result<AdapterReply, Error> {
    Ok(match action {
        ProductAction::Show => {
            client.product(product).await?.map_or_else(no_product, |found| found.to_reply())
        }
        ProductAction::Put(put) => client.put_product_with_report(put).await?.to_reply(),
        ProductAction::Restock(id, quantity) => {
            client.restock_with(StockChange::unmarked(id, product, quantity)).await?.to_reply()
        }
        ProductAction::WriteOff(id, quantity) => {
            client.write_off_with(StockChange::unmarked(id, product, quantity)).await?.to_reply()
        }
        ProductAction::Seal => client.seal(product).await?.to_reply(),
        ProductAction::Retire => retire(client, product).await?,
    })
}

/// Retires a product. If only a consumer group prevents this, the reply names it.
async fn retire(client: &Client, product: ProductId) -> Result<AdapterReply, Error> {
    let outcome = client.retire(product).await?;
    let RetireOutcome::InUse { held: 0, group: Some(id), .. } = outcome else {
        return Ok(outcome.to_reply());
    };
    let group = client.groups().await?.into_iter().find(|group| group.id == id);
    let detail = "this consumer group has not acknowledged the last event of the product: let it \
        catch up, or remove it";
    let reply = outcome.to_reply().with_optional("group", group.map(|it| it.name.to_string()));
    Ok(reply.with_detail(detail))
}
