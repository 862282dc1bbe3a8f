//! Creates the call of each route from its checked arguments.
//!
//! Deliberately not here: what a command does ([`crate::command`]).

use sluice_client::{
    BanTerms, Beacon, BeaconSource, EventKind, GroupName, GroupSettings, LineAnnouncement,
    LineChange, ProductId, ProductPut, RateLimit, ReservationId, SaleChange, SaleName, TermsChange,
};

use super::arguments::RouteArguments;
use super::field::UNLIMITED;
use super::fields::*;
use crate::command::{
    AdapterCommand, BanAction, GroupAction, LineAction, ProductAction, ProductPage,
    ReservationAction, SaleAction, TicketOrder, event_kind_name,
};

/// What a valid request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HttpCall {
    /// Execute a command.
    Command(AdapterCommand),
    /// Send server-sent events.
    EventStream(EventStreamRequest),
}

/// Asks for the events of a member as server-sent events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventStreamRequest {
    /// The consumer group.
    pub group: GroupName,
    /// The number of the member.
    pub member: u64,
    /// The most events in a batch.
    pub limit: u32,
    /// The stream ends after this time.
    pub duration_ms: u32,
}

pub(super) fn reserve(values: &RouteArguments) -> HttpCall {
    HttpCall::Command(AdapterCommand::Reserve {
        id: values.value(KEY_HEADER),
        product: values.value(PRODUCT),
        user: values.value(USER),
        quantity: values.number(QUANTITY),
        ticket: values.optional_value(TICKET),
    })
}

pub(super) fn reservation(values: &RouteArguments, action: ReservationAction) -> HttpCall {
    HttpCall::Command(AdapterCommand::Reservation { id: values.value(ID), product: None, action })
}

pub(super) fn product(values: &RouteArguments, action: ProductAction) -> HttpCall {
    HttpCall::Command(AdapterCommand::Product(values.value(PRODUCT), action))
}

pub(super) fn page(values: &RouteArguments) -> ProductPage {
    let from = values.optional_value(FROM).unwrap_or(ProductId(0));
    ProductPage { from, limit: values.number(PAGE_LIMIT) }
}

pub(super) fn put_product(values: &RouteArguments) -> HttpCall {
    let id: ProductId = values.value(PRODUCT);
    let put = match values.text(STOCK) {
        UNLIMITED => ProductPut::unlimited(id),
        _ => ProductPut::new(id, values.value(STOCK)),
    };
    let put = put.late_confirms(values.flag(LATE_CONFIRMS));
    product(values, ProductAction::Put(put.terms(terms(values))))
}

pub(super) fn change_terms(values: &RouteArguments) -> HttpCall {
    let put = ProductPut::existing(values.value::<ProductId>(PRODUCT));
    let put = put.late_confirms(values.flag(LATE_CONFIRMS));
    product(values, ProductAction::Put(put.terms(terms(values))))
}

pub(super) fn change_stock(
    values: &RouteArguments,
    action: fn(ReservationId, u32) -> ProductAction,
) -> HttpCall {
    product(values, action(values.value(KEY_HEADER), values.number(QUANTITY)))
}

pub(super) fn sale(values: &RouteArguments, action: SaleAction) -> HttpCall {
    HttpCall::Command(AdapterCommand::Sale(sale_name(values), action))
}

pub(super) fn put_sale(values: &RouteArguments) -> HttpCall {
    let rate = |values: RouteArguments| RateLimit {
        requests: values.number(RATE_REQUESTS),
        period_ms: values.number(RATE_PERIOD),
        burst: values.number(RATE_BURST),
    };
    let change = SaleChange {
        opens_ms: values.optional_value(OPENS),
        closes_ms: values.optional_value(CLOSES),
        requires_ticket: values.flag(REQUIRES_TICKET),
        user_rate: values.object(USER_RATE).map(rate),
        sale_rate: values.object(SALE_RATE).map(rate),
    };
    sale(values, SaleAction::Put(change))
}

pub(super) fn issue_ticket(values: &RouteArguments) -> HttpCall {
    let order = TicketOrder {
        user: values.value(USER),
        tier: tier(values),
        valid_ms: values.number(VALID),
        single_use: values.flag(SINGLE_USE).unwrap_or(false),
        key: values.optional_number(KEY),
    };
    sale(values, SaleAction::IssueTicket(order))
}

pub(super) fn ban(values: &RouteArguments, action: BanAction) -> HttpCall {
    HttpCall::Command(AdapterCommand::Ban(values.value(USER), action))
}

pub(super) fn put_ban(values: &RouteArguments) -> HttpCall {
    let terms = BanTerms {
        until_ms: values.optional_value(BAN_END).unwrap_or(0),
        reason: values.number(REASON),
        cancels_holds: values.flag(CANCELS_HOLDS).unwrap_or(false),
    };
    ban(values, BanAction::Put(terms))
}

pub(super) fn line(values: &RouteArguments, action: LineAction) -> HttpCall {
    HttpCall::Command(AdapterCommand::Line(sale_name(values), action))
}

pub(super) fn put_line(values: &RouteArguments) -> HttpCall {
    let beacon = |values: RouteArguments| Beacon {
        source: BeaconSource::new(values.text(BEACON_SOURCE)).expect("the field has checked it"),
        round: values.value(BEACON_ROUND),
        time_ms: values.value(BEACON_TIME),
    };
    let announcement = |values: RouteArguments| LineAnnouncement {
        early_until_ms: values.value(EARLY_UNTIL),
        beacon: values.object(BEACON).map(beacon),
    };
    let change = LineChange {
        rate_per_minute: values.optional_number(LINE_RATE),
        wave_ms: values.optional_number(WAVE),
        ticket_ms: values.optional_number(TICKET_LIFE),
        announcement: values.object(ANNOUNCEMENT).map(announcement),
    };
    line(values, LineAction::Put(change))
}

pub(super) fn join_line(values: &RouteArguments) -> HttpCall {
    line(values, LineAction::Join(values.value(USER), tier(values)))
}

pub(super) fn claim_ticket(values: &RouteArguments) -> HttpCall {
    line(
        values,
        LineAction::Claim(values.value(USER), values.value(PLACE), values.number(QUANTITY)),
    )
}

pub(super) fn group(values: &RouteArguments, action: GroupAction) -> HttpCall {
    HttpCall::Command(AdapterCommand::Group(group_name(values), action))
}

pub(super) fn create_group(values: &RouteArguments) -> HttpCall {
    let is_named = |kind: &&EventKind| values.texts(KINDS).any(|n| n == event_kind_name(**kind));
    let number = |field, default| values.optional_number(field).unwrap_or(default);
    let defaults = GroupSettings::default();
    let settings = GroupSettings {
        kinds: EventKind::ALL.iter().filter(is_named).map(|kind| kind.bit()).sum(),
        attempts_max: number(ATTEMPTS_MAX, defaults.attempts_max),
        retry_delay_ms: number(RETRY_DELAY, defaults.retry_delay_ms),
        retry_delay_ms_max: number(RETRY_DELAY_MAX, defaults.retry_delay_ms_max),
        session_timeout_ms: number(SESSION_TIMEOUT, defaults.session_timeout_ms),
        ..defaults
    };
    group(values, GroupAction::Create(values.optional_value(START_AFTER).unwrap_or(0), settings))
}

pub(super) fn poll(values: &RouteArguments) -> HttpCall {
    let (limit, wait_ms) = (values.number(BATCH_LIMIT), values.number(WAIT));
    group(values, GroupAction::Poll { member: values.value(MEMBER), limit, wait_ms })
}

pub(super) fn stream_events(values: &RouteArguments) -> HttpCall {
    HttpCall::EventStream(EventStreamRequest {
        group: group_name(values),
        member: values.value(MEMBER),
        limit: values.number(BATCH_LIMIT),
        duration_ms: values.number(DURATION),
    })
}

pub(super) fn ack(values: &RouteArguments) -> HttpCall {
    group(values, GroupAction::Ack(values.value(RECEIPT), values.optional_value(UPTO)))
}

pub(super) fn nak(values: &RouteArguments) -> HttpCall {
    let nak = GroupAction::Nak {
        receipt: values.value(RECEIPT),
        sequence: values.value(SEQUENCE),
        cause: values.number(CAUSE),
        permanent: values.flag(PERMANENT).unwrap_or(false),
    };
    group(values, nak)
}

fn terms(values: &RouteArguments) -> TermsChange {
    TermsChange {
        opens_ms: values.optional_value(OPENS),
        closes_ms: values.optional_value(CLOSES),
        per_user_limit: values.optional_number(PER_USER_LIMIT),
        hold_ms: values.optional_number(HOLD),
    }
}

fn tier(values: &RouteArguments) -> u8 {
    values.number(TIER).try_into().expect("the field has checked the tier")
}

fn sale_name(values: &RouteArguments) -> SaleName {
    SaleName::new(values.text(SALE)).expect("the field has checked the name")
}

fn group_name(values: &RouteArguments) -> GroupName {
    GroupName::new(values.text(GROUP)).expect("the field has checked the name")
}
