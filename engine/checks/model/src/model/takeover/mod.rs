//! The takeover: a paused ledger repeats what the lost cluster has done after the backup.
//!
//! The rules are in `docs/reference/restore.md`. Each *row* is a run of items: one version of an
//! order, a return, a count or a change. The model moves its sequence and its clock back to those
//! of the row, uses its ordinary rules, and then discards the events.
//!
//! - `row`: what all kinds of rows share
//! - `orders`: the state of one version of an order; `listed_orders`: an order from a shop's list
//! - `lasting_orders`: carts, and ids that were used again
//! - `stock_changes`: returns, counts, restocks and write-offs
//! - `changes`: changes of the catalogue; `admissions`: tiers and moved tickets
//! - `units`: the stock of products whose orders need more units than they have

mod admissions;
mod changes;
mod lasting_orders;
mod listed_orders;
mod orders;
mod row;
mod stock_changes;
mod units;

use sluice_protocol::restore::TakeOverItem;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status, Texts};

use self::row::{LINES_MAX, RowEffect};
use super::applier::ModelApplier;
use super::drops::RowRounds;

impl ModelApplier<'_> {
    /// Returns the answer to each item.
    pub(super) fn take_over(&mut self, items: &[TakeOverItem], texts: &[Texts]) -> Vec<Answer> {
        let events = self.changed.events.len();
        let records_catalogue = std::mem::take(&mut self.state.records_catalogue);
        let mut answers: Vec<Answer> = Vec::new();
        for row in items.chunk_by(|item, next| next.is_tier() || item.is_followed_by(next)) {
            let lines = 1 + row[1..].iter().take_while(|item| !item.is_tier()).count();
            self.texts = texts[answers.len()].clone();
            self.row_rounds =
                RowRounds::new(&row[..lines], &texts[answers.len()..], self.at.time_ms);
            let answer = match answers.last() {
                // This row can depend on the one that has found no space.
                Some(last) if last.status() == Some(Status::Full) => self.full_answer(),
                _ => self.take_over_row(&row[..lines], &row[lines..]),
            };
            answers.extend(row.iter().map(|_| answer));
        }
        self.state.records_catalogue = records_catalogue;
        self.changed.events.truncate(events);
        answers
    }

    fn take_over_row(&mut self, row: &[TakeOverItem], tiers: &[TakeOverItem]) -> Answer {
        let (at, sequence) = (self.at, self.state.sequence);
        let counted = self.units_counted_after(row);
        let result = self.repeat_row(row, tiers);
        self.at = at;
        self.state.sequence = sequence;
        let effect = match result {
            Ok(effect) => effect,
            Err(answer) => return answer.with_position(at),
        };
        if effect.has_changed {
            for (product, unsold) in counted {
                self.keep_count(product, unsold);
            }
            // The operator must complete the catch-up again, and count after it.
            let restore = &mut self.state.restore;
            restore.counts_from_ms = at.time_ms + 1;
            restore.is_caught_up = false;
            restore.has_catalogue = false;
        }
        Answer::taken_over(at, effect.has_changed, effect.is_split)
            .with_guessed_round(self.row_rounds.is_guessed)
    }

    /// `Err` contains any other answer than that for a row which the ledger has now.
    fn repeat_row(
        &mut self,
        row: &[TakeOverItem],
        tiers: &[TakeOverItem],
    ) -> Result<RowEffect, Answer> {
        use ReservationState::{Applied, Cancelled, Confirmed, Expired, Held};
        let first = &row[0];
        if !self.state.restore.is_paused {
            return Err(Answer::status_only(self.at, Status::WrongPhase));
        }
        if first.is_change() {
            return self.repeat_change(first).map(RowEffect::whole);
        }
        self.check_range(RefusedField::Reservation, (first.id().0 != 0).into(), 1..=u64::MAX)?;
        if first.is_listed() {
            return self.repeat_listed_order(row);
        }
        let highest = self.state.restore.gap_end().saturating_sub(first.lines().into());
        self.check_range(RefusedField::Sequence, first.sequence(), 0..=highest)?;
        let malformed = Answer::invalid(self.at, RefusedField::Event, first.sequence(), 0, highest);
        let is_line = |item: &TakeOverItem| (1..=first.lines()).contains(&item.line());
        if u64::from(first.lines()) > LINES_MAX || !row.iter().all(is_line) {
            return Err(malformed);
        }
        match ReservationState::from_byte(first.state()) {
            Some(Applied) => self.repeat_return_or_count(row).map(RowEffect::whole),
            Some(state @ (Held | Confirmed | Cancelled | Expired)) if first.version() > 0 => {
                self.repeat_order(row, tiers, state).inspect(|_| self.repeat_payment(first.id().0))
            }
            _ => Err(malformed),
        }
    }

    /// Gives the next event this sequence and this time.
    fn rewind(&mut self, sequence: u64, time_ms: u64) {
        self.state.sequence = sequence.saturating_sub(1);
        self.at.time_ms = time_ms.min(self.state.now_ms);
    }

    /// Whether the id has the outcome of the event with this sequence, or of a later one.
    fn is_up_to_date(&self, id: u128, sequence: u64) -> bool {
        let record = self.state.records.get(&id);
        record.is_some_and(|it| !it.state.took_nothing() && it.sequence >= sequence)
    }

    /// Forgets an earlier use of an id. The lost cluster has done so before the id was used again.
    fn release_id(&mut self, id: u128) -> Result<(), Answer> {
        while let Some(&(first, record)) = self.shop().lines(id).first() {
            let is_lasting = match record.state {
                ReservationState::Confirmed => true,
                ReservationState::Applied => !record.kind.names_a_total(),
                _ => false,
            };
            if is_lasting {
                return Err(Answer::status_only(self.at, Status::IdConflict));
            }
            let lines = self.shop().lines_of_version(first);
            if record.state == ReservationState::Held {
                self.end_lines(&lines, ReservationState::Expired, 0);
            }
            for (line, _) in lines.iter().filter(|(_, line)| line.changed_to.is_none()) {
                self.discard_record(*line);
            }
        }
        Ok(())
    }

    fn discard_record(&mut self, id: u128) {
        self.keep_record(id);
        let record = self.remove(id);
        self.forget_changed_order(id, &record);
        match record.state {
            ReservationState::Refused if !record.is_final => {
                self.state.refusals.retain(|refused| *refused != id);
            }
            ReservationState::Refused | ReservationState::Tombstone => self.state.tombstones -= 1,
            _ => {}
        }
    }
}
