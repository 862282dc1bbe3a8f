//! The funnel of the demo: how many attempts were made, and how each of them ended.
//!
//! The attempts are counted when they start, and their ends are counted from the answers. So the
//! numbers add up only if each attempt got exactly one of the expected answers.
//!
//! Deliberately not here: whether the answers are true.

use serde_json::{Value as Json, json};
use sluice_audit::OutcomeClaim;
use sluice_client::{Status, TicketFault};

use crate::command::output::grouped;

/// The counts of the funnel. They include the buyers of the waiting queue.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DemoFunnel {
    pub(super) asked: u64,
    no_ticket: u64,
    forged_ticket: u64,
    copied_ticket: u64,
    /// Bad tickets with another fault.
    other_bad_ticket: u64,
    banned: u64,
    too_many_requests: u64,
    limit_reached: u64,
    sold_out: u64,
    /// The buyer stopped waiting or the answer was lost, and the emptied cart had no hold.
    gave_up: u64,
    reserved: u64,
    pub(super) paid: u64,
    /// Attempts of people that were rejected because of a ticket or a ban. Must be 0.
    pub(super) people_rejected: u64,
}

impl DemoFunnel {
    /// Records the end of an attempt. An answer that the demo cannot cause is not counted.
    pub(super) fn record_end(&mut self, claim: OutcomeClaim, is_bot: bool) {
        let is_rejection = matches!(
            claim,
            OutcomeClaim::BadTicket(_) | OutcomeClaim::Refused { status: Status::Banned, .. }
        );
        self.people_rejected += u64::from(is_rejection && !is_bot);
        let count = match claim {
            OutcomeClaim::BadTicket(TicketFault::Missing) => &mut self.no_ticket,
            OutcomeClaim::BadTicket(TicketFault::BadSignature) => &mut self.forged_ticket,
            OutcomeClaim::BadTicket(TicketFault::WrongUser) => &mut self.copied_ticket,
            OutcomeClaim::BadTicket(_) => &mut self.other_bad_ticket,
            OutcomeClaim::Refused { status, .. } => match status {
                Status::Banned => &mut self.banned,
                Status::Limited => &mut self.too_many_requests,
                Status::LimitReached => &mut self.limit_reached,
                Status::Insufficient | Status::SoldOut => &mut self.sold_out,
                _ => return,
            },
            OutcomeClaim::Emptied | OutcomeClaim::NoEffect => &mut self.gave_up,
            _ => &mut self.reserved,
        };
        *count += 1;
    }

    /// The number of attempts that have ended in a line of the funnel.
    pub(super) fn ended(&self) -> u64 {
        self.rejected() + self.limit_reached + self.sold_out + self.gave_up + self.reserved
    }

    /// The funnel as one JSON object.
    pub(super) fn json(&self) -> Json {
        let reasons = self.rejections().map(|(name, count)| (name.replace(' ', "_"), json!(count)));
        json!({
            "asked": self.asked,
            "rejected": self.rejected(),
            "rejected_by_reason": Json::Object(reasons.into_iter().collect()),
            "limit_reached": self.limit_reached,
            "sold_out": self.sold_out,
            "gave_up": self.gave_up,
            "reserved": self.reserved,
            "not_paid": self.not_paid(),
            "paid": self.paid,
        })
    }

    /// The funnel as lines of text. Indented lines are the parts of the line above them.
    pub(super) fn lines(&self) -> Vec<String> {
        let step = |name: &str, count| format!("  {name:<23}{:>12}", grouped(count));
        let part = |(name, count): (&str, u64)| format!("      {name:<31}{:>12}", grouped(count));
        let mut lines = vec![step("asked", self.asked), step("→ rejected", self.rejected())];
        let is_shown = |(name, count): &(&str, u64)| *count > 0 || *name != OTHER_BAD_TICKET;
        lines.extend(self.rejections().into_iter().filter(is_shown).map(part));
        lines.extend([
            step("→ had a unit already", self.limit_reached),
            step("→ sold out", self.sold_out),
            step("→ gave up waiting", self.gave_up),
            step("→ held", self.reserved),
            part(("cancelled or expired", self.not_paid())),
            part(("paid", self.paid)),
        ]);
        lines
    }

    fn rejections(&self) -> [(&'static str, u64); 6] {
        [
            ("no ticket", self.no_ticket),
            ("forged ticket", self.forged_ticket),
            ("copied ticket", self.copied_ticket),
            (OTHER_BAD_TICKET, self.other_bad_ticket),
            ("banned", self.banned),
            ("too many requests", self.too_many_requests),
        ]
    }

    fn rejected(&self) -> u64 {
        self.rejections().iter().map(|(_, count)| count).sum()
    }

    fn not_paid(&self) -> u64 {
        self.reserved.saturating_sub(self.paid)
    }
}

/// This reason is rare, so the text has its line only if it has occurred.
const OTHER_BAD_TICKET: &str = "other bad ticket";

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(status: Status) -> OutcomeClaim {
        OutcomeClaim::Refused { status, figures: None }
    }

    #[test]
    fn an_unexpected_answer_is_in_no_line() {
        let mut funnel = DemoFunnel::default();
        funnel.record_end(refused(Status::NotOpen), false);
        assert_eq!(funnel.ended(), 0);
        funnel.record_end(refused(Status::Insufficient), false);
        assert_eq!(funnel.ended(), 1);
    }

    #[test]
    fn a_person_may_reach_the_rate_limit_but_must_not_be_taken_for_a_bot() {
        let mut funnel = DemoFunnel::default();
        funnel.record_end(refused(Status::Limited), false);
        funnel.record_end(refused(Status::Banned), true);
        assert_eq!(funnel.people_rejected, 0);
        funnel.record_end(refused(Status::Banned), false);
        funnel.record_end(OutcomeClaim::BadTicket(TicketFault::UnknownKey), false);
        assert_eq!((funnel.people_rejected, funnel.rejected()), (2, 4));
    }
}
