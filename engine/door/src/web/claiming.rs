//! Presents a called place to the line, and gives the badge when the turn has come.

use std::time::Duration;

use sluice_client::{
    ClaimOutcome, Error, Product, ReservationId, Ticket, TicketFault, TurnStage, Wish, WishObstacle,
};

use super::responses::{DoorResponse, ResponseHeaders};
use super::standing::{CALLED_PAUSE, RoomVisit};
use super::visit::Visit;
use crate::seats::{SeatClaim, Seating};
use crate::visitor::{
    Badge, BlockReason, DoorKeys, KeptPlace, Puzzle, VisitorState, WaitingPlace, cookies,
};

/// What has become of a called place.
pub(super) enum ClaimVerdict {
    /// A room that counts visitors gives no ticket.
    Admitted(Option<Ticket>),
    Waits(Duration, Option<WishObstacle>),
    Passed,
    /// The visitor is like one who has never had a place.
    Void,
    Refused(VisitorState),
}

const ASKS_AGAIN: ClaimVerdict = ClaimVerdict::Waits(CALLED_PAUSE, None);

impl RoomVisit<'_> {
    /// With `may_pay`, a visitor whose turn is over returns to the shop with the old badge.
    pub(super) async fn show_called(&self, kept: &KeptPlace, may_pay: bool) -> DoorResponse {
        match self.claim(kept).await {
            ClaimVerdict::Admitted(ticket) => self.admitted(kept, ticket),
            ClaimVerdict::Waits(pause, obstacle) => {
                self.waiting(self.waiting_place(kept), pause, obstacle)
            }
            _ if may_pay => self.state(&self.admission(false)),
            ClaimVerdict::Passed => self.show_passed(kept).await,
            ClaimVerdict::Void => self.invite(VisitorState::New),
            ClaimVerdict::Refused(VisitorState::LimitReached) => self.show_limit(kept).await,
            ClaimVerdict::Refused(state) => self.state(&state),
        }
    }

    /// Tries the place that a member has got as a guest. `None` if the own place serves better.
    pub(super) async fn show_earlier(
        &self,
        kept: &KeptPlace,
        own: &WaitingPlace,
    ) -> Option<DoorResponse> {
        let line = &self.room.line.state;
        let WaitingPlace { called, ahead, wait_ms, tier, .. } = self.waiting_place(kept);
        let spare = |tier| line.tier(tier).map_or(0, |progress| progress.spare_units);
        let has_set_aside = spare(own.tier) > spare(tier);
        let has_enough = Some(spare(own.tier)) > own.ahead;
        if own.called && (!called || has_set_aside || has_enough) {
            return None;
        }
        // The public state does not tell the page when this place is called.
        let pause = Duration::from_millis((line.settings.wave_ms / 2).into());
        let verdict =
            if called { self.claim(kept).await } else { ClaimVerdict::Waits(pause, None) };
        match verdict {
            ClaimVerdict::Admitted(ticket) => Some(self.admitted(kept, ticket)),
            ClaimVerdict::Waits(pause, obstacle) => {
                let place = WaitingPlace { called, ahead, wait_ms, ..own.clone() };
                Some(self.waiting(place, pause, obstacle))
            }
            ClaimVerdict::Passed | ClaimVerdict::Void | ClaimVerdict::Refused(_) => None,
        }
    }

    /// A badge without a ticket lasts as long as its seat.
    pub(super) fn seal_badge(
        &self,
        visitor: &str,
        turn: ReservationId,
        ticket: Option<Ticket>,
    ) -> String {
        let expires_ms = self.badge_end_ms(ticket.map_or(u64::MAX, |it| it.claims().latest_ms));
        Badge { visitor: visitor.to_owned(), turn, expires_ms, ticket }.seal(self.keys)
    }

    /// A badge outlasts each hold that its ticket can get, so a buyer who pays keeps it. Pauses
    /// prolong a turn without a limit, so its badge lasts as long as its key.
    pub(super) fn badge_end_ms(&self, ticket_ends_ms: u64) -> u64 {
        let longest_ms = self.visit.now.ms + DoorKeys::LIFE_MS;
        if self.has_turns() {
            return longest_ms;
        }
        let held_ms = self.lines.held_ms_max();
        ticket_ends_ms.saturating_add(held_ms + self.visit.door.stay_ms()).min(longest_ms)
    }

    pub(super) async fn claim(&self, kept: &KeptPlace) -> ClaimVerdict {
        let door = self.visit.door;
        let now = door.clock.now();
        let stands_still = self.lines.standstill().is_some() && !kept.was_admitted;
        if self.view.is_held_up || stands_still {
            return ASKS_AGAIN;
        }
        if let Err(wait) = door.limits.count_claim(kept.place.claims().user, now) {
            return ClaimVerdict::Waits(wait, None);
        }
        self.ask_cluster(kept).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "a claim has failed; its visitor will repeat it");
            ASKS_AGAIN
        })
    }

    #[deny(clippy::wildcard_enum_match_arm, reason = "a new outcome needs a decision")]
    async fn ask_cluster(&self, kept: &KeptPlace) -> Result<ClaimVerdict, Error> {
        let Visit { door, now, .. } = *self.visit;
        let turn = kept.turn(&self.room.line.state);
        // The cluster writes each claim of a passed place to its log.
        if door.limits.has_passed(turn, now) {
            return self.passed(kept).await;
        }
        Ok(match self.send_claim(kept).await? {
            ClaimOutcome::Admitted { ticket, .. } => match &self.room.seats {
                Some(seats) => self.take_seat(kept, seats).await?,
                None => self.take_ticket(kept, ticket).await?,
            },
            ClaimOutcome::Queueing { retry_after, .. } | ClaimOutcome::Limited { retry_after } => {
                ClaimVerdict::Waits(retry_after, None)
            }
            ClaimOutcome::Blocked { obstacle, retry_after } => {
                ClaimVerdict::Waits(retry_after, Some(obstacle))
            }
            ClaimOutcome::PlacePassed { .. } => {
                door.limits.note_passed(turn, now);
                self.passed(kept).await?
            }
            // Its draw has just ended, and the door has yet to read the next one.
            ClaimOutcome::BadPlace { fault: TicketFault::UnknownKey, .. }
                if self.lines.is_drop() =>
            {
                ASKS_AGAIN
            }
            ClaimOutcome::BadPlace { .. } => ClaimVerdict::Void,
            ClaimOutcome::LimitReached { .. } => ClaimVerdict::Refused(VisitorState::LimitReached),
            // A guest has no account, so it is the address that staff have banned.
            ClaimOutcome::Banned { .. } if Puzzle::is_visitor(&kept.visitor) => {
                ClaimVerdict::Refused(self.ask_for_login(Some(BlockReason::AddressBanned)))
            }
            ClaimOutcome::Banned { .. } => ClaimVerdict::Refused(VisitorState::Banned),
            ClaimOutcome::Closed { .. } => ClaimVerdict::Refused(VisitorState::Closed),
            // The door has yet to read that the room is off, or what else has changed.
            ClaimOutcome::UnknownLine { .. }
            | ClaimOutcome::UnknownProduct { .. }
            | ClaimOutcome::Invalid(_) => ASKS_AGAIN,
            _ => ASKS_AGAIN,
        })
    }

    async fn send_claim(&self, kept: &KeptPlace) -> Result<ClaimOutcome, Error> {
        let door = self.visit.door;
        let sale = &self.visit.room.sale;
        let units = self.wanted_units(kept.place.claims().tier);
        door.gathering.await_departure().await;
        if let Some(product) = self.wanted_product() {
            let wish = Wish::new(product, units);
            match door.client.claim_items(sale, kept.user(), &kept.place, &wish).await? {
                // An earlier choice has got a ticket. A claim without items returns it.
                ClaimOutcome::Blocked { obstacle: WishObstacle::OtherTicket, .. } => {}
                outcome => return Ok(outcome),
            }
        }
        door.client.claim_ticket(sale, kept.user(), &kept.place, units).await
    }

    /// The ticket of a login is bound at once. Otherwise one account could wait for many others.
    async fn take_ticket(&self, kept: &KeptPlace, ticket: Ticket) -> Result<ClaimVerdict, Error> {
        if Puzzle::is_visitor(&kept.visitor) {
            return Ok(ClaimVerdict::Admitted(Some(ticket)));
        }
        let bound = self.visit.door.client.bind_ticket(&ticket, kept.user()).await?.ticket();
        Ok(if bound.is_some() { ClaimVerdict::Admitted(bound) } else { ASKS_AGAIN })
    }

    /// The seat replaces the ticket, so that one rate limit counts all admissions.
    async fn take_seat(&self, kept: &KeptPlace, seats: &Product) -> Result<ClaimVerdict, Error> {
        let Visit { door, room, .. } = *self.visit;
        let turn = kept.turn(&self.room.line.state);
        let seating =
            door.keep_seat(room, seats, &kept.visitor, turn, SeatClaim::Admission).await?;
        if seating != Seating::Seated {
            return Ok(ClaimVerdict::Waits(CALLED_PAUSE / 4, None));
        }
        // If this fails, the ticket blocks a seat until it expires.
        _ = door.client.leave_line(&room.sale, kept.user(), &kept.place).await;
        Ok(ClaimVerdict::Admitted(None))
    }

    async fn passed(&self, kept: &KeptPlace) -> Result<ClaimVerdict, Error> {
        let Visit { door, room, .. } = *self.visit;
        let Some(seats) = &self.room.seats else { return Ok(ClaimVerdict::Passed) };
        // The answer with the badge may have been lost.
        let turn = kept.turn(&self.room.line.state);
        Ok(match door.keep_seat(room, seats, &kept.visitor, turn, SeatClaim::PassedPlace).await? {
            Seating::Seated | Seating::Returning => ClaimVerdict::Admitted(None),
            Seating::Lapsed => ClaimVerdict::Void,
            Seating::Unseated => ClaimVerdict::Passed,
        })
    }

    fn admitted(&self, kept: &KeptPlace, ticket: Option<Ticket>) -> DoorResponse {
        let turn = kept.turn(&self.room.line.state);
        let known = self.visit.badge(self.keys, self.view).filter(|it| it.badge.turn == turn);
        let ends_ms = |ticket: Option<Ticket>| Some(ticket?.claims().latest_ms);
        let is_new =
            ticket.is_none() || ends_ms(ticket) != ends_ms(known.and_then(|it| it.badge.ticket));
        let report = ends_ms(ticket).map(|time_ms| self.report(TurnStage::Ticket, time_ms, ticket));
        let badge = self.seal_badge(&kept.visitor, turn, ticket);
        let response = self.with_choice(Self { report, ..*self }.state(&self.admission(is_new)));
        let response = response.with_cookie(cookies::BADGE, &badge, self.visit);
        self.with_place(response, &KeptPlace { was_admitted: true, ..kept.clone() })
    }
}
