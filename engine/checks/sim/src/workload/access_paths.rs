//! Finds out which rules on who may buy have led to a reply, so that a campaign can show that it
//! has reached each rule.
//!
//! Deliberately not here: whether the reply is correct. The checkers have decided this before.

use std::collections::BTreeMap;

use sluice_model::access_operation::AccessQuery;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::RecordedRequest;
use sluice_model::model::Timeline;
use sluice_protocol::deal::Binding;
use sluice_protocol::payment::RefundCause;
use sluice_protocol::sale::RateScope;
use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Status};

use super::staff_jobs::BAN_REASON_FIRST;
use super::{drop_paths, text_jobs};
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
        let paths = match request {
            RecordedRequest::AccessQuery(query) => {
                vec![(status == Status::Done, query_path(query))]
            }
            RecordedRequest::Settle(item) => {
                settle_paths(item.reference.cart().0, answer, timeline)
            }
            RecordedRequest::AckEvent(_) => {
                vec![(status == Status::Done && answer.numbers()[0] == 1, Path::PoolEventAcked)]
            }
            RecordedRequest::TakeOver(_) => {
                vec![(status == Status::Done && answer.has_changed(), Path::OrderTakenOver)]
            }
            RecordedRequest::Hold(hold) => {
                let mut paths = self.user_paths(hold.user.0, answer, now_us);
                paths.extend(log_paths(hold, answer, timeline));
                paths.extend(offer_paths(hold, answer, timeline).into_iter().flatten());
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
                    (until_ms == 0, Path::HeldAfterUnban),
                    ((1..=answer.as_of().time_ms).contains(&until_ms), Path::HeldAfterBanEnd),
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

/// The paths that depend on whether the log has refused a hold.
fn log_paths(hold: &RecordedHold, answer: &Answer, timeline: &Timeline) -> Vec<(bool, Path)> {
    let index = answer.as_of().index;
    let mut logged = timeline.applied_entry(index).into_iter().flat_map(|entry| &entry.answers);
    let is_logged = logged.any(|(command, _)| command.subject == hold.id.0);
    match answer.status() {
        Some(Status::Insufficient | Status::LimitReached) if !is_logged => vec![
            (timeline.is_unused(hold.id.0, index), Path::NewCartUnlogged),
            (!timeline.is_unused(hold.id.0, index), Path::KnownCartUnlogged),
            (!answer.is_failed_line(), Path::LaterItemUnlogged),
        ],
        Some(Status::Banned) => vec![(is_logged, Path::BanLogged), (!is_logged, Path::BanUnlogged)],
        Some(Status::BadTicket) => vec![(is_logged, Path::BadTicketLogged)],
        _ => Vec::new(),
    }
}

/// The paths of a hold with one item that depend on the state at the index of its answer.
fn offer_paths(
    hold: &RecordedHold,
    answer: &Answer,
    timeline: &Timeline,
) -> Option<Vec<(bool, Path)>> {
    let (product, at) = (hold.only_item()?.product.0, answer.as_of());
    let access = timeline.access(at.index);
    let sale = access.selling_sale_of(product)?;
    let offer = timeline.selling_offer(product, hold.tier(), at.index)?;
    let public = timeline.selling_offer(product, 0, at.index)?;
    let newest_key = sale.keys.keys().next_back();
    Some(match answer.status()? {
        Status::Reserved => {
            let record = timeline.record(hold.order_in(answer)?.0, at.index)?;
            let key_id = hold.ticket.filter(|_| record.tier > 0)?.key_id();
            vec![
                (true, Path::TicketAccepted),
                (Some(&key_id) < newest_key, Path::OldKeyAccepted),
                (at.time_ms < public.opens_ms, Path::TierHeldEarly),
                (public.set_aside > offer.set_aside, Path::SetAsideTaken),
            ]
        }
        Status::Already | Status::AlreadyConfirmed => vec![
            (access.ban(hold.user.0, at.time_ms).is_some(), Path::OutcomeDespiteBan),
            (hold.ticket?.claims().latest_ms < at.time_ms, Path::OutcomeDespiteExpiry),
        ],
        Status::NotOpen => vec![(!answer.is_paused(), Path::SaleNotOpen)],
        Status::Closed => vec![(offer.closes_ms != 0, Path::SaleClosed)],
        Status::LimitReached => {
            vec![(offer.per_user_limit != public.per_user_limit, Path::TierLimitReached)]
        }
        Status::Insufficient if answer.binding() == Some(Binding::SetAside) => {
            let is_sealed = timeline.product(product, at.index)?.sealed;
            vec![(true, Path::SetAsideRefused), (is_sealed, Path::OnlySetAsideLeft)]
        }
        _ => Vec::new(),
    })
}

/// The paths of a payment for the cart whose first order has this id.
fn settle_paths(id: u128, answer: &Answer, timeline: &Timeline) -> Vec<(bool, Path)> {
    let Some(record) = timeline.record(id, answer.as_of().index) else { return Vec::new() };
    let refund = |cause| Answer::refund(answer.as_of(), answer.sequence(), cause, false);
    vec![
        ((BAN_REASON_FIRST..REASON_SHORTFALL).contains(&record.reason), Path::HoldCancelledByBan),
        (record.reason == REASON_SHORTFALL, Path::PaidBeyondCount),
        (*answer == refund(RefundCause::Banned), Path::BannedPaymentRefunded),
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
