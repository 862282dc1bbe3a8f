//! Applies one log entry: executes its commands in order and answers each of them once. Then it
//! expires due holds, which are holds whose deadline has passed, and forgets old outcomes.
//!
//! Deliberately not here: how each command is executed (`reservation`, `management::products`,
//! `management::sales`, `management::tiers`, `management::bans`, `lines` and `groups`).

use sluice_protocol::UserId;
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::payment::SettleItem;
use sluice_protocol::text::TextFields;

use crate::EntryApplier;
use crate::command::wire_bytes::read_item;
use crate::command::{
    ArchivedCommandBatch as Batch, ArchivedEntryPayload, CartCommand, ReserveCommand,
};
use crate::lines::SupplyMemo;
use crate::outcome::{Decision, ToAnswer};
use crate::running_entry;
use crate::settings::TIME_SWEEPS_PER_ENTRY_MAX;
use crate::tables::prefetch_batch::PREFETCH_BATCH;

impl<'a> EntryApplier<'_, 'a> {
    /// Advances the lines, executes the commands, expires due holds, cancels revoked holds, serves
    /// the lists, and forgets old outcomes. Returns the number of commands.
    pub(super) fn apply_entry(mut self, payload: &'a ArchivedEntryPayload) -> u32 {
        self.planning().step_lines(payload);
        running_entry::reach_fail_point(self.log.at_ms(), &[]);
        let mut commands = 0;
        for batch in payload.batches.as_slice() {
            if matches!(batch, Batch::Claim(_) | Batch::Wish(_)) {
                self.checkout().make_due_offers();
            }
            let texts = self.entry.later_texts;
            running_entry::set_command(Some(batch.kind_name()));
            commands += self.apply_batch(batch);
            running_entry::reach_fail_point(self.log.at_ms(), texts);
        }
        while let Some(slot) = self.entry.unfitted_tiers.pop_first() {
            self.holds().fit_tiers(slot);
        }
        while let Some(sale) = self.entry.changed_sales.pop_first() {
            self.waves().reschedule_line(sale);
        }
        running_entry::set_command(None);
        self.holds().expire_due(TIME_SWEEPS_PER_ENTRY_MAX);
        self.planning().sweep_bans();
        self.checkout().serve_lists();
        let last_unneeded = self.groups.last_unneeded(self.log.sequence());
        self.holds().forget_old_outcomes(last_unneeded);
        self.holds().continue_recall();
        self.offering().move_sale_units();
        self.holds().mark_sharers();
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
            // Reservations and orders.
            Batch::Reserve(items) => self.apply_prefetched(
                items,
                |it, item| it.holds().prefetch_stored(item),
                |applier, item| applier.checkout().reserve(&item.into()),
            ),
            Batch::ReserveFor(items) => self.apply_prefetched(
                items,
                |applier, items| {
                    applier
                        .limit_check()
                        .prefetch_reserves(items.iter().map(|item| (&item.0).into()));
                    applier
                        .holds()
                        .prefetch_keys(items.iter().map(|item| item.0.product.to_native()));
                },
                |applier, item| {
                    let hold_ms = Some(item.1.to_native());
                    applier.checkout().reserve(&ReserveCommand { hold_ms, ..(&item.0).into() })
                },
            ),
            Batch::Basket(items) => self.checkout().apply_baskets(items),
            Batch::Cart(items) => self
                .checkout()
                .apply_carts(&items.iter().map(CartCommand::from).collect::<Vec<_>>()),
            Batch::CartWithTicketId(items) => self
                .checkout()
                .apply_carts(&items.iter().map(CartCommand::with_ticket_id).collect::<Vec<_>>()),
            Batch::Confirm(ids) => self.apply_prefetched(
                ids,
                |it, item| it.orders.prefetch_ids(item),
                |applier, id| applier.checkout().confirm(id.to_native()),
            ),
            Batch::ConfirmVersion(items) => self.apply_each(items, |applier, item| {
                applier.checkout().confirm_version(item.0.to_native(), item.1.to_native())
            }),
            Batch::Cancel(items) => self.apply_prefetched(
                items,
                |it, item| it.limit_check().prefetch_cancels(item),
                |applier, item| {
                    applier.holds().cancel(item.id.to_native(), item.reason.to_native())
                },
            ),
            Batch::Resolve(ids) => self.apply_prefetched(
                ids,
                |it, item| it.orders.prefetch_ids(item),
                |applier, id| applier.holds().resolve(id.to_native()),
            ),
            Batch::Extend(items) => self.apply_each(items, |applier, item| {
                applier.holds().extend(item.0.to_native(), item.1.to_native())
            }),
            Batch::Return(items) => self.checkout().apply_returns(items),
            Batch::MoveHold(items) => self
                .apply_each(items, |applier, item| applier.checkout().move_hold(&read_item(item))),
            Batch::ReplaceOrder(items) => self.checkout().apply_replacements(items),

            // Payments.
            Batch::Settle(items) => self.apply_prefetched(
                items,
                |applier, items| {
                    applier.orders.prefetch_records(items.iter().map(|item| {
                        let item: SettleItem = read_item(item);
                        item.reference.cart().0
                    }));
                },
                |applier, item| applier.checkout().settle(&read_item(item)),
            ),
            Batch::AnnouncePayment(items) => self.apply_each(items, |applier, item| {
                applier.checkout().announce_payment(&read_item(item))
            }),
            Batch::ReturnPurchase(items) => self
                .checkout()
                .apply_purchase_returns(&items.iter().map(read_item).collect::<Vec<_>>()),

            // Products and their stock.
            Batch::PutProduct(items) => {
                self.apply_each(items, |applier, put| applier.warehouse().put_product(put, None))
            }
            Batch::PutProductWithHoldAge(items) => self.apply_each(items, |applier, item| {
                applier.warehouse().put_product(&item.0, Some(item.1.to_native()))
            }),
            Batch::ReuseName(items) => self.apply_each(items, |applier, item| {
                applier.warehouse().reuse_name(&item.0, item.1.to_native())
            }),
            Batch::SetDraws(items) => self.apply_each(items, |applier, item| {
                applier.holds().set_components(&read_item(item))
            }),
            Batch::SetReturnTerms(items) => self.apply_each(items, |applier, item| {
                applier.holds().set_return_terms(&read_item(item))
            }),
            Batch::Restock(items) => {
                self.apply_each(items, |it, item| it.warehouse().restock(item))
            }
            Batch::WriteOff(items) => {
                self.apply_each(items, |it, item| it.warehouse().write_off(item))
            }
            Batch::SetCount(items) => self
                .apply_each(items, |applier, item| applier.warehouse().set_count(&read_item(item))),
            Batch::SetStock(items) => self
                .apply_each(items, |applier, item| applier.warehouse().set_stock(&read_item(item))),
            Batch::Seal(ids) => {
                self.apply_each(ids, |applier, id| applier.warehouse().seal(id.to_native()))
            }
            Batch::Retire(ids) => {
                self.apply_each(ids, |applier, id| applier.warehouse().retire(id.to_native()))
            }

            // Who may buy.
            Batch::Sales(items) => self.apply_each(items, |applier, item| {
                applier.planning().apply_sale_command(&item.into())
            }),
            Batch::SetKeyLimit(items) => self.apply_each(items, |applier, item| {
                let item: KeyLimitItem = read_item(item);
                applier.planning().admit_sale_change(item.name)?;
                applier.planning().set_key_limit(&item)
            }),
            Batch::ForgetUser(users) => {
                self.apply_each(users, |applier, user| applier.forget_user(user.to_native()))
            }
            Batch::PutTier(items) => self
                .apply_each(items, |applier, item| applier.warehouse().put_tier(&read_item(item))),
            Batch::AddBan(items) => self.apply_each(items, |applier, item| {
                applier.planning().request_ban(&read_item(item))
            }),
            Batch::RemoveBan(users) => self.apply_each(users, |applier, user| {
                Ok(applier.planning().remove_ban(UserId(user.into())))
            }),
            Batch::ImportBuyers(items) => self.apply_each(items, |applier, item| {
                applier.warehouse().import_buyer(&read_item(item))
            }),

            // Drops.
            Batch::StageDrop(items) => self
                .apply_each(items, |applier, item| applier.offering().stage_part(&read_item(item))),
            Batch::CommitDrop(items) => self.apply_each(items, |applier, item| {
                applier.planning().commit_drop(&read_item(item))
            }),
            Batch::SteerSale(items) => self
                .apply_each(items, |applier, item| applier.planning().steer_sale(&read_item(item))),

            // Lines.
            Batch::Lines(items) => self.apply_each(items, |applier, item| {
                applier.planning().apply_line_command(&item.into())
            }),
            Batch::JoinLine(items) => self
                .apply_each(items, |applier, item| applier.reception().join_line(&read_item(item))),
            Batch::JoinAtDoor(items) => self.apply_each(items, |applier, item| {
                applier.reception().join_at_door(&read_item(item))
            }),
            Batch::JoinLineOnce(items) => self.apply_each(items, |applier, item| {
                applier.reception().join_line_once(&read_item(item))
            }),
            Batch::Claim(items) => {
                let mut memo = SupplyMemo::default();
                self.apply_each(items, |applier, item| {
                    applier.reception().claim(&item.into(), &mut memo)
                })
            }
            Batch::Wish(items) => self
                .apply_each(items, |applier, item| applier.reception().claim_items(&item.into())),
            Batch::LeaveLine(items) => {
                self.apply_each(items, |applier, item| applier.reception().leave_line(&item.into()))
            }
            Batch::MovePlace(items) => {
                self.apply_each(items, |applier, item| applier.reception().move_place(&item.into()))
            }
            Batch::BindTicket(items) => self
                .apply_each(items, |applier, item| applier.reception().bind_ticket(&item.into())),

            // Consumer groups and pools.
            Batch::ConsumerGroups(items) => {
                self.apply_each(items, |it, item| it.consumers().apply_group_command(item))
            }
            Batch::BindGroup(items) => {
                self.apply_each(items, |applier, item| applier.groups.bind_group(&read_item(item)))
            }
            Batch::AcceptReplacements(items) => self.apply_each(items, |applier, item| {
                applier.groups.accept_replacements(&read_item(item))
            }),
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
            Batch::ForgetPurchases(counts) => self.apply_each(counts, |applier, count| {
                applier.filing().shed_purchases(count.to_native())
            }),
            Batch::RecordCatalogue(items) => {
                self.apply_each(items, |applier, _| applier.journal().record_catalogue())
            }
            Batch::TakeOver(items) => self.apply_takeover(items),
            Batch::Resume(items) => {
                self.apply_each(items, |applier, item| applier.resume(&read_item(item)))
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
            // `step_lines` has read it.
            Batch::PauseLines => 0,
        }
    }

    /// Executes the items in order, and reports one answer for each. It is not inlined, so that
    /// `apply_batch` contains only the loops of the most frequent commands.
    #[inline(never)]
    fn apply_each<T>(
        &mut self,
        items: &[T],
        mut execute: impl FnMut(&mut Self, &T) -> Decision,
    ) -> u32 {
        self.apply_prefetched(
            items,
            |_, _| (),
            |applier, item| {
                let decision = execute(applier, item);
                applier.planning().remove_due_rounds();
                decision
            },
        )
    }

    /// Like [`Self::apply_each`]. The items are divided into chunks, and the memory for each chunk
    /// is prefetched first.
    #[inline]
    fn apply_prefetched<T>(
        &mut self,
        items: &[T],
        mut prefetch: impl FnMut(&mut Self, &[T]),
        mut execute: impl FnMut(&mut Self, &T) -> Decision,
    ) -> u32 {
        let has_texts = !self.entry.later_texts.is_empty();
        for chunk in items.chunks(PREFETCH_BATCH) {
            prefetch(self, chunk);
            for item in chunk {
                if has_texts {
                    (self.entry.texts, self.entry.later_texts) =
                        TextFields::decode(self.entry.later_texts).unwrap_or_default();
                }
                let answer = execute(self, item).to_answer(self.log.at());
                self.entry.effects.on_answer(answer);
            }
        }
        self.entry.texts = TextFields::NONE;
        self.entry.later_texts = &[];
        items.len() as u32
    }
}
