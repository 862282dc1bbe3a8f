//! Applies one log entry: executes its commands in order and answers each of them once. Then it
//! expires due holds, which are holds whose deadline has passed, and forgets old outcomes.

use std::mem::take;

use sluice_protocol::UserId;
use sluice_protocol::basket::{ReturnItem, split_run};
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::payment::{PurchaseReturnItem, SettleItem};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::TextFields;
use zerocopy::FromBytes;

use crate::borders::EntryApplier;
use crate::containers::PREFETCH_BATCH;
use crate::rules::orders::RunRefusal;
use crate::rules::purchases::{HoldRequest, SettleRequest};
use crate::rules::rooms::SupplyMemo;
use crate::vocabulary::command::{
    ArchivedCommandBatch as Batch, ArchivedEntryPayload, BasketCommand, CartCommand,
    ReserveCommand, SaleCommand, read_item,
};
use crate::vocabulary::outcome::{Decision, Outcome, ToAnswer};
use crate::vocabulary::running_entry;
use crate::vocabulary::settings::{OFFER_CHECK_MS, TIME_SWEEPS_PER_ENTRY_MAX};

impl<'a> EntryApplier<'_, 'a> {
    /// Advances the rooms, executes the commands, expires due holds, cancels revoked holds, serves
    /// the lists, and forgets old outcomes. Returns the number of commands. `before_ms` is the
    /// ledger time of the entry before.
    pub(super) fn apply_entry(mut self, payload: &'a ArchivedEntryPayload, before_ms: u64) -> u32 {
        self.planning().step_rooms(payload);
        if before_ms / OFFER_CHECK_MS != self.log.now_ms() / OFFER_CHECK_MS {
            self.purchases().prolong_offers(before_ms);
        }
        running_entry::reach_fail_point(self.log.at_ms(), &[]);
        let mut commands = 0;
        for batch in payload.batches.as_slice() {
            if matches!(batch, Batch::Claim(_) | Batch::Wish(_)) {
                self.purchases().make_due_offers();
            }
            let texts = self.entry.later_texts;
            running_entry::set_command(Some(batch.kind_name()));
            commands += self.apply_batch(batch);
            if !self.log.claims().is_empty() && may_free_units(batch) {
                self.serve_claims();
            }
            running_entry::reach_fail_point(self.log.at_ms(), texts);
        }
        if self.log.claims().run.is_some() {
            self.continue_claims();
        }
        while let Some(slot) = self.entry.unfitted_tiers.pop_first() {
            self.holds().fit_tiers(slot);
        }
        while let Some(sale) = self.entry.changed_sales.pop_first() {
            self.reception().reschedule_room(sale);
        }
        running_entry::set_command(None);
        self.holds().expire_due(TIME_SWEEPS_PER_ENTRY_MAX);
        self.planning().sweep_bans();
        self.purchases().serve_lists();
        let last_unneeded = self.groups.last_unneeded(self.log.sequence());
        self.holds().forget_old_outcomes(last_unneeded);
        self.holds().continue_recall();
        self.limits.move_sale_units(self.stock);
        self.drops.mark_sharers(self.stock);
        debug_assert!(!self.drops.awaits_removals(), "no image has these");
        commands
    }

    /// Executes one batch, and returns its number of commands.
    fn apply_batch(&mut self, batch: &'a Batch) -> u32 {
        if self.log.is_paused()
            && let Some(len) = self.put_off(batch)
        {
            return len;
        }
        match batch {
            // Holds and orders.
            Batch::Cart(items) => {
                self.apply_holds(&items.iter().map(CartCommand::from).collect::<Vec<_>>())
            }
            Batch::CartWithTicketId(items) => {
                self.apply_holds(&items.iter().map(CartCommand::with_ticket_id).collect::<Vec<_>>())
            }
            Batch::Cancel(items) => self.apply_prefetched(
                items,
                |it, item| it.limit_check().prefetch_cancels(item),
                |it, item, texts| {
                    it.holds().cancel(item.id.to_native(), item.reason.to_native(), texts)
                },
            ),
            Batch::Extend(items) => self.apply_with_texts(items, |it, item, texts| {
                it.checkout().extend(item.0.to_native(), item.1.to_native(), texts)
            }),
            Batch::Return(items) => {
                self.apply_returns(items, ReturnItem::shared, Self::return_order)
            }
            Batch::ReplaceOrder(items) => {
                self.apply_returns(items, ReplaceItem::shared, |it, items, texts| {
                    it.checkout().replace_order(items, texts)
                })
            }

            // Payments.
            Batch::Settle(items) if self.log.is_paused() || !self.log.claims().is_empty() => self
                .apply_with_texts(items, |it, item, texts| {
                    it.settle_beside_claims(SettleRequest::decode(&read_item(item), texts))
                }),
            Batch::Settle(items) => self.apply_prefetched(
                items,
                |it, items| {
                    it.orders.prefetch_records(items.iter().map(|item| {
                        let item: SettleItem = read_item(item);
                        item.reference.cart().0
                    }));
                },
                |it, item, texts| {
                    it.purchases().settle(SettleRequest::decode(&read_item(item), texts)?)
                },
            ),
            Batch::AnnouncePayment(items) => self.apply_with_texts(items, |it, item, texts| {
                it.purchases().announce_payment(&read_item(item), texts.keys)
            }),
            Batch::ReturnPurchase(items) => {
                self.apply_returns(items, PurchaseReturnItem::shared, Self::return_purchase)
            }

            // Products and their stock.
            Batch::PutProduct(items) => self.apply_with_texts(items, |it, put, texts| {
                it.warehouse().put_product(put, None, texts.product)
            }),
            Batch::PutProductWithHoldAge(items) => {
                self.apply_with_texts(items, |it, item, texts| {
                    it.warehouse().put_product(&item.0, Some(item.1.to_native()), texts.product)
                })
            }
            Batch::ReuseName(items) => self.apply_with_texts(items, |it, item, texts| {
                it.warehouse().reuse_name(&item.0, item.1.to_native(), texts.product)
            }),
            Batch::SetDraws(items) => {
                self.apply_each(items, |it, item| it.warehouse().set_components(&read_item(item)))
            }
            Batch::SetReturnTerms(items) => {
                self.apply_each(items, |it, item| it.warehouse().set_return_terms(&read_item(item)))
            }
            Batch::Restock(items) => {
                self.apply_with_texts(items, |it, item, texts| it.warehouse().restock(item, texts))
            }
            Batch::WriteOff(items) => self
                .apply_with_texts(items, |it, item, texts| it.warehouse().write_off(item, texts)),
            Batch::SetCount(items) => {
                let prepared = self.prepare_count();
                self.apply_with_texts(items, |it, item, texts| {
                    prepared?;
                    it.warehouse().set_count(&read_item(item), texts)
                })
            }
            Batch::SetStock(items) => self.apply_with_texts(items, |it, item, texts| {
                it.warehouse().set_stock(&read_item(item), texts)
            }),
            Batch::Deliver(items) => {
                self.apply_each(items, |it, item| it.warehouse().deliver(&read_item(item)))
            }
            Batch::Seal(ids) => self.apply_each(ids, |it, id| it.warehouse().seal(id.to_native())),
            Batch::Retire(ids) => {
                self.apply_each(ids, |it, id| it.warehouse().retire(id.to_native()))
            }

            // Who may buy.
            Batch::Sales(items) => {
                self.apply_each(items, |it, item| it.apply_sale_command(&item.into()))
            }
            Batch::SetKeyLimit(items) => self.apply_each(items, |it, item| {
                let item: KeyLimitItem = read_item(item);
                it.planning().admit_sale_change(item.name)?;
                it.planning().set_key_limit(&item)
            }),
            Batch::ForgetUser(users) => self.apply_with_texts(users, |it, user, texts| {
                it.forget_user(user.to_native(), texts.user)
            }),
            Batch::AddBan(items) => self.apply_with_texts(items, |it, item, texts| {
                it.planning().request_ban(&read_item(item), texts)
            }),
            Batch::RemoveBan(users) => {
                self.apply_each(users, |it, user| Ok(it.planning().remove_ban(UserId(user.into()))))
            }
            Batch::ImportBuyers(items) => {
                self.apply_each(items, |it, item| it.warehouse().import_buyer(&read_item(item)))
            }

            // Drops.
            Batch::StageDrop(items) => self.apply_each(items, |it, item| {
                it.drops.stage_part(&read_item(item), it.log.now_ms())
            }),
            Batch::CommitDrop(items) => {
                self.apply_each(items, |it, item| it.planning().commit_drop(&read_item(item)))
            }
            Batch::SteerSale(items) => {
                self.apply_each(items, |it, item| it.planning().steer_sale(&read_item(item)))
            }

            // Rooms.
            Batch::Lines(items) => {
                self.apply_each(items, |it, item| it.planning().apply_room_command(&item.into()))
            }
            Batch::JoinLine(items) => self.apply_with_texts(items, |it, item, texts| {
                it.reception().join_room(&read_item(item), texts)
            }),
            Batch::JoinAtDoor(items) => self.apply_with_texts(items, |it, item, texts| {
                it.reception().join_at_door(&read_item(item), texts)
            }),
            Batch::JoinLineOnce(items) => self.apply_with_texts(items, |it, item, texts| {
                it.reception().join_room_once(&read_item(item), texts)
            }),
            Batch::Claim(items) => {
                let mut memo = SupplyMemo::default();
                self.apply_each(items, |it, item| it.reception().claim(&item.into(), &mut memo))
            }
            Batch::Wish(items) => {
                self.apply_each(items, |it, item| it.reception().claim_items(&item.into()))
            }
            Batch::LeaveLine(items) => {
                self.apply_each(items, |it, item| it.reception().leave_room(&item.into()))
            }
            Batch::MovePlace(items) => {
                self.apply_each(items, |it, item| it.reception().move_place(&item.into()))
            }
            Batch::BindTicket(items) => {
                self.apply_each(items, |it, item| it.reception().bind_ticket(&item.into()))
            }

            // Consumer groups and pools.
            Batch::ConsumerGroups(items) => self.apply_with_texts(items, |it, item, texts| {
                it.consumers().apply_group_command(item, texts)
            }),
            Batch::BindGroup(items) => {
                self.apply_each(items, |it, item| it.groups.bind_group(&read_item(item)))
            }
            Batch::AcceptReplacements(items) => {
                self.apply_each(items, |it, item| it.groups.accept_replacements(&read_item(item)))
            }
            Batch::CreatePool(items) => {
                self.apply_each(items, |it, item| it.consumers().create_pool(item))
            }
            Batch::AckEvents(items) => {
                self.apply_each(items, |it, item| it.consumers().ack_in_pool(item))
            }

            // The ledger as a whole.
            Batch::RaiseLimits(items) => {
                self.apply_each(items, |it, item| it.holds().raise_limits(item))
            }
            Batch::ForgetPurchases(counts) => self
                .apply_each(counts, |it, count| it.holds().shed_folded_orders(count.to_native())),
            Batch::RecordCatalogue(items) => {
                self.apply_each(items, |it, _| it.journal().record_catalogue())
            }
            Batch::TakeOver(items) => {
                let texts = self.take_texts(items.len());
                self.apply_takeover(&items.iter().map(read_item).collect::<Vec<_>>(), &texts)
            }
            Batch::Resume(items) => self.apply_each(items, |it, item| it.resume(&read_item(item))),

            // Older entries and stored holds.
            Batch::Reserve(items) => self.apply_reserves(items, |item| item.into()),
            Batch::ReserveFor(items) => self.apply_reserves(items, |item| ReserveCommand {
                hold_ms: Some(item.1.to_native()),
                ..(&item.0).into()
            }),
            Batch::Basket(items) => {
                self.apply_baskets(&items.iter().map(BasketCommand::from).collect::<Vec<_>>())
            }
            Batch::Confirm(ids) => self.apply_prefetched(
                ids,
                |it, item| it.orders.prefetch_ids(item),
                |it, id, texts| it.older().confirm(id.to_native(), texts),
            ),
            Batch::ConfirmVersion(items) => self.apply_with_texts(items, |it, item, texts| {
                it.older().confirm_version(item.0.to_native(), item.1.to_native(), texts)
            }),
            Batch::Resolve(ids) => self.apply_prefetched(
                ids,
                |it, item| it.orders.prefetch_ids(item),
                |it, id, texts| it.older().resolve(id.to_native(), texts),
            ),
            Batch::MoveHold(items) => self.apply_with_texts(items, |it, item, texts| {
                it.older().move_hold(&read_item(item), texts)
            }),
            Batch::PutTier(items) => {
                self.apply_each(items, |it, item| it.older().put_tier(&read_item(item)))
            }

            // Batches without commands.
            Batch::Texts(texts) => {
                self.entry.later_texts = texts;
                0
            }
            Batch::HandOver(refusals) => {
                self.entry.effects.on_hand_over(refusals);
                0
            }
            // `step_rooms` has read it.
            Batch::PauseLines => 0,
        }
    }

    fn apply_holds(&mut self, items: &[CartCommand]) -> u32 {
        let mut demand = take(&mut self.entry.demand);
        self.apply_runs(items, CartCommand::shared, Self::prefetch_holds, |it, items, texts| {
            let fits = it.journal().check_event_limit();
            match fits.and_then(|()| HoldRequest::decode(items, texts)) {
                Ok(request) if items[0].is_hold() => it.purchases().hold(&request, &mut demand),
                Ok(request) => it.older().apply_cart(&request, &mut demand),
                Err(refusal) => it.checkout().answer_items(&refusal, items.len()),
            }
        });
        demand.forget_cart();
        self.entry.demand = demand;
        items.len() as u32
    }

    fn apply_sale_command(&mut self, command: &SaleCommand) -> Decision {
        match self.planning().find_sale(command)? {
            Some(sale) if self.drops.has(sale.id) => self.planning().command_drop(sale, command),
            stored => self.older().command_sale(stored, command),
        }
    }

    fn apply_reserves<T>(&mut self, items: &[T], decode: impl Fn(&T) -> ReserveCommand) -> u32 {
        self.apply_prefetched(
            items,
            |it, next| {
                it.limit_check().prefetch_portions(next.iter().map(|item| (&decode(item)).into()));
            },
            |it, item, texts| it.older().reserve(&decode(item), texts),
        )
    }

    fn apply_baskets(&mut self, items: &[BasketCommand]) -> u32 {
        let mut demand = take(&mut self.entry.demand);
        let no_prefetch = |_: &Self, _: &[_]| ();
        self.apply_runs(items, BasketCommand::shared, no_prefetch, |it, items, texts| {
            it.older().reserve_basket(items, texts, &mut demand);
        });
        self.entry.demand = demand;
        items.len() as u32
    }

    /// Executes a batch of returns or replacements.
    fn apply_returns<T: PartialEq + FromBytes, const LEN: usize>(
        &mut self,
        stored: &[[u8; LEN]],
        shared: fn(&T) -> (u8, T),
        execute: impl Fn(&mut Self, &[T], &[TextFields<'a>]) -> Result<Outcome, RunRefusal>,
    ) -> u32 {
        let items: Vec<T> = stored.iter().map(read_item).collect();
        let no_prefetch = |_: &Self, _: &[T]| ();
        self.apply_runs(&items, shared, no_prefetch, |applier, items, texts| {
            let result = execute(applier, items, texts);
            let mut checkout = applier.checkout();
            match result {
                Ok(outcome) => checkout.answer_items(&outcome, items.len()),
                Err(RunRefusal::Whole(refusal)) => checkout.answer_items(&refusal, items.len()),
                Err(RunRefusal::Items(all)) => {
                    all.iter().for_each(|it| checkout.answer_items(it, 1));
                }
            }
        });
        items.len() as u32
    }

    /// Executes each run of items as one request. An invalid run refuses the rest of the batch.
    #[inline]
    fn apply_runs<T, Shared: PartialEq>(
        &mut self,
        items: &[T],
        shared: impl Fn(&T) -> (u8, Shared),
        prefetch: impl Fn(&Self, &[T]),
        mut execute: impl FnMut(&mut Self, &[T], &[TextFields<'a>]),
    ) {
        let texts = self.take_texts(items.len());
        let mut start = 0;
        let mut prefetched = 0;
        while start < items.len() {
            let run = match split_run(&items[start..], self.log.at(), &shared) {
                Ok((run, _)) => run,
                Err(invalid) => {
                    (start..items.len()).for_each(|_| self.entry.effects.on_answer(invalid));
                    break;
                }
            };
            if start + run.len() > prefetched {
                prefetched = start + PREFETCH_BATCH;
                prefetch(self, &items[start..prefetched.min(items.len())]);
            }
            self.entry.trace = texts.get(start).and_then(|first| first.trace);
            execute(self, run, texts.get(start..).unwrap_or_default());
            start += run.len();
        }
        self.entry.trace = None;
    }

    /// Executes the items in order, and reports one answer for each.
    fn apply_each<T>(
        &mut self,
        items: &[T],
        mut execute: impl FnMut(&mut Self, &T) -> Decision,
    ) -> u32 {
        self.apply_with_texts(items, |applier, item, _| execute(applier, item))
    }

    /// Like [`Self::apply_each`], for commands with texts. It is not inlined, so that `apply_batch`
    /// contains only the loops of the most frequent commands.
    #[inline(never)]
    fn apply_with_texts<T>(
        &mut self,
        items: &[T],
        mut execute: impl FnMut(&mut Self, &T, &TextFields<'a>) -> Decision,
    ) -> u32 {
        self.apply_prefetched(
            items,
            |_, _| (),
            |applier, item, texts| {
                let decision = execute(applier, item, texts);
                applier.planning().remove_due_rounds();
                decision
            },
        )
    }

    /// Like [`Self::apply_with_texts`]. The items are divided into chunks, and the memory for each
    /// chunk is prefetched first.
    #[inline]
    fn apply_prefetched<T>(
        &mut self,
        items: &[T],
        mut prefetch: impl FnMut(&mut Self, &[T]),
        mut execute: impl FnMut(&mut Self, &T, &TextFields<'a>) -> Decision,
    ) -> u32 {
        let has_texts = !self.entry.later_texts.is_empty();
        let mut texts = TextFields::NONE;
        for chunk in items.chunks(PREFETCH_BATCH) {
            prefetch(self, chunk);
            for item in chunk {
                if has_texts {
                    (texts, self.entry.later_texts) =
                        TextFields::decode(self.entry.later_texts).unwrap_or_default();
                    self.entry.trace = texts.trace;
                }
                let answer = execute(self, item, &texts).to_answer(self.log.at());
                self.entry.effects.on_answer(answer);
            }
        }
        self.entry.trace = None;
        self.entry.later_texts = &[];
        items.len() as u32
    }

    /// The texts of all commands in the present batch. Empty if none has any.
    fn take_texts(&mut self, commands: usize) -> Vec<TextFields<'a>> {
        let first = TextFields::decode(take(&mut self.entry.later_texts));
        let all = std::iter::successors(first, |(_, rest)| TextFields::decode(rest));
        let mut texts = Vec::with_capacity(first.map_or(0, |_| commands));
        texts.extend(all.map(|(texts, _)| texts).take(commands));
        texts
    }
}

/// Whether a batch can give a claim what it lacks.
fn may_free_units(batch: &Batch) -> bool {
    use Batch::{
        Cancel, CommitDrop, Deliver, PutProduct, PutProductWithHoldAge, RemoveBan, ReplaceOrder,
        Restock, Return, ReturnPurchase, SetCount, SetStock, TakeOver,
    };
    matches!(
        batch,
        Return(_)
            | ReturnPurchase(_)
            | ReplaceOrder(_)
            | Cancel(_)
            | Restock(_)
            | Deliver(_)
            | SetCount(_)
            | SetStock(_)
            | PutProduct(_)
            | PutProductWithHoldAge(_)
            | CommitDrop(_)
            | RemoveBan(_)
            | TakeOver(_)
    )
}
