//! Applies one log entry to the model: advances the time, executes the commands in order, expires
//! due holds, cancels revoked holds, serves the lists, and forgets old outcomes.

use std::sync::Arc;

use sluice_ledger::command::{ArchivedCommandBatch, EntryError, EntryPayload};
use sluice_ledger::formats::Formats;
use sluice_ledger::settings::TIME_SWEEPS_PER_ENTRY_MAX;
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::{Answer, RefusedField, Texts};

use super::applier::{CommandAnswer, EntryChanges, ModelApplier};
use super::state::ModelState;
use crate::access_operation::AccessOperation::{
    AddBan, CommitDrop, Forget, KeyLimit, PutTier, RemoveBan, Sale, StageDrop, SteerSale,
};
use crate::checkout_request::ItemRun;
use crate::command::{ModelCommand, commands_in};

/// The rule for the items of a basket or a return. `Err` contains the answer to all of them.
type RunRule<Applier, T> = fn(&mut Applier, &[T], &[Texts]) -> Result<Vec<Answer>, Answer>;

impl ModelApplier<'_> {
    /// Applies an entry. Returns the commands with their answers, or `None` if the Raft term of the
    /// entry differs from the term in which it was proposed. Such an entry has no effect, because
    /// the node that proposed it may have told the clients that their commands were not executed.
    ///
    /// # Errors
    /// [`EntryError`] if the data cannot be decoded.
    ///
    /// # Panics
    /// If the entry has a format that no node of this build writes.
    pub fn apply_entry(
        state: &mut ModelState,
        changed: &mut EntryChanges,
        index: u64,
        term: u64,
        data: &[u8],
    ) -> Result<Option<Vec<CommandAnswer>>, EntryError> {
        let Some(&format) = data.first() else { return Ok(Some(Vec::new())) };
        assert!(format >= Formats::OLDEST_WRITTEN.entries, "the model lacks the older rules");
        let payload = EntryPayload::decode(data)?;
        if format >= 7 && !std::mem::replace(&mut state.has_safe_defaults, true) {
            change_old_defaults(state, changed);
        }
        if payload.proposer_term.to_native() != term {
            return Ok(None);
        }
        let before_ms = state.now_ms;
        advance(state, changed, payload.proposer_time_ms.into(), payload.grace_ms.into());

        let mut applier = ModelApplier { format, ..ModelApplier::new(state, changed, index) };
        let refuses_buyers = applier.state.restore.is_paused
            || payload.batches.iter().any(|it| matches!(it, ArchivedCommandBatch::PauseLines));
        applier.changed.pauses_lines = refuses_buyers;
        applier.advance_drops();
        applier.step_lines();
        applier.prolong_offers(before_ms);
        let mut answers = Vec::new();
        for (batch, commands) in payload.batches.iter().zip(commands_in(payload)) {
            if matches!(batch, ArchivedCommandBatch::Claim(_) | ArchivedCommandBatch::Wish(_)) {
                applier.make_offers();
            }
            applier.execute_all(commands, &mut answers);
        }
        applier.fit_tiers_to_rounds();
        applier.announce_starts();
        applier.expire_all_due(TIME_SWEEPS_PER_ENTRY_MAX);
        applier.delete_ended_bans();
        applier.cancel_revoked_holds();
        applier.serve_lists();
        applier.note_undrawn_raffles();
        applier.fit_tiers_to_rounds();
        applier.forget_old_outcomes();
        Ok(Some(answers))
    }

    /// Executes a command, and returns the answer to each of its items.
    pub fn execute(&mut self, command: &ModelCommand) -> Vec<Answer> {
        use ModelCommand as Command;
        let (Ok(answer) | Err(answer)) = match command {
            _ if self.must_await_resume(command) => Err(Answer::busy(Answer::RESTORED_RETRY_MS)),
            Command::Reserve(item) => Ok(self.reserve(item)),
            Command::Basket(run) => return self.execute_run(run, Self::basket),
            Command::Cart(run) => return self.execute_run(run, Self::apply_cart),
            Command::Extend(id, deadline_ms) => Ok(self.extend(*id, *deadline_ms)),
            Command::Confirm(id) => Ok(self.confirm(*id)),
            Command::ConfirmVersion(id, version) => Ok(self.confirm_version(*id, *version)),
            Command::Cancel(id, reason) => Ok(self.cancel(*id, *reason)),
            Command::Resolve(id) => Ok(self.resolve(*id)),
            Command::Return(run) => return self.execute_run(run, Self::return_order),
            Command::Settle(item) => self.settle_payment(item),
            Command::AnnouncePayment(item) => self.announce_payment(item),
            Command::ReturnPurchase(run) => {
                return self.execute_run(run, Self::return_known_purchase);
            }
            Command::MoveHold(item) => self.move_hold(item),
            Command::ReplaceOrder(run) => return self.execute_run(run, Self::replace_order),
            Command::Put(put, age_ms) => Ok(self.put(put, *age_ms)),
            Command::ReuseName(put, age_ms) => Ok(self.reuse_name(put, Some(*age_ms))),
            Command::Restock(change) => Ok(self.restock(change)),
            Command::WriteOff(change) => Ok(self.write_off(change)),
            Command::Count(item) => Ok(self.count(item)),
            Command::SetStock(item) => self.set_stock(item),
            Command::Deliver(item) => Ok(self.deliver(item)),
            Command::Seal(product) => Ok(self.seal(*product)),
            Command::Retire(product) => self.retire(*product),
            Command::SetDraws(item) => self.set_draws(item),
            Command::SetReturnTerms(item) => self.set_return_terms(item),
            Command::ImportBuyer(item) => self.import_buyer(item),
            Command::RaiseLimits(records, time_ms) => Ok(self.raise_limits(*records, *time_ms)),
            Command::ForgetPurchases(lines) => Ok(self.shed_purchases(*lines)),
            Command::Access(Sale(command)) => {
                self.admit_sale_command(command).and_then(|()| self.change_sale(command))
            }
            Command::Access(PutTier(item)) => self.put_tier(item),
            Command::Access(AddBan(item)) => self.request_ban(item.user().0, item.terms()),
            Command::Access(RemoveBan(item)) => Ok(self.remove_ban(item.user().0)),
            Command::Access(KeyLimit(item)) => {
                self.admit_sale_change(item.name).and_then(|()| self.set_key_limit(item))
            }
            Command::Access(Forget(item)) => self.forget_user(*item),
            Command::Access(StageDrop(item)) => Ok(self.stage_drop(item)),
            Command::Access(CommitDrop(item)) => Ok(self.commit_drop(item)),
            Command::Access(SteerSale(item)) => {
                self.admit_sale_change(item.name).map(|()| self.steer_sale(item))
            }
            Command::Line(command) => Ok(self.apply_line_command(command)),
            Command::Group(operation) => self.apply_group_operation(operation),
            Command::AckEvents(ack) => self.ack_events(ack),
            Command::RecordCatalogue => Ok(self.record_catalogue()),
            Command::TakeOver(items, texts) => return self.take_over(items, texts),
            Command::Resume(item) => self.resume(item),
        };
        self.remove_overdue_drops();
        vec![answer; command.answer_count()]
    }

    fn execute_all(
        &mut self,
        commands: Vec<(ModelCommand, Texts)>,
        answers: &mut Vec<CommandAnswer>,
    ) {
        for (command, texts) in commands {
            self.note_verdicts(answers.len(), &command);
            self.trace = texts.fields().trace.copied();
            self.texts = texts.clone();
            let own = self.execute(&command).into_iter().enumerate();
            answers.extend(own.map(|(nth, answer)| (command.log_command(nth, &texts), answer)));
            self.choose_offers();
        }
        self.texts = Texts::default();
        self.trace = None;
    }

    /// `position` is that of the command's first answer in the entry.
    fn note_verdicts(&mut self, position: usize, command: &ModelCommand) {
        if let ModelCommand::Reserve(item) = command {
            self.changed.verdicts.push((position, item.ticket));
        }
        if let ModelCommand::Cart(run) = command {
            let verdicts = run.items.iter().map(|it| it.item.reserve.ticket);
            self.changed.verdicts.extend((position..).zip(verdicts));
        }
        if let ModelCommand::Basket(run) = command {
            let verdicts = run.items.iter().map(|item| item.reserve.ticket);
            self.changed.verdicts.extend((position..).zip(verdicts));
        }
    }

    fn execute_run<T>(&mut self, run: &ItemRun<T>, rule: RunRule<Self, T>) -> Vec<Answer> {
        let to_all = |answer| vec![answer; run.items.len()];
        if let Some(len) = run.wrong_len {
            let high = BASKET_LINES_MAX as u64;
            return to_all(Answer::invalid(self.at, RefusedField::Limit, len.into(), 1, high));
        }
        self.trace = run.texts[0].fields().trace.copied();
        rule(self, &run.items, &run.texts).unwrap_or_else(to_all)
    }
}

/// Groups lose the limits that they had by default, and all bans revoke holds.
fn change_old_defaults(state: &mut ModelState, changed: &mut EntryChanges) {
    for (id, group) in state.groups.iter_mut() {
        let settings = &mut Arc::make_mut(group).settings;
        if settings.attempts_max == 5 {
            settings.attempts_max = 0;
        }
        if settings.backlog_max == 13 {
            settings.backlog_max = 0;
        }
        changed.groups.insert(*id);
    }
    for ban in Arc::make_mut(&mut state.access).bans.values_mut() {
        ban.terms.cancels_holds = true;
    }
}

/// Advances the ledger time to a timestamp, and starts a grace period unless its length is 0.
fn advance(state: &mut ModelState, changed: &mut EntryChanges, time_ms: u64, grace_ms: u32) {
    state.now_ms = state.now_ms.max(time_ms);
    if state.restore.is_paused {
        return state.keep_holds(changed);
    }
    if grace_ms != 0 {
        let end_ms = state.now_ms.saturating_add(grace_ms.into()).max(state.grace_ms.1);
        state.set_grace_end(end_ms, changed);
    }
    if state.now_ms >= state.grace_ms.1 {
        state.cutoff_ms = state.now_ms;
    }
}
