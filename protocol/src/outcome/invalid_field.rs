//! The answer to a request with an invalid value.

use crate::key_limit::PERIOD_MS_MIN;
use crate::limits::{
    BASKET_LINES_MAX, BASKET_VERSION_MAX, HOLD_MS_MAX, KEY_LIMITS_MAX, SALE_USER_LIMIT_MAX,
    TIME_UNIT_HINT, is_time_ms,
};
use crate::report::{Report, ReportStatus, refusal};
use crate::response::LedgerPosition;
use crate::{Answer, RefusedField, Status};

/// A field of the request is out of range. Nothing was done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidField {
    /// The field.
    pub field: RefusedField,
    /// Its value in the request.
    pub value: u64,
    /// The smallest allowed value.
    pub low: u64,
    /// The largest allowed value.
    pub high: u64,
    /// The log index and ledger time at which this was true.
    pub at: LedgerPosition,
}

impl InvalidField {
    /// Says what is wrong and what to do. `None` if the range from `low` to `high` says it.
    pub fn explanation(&self) -> Option<String> {
        if let Some(hint) = self.time_unit_hint() {
            return Some(format!("The value is no valid time: {hint}."));
        }
        let high = self.high;
        Some(match self.field {
            RefusedField::Unlimited => "An unlimited product has no stock to set, add, write off \
                or set aside, and no product changes between limited and unlimited. Use a new \
                product id."
                .to_owned(),
            RefusedField::PerUserLimit => "The product cannot get a limit for each user, because \
                its earlier buyers are forgotten. Use a new product id."
                .to_owned(),
            RefusedField::IdTimeMs => {
                "The id is a UUID of version 7 from the future. Check the clocks.".to_owned()
            }
            RefusedField::HoldMs if self.value > high && high < HOLD_MS_MAX.into() => format!(
                "The hold time of {} ms exceeds the product's maximum age of a hold, {high} ms. \
                Lower the one, or raise the other.",
                self.value
            ),
            RefusedField::ClosesMs => "The closing time must be after the opening time.".to_owned(),
            RefusedField::SaleName | RefusedField::GroupName => {
                "A new name cannot start with '-', and cannot be '.' or '..'.".to_owned()
            }
            RefusedField::Member if high == 0 => {
                "The group is a pool, which has workers and no members. Use another name."
                    .to_owned()
            }
            RefusedField::RatePeriodMs if self.is_renewal() => "A limit renews at most once a \
                second. One for `user` must renew, because the sale has its own limit for each user."
                .to_owned(),
            RefusedField::Limit if high == KEY_LIMITS_MAX as u64 => {
                format!("An order has at most {high} kinds of keys, and a sale limits at most {high}.")
            }
            RefusedField::BanUntilMs => "The end of the ban has passed.".to_owned(),
            RefusedField::RateBurst if self.value > high && high > 0 => {
                format!("An empty bucket must fill within one day. Use a burst of at most {high}.")
            }
            RefusedField::KeySecret => {
                "A secret must be random bytes, and the two keys of a line must differ.".to_owned()
            }
            RefusedField::SaleKeys => format!("A sale has at most {high} keys. Remove an old key."),
            RefusedField::SaleProducts => {
                format!("A sale has at most {high} products. Remove one, or use another sale.")
            }
            RefusedField::Sales => {
                format!("A cluster has at most {high} sales. Remove a finished sale.")
            }
            RefusedField::ProductTiers => format!(
                "A product has at most {high} tiers. Remove one. It counts as long as its \
                set-aside units are held or sold."
            ),
            RefusedField::LineTiers => format!(
                "A line has at most {high} different tiers until all nodes are upgraded. Use one \
                that it has."
            ),
            RefusedField::BeaconSource => "The line has announced no beacon. Announce one before \
                the early list closes."
                .to_owned(),
            RefusedField::EarlyUntilMs => "The end of the early list must be in the future. \
                Without a beacon, it can be 0."
                .to_owned(),
            RefusedField::BeaconMs => format!(
                "The beacon must follow the early list by 1s: its time must be at least {}.",
                self.low
            ),
            RefusedField::RequiresTicket => {
                "A sale with a line always requires tickets. Remove the line first.".to_owned()
            }
            _ => return None,
        })
    }

    /// Advice if the value is a time in seconds, microseconds or nanoseconds. The protocol has no
    /// name for an opening time, so such an opening time has the field `ClosesMs`.
    pub fn time_unit_hint(&self) -> Option<&'static str> {
        use RefusedField::{BanUntilMs, BeaconMs, ClosesMs, EarlyUntilMs, SetAsideUntilMs};
        let is_time =
            matches!(self.field, ClosesMs | SetAsideUntilMs | BanUntilMs | EarlyUntilMs | BeaconMs);
        (is_time && !is_time_ms(self.value) || self.is_deadline()).then_some(TIME_UNIT_HINT)
    }

    /// The protocol has no name for a deadline. It has the field `HoldMs`, and a range of times.
    fn is_deadline(&self) -> bool {
        self.field == RefusedField::HoldMs && self.low > u32::MAX.into()
    }

    fn is_renewal(&self) -> bool {
        self.field == RefusedField::RatePeriodMs && self.low == u64::from(PERIOD_MS_MIN)
    }

    /// The report, with the name that the field has in requests.
    #[doc(hidden)]
    pub fn report(&self) -> Report {
        let Self { value, low, high, at, .. } = *self;
        let field = match self.field {
            RefusedField::LineRate => "rate_per_minute",
            RefusedField::LineTiers => "tier",
            _ if self.is_deadline() => "deadline_ms",
            _ if self.is_renewal() => "renews",
            // The protocol has no names for these four.
            RefusedField::Limit if high == KEY_LIMITS_MAX as u64 => "kind",
            RefusedField::Limit if high == BASKET_LINES_MAX as u64 => "items",
            RefusedField::Limit if high == u64::from(BASKET_VERSION_MAX) => "version",
            RefusedField::Limit if high == u64::from(SALE_USER_LIMIT_MAX) => "per_user_limit",
            other => other.name(),
        };
        let detail = self.explanation();
        let detail = detail
            .unwrap_or_else(|| format!("{field} is {value}, but must be from {low} to {high}"));
        let report = refusal(ReportStatus::Invalid).detail(detail).field(field);
        report.value(value).min(low).max(high).at(at)
    }

    /// Returns `None` unless the status is `Invalid`.
    #[doc(hidden)]
    pub fn from_answer(answer: &Answer) -> Option<Self> {
        let is_invalid = answer.status() == Some(Status::Invalid);
        if !is_invalid {
            return None;
        }
        let (field, value, low, high) = answer.refused_field()?;
        Some(Self { field, value, low, high, at: answer.as_of() })
    }
}
