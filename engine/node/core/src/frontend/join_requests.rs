//! Decides which joins reach the log. A refusal needs no ReadIndex, because it is not final: the
//! visitor waits or proves more, and joins again.

use sluice_protocol::limits::RATE_PERIOD_MS_MAX;
use sluice_protocol::line::{JoinLineItem, JoinOnceItem, LineSettings};
use sluice_protocol::lots::DoorJoinItem;
use sluice_protocol::sale::RateLimit;
use sluice_protocol::{Answer, InvalidCause};

use super::Frontend;
use super::line_requests::take_token;
use super::pending_frames::NewFrame;
use crate::ledger::command::CommandBatch;
use crate::time::Moment;

/// The number of late joins that a user can make at once.
const LATE_JOINS_BURST: u32 = 5;

impl Frontend {
    /// Checks a join that can come from a door which says nothing about its visitor.
    ///
    /// # Errors
    /// The answer, if the drop has settings that such a door cannot enforce.
    fn check_older_door(&self, item: &JoinLineItem) -> Result<(), Answer> {
        if self.published.line(item.name).is_some_and(|line| line.joins.refuses_older_doors()) {
            return Err(InvalidCause::OlderDoor.answer(self.published.applied(), 0));
        }
        Ok(())
    }

    pub(super) fn submit_joins(&mut self, frame: NewFrame, items: &[JoinLineItem], now: Moment) {
        let decisions = items.iter().map(|it| self.take_join_tokens(it, now).map(|()| *it));
        self.send_line_commands(frame, decisions.collect(), CommandBatch::JoinLine);
    }

    pub(super) fn submit_single_joins(
        &mut self,
        frame: NewFrame,
        items: &[JoinOnceItem],
        now: Moment,
    ) {
        let decisions = items.iter().map(|item| {
            self.check_older_door(&item.join)?;
            self.take_join_tokens(&item.join, now).map(|()| *item)
        });
        self.send_line_commands(frame, decisions.collect(), CommandBatch::JoinLineOnce);
    }

    pub(super) fn submit_door_joins(
        &mut self,
        frame: NewFrame,
        items: &[DoorJoinItem],
        now: Moment,
    ) {
        let decisions = items.iter().map(|item| {
            let join = &item.once.join;
            match self.published.line(join.name).and_then(|line| line.joins.obstacle(item)) {
                Some(obstacle) => Err(obstacle.answer(self.published.applied())),
                None => self.take_join_tokens(join, now).map(|()| *item),
            }
        });
        self.send_line_commands(frame, decisions.collect(), CommandBatch::JoinAtDoor);
    }

    /// Takes a token of the sale's limit for each user, and one of the limit for late joins.
    fn take_join_tokens(&self, item: &JoinLineItem, now: Moment) -> Result<(), Answer> {
        let Some(line) = self.published.line(item.name) else { return Ok(()) };
        let user = item.user();
        take_token(self.published.user_bucket(&line.sale, user.0, now.mono_ms))?;
        if line.view.root.is_none() {
            return Ok(());
        }
        // Each late place can block units for a wave and a ticket. So a user must not collect
        // places faster than the line can pass them.
        let LineSettings { wave_ms, ticket_ms, .. } = line.view.settings;
        let period_ms = (wave_ms + ticket_ms).min(RATE_PERIOD_MS_MAX / LATE_JOINS_BURST);
        let limit = RateLimit { requests: 1, period_ms, burst: LATE_JOINS_BURST };
        take_token(Some(self.published.line_bucket(line.view.id, limit, user.0, now.mono_ms)))
    }
}
