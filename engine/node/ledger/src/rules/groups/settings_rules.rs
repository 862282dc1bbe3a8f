//! Checks the settings of a consumer group, and computes the delay after a failed delivery.
//!
//! Deliberately not here: the definition of the settings (`GroupSettings` in the protocol crate).

use sluice_protocol::RefusedField;
use sluice_protocol::group::GroupSettings;
use sluice_protocol::limits::{RETRY_DELAY_MS_MAX, SESSION_TIMEOUT_MS_MAX, SESSION_TIMEOUT_MS_MIN};

/// Returns the first field that is out of range, with its value and the lowest and highest allowed
/// value.
pub(super) fn first_out_of_range(
    settings: &GroupSettings,
    known_kinds: u32,
) -> Option<(RefusedField, u64, u64, u64)> {
    if settings.kinds & !known_kinds != 0 {
        return Some((RefusedField::EventKinds, settings.kinds.into(), 0, known_kinds.into()));
    }
    let GroupSettings { session_timeout_ms: timeout_ms, retry_delay_ms: delay_ms, .. } = *settings;
    let ranges = [
        (
            RefusedField::SessionTimeoutMs,
            timeout_ms,
            SESSION_TIMEOUT_MS_MIN,
            SESSION_TIMEOUT_MS_MAX,
        ),
        (RefusedField::RetryDelayMs, delay_ms, 1, RETRY_DELAY_MS_MAX),
        (RefusedField::RetryDelayMs, settings.retry_delay_ms_max, delay_ms, RETRY_DELAY_MS_MAX),
    ];
    for (field, value, low, high) in ranges {
        if !(low..=high).contains(&value) {
            return Some((field, value.into(), low.into(), high.into()));
        }
    }
    None
}

/// The delay before the next delivery after `attempts` failures. It doubles with each failure, up
/// to the longest delay.
pub(super) fn backoff_ms(settings: &GroupSettings, attempts: u32) -> u64 {
    // The longest delay is one day, which is less than 2^32 milliseconds. So 32 doublings always
    // reach it.
    let doublings = attempts.saturating_sub(1).min(u32::BITS);
    (u64::from(settings.retry_delay_ms) << doublings).min(u64::from(settings.retry_delay_ms_max))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_delays_double_up_to_the_limit_and_never_overflow() {
        let settings = GroupSettings {
            retry_delay_ms: 1_000,
            retry_delay_ms_max: 60_000,
            ..GroupSettings::default()
        };
        let delays_ms =
            [1, 2, 3, 6, 7, 8, 33, 34, u32::MAX].map(|attempts| backoff_ms(&settings, attempts));
        assert_eq!(
            delays_ms,
            [1_000, 2_000, 4_000, 32_000, 60_000, 60_000, 60_000, 60_000, 60_000]
        );
        let longest = GroupSettings {
            retry_delay_ms: RETRY_DELAY_MS_MAX,
            retry_delay_ms_max: RETRY_DELAY_MS_MAX,
            ..settings
        };
        assert_eq!(backoff_ms(&longest, u32::MAX), u64::from(RETRY_DELAY_MS_MAX));
    }
}
