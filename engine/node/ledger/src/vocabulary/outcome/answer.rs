//! The border: turns what the rules have decided into the answer on the wire.

use sluice_protocol::ReservationState::{Applied, Confirmed, Held};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Status, pool};

use super::refusal::{CurrentStock, EarlierOutcome, IdDoubt, Refusal, RefusedItem};
use super::{CartOutcome, Outcome};
use crate::vocabulary::settings::{FULL_RETRY_MS, SWEEP_RETRY_MS};

/// A result that a client can be told.
pub trait ToAnswer {
    /// The answer which says that this was true at the position `at`.
    fn to_answer(&self, at: LedgerPosition) -> Answer;
}

impl<T: ToAnswer, E: ToAnswer> ToAnswer for Result<T, E> {
    #[inline]
    fn to_answer(&self, at: LedgerPosition) -> Answer {
        self.as_ref().map_or_else(|refusal| refusal.to_answer(at), |done| done.to_answer(at))
    }
}

impl ToAnswer for Outcome {
    #[inline]
    fn to_answer(&self, at: LedgerPosition) -> Answer {
        match *self {
            Self::Done { sequence } => Answer::done(at, sequence),
            Self::Stored { has_changed } => Answer::done_without_event(at, has_changed),
            Self::Reserved { sequence, deadline_ms, is_forgotten_early } => {
                with_warning(Answer::reserved(at, sequence, deadline_ms), is_forgotten_early)
            }
            Self::Moved { sequence, deadline_ms, version } => {
                Answer::reserved(at, sequence, deadline_ms).with_version(version)
            }
            Self::Confirmed { sequence, is_forgotten_early } => {
                with_warning(Answer::confirmed(at, sequence), is_forgotten_early)
            }
            Self::Cancelled { sequence } => Answer::cancelled(at, sequence),
            Self::Returned { sequence, units, is_unverified } => {
                Answer::returned(at, sequence, units, is_unverified)
            }
            Self::Tombstone { doubt } => doubt.add_to(Answer::tombstone(at)),
            Self::Refund { sequence, cause } => Answer::refund(at, sequence, cause, false),
            Self::CartWasEmpty => Answer::cart_was_empty(at),
            Self::CartWaits { sequence, ahead } => Answer::cart_waits(at, sequence, ahead),
            Self::ProductExisted { sequence, current } => {
                current.add_to(Answer::done(at, sequence))
            }
            Self::Counted { sequence, effect } => Answer::counted(at, sequence, effect),
            Self::StockSet { sequence, stock, is_unmet, is_repeat } => {
                let met = if is_repeat { Status::Already } else { Status::Done };
                let status = if is_unmet { Status::Insufficient } else { met };
                Answer::stock_set(at, status, sequence, stock)
            }
            Self::DeliveredEarlier => Answer::already(at, Applied, 0, 0),
            Self::ImportSwept { is_in_drop, has_more } => {
                Answer::import_swept(at, is_in_drop, has_more)
            }
            Self::UserForgotten { sequence, records, untold_group } => {
                Answer::forgotten(at, sequence, records, untold_group)
            }
            Self::LimitsRaised { records, records_max, retention_ms } => {
                Answer::limits(at, records, records_max, retention_ms)
            }
            Self::DropRevised { revision } => Answer::drop_revision(at, revision),
            Self::JoinedLine { line_id, number, is_late } => {
                Answer::joined_line(at, line_id, number, is_late)
            }
            Self::Admitted { line_id, tier, units, latest_ms } => {
                Answer::admitted(at, line_id, tier, units, latest_ms)
            }
            Self::GroupStored { group, cursor } => Answer::group_info(at, group, cursor, 0),
            Self::JoinedGroup { group, epoch, partitions } => {
                Answer::group_info(at, group, epoch, partitions)
            }
            Self::AckedInPool { is_new } => Answer::done(at, is_new.into()),
            Self::Retried { attempts, retry_at_ms } => Answer::retried(at, attempts, retry_at_ms),
            Self::Parked { attempts } => Answer::parked(at, attempts),
            Self::TakenOver { has_changed, is_split, has_guessed_round } => {
                Answer::taken_over(at, has_changed, is_split).with_guessed_round(has_guessed_round)
            }
            Self::Standing { standing, forgotten_ms } => {
                Answer::order_standing(at, standing, forgotten_ms)
            }
        }
    }
}

impl ToAnswer for Refusal {
    #[inline]
    fn to_answer(&self, at: LedgerPosition) -> Answer {
        let plain = |status| Answer::status_only(at, status);
        let answer = match *self {
            Self::OutOfRange { field, value, low, high } => {
                Answer::invalid(at, field, value, low, high)
            }
            Self::Invalid { cause, value } => cause.answer(at, value),
            Self::Full => Answer::full(at, FULL_RETRY_MS),
            Self::AttemptGivenUp => Answer::busy(FULL_RETRY_MS),
            Self::EntryExhausted | Self::StaleLine => Answer::busy(SWEEP_RETRY_MS),
            Self::StaleProductNumber => Answer::busy(1),
            Self::Restoring => Answer::busy(Answer::RESTORED_RETRY_MS),
            Self::GroupLags | Self::AdmittedBuyersFirst => Answer::queueing(),
            Self::UnknownProduct => plain(Status::UnknownProduct),
            Self::Banned { terms, key: None } => Answer::banned(at, &terms),
            Self::Banned { terms, key: Some(kind) } => Answer::banned(at, &terms).with_key(kind),
            Self::BadTicket { fault } => Answer::bad_ticket(at, fault),
            Self::Closed { closes_ms } => Answer::closed(at, closes_ms),
            Self::Paused => Answer::paused(at),
            Self::NotOpen { opens_ms } => Answer::not_open(at, opens_ms),
            Self::UnitsPromised => Answer::bad_ticket(at, TicketFault::TooManyUnits),
            Self::LimitReached { limit, units, .. } => Answer::limit_reached(at, limit, units),
            Self::KeyLimitReached { kind, limit, units, renews_ms, .. } => {
                Answer::limit_reached(at, limit, units).with_key(kind).with_renewal(renews_ms)
            }
            Self::TooManyUnpaid { limit, holds, .. } => Answer::too_many_unpaid(at, limit, holds),
            Self::Insufficient { free, held, earliest_return_ms, .. } => {
                Answer::insufficient(at, free, held, earliest_return_ms)
            }
            Self::SoldOut { .. } => Answer::sold_out(at),
            Self::KeyMissing { kind } => Answer::key_missing(at, kind),
            Self::SecretDiffers { kind, given, known } => {
                Answer::secret_differs(at, kind, given, known)
            }
            Self::Already(earlier) => earlier.to_answer(at),
            Self::IdConflict => plain(Status::IdConflict),
            Self::TooOld { doubt } => doubt.add_to(plain(Status::TooOld)),
            Self::UnknownOrder { doubt } => doubt.add_to(plain(Status::UnknownReservation)),
            Self::OtherVersion { state, version } => Answer::changed(at, state, version),
            Self::CartOutdated { sent_us } => Answer::cart_outdated(at, sent_us),
            Self::OtherTag { tag } => Answer::other_tag(at, tag),
            Self::HoldExpired { sequence } => Answer::expired(at, sequence),
            Self::HoldConfirmed { sequence } => Answer::already_confirmed(at, sequence),
            Self::HoldTooLong { wanted_ms, deadline_ms, latest_ms } => {
                Answer::too_long(at, wanted_ms, deadline_ms, latest_ms)
            }
            Self::TimePromised => Answer::time_promised(at),
            Self::PaymentFailed { sequence, returned } => {
                let sale = EarlierOutcome::Sold { sequence, returned, still_sold: 0 };
                sale.to_answer(at).with_failed_payment()
            }
            Self::Refunded { sequence, cause } => Answer::refund(at, sequence, cause, true),
            Self::PaymentUnknown { cause } => Answer::payment_unknown(at, cause),
            Self::NotSold { returnable } => Answer::not_sold(at, returnable),
            Self::CapacityNotOrdered => Answer::not_sold(at, 0).with_capacity(true),
            Self::OrderForgotten => Answer::order_folded(at),
            Self::Unverifiable => Answer::unverifiable(at),
            Self::NoConsent { group } => Answer::not_accepted(at, group),
            Self::Sealed => plain(Status::Sealed),
            Self::Retired => plain(Status::Retired),
            Self::StockDiffers { at_creation, current } => {
                current.add_to(Answer::stock_differs(at, at_creation))
            }
            Self::ProductInUse { held, last_sequence, group } => {
                Answer::in_use(at, held, last_sequence, group)
            }
            Self::BadMoment { earliest_ms, latest_ms } => {
                Answer::bad_moment(at, earliest_ms, latest_ms)
            }
            Self::UnknownSale => plain(Status::UnknownSale),
            Self::InOtherSale => plain(Status::InOtherSale),
            Self::SaleInUse { products } => Answer::sale_in_use(at, products),
            Self::Drop(refusal) => refusal.answer(at),
            Self::UnknownLine | Self::NoList => plain(Status::UnknownLine),
            Self::WrongLinePhase { phase } => Answer::wrong_phase(at, phase),
            Self::Waiting { stage, ahead, poll_ms } => {
                Answer::waiting_in_line(stage, ahead, poll_ms)
            }
            Self::WishBlocked { obstacle, poll_ms } => Answer::wish_blocked(obstacle, poll_ms),
            Self::PlacePassed => plain(Status::PlacePassed),
            Self::LacksProof { obstacle } => obstacle.answer(at),
            Self::ListFull => Answer::list_full(at),
            Self::AlreadyWaiting { key: None } => Answer::already_waiting(at),
            Self::AlreadyWaiting { key: Some(kind) } => Answer::already_waiting(at).with_key(kind),
            Self::UnknownGroup => plain(Status::UnknownGroup),
            Self::UnknownDeadLetter => plain(Status::UnknownDeadLetter),
            Self::NotMember { epoch, partitions } => Answer::not_member(at, epoch, partitions),
            Self::NotAPool => pool::not_a_pool(at),
            Self::GroupHasMembers | Self::CountsMissing => plain(Status::InUse),
            Self::NotRestoring | Self::TakeoverMissing => plain(Status::WrongPhase),
            Self::PortionsMissing | Self::GapTooSmall => plain(Status::Gap),
        };
        self.component().map_or(answer, |nth| answer.with_refusing_draw(nth))
    }
}

impl ToAnswer for EarlierOutcome {
    fn to_answer(&self, at: LedgerPosition) -> Answer {
        let already = |state, sequence| Answer::already(at, state, sequence, 0);
        match *self {
            Self::Held { sequence, deadline_ms } => {
                Answer::already(at, Held, sequence, deadline_ms)
            }
            Self::Moved { sequence, deadline_ms, version } => {
                Answer::already(at, Held, sequence, deadline_ms).with_version(version)
            }
            Self::Sold { sequence, returned, still_sold } => {
                already(Confirmed, sequence).with_order_returns(returned, still_sold)
            }
            Self::Returned { sequence, is_unverified } => {
                already(Applied, sequence).with_unverified(is_unverified)
            }
            Self::Ended { state, sequence, is_final, is_forgotten_early } => {
                let ended = already(state, sequence).with_final_expiry(is_final);
                with_warning(ended, is_forgotten_early)
            }
            Self::Refused { status, doubt } => doubt.add_to(Answer::already_refused(at, status)),
            Self::Tombstone { doubt } => doubt.add_to(Answer::tombstone(at)),
        }
    }
}

impl ToAnswer for CartOutcome {
    #[inline]
    fn to_answer(&self, at: LedgerPosition) -> Answer {
        self.decision
            .to_answer(at)
            .of_cart(self.number, self.version, self.revision)
            .with_turn_end(self.turn_ends_ms)
            .with_short_reference(self.has_short_reference)
    }
}

impl ToAnswer for RefusedItem {
    #[inline]
    fn to_answer(&self, at: LedgerPosition) -> Answer {
        let answer = self.refusal.to_answer(at).with_free_units(self.free).with_binding(self.binds);
        if self.is_cause { answer.for_failed_line() } else { answer }
    }
}

impl Refusal {
    /// The code under which a record or a visit stores this refusal.
    pub(crate) fn stored_status(self) -> Status {
        self.to_answer(LedgerPosition::default()).status().expect("each refusal has a status")
    }
}

impl IdDoubt {
    pub(crate) fn add_to(self, answer: Answer) -> Answer {
        with_warning(answer.with_id_horizon(self.horizon_ms), self.is_forgotten_early)
    }
}

impl CurrentStock {
    fn add_to(self, answer: Answer) -> Answer {
        answer.with_existing_stock(self.stock, self.is_unlimited, self.is_sealed)
    }
}

#[inline]
fn with_warning(answer: Answer, is_forgotten_early: bool) -> Answer {
    if is_forgotten_early { answer.with_forgotten_early() } else { answer }
}
