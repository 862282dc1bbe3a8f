//! The changes of support. Each is safe to repeat. One that takes units from an order names in
//! `seen` how many had left it on the page, so that nobody takes them twice.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_access::role::Permission;
use sluice_client::outcome::Outcome;
use sluice_client::{
    BanTerms, CancelOutcome, Client, ExtendOutcome, ForgetOutcome, ReplaceOutcome, Replacement,
    ReservationKey, ReservationState, Return, Status, UserKey,
};
use sluice_protocol::limits::HOLD_AGE_MS_MAX;
use sluice_support::{OrderObstacle, REASON_SUPPORT, find_order};

use super::reads::{OrderName, is_forgotten};
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};

const CHANGED_MEANWHILE: &str = "Units have left this order since the page was loaded, by your \
    earlier attempt or through a colleague. Nothing more was changed.";

#[derive(Debug, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
pub(crate) enum SupportChange {
    Extend {
        #[serde(deserialize_with = "parsed")]
        order: ReservationKey,
        deadline_ms: u64,
    },
    Cancel {
        #[serde(deserialize_with = "parsed")]
        order: ReservationKey,
    },
    Return {
        seen: u64,
        #[serde(deserialize_with = "parsed")]
        order: ReservationKey,
        #[serde(deserialize_with = "parsed")]
        customer: UserKey,
        items: Vec<(String, u32)>,
        writes_off: bool,
    },
    /// Gives the customer `new_items` for `items`.
    Exchange {
        seen: u64,
        #[serde(deserialize_with = "parsed")]
        id: ReservationKey,
        #[serde(deserialize_with = "parsed")]
        order: ReservationKey,
        #[serde(deserialize_with = "parsed")]
        customer: UserKey,
        items: Vec<(String, u32)>,
        new_items: Vec<(String, u32)>,
        writes_off: bool,
        is_after_closing: bool,
        staff_reason: Option<String>,
    },
    StaffOrder {
        #[serde(deserialize_with = "parsed")]
        id: ReservationKey,
        #[serde(deserialize_with = "parsed")]
        customer: UserKey,
        items: Vec<(String, u32)>,
        reason: String,
    },
    Transfer {
        seen: u64,
        #[serde(deserialize_with = "parsed")]
        id: ReservationKey,
        #[serde(deserialize_with = "parsed")]
        order: ReservationKey,
        #[serde(deserialize_with = "parsed")]
        customer: UserKey,
        items: Vec<(String, u32)>,
        #[serde(deserialize_with = "parsed")]
        to: UserKey,
        keeps_limit: bool,
    },
    Ban {
        #[serde(deserialize_with = "parsed")]
        customer: UserKey,
        reason: u32,
        until_ms: u64,
    },
    Forget {
        customer: ForgottenCustomer,
    },
    Unban {
        #[serde(deserialize_with = "parsed")]
        customer: UserKey,
    },
}

#[derive(Deserialize)]
pub(crate) struct ForgottenCustomer(#[serde(deserialize_with = "parsed")] UserKey);

/// The audit log must not keep the name.
impl std::fmt::Debug for ForgottenCustomer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.id().fmt(f)
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct HelpDone {}

/// How long a cart can be kept.
#[derive(Serialize, JsonSchema)]
pub(crate) struct HoldLimit {
    deadline_ms: u64,
    /// The latest deadline that it can get.
    latest_ms: u64,
}

pub(crate) async fn make(desk: &StaffDesk<'_>, change: SupportChange) -> ConsoleResult<HelpDone> {
    if let SupportChange::StaffOrder { .. }
    | SupportChange::Exchange { staff_reason: Some(_), .. } = change
    {
        desk.account.check(Permission::Operate).map_err(ConsoleError::forbidden)?;
    }
    desk.audited(&change, send(desk, &change)).await.map(|()| HelpDone {})
}

/// Only the ledger knows when a hold began, and under which terms. So this asks for a deadline that
/// no hold can get. The refusal changes nothing, and names the latest one.
pub(crate) async fn hold_limit(desk: &StaffDesk<'_>, name: OrderName) -> ConsoleResult<HoldLimit> {
    let ended = || ConsoleError::refused("This order is no longer in the cart.");
    let found = find_order(desk.client, &name.order).await?;
    let hold = found.filter(|it| it.state == ReservationState::Held).ok_or_else(ended)?;
    let too_late_ms = hold.deadline_ms + u64::from(HOLD_AGE_MS_MAX) + 1;
    let outcome = desk.client.extend_order(&name.order, too_late_ms).await?;
    let ExtendOutcome::TooLong { latest_ms, .. } = outcome else { return Err(ended()) };
    Ok(HoldLimit { deadline_ms: hold.deadline_ms, latest_ms })
}

async fn send(desk: &StaffDesk<'_>, change: &SupportChange) -> ConsoleResult<()> {
    let client = desk.client;
    match change {
        SupportChange::Extend { order, deadline_ms } => extend(desk, order, *deadline_ms).await,
        SupportChange::Cancel { order } => cancel(client, order).await,
        // Without items, the ledger would take the whole order back.
        SupportChange::Return { items, .. } if items.is_empty() => {
            Err(ConsoleError::invalid("Enter at least one unit that has come back."))
        }
        SupportChange::Return { seen, order, customer, items, writes_off } => {
            let request = Return::new(order).user(customer).write_off(*writes_off);
            let request = items.iter().fold(request, |it, (sku, units)| it.item(sku, *units));
            take_back(client, request, order, *seen).await
        }
        SupportChange::Exchange {
            seen,
            id,
            order,
            customer,
            items,
            new_items,
            writes_off,
            is_after_closing,
            staff_reason,
        } => {
            check_seen(client, order, *seen).await?;
            let request = Replacement::exchange(order, new_items.iter().cloned());
            let request = request.write_off(*writes_off).after_closing(*is_after_closing);
            let request = staff_reason.iter().fold(request, Replacement::by_staff);
            let request = giving_up(request.with_id(id).user(customer), items)?;
            sell(client, &request, *is_after_closing).await
        }
        SupportChange::StaffOrder { id, customer, items, reason } => {
            let request = Replacement::staff_order(customer, items.iter().cloned(), reason);
            sell(client, &request.with_id(id), true).await
        }
        SupportChange::Transfer { seen, id, order, customer, items, to, keeps_limit } => {
            check_seen(client, order, *seen).await?;
            let request = Replacement::transfer(order, to).keep_limit(*keeps_limit);
            let request = giving_up(request.with_id(id).user(customer), items)?;
            check_replaced(&client.replace_order(&request).await?.outcome)
        }
        SupportChange::Ban { customer, reason, until_ms } => {
            let terms = BanTerms { until_ms: *until_ms, reason: *reason, cancels_holds: true };
            ban(desk, customer, terms).await
        }
        SupportChange::Forget { customer } => forget(client, &customer.0).await,
        SupportChange::Unban { customer } => {
            let user = client.stored_user(customer).await?.id();
            ConsoleError::check(&client.remove_bans(&[user]).await.remove(0)?)
        }
    }
}

async fn check_seen(client: &Client, order: &ReservationKey, seen: u64) -> ConsoleResult<()> {
    let Some(found) = find_order(client, order).await? else { return Ok(()) };
    let items = client.order_of(found).await?.map(|it| it.items).unwrap_or_default();
    let ordered = items.iter().filter(|item| !item.is_drawn());
    match ordered.map(|item| u64::from(item.returned)).sum::<u64>() == seen {
        true => Ok(()),
        false => Err(ConsoleError::outdated(CHANGED_MEANWHILE)),
    }
}

/// All who have seen the same state choose the same id, so the ledger makes only one of their
/// returns. A refusal uses an id up.
async fn take_back(
    client: &Client,
    request: Return,
    order: &ReservationKey,
    seen: u64,
) -> ConsoleResult<()> {
    let id_of = |nth: u32| ReservationKey::from(format!("return-{}-{seen}-{nth}", order.id()));
    let mut nth = 0;
    while find_order(client, &id_of(nth)).await?.is_some() {
        nth += 1;
    }
    check_seen(client, order, seen).await?;
    let outcome = client.return_units(&request.with_id(id_of(nth))).await?.outcome;
    if outcome.report().status.name() == Status::IdConflict.name() {
        return Err(ConsoleError::outdated(CHANGED_MEANWHILE));
    }
    ConsoleError::check(&outcome)
}

/// A ban must not store a forgotten name again.
async fn ban(desk: &StaffDesk<'_>, customer: &UserKey, terms: BanTerms) -> ConsoleResult<()> {
    let is_forgotten = is_forgotten(desk, customer).await?;
    let user = if is_forgotten { customer.id().into() } else { customer.clone() };
    ConsoleError::check(&desk.client.add_named_bans(&[(user, terms)]).await.remove(0)?)
}

async fn forget(client: &Client, customer: &UserKey) -> ConsoleResult<()> {
    match client.forget_user(customer).await? {
        outcome @ ForgetOutcome::Done { erased: 0, .. } => {
            Err(ConsoleError::refused(outcome.report().explanation()))
        }
        ForgetOutcome::Done { group: Some(_), .. } => Err(ConsoleError::refused(
            "Sluice has forgotten the customer, but one order system does not read this news. Ask \
             your engineers to erase the customer there.",
        )),
        outcome => ConsoleError::check(&outcome),
    }
}

fn giving_up(request: Replacement, items: &[(String, u32)]) -> ConsoleResult<Replacement> {
    // Without items, the ledger would take the whole order.
    if items.is_empty() {
        return Err(ConsoleError::invalid("Enter at least one unit of this order."));
    }
    Ok(request.items(items.iter().cloned()))
}

/// Sends an exchange, or an order by staff.
async fn sell(client: &Client, request: &Replacement, is_after_closing: bool) -> ConsoleResult<()> {
    let result = client.replace_order(request).await?;
    let milder = match result.outcome {
        ReplaceOutcome::Closed { .. } if !is_after_closing => {
            " If the customer's own drop has units left, \"Also if the drop has ended\" is enough."
        }
        _ => "",
    };
    match OrderObstacle::read(client, &result).await {
        Some(rules @ OrderObstacle::Rules) => Err(ConsoleError::refused(format_args!(
            "{} Somebody with the role operate can pass them, by entering a \"Reason for an \
             exception\" here.{milder}",
            rules.sentences()
        ))),
        Some(units) => Err(ConsoleError::refused(units.sentences())),
        None => check_replaced(&result.outcome),
    }
}

fn check_replaced(outcome: &ReplaceOutcome) -> ConsoleResult<()> {
    if matches!(outcome, ReplaceOutcome::NotAccepted { .. }) {
        return Err(ConsoleError::refused(
            "An order system is not ready for exchanges and transfers, and could refund or ship \
             twice. Ask your engineers to let its consumer group accept them.",
        ));
    }
    ConsoleError::check(outcome)
}

async fn extend(
    desk: &StaffDesk<'_>,
    order: &ReservationKey,
    deadline_ms: u64,
) -> ConsoleResult<()> {
    let outcome = desk.client.extend_order(order, deadline_ms).await?;
    if let ExtendOutcome::TooLong { latest_ms, .. } = outcome {
        let latest = desk.zone.format_seconds(latest_ms);
        return Err(ConsoleError::refused(format_args!(
            "This cart can be kept until {latest} at most."
        )));
    }
    if matches!(outcome, ExtendOutcome::HoldEnded { .. }) {
        let state = outcome.report().status.name();
        return Err(ConsoleError::refused(format_args!("The order is {state} by now.")));
    }
    ConsoleError::check(&outcome)
}

/// The cancel of an unknown id would block this id for ever, so the order must exist.
async fn cancel(client: &Client, order: &ReservationKey) -> ConsoleResult<()> {
    let found = find_order(client, order).await?;
    found.ok_or_else(|| ConsoleError::not_found("Sluice does not know this order."))?;
    let outcome = client.cancel_order(order, REASON_SUPPORT).await?;
    if matches!(outcome, CancelOutcome::AlreadyConfirmed { .. }) {
        return Err(ConsoleError::refused(
            "The customer has paid meanwhile. Record a return instead.",
        ));
    }
    ConsoleError::check(&outcome)
}
