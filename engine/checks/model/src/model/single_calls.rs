//! Answers one call without a log entry, for the search for an order of the calls. The state is
//! unnumbered, and the applier comes from [`ModelApplier::at_time`].

use sluice_ledger::command::TicketVerdict;
use sluice_protocol::basket::line_id;
use sluice_protocol::payment::Reference;
use sluice_protocol::response::ReservationReply;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Texts};

use super::applier::ModelApplier;
use super::cart_plan::{CartAction, SentCart};
use super::order_plan::OrderPlan;
use super::run_answers::refusals_of_only_item;
use crate::cart_request::RecordedHold;
use crate::history::RecordedRequest;

impl ModelApplier<'_> {
    /// Executes a request, and returns the answer to each of its items. `None` for a read.
    pub fn execute_call(
        &mut self,
        mut request: RecordedRequest,
        texts: &Texts,
        verdict: TicketVerdict,
    ) -> Option<Vec<Answer>> {
        self.reach_time_of_call();
        let unnumbered = |it: Reference| Reference::new(it.cart(), 1, it.number(), it.version());
        match &mut request {
            RecordedRequest::Settle(item) => item.reference = unnumbered(item.reference),
            RecordedRequest::AnnouncePayment(item) => item.reference = unnumbered(item.reference),
            RecordedRequest::ReturnPurchase(.., paid) => *paid = unnumbered(*paid),
            _ => {}
        }
        let command = request.to_command(verdict, texts)?;
        if request.run().is_none() {
            self.texts = texts.clone();
        }
        Some(self.execute(&command))
    }

    /// The refusals that a node may give to the first item of a hold without the log. A hold with a
    /// ticket can get each fault, and the checker `linearizability` decides whether it is true.
    pub fn unlogged_refusals(&mut self, hold: &RecordedHold, texts: &Texts) -> Vec<Answer> {
        self.reach_time_of_call();
        let verdicts = [TicketVerdict::Absent, TicketVerdict::Valid(hold.tier())];
        let verdicts = &verdicts[..1 + usize::from(hold.ticket.is_some())];
        let texts = hold.items.texts(texts);
        verdicts.iter().filter_map(|it| self.refusals_with(hold, &texts, *it)).flatten().collect()
    }

    /// The reply to a query for this id.
    pub fn order_reply(&self, id: u128) -> ReservationReply {
        let version = self.shop().record(id).and_then(|record| record.changed_to);
        let current = self.shop().record(line_id(id.into(), version.unwrap_or(1), 1).0);
        self.shop().order_row(id, current.as_ref())
    }

    /// `None` if only the log can answer.
    fn refusals_with(
        &self,
        hold: &RecordedHold,
        texts: &[Texts],
        verdict: TicketVerdict,
    ) -> Option<Vec<Answer>> {
        let (shop, commands) = (self.shop(), hold.commands(verdict));
        let request = SentCart::new(&commands, commands.iter().map(|it| it.item).collect(), texts);
        let cart = shop.find_cart(&request).ok()?;
        match shop.cart_action(&request, &cart) {
            // Only the log knows whether the attempt has been given up.
            CartAction::Answer(answer) => return Some(vec![answer]),
            CartAction::Hold if !hold.is_retry() => {}
            _ => return None,
        }
        let mut items = shop.basket_of_cart(&request, &cart).ok()?;
        let plan = OrderPlan::of_cart(shop, &request, &cart, &mut items).ok()?;
        let mut refusals = Vec::from_iter(plan.refusals(shop, &items).map(|all| all[0]));
        if let [item] = &items[..] {
            refusals.extend(refusals_of_only_item(shop, &plan, item));
        }
        refusals.extend(plan.unless_banned(shop).err());
        let faults = TicketFault::ALL.iter().filter(|_| hold.ticket.is_some());
        refusals.extend(faults.map(|fault| Answer::bad_ticket(self.at, *fault)));
        Some(refusals)
    }

    fn reach_time_of_call(&mut self) {
        (self.state.now_ms, self.state.cutoff_ms) = (self.at.time_ms, self.at.time_ms);
        self.advance_drops();
    }
}
