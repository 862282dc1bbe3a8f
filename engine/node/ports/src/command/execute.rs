//! Executes commands: checks the permission of the account, makes the call, and logs the changes of
//! operators.

use futures_util::future::{join_all, join3};
use sluice_access::AUDIT_TARGET;
use sluice_access::accounts::Login;
use sluice_access::role::{ALL_GROUPS, Account, Permission};
use sluice_client::{Client, NamedReserve, Reserve, passed_on};
use sluice_protocol::operation::Operation;
use sluice_protocol::report::ReportStatus;

use super::declaration::CommandBasis;
use super::drops::with_message;
use super::{AdapterCommand, AdapterReply, BatchReply, ReserveInput};
use crate::audit_text::audit_text;
use crate::context::AdapterContext;

impl AdapterCommand {
    /// Whether the audit log records the command.
    pub(crate) fn is_audited(&self, account: &Account) -> bool {
        match self {
            Self::Settle(input) => input.is_anew(),
            Self::ApplyDrop(input) => !input.is_dry_run(),
            _ => self.basis().operation().is_some_and(|operation| {
                operation.declaration().is_audited() || account.acts_for_buyer(operation)
            }),
        }
    }
}

/// Executes one command for an account.
pub(crate) async fn execute(
    context: &AdapterContext,
    account: &Account,
    command: &AdapterCommand,
) -> AdapterReply {
    execute_with(context, context.client(), account, command).await
}

async fn execute_with(
    context: &AdapterContext,
    client: &Client,
    account: &Account,
    command: &AdapterCommand,
) -> AdapterReply {
    if let Err(forbidden) = authorize(context, account, command) {
        return forbidden;
    }
    // The first message remains if this node fails after the leader has executed the change.
    let is_logged = command.is_audited(account) && !context.node.access.accounts.is_open();
    let account = &account.name;
    let change = is_logged.then(|| audit_text(command));
    if let Some(command) = &change {
        tracing::info!(target: AUDIT_TARGET, %account, %command, "an operator sent a change");
    }
    let traced = command.trace().map(|trace| client.traced(trace));
    let client = traced.as_ref().unwrap_or(client);
    let (Ok(mut reply) | Err(mut reply)) = command.call(context, client).await;
    // The errors of the client are released, so they cannot have this flag.
    if let (Some(id), Some(_)) = (reply.report.id, reply.report.remembers_from_ms)
        && Box::pin(client.is_forgotten_early(id)).await == Ok(true)
    {
        reply = reply.forgotten_early();
    }
    if let Some(operation) = command.basis().operation() {
        let is_purchase = matches!(command, AdapterCommand::HoldCart(it) if it.cart.is_purchase());
        reply = reply.explain_full(if is_purchase { Operation::HoldPurchase } else { operation });
    }
    if let Some(command) = &change {
        let status = reply.report.status.name();
        tracing::info!(target: AUDIT_TARGET, %account, %command, %status, "the node answered a change");
    }
    with_message(context, command, reply).await
}

/// Checks that an account may send a command. The error is the reply to it.
pub(crate) fn authorize(
    context: &AdapterContext,
    account: &Account,
    command: &AdapterCommand,
) -> Result<(), AdapterReply> {
    let checked = match (command, command.basis()) {
        (AdapterCommand::StaffOrder(_), _) => account.check(Permission::Operate),
        (AdapterCommand::Exchange(input), _) if input.staff_reason.is_some() => {
            account.check(Permission::Operate)
        }
        (AdapterCommand::PutProduct(input), _) if !input.has_terms() => {
            account.check(Permission::Stock)
        }
        (AdapterCommand::ReturnPurchase(input), _) if input.failed_payment.is_some() => {
            account.check(Permission::Returns)
        }
        (AdapterCommand::ListProductReservations(_), _)
            if account.check(Permission::Merchandise).is_ok() =>
        {
            Ok(())
        }
        (_, CommandBasis::Sends(operation)) => account.check_request(operation, command.group()),
        (_, CommandBasis::IssuesTicket) => account.check(Permission::Issue),
    };
    checked.map_err(|error| {
        context.node.metrics.requests_forbidden.inc();
        AdapterReply::error(ReportStatus::Forbidden, error)
    })
}

/// Checks that a login is still valid and may send a command, after this command has waited.
pub(crate) fn authorize_again(
    context: &AdapterContext,
    login: &mut Login,
    command: &AdapterCommand,
) -> Result<(), AdapterReply> {
    context.node.access.accounts.refresh(login).map_err(|error| {
        context.node.metrics.logins_refused.inc();
        AdapterReply::error(ReportStatus::Unauthenticated, error)
    })?;
    authorize(context, login.account(), command)
}

/// Executes commands concurrently. Returns their replies in the order of the commands.
///
/// The reserves bypass the call in their row: one call of the client for all of them costs less
/// than one for each, and their outcomes need no report.
pub(super) async fn execute_all(
    context: &AdapterContext,
    client: &Client,
    account: &Account,
    commands: &[AdapterCommand],
) -> Vec<BatchReply> {
    let may_buy = account.check_request(Operation::Reserve, ALL_GROUPS).is_ok();
    let mut replies = match commands {
        [command] => vec![match ClientCall::of(command, may_buy) {
            ClientCall::Plain(reserve) => passed_on::reserve(client, reserve).await.into(),
            // With the box, a shop with numbers does not move the bytes of this future.
            ClientCall::Named(order) => Box::pin(client.reserve_with_details(order)).await.into(),
            ClientCall::OfRow => {
                BatchReply::Other(execute_with(context, client, account, command).await)
            }
        }],
        several => execute_together(context, client, account, several, may_buy).await,
    };
    let mut reads = Vec::new();
    for (command, reply) in commands.iter().zip(&mut replies) {
        if let AdapterCommand::Reserve(input) = command
            && let Some(report) = reply.incomplete_report()
        {
            reads.push(async move {
                let completed = input.complete(client, *report).await.into();
                *reply = BatchReply::Other(with_message(context, command, completed).await);
            });
        }
    }
    join_all(reads).await;
    replies
}

async fn execute_together(
    context: &AdapterContext,
    client: &Client,
    account: &Account,
    commands: &[AdapterCommand],
    may_buy: bool,
) -> Vec<BatchReply> {
    let mut plain = Vec::with_capacity(commands.len());
    let mut named = Vec::new();
    let mut others = Vec::new();
    for command in commands {
        match ClientCall::of(command, may_buy) {
            ClientCall::Plain(reserve) => plain.push(*reserve),
            ClientCall::Named(order) => named.push(order),
            ClientCall::OfRow => others.push(execute_with(context, client, account, command)),
        }
    }
    let reserve_named = async {
        if named.is_empty() {
            return Vec::new();
        }
        Box::pin(passed_on::reserve_orders(client, &named)).await
    };
    let (plain, named, others) =
        join3(passed_on::reserve_many(client, &plain), reserve_named, join_all(others)).await;
    let mut plain = plain.into_iter().map(BatchReply::from);
    let mut named = named.into_iter().map(BatchReply::from);
    let mut others = others.into_iter().map(BatchReply::Other);
    let replies = commands.iter().map(|command| match ClientCall::of(command, may_buy) {
        ClientCall::Plain(_) => plain.next(),
        ClientCall::Named(_) => named.next(),
        ClientCall::OfRow => others.next(),
    });
    replies.map(|reply| reply.expect("each command has a reply")).collect()
}

/// The call of the client that executes a command of a batch.
enum ClientCall<'a> {
    Plain(&'a Reserve),
    Named(&'a NamedReserve),
    /// The call in its row. It also refuses a reserve that is forbidden or invalid.
    OfRow,
}

impl<'a> ClientCall<'a> {
    #[inline]
    fn of(command: &'a AdapterCommand, may_buy: bool) -> Self {
        let AdapterCommand::Reserve(input) = command else { return Self::OfRow };
        if !may_buy {
            return Self::OfRow;
        }
        match input {
            ReserveInput::Plain(reserve) => Self::Plain(reserve),
            ReserveInput::Named(order) => Self::Named(order),
            ReserveInput::TwoNotes(_) => Self::OfRow,
        }
    }
}
