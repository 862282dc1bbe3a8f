//! Confirms, cancels, expires and forgets all lines of an order in one step.

use std::mem::take;

use sluice_protocol::stock::REASON_SHORTFALL;
use sluice_protocol::{Answer, ReservationState, Status};

use crate::Ledger;
use crate::command::TicketVerdict;
use crate::demand::BasketDemand;
use crate::effect::{EffectSink, LedgerChange};
use crate::entry_applier::EntryApplier;
use crate::record_row::OutcomeRecord;
use crate::settings::SWEEP_RETRY_MS;

impl<E: EffectSink> EntryApplier<'_, E> {
    /// Ends the hold of the order to which this line belongs. Returns the sequence of line 1.
    #[inline(never)]
    pub(crate) fn end_order(
        &mut self,
        line: u32,
        state: ReservationState,
        change: LedgerChange,
        ended_ms: u64,
    ) -> u64 {
        let (lines, sequence) = (self.ledger.lines_of(line), self.ledger.sequence + 1);
        for slot in &lines {
            self.end_line(*slot, state, change, ended_ms);
        }
        lines.iter().for_each(|slot| self.pay_shortfall(self.ledger.records.get(*slot).product));
        sequence
    }

    pub(crate) fn confirm_version(&mut self, id: u128, version: u16) -> Answer {
        let other_version = self.check_id(id).or_else(|| {
            let (head, order) = self.find_current(id).filter(|(_, it)| it.has_taken_units())?;
            let current = self.ledger.link_of(head).version();
            (current != version).then(|| Answer::changed(self.at, order.state(), current))
        });
        other_version.unwrap_or_else(|| self.confirm(id))
    }

    /// Confirms all lines, or cancels them if a count has not found the units of one.
    #[inline(never)]
    pub(crate) fn confirm_held_order(&mut self, head: u32) -> Answer {
        let lines = self.ledger.line_records(head);
        let lacks_units = |(_, line): &(u32, OutcomeRecord)| {
            let product = self.ledger.products.get(line.product);
            let own = lines.iter().filter(|(_, other)| other.product == line.product);
            product.shortfall() > 0
                && own.map(|(_, it)| u64::from(it.quantity)).sum::<u64>() + product.shortfall()
                    > product.held()
        };
        if lines.iter().any(lacks_units) {
            self.cancel_hold(head, REASON_SHORTFALL);
            return self.ledger.outcome_answer(self.ledger.records.get(head));
        }
        let answer = Answer::confirmed(self.at, self.ledger.sequence + 1);
        for (slot, line) in &lines {
            self.confirm_hold(*slot, line);
        }
        answer
    }

    /// Confirms all lines of an expired order, or makes its expiry final.
    #[inline(never)]
    pub(crate) fn confirm_expired_order(&mut self, head: u32) -> Answer {
        let (lines, mut demand) = (self.ledger.line_records(head), take(&mut self.demand));
        let result = self.check_late_confirm(&lines, &mut demand);
        self.demand = demand;
        match result {
            Ok(true) => {}
            Err(answer) if answer.status() == Some(Status::Busy) => return answer,
            _ => {
                self.forbid_confirm(head);
                return Answer::expired(self.at, lines[0].1.sequence);
            }
        }
        let answer = Answer::confirmed(self.at, self.ledger.sequence + 1);
        for (slot, line) in &lines {
            let is_counted = self.add_user_units(line.user, line.product, line.quantity.into());
            assert!(is_counted, "the quotas were checked");
            self.sell_expired(*slot, line);
        }
        answer
    }

    fn check_late_confirm(
        &mut self,
        lines: &[(u32, OutcomeRecord)],
        demand: &mut BasketDemand,
    ) -> Result<bool, Answer> {
        let (records, user) = (lines.iter().map(|(_, line)| line), lines[0].1.user);
        if records.clone().any(|line| !self.ledger.products.get(line.product).can_resell(line)) {
            return Ok(false);
        }
        self.settle(demand, |ledger, demand| {
            demand.begin(records.clone().map(|line| {
                let product = ledger.products.get(line.product).id;
                (product, line.quantity, TicketVerdict::Valid(line.tier()))
            }));
            ledger.find_products(demand, false);
            for nth in 0..demand.products.len() {
                demand.products[nth].tier = demand.products[nth].ticket.tier();
                ledger.add_offer(demand, nth, user, &[]);
            }
            Ok(())
        })?;
        let (quotas, mut wanted) = (&self.ledger.quotas, demand.products.iter());
        if !demand.is_met() || !wanted.all(|it| quotas.can_add(user, it.known_slot(), it.units())) {
            return Ok(false);
        }
        self.ensure_unpromised(&records.copied().collect::<Vec<_>>())?;
        Ok(true)
    }

    /// Fills a demand. If units or limits fail it, expires the due holds and fills it again. These
    /// are the holds of all products, because any of them can count towards the limit of a sale.
    #[inline]
    pub(super) fn settle(
        &mut self,
        demand: &mut BasketDemand,
        fill: impl Fn(&Ledger, &mut BasketDemand) -> Result<(), Answer>,
    ) -> Result<(), Answer> {
        loop {
            fill(self.ledger, demand)?;
            let may_pass = |(_, answer): (usize, Answer)| {
                matches!(answer.status(), Some(Status::Insufficient | Status::LimitReached))
            };
            if demand.is_met()
                || !self.ledger.has_due_holds()
                || !demand.failures(self.at).any(may_pass)
            {
                return Ok(());
            }
            if self.sweeps_left == 0 {
                return Err(Answer::busy(SWEEP_RETRY_MS));
            }
            self.sweeps_left = self.expire_due(self.sweeps_left);
        }
    }

    /// Forgets the anchor of a line that is about to be forgotten, if it has one.
    pub(crate) fn forget_anchor(&mut self, line: u32) {
        if let Some(slot) = self.ledger.anchor_of(line) {
            let mut anchor = *self.ledger.records.get(slot);
            anchor.time_ms = anchor.time_ms.max(self.ledger.records.get(line).time_ms);
            self.report_forgotten(&anchor);
            self.ledger.records.free(slot);
        }
    }
}

impl Ledger {
    fn line_records(&self, head: u32) -> Vec<(u32, OutcomeRecord)> {
        self.lines_of(head).into_iter().map(|slot| (slot, *self.records.get(slot))).collect()
    }
}
