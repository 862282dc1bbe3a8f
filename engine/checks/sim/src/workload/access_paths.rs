//! Finds out which rules on who may buy have led to a reply, so that a campaign can show that it
//! has reached each rule.
//!
//! Deliberately not here: whether the reply is correct. The checkers have decided this before.

use std::collections::BTreeMap;

use sluice_model::access_operation::AccessQuery;
use sluice_model::history::RecordedRequest;
use sluice_model::model::Timeline;
use sluice_protocol::sale::{NOT_SCHEDULED, RateScope};
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::tier::TierView;
use sluice_protocol::{Answer, ReservationState, Status};

use super::sale_jobs::BAN_REASON_FIRST;
use super::{cart_jobs, checkout_jobs, drop_paths, text_jobs};
use crate::coverage::{Coverage, Path};

/// Remembers the rejections of each user, and counts the paths of each answer.
#[derive(Debug, Default)]
pub(super) struct AccessPaths {
    /// The virtual time until which the bucket of each limited user is empty, in microseconds.
    limited_until_us: BTreeMap<u64, u64>,
    /// The end of the ban in the last `Banned` of each user. 0 = never.
    banned_until_ms: BTreeMap<u64, u64>,
}

impl AccessPaths {
    pub(super) fn count(
        &mut self,
        (request, answer): (&RecordedRequest, &Answer),
        now_us: u64,
        timeline: &Timeline,
        coverage: &mut Coverage,
    ) {
        let Some(status) = answer.status() else { return };
        text_jobs::path_of(request, answer, timeline).into_iter().for_each(|it| coverage.hit(it));
        drop_paths::path_of(request, answer, timeline).into_iter().for_each(|it| coverage.hit(it));
        let paths = match (request, request.reserve_item()) {
            (RecordedRequest::AccessQuery(query), _) => {
                vec![(status == Status::Done, query_path(query))]
            }
            (RecordedRequest::Confirm(item), _) => confirm_paths(item.id().0, answer, timeline),
            (RecordedRequest::AckEvent(_), _) => {
                vec![(status == Status::Done && answer.numbers()[0] == 1, Path::PoolEventAcked)]
            }
            (RecordedRequest::TakeOver(_), _) => {
                vec![(status == Status::Done && answer.has_changed(), Path::OrderTakenOver)]
            }
            (RecordedRequest::Cart(cart), _) => cart_jobs::paths_of(cart, answer, timeline),
            (RecordedRequest::Basket(_), _) => checkout_jobs::paths_of(request, answer, timeline),
            (_, Some(item)) => {
                let mut paths = self.user_paths(item.user().0, answer, now_us);
                paths.extend(reserve_paths(request, answer, timeline).into_iter().flatten());
                paths
            }
            _ => return,
        };
        for (_, path) in paths.into_iter().filter(|(has_occurred, _)| *has_occurred) {
            coverage.hit(path);
        }
    }

    /// The paths that depend only on the answers to one user.
    fn user_paths(&mut self, user: u64, answer: &Answer, now_us: u64) -> Vec<(bool, Path)> {
        match answer.status() {
            Some(Status::Limited) if answer.rate_scope() == Some(RateScope::User) => {
                let wait_us = 1000 * u64::from(answer.retry_after_ms());
                self.limited_until_us.insert(user, now_us + wait_us);
                vec![(true, Path::UserLimited)]
            }
            Some(Status::Limited) => vec![(true, Path::SaleLimited)],
            Some(Status::Already) => {
                let until_us = self.limited_until_us.get(&user).copied().unwrap_or(0);
                vec![(now_us < until_us, Path::OutcomeDespiteLimit)]
            }
            Some(Status::Banned) => {
                self.banned_until_ms.insert(user, answer.banned_until_ms());
                Vec::new()
            }
            Some(Status::Reserved) => match self.banned_until_ms.remove(&user) {
                Some(until_ms) => vec![
                    (until_ms == 0, Path::ReservedAfterUnban),
                    ((1..=answer.as_of().time_ms).contains(&until_ms), Path::ReservedAfterBanEnd),
                ],
                None => Vec::new(),
            },
            Some(Status::BadTicket) => {
                Vec::from_iter(answer.ticket_fault().map(|fault| (true, fault_path(fault))))
            }
            _ => Vec::new(),
        }
    }
}

/// The paths of a reserve request that depend on the state at the index of its answer.
fn reserve_paths(
    request: &RecordedRequest,
    answer: &Answer,
    timeline: &Timeline,
) -> Option<Vec<(bool, Path)>> {
    let (item, at, tier) = (request.reserve_item()?, answer.as_of(), request.tier());
    let (product, access) = (item.product().0, timeline.access(at.index));
    let (view, tiers) = (timeline.product(product, at.index)?, timeline.tiers(product, at.index));
    let (offer, public) =
        (timeline.offer(product, tier, at.index)?, timeline.offer(product, 0, at.index)?);
    let (record, sale) = (timeline.record(item.id().0, at.index), access.sale_of(product));
    let ticket =
        if let RecordedRequest::TicketReserve(item) = request { Some(item.ticket) } else { None };
    let newest_key = sale.and_then(|sale| sale.keys.keys().next_back());
    let is_released = |tier: &TierView| {
        tier.terms.set_aside > tier.taken + view.free && tier.free(at.time_ms) == 0
    };
    Some(match answer.status()? {
        Status::Reserved => vec![
            (ticket.is_some(), Path::TicketAccepted),
            (
                ticket.is_some_and(|ticket| Some(&ticket.key_id()) < newest_key),
                Path::OldKeyAccepted,
            ),
            (at.time_ms < public.opens_ms, Path::TierReservedEarly),
            (record?.set_aside_units > 0, Path::SetAsideTaken),
            (tiers.iter().any(is_released), Path::ReleasedUnitsTaken),
        ],
        Status::Already => vec![
            (access.ban(item.user().0, at.time_ms).is_some(), Path::OutcomeDespiteBan),
            (ticket?.claims().latest_ms < at.time_ms, Path::OutcomeDespiteExpiry),
            (ticket?.claims().reservation.is_some() && item.attempt == 0, Path::CopiedTicket),
            (
                record?.set_aside_units > 0 && answer.state() == ReservationState::Cancelled,
                Path::SetAsideReturned,
            ),
        ],
        Status::Banned => {
            vec![(record.is_some(), Path::BanLogged), (record.is_none(), Path::BanUnlogged)]
        }
        Status::BadTicket => vec![(record.is_some(), Path::BadTicketLogged)],
        Status::NotOpen => vec![
            (offer.opens_ms == NOT_SCHEDULED, Path::SaleNotScheduled),
            (offer.opens_ms == sale?.settings.opens_ms, Path::SaleNotOpen),
        ],
        Status::Closed => vec![(offer.closes_ms == sale?.settings.closes_ms, Path::SaleClosed)],
        Status::LimitReached => {
            vec![(offer.per_user_limit != public.per_user_limit, Path::TierLimitReached)]
        }
        Status::Insufficient => vec![
            (offer.set_aside > 0 && view.free >= item.quantity().into(), Path::SetAsideRefused),
            (
                offer.set_aside > 0
                    && view.sealed
                    && view.free == offer.set_aside
                    && view.held == 0,
                Path::OnlySetAsideLeft,
            ),
        ],
        _ => Vec::new(),
    })
}

fn confirm_paths(id: u128, answer: &Answer, timeline: &Timeline) -> Vec<(bool, Path)> {
    let at = answer.as_of();
    let Some(record) = timeline.record(id, at.index) else { return Vec::new() };
    let ban = timeline.access(at.index).ban(record.user, at.time_ms);
    let is_revoked = ban.is_some_and(|ban| ban.cancels_holds);
    vec![
        ((BAN_REASON_FIRST..REASON_SHORTFALL).contains(&record.reason), Path::HoldCancelledByBan),
        (is_revoked && answer.status() == Some(Status::Expired), Path::LateConfirmRevoked),
    ]
}

fn query_path(query: &AccessQuery) -> Path {
    match query {
        AccessQuery::Sales(_) => Path::SalesListed,
        AccessQuery::SaleProducts(_) => Path::SaleProductsListed,
        AccessQuery::Tiers(_) => Path::TiersListed,
        AccessQuery::Draws(_) => Path::DrawsListed,
        AccessQuery::Bans(_) => Path::BansListed,
    }
}

fn fault_path(fault: TicketFault) -> Path {
    match fault {
        TicketFault::Missing => Path::TicketMissing,
        TicketFault::Malformed => Path::TicketMalformed,
        TicketFault::WrongSale => Path::TicketWrongSale,
        TicketFault::WrongUser => Path::TicketWrongUser,
        TicketFault::WrongReservation => Path::TicketWrongReservation,
        TicketFault::TooEarly => Path::TicketTooEarly,
        TicketFault::Expired => Path::TicketExpired,
        TicketFault::UnknownKey => Path::TicketUnknownKey,
        TicketFault::BadSignature => Path::TicketBadSignature,
        TicketFault::NotAdmitted => Path::TicketNotAdmitted,
        TicketFault::TooManyUnits => Path::TicketTooManyUnits,
    }
}
