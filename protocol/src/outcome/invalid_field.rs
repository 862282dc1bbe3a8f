//! The answer to a request with an invalid value.

use crate::invalid_cause::CauseCode;
use crate::limits::{TIME_UNIT_HINT, is_time_ms};
use crate::report::{Report, ReportStatus, refusal};
use crate::response::LedgerPosition;
use crate::{Answer, InvalidCause, RefusedField, Status};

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
    /// The cause, if `field` stands for several. `None` if `field` itself is out of range.
    pub fn cause(&self) -> Option<InvalidCause> {
        InvalidCause::from_code(CauseCode { field: self.field, low: self.low, high: self.high })
    }

    /// Says what is wrong and what to do. `None` if the range from `low` to `high` says it.
    pub fn explanation(&self) -> Option<String> {
        if let Some(hint) = self.time_unit_hint() {
            return Some(format!("The value is no valid time: {hint}."));
        }
        if let Some(cause) = self.cause() {
            return self.explain(cause);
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
            RefusedField::ClosesMs => "The closing time must be after the opening time.".to_owned(),
            RefusedField::SaleName | RefusedField::GroupName => {
                "A new name cannot start with '-', and cannot be '.' or '..'.".to_owned()
            }
            RefusedField::BanUntilMs => "The end of the ban has passed.".to_owned(),
            RefusedField::RateBurst if self.value > high && high > 0 => {
                format!("An empty bucket must fill within one day. Use a burst of at most {high}.")
            }
            RefusedField::KeySecret => {
                "A secret must be random bytes, and the two keys of a waiting room must differ."
                    .to_owned()
            }
            RefusedField::SaleKeys => format!("A drop has at most {high} keys. Remove an old key."),
            RefusedField::SaleProducts => {
                format!("A drop has at most {high} products. Remove one, or use another drop.")
            }
            RefusedField::Sales => {
                format!("A cluster has at most {high} drops. Remove a finished drop.")
            }
            RefusedField::ProductTiers => format!(
                "A product has at most {high} tiers. Remove one. It counts as long as its \
                set-aside units are held or sold."
            ),
            RefusedField::LineTiers => format!(
                "A waiting room has at most {high} different tiers until all nodes are upgraded. \
                Use one that it has."
            ),
            RefusedField::BeaconSource => "The room has announced no beacon. Announce one before \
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
                "A waiting room always requires tickets. Remove the room first.".to_owned()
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
        let is_deadline = self.cause() == Some(InvalidCause::Deadline);
        (is_time && !is_time_ms(self.value) || is_deadline).then_some(TIME_UNIT_HINT)
    }

    /// The report, with the name that the field has in requests.
    #[doc(hidden)]
    pub fn report(&self) -> Report {
        let Self { value, low, high, at, .. } = *self;
        let field = self.reported_field();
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

    /// Programs compare these names, so a cause keeps the one with which it was released.
    fn reported_field(&self) -> &'static str {
        match (self.cause(), self.field) {
            (Some(InvalidCause::Deadline), _) => "deadline_ms",
            (Some(InvalidCause::Renewal), _) => "renews",
            (Some(InvalidCause::KeyKinds | InvalidCause::MissingKeyKind), _) => "kind",
            (Some(InvalidCause::Items | InvalidCause::WaitingItems), _) => "items",
            (Some(InvalidCause::WaitingUser), _) => "user",
            (Some(InvalidCause::Absence), _) => "absence_ms",
            (Some(InvalidCause::OutageLease), _) => "lease_ms",
            (Some(InvalidCause::Version), _) => "version",
            (Some(InvalidCause::SaleUserLimit), _) => "per_user_limit",
            (_, RefusedField::LineRate) => "rate_per_minute",
            (_, RefusedField::LineTiers) => "tier",
            (_, field) => field.name(),
        }
    }

    fn explain(&self, cause: InvalidCause) -> Option<String> {
        use InvalidCause::*;
        let Self { value, low, high, .. } = *self;
        Some(match cause {
            Items if (low..=high).contains(&value) => format!(
                "The request announces {value} items, but they do not follow each other with the \
                same id and terms."
            ),
            HoldTimeForProduct { .. } if value > high => format!(
                "The hold time of {value} ms exceeds the product's maximum age of a hold, {high} \
                ms. Lower the one, or raise the other."
            ),
            Items | Version | SaleUserLimit | Deadline | HoldTime | HoldTimeForProduct { .. } => {
                return None;
            }
            WaitingItems => {
                format!("A waiting cart has one item of up to {high} units, and no hold time.")
            }
            WaitingUser => "The cart waits for another user. Release it first.".to_owned(),
            MixedTerms => "A cart has each product either with the deal or without it, also as a \
                part of a bundle. Only the items of a purchase can ask for the deal."
                .to_owned(),
            ReplacementItems => "An exchange or a transfer must first name the items that come \
                back. Only an exchange can then name new items or keys, or write the old ones off."
                .to_owned(),
            KeyKinds => format!(
                "An order has at most {high} kinds of keys, and a drop limits at most {high}."
            ),
            KeysWithRenewals => format!(
                "An order has at most {high} keys and limits that renew, and this one would have \
                {value}. Order the products of each drop separately."
            ),
            MissingKeyKind => "The limit must name a kind of key, such as `card`.".to_owned(),
            UnknownPoolChange => format!("No change of a pool has the number {value}."),
            KeyLimitUnits => format!("The limit for a key is at most {high} units."),
            Renewal => "A limit renews at most once a second. One for `user` must renew, because \
                the drop has its own limit for each user."
                .to_owned(),
            HoldTimeOfChange => {
                "A change cannot name a hold time. Extend the hold instead.".to_owned()
            }
            HoldAge { .. } => {
                format!("A hold cannot last {value} ms. Use a time from {low} to {high} ms.")
            }
            ReturnPeriod => format!("The return period is at most {high} ms."),
            Absence => format!("A waiting room forgives an absence of at most {high} ms."),
            OlderDoor => {
                "This drop has settings that older doors cannot enforce. Upgrade the door. \
                          A shop joins with join_line."
                    .to_owned()
            }
            AddressBans => format!("A waiting room has at most {high} banned addresses."),
            OutageLease => format!("The report of an outage lasts at most {high} ms. Renew it."),
            CartName => format!("The name of a cart has 1 to {high} bytes."),
            FailedPaymentId => {
                "The id of a return begins with `payment-failed:` only if its payment has failed."
                    .to_owned()
            }
            PaymentId => {
                format!("The id of a payment needs 1 to {high} bytes of text, without NUL.")
            }
            CartOrders => format!("The cart has had {high} holds. Give it a new name."),
            TooManyMoves => {
                "The cart has changed too often. Release it, and use a new name.".to_owned()
            }
            StateFilter | OrderState => {
                "The state must be `held`, `confirmed` (sold), `cancelled` or `expired`.".to_owned()
            }
            MemberOfPool => {
                "The group is a pool, which has workers and no members. Use another name."
                    .to_owned()
            }
            SaleNameForm => {
                format!("The name of a drop has 1 to {high} of a-z, 0-9, '-', '_' and '.'.")
            }
            SaleIsDrop => "Change the times, the products and the draws of a drop \
                with `sluice apply`, `sluice drop` or the console."
                .to_owned(),
            RestoredSale => "The event would give its drop invalid settings.".to_owned(),
        })
    }
}
