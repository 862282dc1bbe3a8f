//! Executes commands: checks the permission of the account, makes the call, and logs the changes of
//! operators.

use futures_util::future::join_all;
use sluice_access::AUDIT_TARGET;
use sluice_access::accounts::Login;
use sluice_access::role::{Account, Permission};
use sluice_client::Client;
use sluice_protocol::report::ReportStatus;

use super::declaration::CommandBasis;
use super::drops::with_message;
use super::{AdapterCommand, AdapterReply, BatchReply};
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
        reply = reply.explain_full(operation);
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
pub(super) async fn execute_all(
    context: &AdapterContext,
    client: &Client,
    account: &Account,
    commands: &[AdapterCommand],
) -> Vec<BatchReply> {
    let replies = commands.iter().map(|command| execute_with(context, client, account, command));
    join_all(replies).await.into_iter().map(BatchReply::Other).collect()
}
