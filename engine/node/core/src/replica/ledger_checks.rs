//! Answers first attempts of holds from the ledger, without a log entry: with the present hold of
//! their cart, or with a refusal. It also keeps a put from creating a sale.

use std::sync::Arc;

use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, Status};

use super::unpaid_holds::UnpaidHolds;
use crate::gate::{Gate, LentTokens};
use crate::ledger::command::{CartCommand, CommandBatch, SaleCommand};
use crate::ledger::demand::CartDemand;
use crate::ledger::{CartCheck, Ledger};
use crate::request::{ReplicaOperation, ReplicaRequest};

/// What the checks of one request read.
pub(super) struct LedgerCheck<'a> {
    pub(super) ledger: &'a Ledger,
    pub(super) unpaid_holds: &'a UnpaidHolds,
    pub(super) gate: Option<&'a Gate>,
    /// The ledger clock, which can be ahead of the ledger time.
    pub(super) clock_ms: u64,
    /// Takes a token of a product's sale for a user, or returns the answer if the sale has none.
    /// The flag says whether the item asks for the deal.
    pub(super) take_sale_token: &'a dyn Fn(u64, bool, u64) -> Result<(), Answer>,
}

impl LedgerCheck<'_> {
    /// Answers the commands that need no log entry. The others remain in the request.
    pub(super) fn answer(&self, request: &mut ReplicaRequest) {
        let mut answers = Vec::with_capacity(request.len());
        let mut tokens = LentTokens::default();
        let mut rounds = TextList::new();
        let mut demand = CartDemand::default();
        let ReplicaOperation::CheckThenPropose(batch) = &request.operation else {
            unreachable!("the caller answers other operations")
        };
        let remaining = match batch {
            CommandBatch::Cart(commands) => {
                while let rest @ [first, ..] = &commands[answers.len()..] {
                    let items = &rest[..first.item.item_count.into()];
                    let start = request.item_indexes[answers.len()];
                    let result = self.check_hold(
                        request,
                        start,
                        items,
                        &mut demand,
                        &mut tokens,
                        &mut rounds,
                    );
                    add_answers(&mut answers, result, items.len());
                }
                CommandBatch::Cart(unanswered(commands, &answers))
            }
            CommandBatch::Sales(commands) => {
                answers.extend(commands.iter().map(|command| self.check_sale(command)));
                CommandBatch::Sales(unanswered(commands, &answers))
            }
            _ => unreachable!("only holds and puts of sales are checked against the ledger"),
        };
        let items = request.item_indexes.iter().zip(&answers);
        request
            .answered_early
            .extend(items.filter_map(|(index, answer)| Some((*index, (*answer)?))));
        request.item_indexes = unanswered(&request.item_indexes, &answers);
        request.operation = ReplicaOperation::Commands(remaining);
        request.lent_tokens = tokens;
        request.rounds = rounds;
    }

    /// A put changes a drop or a stored sale. The ledger would also create a sale, as in old logs.
    fn check_sale(&self, command: &SaleCommand) -> Option<Answer> {
        let SaleCommand::Put(item) = command else { return None };
        let unknown = Answer::status_only(self.ledger.position(), Status::UnknownSale);
        self.ledger.sale_named(item.name).is_none().then_some(unknown)
    }

    /// Returns the answer to each item, or none if the log decides. An error is the answer to all.
    fn check_hold(
        &self,
        request: &ReplicaRequest,
        start: u16,
        items: &[CartCommand],
        demand: &mut CartDemand,
        tokens: &mut LentTokens,
        rounds: &mut TextList,
    ) -> Result<Vec<Answer>, Answer> {
        if !self.ledger.answers_for_folded_orders() {
            return Ok(Vec::new());
        }
        let texts: Vec<TextFields<'_>> =
            (start..).take(items.len()).map(|nth| request.texts.get(nth)).collect();
        match self.ledger.check_cart(items, &texts, self.clock_ms, demand) {
            CartCheck::Answer(answer) => return Err(answer),
            CartCheck::Held(answer, held) => {
                for (item_index, round) in (usize::from(start)..).zip(held) {
                    rounds.set(item_index, TextFields { round, ..TextFields::NONE });
                }
                return Err(answer);
            }
            CartCheck::ItemsRefused => {
                let answers = demand.refusal_answers(self.ledger.position());
                rounds.set(start.into(), self.unpaid_holds.explain(self.ledger, items, &answers));
                return Ok(answers);
            }
            CartCheck::NeedsLog => {}
        }
        self.take_sale_tokens(demand, items[0].item.reserve.user)?;
        self.take_gate_tokens(demand, tokens);
        Ok(Vec::new())
    }

    /// Takes one token of each sale with an ordered product.
    fn take_sale_tokens(&self, demand: &CartDemand, user: u64) -> Result<(), Answer> {
        let ordered = demand.ordered();
        for (nth, wanted) in ordered.iter().enumerate() {
            if ordered[..nth].iter().all(|earlier| earlier.sale != wanted.sale) {
                (self.take_sale_token)(wanted.product, wanted.asks_deal, user)?;
            }
        }
        Ok(())
    }

    /// The ledger has allowed the hold, so it continues if tokens are missing.
    fn take_gate_tokens(&self, demand: &CartDemand, tokens: &mut LentTokens) {
        let wanted = demand.products.iter().filter_map(|wanted| {
            let more = wanted.growth().try_into().ok()?;
            let product = wanted.product.into();
            let is_deal = wanted.asks_deal && self.ledger.separate_deal(product).is_some();
            Some((Arc::clone(self.gate?.product_gate(product)?.lender_for(is_deal)), more))
        });
        let joint = demand.ordered().iter().filter_map(|wanted| {
            let joint = self.ledger.joint_units_of(wanted.round, wanted.slot?)?;
            Some((self.gate?.joint_gate(joint)?, wanted.growth().try_into().ok()?))
        });
        tokens.take_all(0, wanted.chain(joint));
    }
}

/// Adds the result of [`LedgerCheck::check_hold`] for each of its items.
fn add_answers(answers: &mut Vec<Option<Answer>>, result: Result<Vec<Answer>, Answer>, len: usize) {
    let refusals = result.unwrap_or_else(|answer| vec![answer; len]);
    answers.extend((0..len).map(|nth| refusals.get(nth).copied()));
}

fn unanswered<T: Copy>(items: &[T], answers: &[Option<Answer>]) -> Vec<T> {
    items
        .iter()
        .zip(answers)
        .filter(|(_, answer)| answer.is_none())
        .map(|(item, _)| *item)
        .collect()
}
