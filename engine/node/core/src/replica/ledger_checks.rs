//! Answers first attempts from the ledger, without a log entry: with the outcomes of their ids, or
//! with refusals. A first attempt is a reserve, basket, change or cart that is no retry.

use std::sync::Arc;

use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, Status};

use super::unpaid_holds::UnpaidHolds;
use crate::frontend::BUSY_RETRY_MS;
use crate::gate::{Gate, LentTokens};
use crate::ledger::CartCheck;
use crate::ledger::command::{BasketCommand, CartCommand, CommandBatch, ReserveCommand};
use crate::ledger::demand::BasketDemand;
use crate::ledger::prefetch_batch::PREFETCH_BATCH;
use crate::ledger::{IdLookup, Ledger};
use crate::refusal_memory::{RefusalMemory, RefusalObstacle};
use crate::request::{ReplicaOperation, ReplicaRequest};

/// What the checks of one request read.
pub(super) struct LedgerCheck<'a> {
    pub(super) ledger: &'a Ledger,
    pub(super) unpaid_holds: &'a UnpaidHolds,
    pub(super) refusals: &'a RefusalMemory,
    pub(super) gate: Option<&'a Gate>,
    /// The ledger clock, which can be ahead of the ledger time.
    pub(super) clock_ms: u64,
    /// Takes a token of a product's sale for a user, or returns the answer if the sale has none.
    /// The flag says whether the item asks for the deal.
    pub(super) take_sale_token: &'a dyn Fn(u64, bool, u64) -> Result<(), Answer>,
}

impl LedgerCheck<'_> {
    /// Answers the commands whose id has an outcome, and those that the ledger or a rate limit does
    /// not allow. The others remain in the request, for the log.
    pub(super) fn answer(&self, request: &mut ReplicaRequest) {
        let mut answers = Vec::with_capacity(request.len());
        let mut tokens = LentTokens::default();
        let mut rounds = TextList::new();
        let mut demand = BasketDemand::default();
        let ReplicaOperation::CheckThenPropose(batch) = &request.operation else {
            unreachable!("the caller answers other operations")
        };
        let remaining = if let CommandBatch::Reserve(commands) = batch {
            for chunk in commands.chunks(PREFETCH_BATCH) {
                self.ledger.prefetch_reserves(chunk.iter().copied());
                for command in chunk {
                    let item_index = request.item_indexes[answers.len()];
                    answers.push(self.check_reserve(request, item_index, command, &mut demand));
                }
            }
            CommandBatch::Reserve(unanswered(commands, &answers))
        } else if let CommandBatch::Basket(commands) = batch {
            while let rest @ [first, ..] = &commands[answers.len()..] {
                let items = &rest[..first.item_count.into()];
                let start = request.item_indexes[answers.len()];
                let result = self.check_basket(request, start, items, &mut demand, &mut tokens);
                add_answers(&mut answers, result, items.len());
            }
            CommandBatch::Basket(unanswered(commands, &answers))
        } else if let CommandBatch::Cart(commands) = batch {
            while let rest @ [first, ..] = &commands[answers.len()..] {
                let items = &rest[..first.item.item_count.into()];
                let start = request.item_indexes[answers.len()];
                let result =
                    self.check_cart(request, start, items, &mut demand, &mut tokens, &mut rounds);
                add_answers(&mut answers, result, items.len());
            }
            CommandBatch::Cart(unanswered(commands, &answers))
        } else {
            unreachable!("only reserves, baskets and carts are checked against the ledger")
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

    fn check_reserve(
        &self,
        request: &ReplicaRequest,
        item_index: u16,
        command: &ReserveCommand,
        demand: &mut BasketDemand,
    ) -> Option<Answer> {
        let texts = request.texts.get(item_index);
        match self.ledger.look_up_id(command, texts) {
            IdLookup::Outcome(answer) => return Some(answer),
            IdLookup::EndingHold => return None,
            IdLookup::Unused => {}
        }
        if !self.ledger.is_current_number(command.product, texts.product) {
            return Some(Answer::busy(BUSY_RETRY_MS));
        }
        if let Some(answer) = of_item(&request.fallback_answers, item_index) {
            return Some(answer);
        }
        if let Some(refusal) =
            self.ledger.refusal_of_reserve(command, texts.keys, self.clock_ms, demand)
            && let Some(answer) = self.remember(request, item_index, refusal)
        {
            return Some(answer);
        }
        (self.take_sale_token)(command.product, false, command.user).err()
    }

    /// Returns the answer to each item, or none if the log decides. An error is the answer to all.
    fn check_basket(
        &self,
        request: &ReplicaRequest,
        start: u16,
        items: &[BasketCommand],
        demand: &mut BasketDemand,
        tokens: &mut LentTokens,
    ) -> Result<Vec<Answer>, Answer> {
        let texts: Vec<TextFields<'_>> =
            (start..).take(items.len()).map(|nth| request.texts.get(nth)).collect();
        match self.ledger.look_up_basket(items, &texts) {
            IdLookup::Outcome(answer) => return Err(answer),
            IdLookup::EndingHold => return Ok(Vec::new()),
            IdLookup::Unused => {}
        }
        if let Some(answer) = of_item(&request.fallback_answers, start) {
            return Err(answer);
        }
        let mut named = items.iter().zip(&texts);
        if !named
            .all(|(it, texts)| self.ledger.is_current_number(it.reserve.product, texts.product))
        {
            return Err(Answer::busy(BUSY_RETRY_MS));
        }
        if let Some(refusal) =
            self.ledger.refusal_of_basket(items, texts[0].keys, self.clock_ms, demand)
            && let Some(answer) = self.remember(request, start, refusal)
        {
            return match answer.status() {
                Some(Status::Banned | Status::Invalid | Status::Busy) => Err(answer),
                _ => Ok(demand.refusal_answers(self.ledger.position())),
            };
        }
        // A net thread has already taken the tokens of a change.
        if items[0].version == 1 {
            self.take_sale_tokens(demand, items[0].reserve.user)?;
        }
        self.take_gate_tokens(demand, tokens);
        Ok(Vec::new())
    }

    /// Like [`Self::check_basket`], for a cart.
    fn check_cart(
        &self,
        request: &ReplicaRequest,
        start: u16,
        items: &[CartCommand],
        demand: &mut BasketDemand,
        tokens: &mut LentTokens,
        rounds: &mut TextList,
    ) -> Result<Vec<Answer>, Answer> {
        if let Some(limited) = of_item(&request.fallback_answers, start) {
            return Err(limited);
        }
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
    fn take_sale_tokens(&self, demand: &BasketDemand, user: u64) -> Result<(), Answer> {
        let ordered = demand.ordered();
        for (nth, wanted) in ordered.iter().enumerate() {
            if ordered[..nth].iter().all(|earlier| earlier.sale != wanted.sale) {
                (self.take_sale_token)(wanted.product, wanted.asks_deal, user)?;
            }
        }
        Ok(())
    }

    /// Like a reserve that the ledger has checked, the request continues if tokens are missing.
    fn take_gate_tokens(&self, demand: &BasketDemand, tokens: &mut LentTokens) {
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

    /// Remembers the refusal of an unmarked request, and returns the answer to send.
    fn remember(
        &self,
        request: &ReplicaRequest,
        item_index: u16,
        answer: Answer,
    ) -> Option<Answer> {
        let status = answer.status().filter(|status| *status != Status::Invalid);
        let Some((key, status)) = of_item(&request.copy_keys, item_index).zip(status) else {
            return Some(answer);
        };
        let clock_ms = self.clock_ms.max(self.ledger.now_ms());
        match self.refusals.record_refusal(key, status, clock_ms, 1, || false) {
            Ok(()) => Some(answer),
            Err(RefusalObstacle::Sealed) => Some(Answer::busy(BUSY_RETRY_MS)),
            // Another copy of the unmarked request is in flight, so the log must decide both.
            Err(_) => None,
        }
    }
}

/// Adds the result of [`LedgerCheck::check_basket`] for each of its items.
fn add_answers(answers: &mut Vec<Option<Answer>>, result: Result<Vec<Answer>, Answer>, len: usize) {
    let refusals = result.unwrap_or_else(|answer| vec![answer; len]);
    answers.extend((0..len).map(|nth| refusals.get(nth).copied()));
}

/// The value for an item, in a list that is sorted by item.
fn of_item<T: Copy>(values: &[(u16, T)], item_index: u16) -> Option<T> {
    values.binary_search_by_key(&item_index, |(index, _)| *index).ok().map(|nth| values[nth].1)
}

fn unanswered<T: Copy>(items: &[T], answers: &[Option<Answer>]) -> Vec<T> {
    items
        .iter()
        .zip(answers)
        .filter(|(_, answer)| answer.is_none())
        .map(|(item, _)| *item)
        .collect()
}
