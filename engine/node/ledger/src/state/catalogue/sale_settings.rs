//! The limits of the settings of a sale.

use sluice_protocol::RefusedField;
use sluice_protocol::limits::RATE_PERIOD_MS_MAX;
use sluice_protocol::sale::{RateLimit, SaleSettings};

use crate::vocabulary::outcome::{Refusal, check_range};

/// Refuses the first invalid setting.
pub(crate) fn check_sale_settings(settings: &SaleSettings) -> Result<(), Refusal> {
    let SaleSettings { opens_ms, closes_ms, user_rate, sale_rate, .. } = *settings;
    if !settings.schedule().is_valid_for_sale() {
        return Err(Refusal::out_of_range(
            RefusedField::ClosesMs,
            closes_ms,
            opens_ms + 1,
            u64::MAX,
        ));
    }
    for rate in [user_rate, sale_rate].into_iter().filter(|rate| *rate != RateLimit::NONE) {
        let [requests, period_ms, burst, period_ms_max] =
            [rate.requests, rate.period_ms, rate.burst, RATE_PERIOD_MS_MAX].map(u64::from);
        let burst_max = (period_ms_max * requests / period_ms.max(1)).min(u32::MAX.into());
        check_range(RefusedField::RateRequests, requests, 1, u32::MAX.into())?;
        check_range(RefusedField::RatePeriodMs, period_ms, 1, period_ms_max)?;
        check_range(RefusedField::RateBurst, burst, 1, burst_max)?;
    }
    Ok(())
}
