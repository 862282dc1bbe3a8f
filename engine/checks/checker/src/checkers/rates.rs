//! Invariant 17: rate limits hold, and `Limited` is true.
//!
//! - In one term, no more requests pass a limit than its burst and its rate allow. This holds for
//!   each user over all net threads, and for the whole sale.
//! - Only a hold gets `Limited`, and only if its drop has this limit, and enough other requests
//!   were sent to empty the bucket.
//!
//! Buckets are not in the log. The checker knows only that a request takes its token between the
//! call and the reply, so it assumes the times that are best for the server.

use std::collections::BTreeMap;

use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{CallId, RecordedCall};
use sluice_model::model::{ModelAccess, OFFER_REFUSALS, Timeline};
use sluice_model::violation::Violation;
use sluice_protocol::cart::CartStamp;
use sluice_protocol::sale::{RateLimit, RateScope, SaleName};
use sluice_protocol::{Answer, Status};

use super::call_window::{CallWindow, CallWindows};
use super::setup::violation;

const MILLION: u64 = 1_000_000;

/// The server reads its clock in whole milliseconds.
const CLOCK_STEP_US: u64 = 1000;

/// One token bucket of one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct BucketKey {
    term: u64,
    sale: SaleName,
    /// `None` for the bucket of the whole sale.
    user: Option<u64>,
    /// The index since which the sale has had products and the same limit.
    since: u64,
}

/// Checks each `Limited` when it arrives, and counts the requests of each bucket after the run.
#[derive(Debug)]
pub(super) struct RateChecker {
    /// The number of checked answers.
    pub(super) checks: u64,
    drift_ppm_max: u64,
    /// Each call that got `Limited`, with the limits to which the answer may refer.
    limited: Vec<(CallId, RateScope, Vec<RateLimit>)>,
}

impl RateChecker {
    pub(super) fn new(drift_ppm_max: u64) -> Self {
        Self { checks: 0, drift_ppm_max, limited: Vec::new() }
    }

    /// Checks an answer with the status `Limited`.
    pub(super) fn check_limited(
        &mut self,
        (id, call): (CallId, &RecordedCall),
        answer: &Answer,
        window: CallWindow,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        self.checks += 1;
        let (request, last) = (&call.request, timeline.last_index());
        let Some((hold, scope)) = request.hold().zip(answer.rate_scope()) else {
            return violation!("rates", "{answer:?} is no possible answer to {request:?}");
        };
        let items = 0..hold.items.iter().count();
        let limits_of = |scope: RateScope| -> Vec<RateLimit> {
            let versions = timeline.access_versions(window.committed..=last);
            let pairs = versions.flat_map(|access| items.clone().map(move |nth| (access, nth)));
            pairs
                .filter_map(|(access, nth)| Some(limit_of(access, (hold, nth), scope)?.1))
                .collect()
        };
        let limits = limits_of(scope);
        if limits.is_empty() {
            return violation!("rates", "{answer:?} to {request:?}, but there is no such limit");
        }
        // After the limit of the sale, the retry may also have to wait for a token of its user.
        let intervals_ms = limits.iter().copied().chain(limits_of(RateScope::User));
        let wait_ms_max = intervals_ms.map(|limit| limit.period_ms.div_ceil(limit.requests)).max();
        if !(1..=wait_ms_max.unwrap_or(0)).contains(&answer.retry_after_ms()) {
            return violation!("rates", "{answer:?} has a wrong waiting time for {limits:?}");
        }
        self.limited.push((id, scope, limits));
        Ok(())
    }

    /// Checks after the run that no bucket has given too many tokens, or too few.
    pub(super) fn finish(
        &mut self,
        calls: &[RecordedCall],
        windows: &CallWindows,
        timeline: &Timeline,
    ) -> Result<(), Violation> {
        let mut buckets: BTreeMap<BucketKey, (RateLimit, Vec<(u64, u64)>)> = BTreeMap::new();
        for (number, call) in (0..).zip(calls) {
            let Some((hold, (replied_us, reply))) = call.request.hold().zip(call.reply.as_ref())
            else {
                continue;
            };
            let Some(answer) = reply.answer() else { continue };
            let first = windows.get(CallId(number)).acknowledged;
            for scope in RateScope::ALL {
                // A hold takes one token in each of its drops.
                let passed = (0..hold.items.iter().count())
                    .filter_map(|nth| passed_bucket((hold, nth), &answer, *scope, first, timeline));
                for (key, limit) in BTreeMap::from_iter(passed) {
                    let (_, passes) = buckets.entry(key).or_insert((limit, Vec::new()));
                    passes.push((call.sent_us, *replied_us));
                }
            }
        }
        for (key, (limit, passes)) in buckets {
            self.check_passes(key, limit, passes)?;
        }
        for (id, scope, limits) in &self.limited {
            let ages_us = token_ages_us(calls, *id, *scope);
            if !limits.iter().any(|limit| self.may_be_empty(*limit, &ages_us)) {
                let call = &calls[id.0 as usize];
                return violation!("rates", "too few requests have reached {limits:?}: {call:?}");
            }
        }
        Ok(())
    }

    /// Checks the requests that have passed one bucket. Each has its times of call and reply.
    fn check_passes(
        &mut self,
        key: BucketKey,
        limit: RateLimit,
        mut passes: Vec<(u64, u64)>,
    ) -> Result<(), Violation> {
        passes.sort_unstable_by_key(|(_, replied_us)| *replied_us);
        for (from_us, _) in &passes {
            self.checks += 1;
            let later = passes.iter().filter(|(sent_us, _)| sent_us >= from_us);
            for (count, (_, until_us)) in (1..).zip(later) {
                let clock_us = (until_us - from_us) * (MILLION + self.drift_ppm_max) / MILLION;
                if count > tokens_within(limit, clock_us + 2 * CLOCK_STEP_US) {
                    return violation!(
                        "rates",
                        "{count} requests have passed {limit:?} from {from_us} to {until_us} µs: \
                         {key:?}"
                    );
                }
            }
        }
        Ok(())
    }

    /// Whether the bucket can be empty after requests with these ages, the youngest first.
    fn may_be_empty(&self, limit: RateLimit, ages_us: &[u64]) -> bool {
        (1..).zip(ages_us).any(|(count, age_us)| {
            let clock_us = age_us * (MILLION - self.drift_ppm_max) / MILLION;
            count >= tokens_within(limit, clock_us.saturating_sub(2 * CLOCK_STEP_US))
        })
    }
}

/// The number of tokens that a full bucket can give in this time.
fn tokens_within(limit: RateLimit, time_us: u64) -> u128 {
    let period_us = u128::from(limit.period_ms) * 1000;
    u128::from(limit.burst) + u128::from(time_us) * u128::from(limit.requests) / period_us
}

/// The drop of the item at this position and its limit, if it has this limit.
fn limit_of(
    access: &ModelAccess,
    (hold, nth): (&RecordedHold, usize),
    scope: RateScope,
) -> Option<(SaleName, RateLimit)> {
    let sale = access.sale_for(hold.items.iter().nth(nth)?.product.0, hold.asks_deal(nth))?;
    let limit = match scope {
        RateScope::User => sale.settings.user_rate,
        RateScope::Sale => sale.settings.sale_rate,
    };
    (limit != RateLimit::NONE).then_some((sale.name, limit))
}

/// The bucket from which an answered call has certainly taken a token. The server has decided the
/// call at the index `first` or later.
///
/// A net thread takes no token for a request that it expects to be refused. If the state changes
/// before the ledger decides, such a request can still succeed. So a call counts only if no reason
/// to refuse it existed between `first` and its answer.
fn passed_bucket(
    item @ (hold, nth): (&RecordedHold, usize),
    answer: &Answer,
    scope: RateScope,
    first: u64,
    timeline: &Timeline,
) -> Option<(BucketKey, RateLimit)> {
    let (status, index) = (answer.status()?, answer.as_of().index);
    let (wanted, user) = (hold.items.iter().nth(nth)?, hold.user.0);
    let is_new = status == Status::Reserved && answer.cart().is_some_and(|it| it.version == 1);
    let has_passed = match scope {
        // A call learns a tag only from an earlier request, which has taken its token.
        RateScope::User if matches!(hold.stamp, CartStamp::Tagged { tag: 1.., .. }) => false,
        RateScope::User => is_new || hold.only_item().is_some() && OFFER_REFUSALS.contains(&status),
        // Any limit can be the reason to expect a refusal of a retry.
        RateScope::Sale => is_new && !hold.is_retry(),
    };
    if !has_passed || timeline.first_index_of(hold.id.0).is_some_and(|known| known < index) {
        return None;
    }
    let (sale, limit) = limit_of(timeline.access(index), item, scope)?;
    let is_unchanged = |access: &ModelAccess| {
        let settings = |access: &ModelAccess| access.sale(sale).map(|sale| sale.settings);
        limit_of(access, item, scope) == Some((sale, limit))
            && settings(access) == settings(timeline.access(index))
            && access.ban(user, 0).is_none()
    };
    let is_refusable = |index: u64| {
        let offer = timeline.selling_offer(wanted.product.0, hold.tier(), index);
        let units = wanted.quantity.into();
        offer.is_none_or(|offer| !offer.refusals(timeline.at(index), 0, units).is_empty())
    };
    if !timeline.access_versions(first..=index).all(is_unchanged)
        || scope == RateScope::Sale && (first..index).any(is_refusable)
    {
        return None;
    }
    let is_other_bucket = |index: &u64| {
        timeline.changes_access(index + 1)
            && limit_of(timeline.access(*index), item, scope) != Some((sale, limit))
    };
    let key = BucketKey {
        term: timeline.applied_entry(index)?.term,
        sale,
        user: (scope == RateScope::User).then_some(user),
        since: (0..index).rev().find(is_other_bucket).map_or(0, |before| before + 1),
    };
    Some((key, limit))
}

/// The other calls that may have taken a token from the bucket that has limited this call. Returns
/// the shortest possible time from each of them to this call, in ascending order.
fn token_ages_us(calls: &[RecordedCall], id: CallId, scope: RateScope) -> Vec<u64> {
    let limited = &calls[id.0 as usize];
    let replied_us = |call: &RecordedCall| call.reply.as_ref().map_or(u64::MAX, |(us, _)| *us);
    let user = |call: &RecordedCall| call.request.hold().map(|hold| hold.user);
    let may_have_token = |call: &&RecordedCall| {
        let answer = call.reply.as_ref().and_then(|(_, reply)| reply.answer());
        // Several items may have taken a token in another drop before.
        let has_one_item = call.request.hold().is_some_and(|hold| hold.only_item().is_some());
        let got_no_token = answer.filter(|_| has_one_item).is_some_and(|answer| {
            answer.status() == Some(Status::Limited) && answer.rate_scope() == Some(scope)
        });
        call.node == limited.node
            && call.sent_us <= replied_us(limited)
            && user(call).is_some()
            && (scope == RateScope::Sale || user(call) == user(limited))
            && !got_no_token
    };
    let others = calls.iter().filter(may_have_token);
    let mut ages_us: Vec<u64> =
        others.map(|call| limited.sent_us.saturating_sub(replied_us(call))).collect();
    ages_us.sort_unstable();
    ages_us
}
