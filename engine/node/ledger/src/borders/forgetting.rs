//! Forgets a customer: removes the name, the notes and the keys from all that the ledger stores.
//!
//! The number of the user stays, and with it the units, the limits and a ban. The command finds all
//! records at once, so its answer is certain. The lookup index only makes this fast: a node without
//! it reads all records, and gets the same result.

use std::collections::BTreeSet;

use sluice_protocol::ban::UserIdItem;
use sluice_protocol::basket::{REASON_CHANGED, VersionItem};
use sluice_protocol::definition::Definition;
use sluice_protocol::event::{Event, EventKind, partition_of};
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationId, Texts, UserId};

use super::EntryApplier;
use crate::rules::journal::TextSource;
use crate::state::lists::owner_of_version;
use crate::vocabulary::effect::LedgerChange;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};
use crate::vocabulary::work_budget::LargeWork;

impl EntryApplier<'_, '_> {
    pub(crate) fn forget_user(&mut self, user: u64, name: &[u8]) -> Decision {
        self.entry.budget.admit(LargeWork::Forgetting)?;
        let slots = self.orders.records_of(user);
        let products = self.products_for_notice(user, &slots);
        let first_product = products.first().copied().ok_or(Refusal::UnknownProduct)?;
        let lasting = if self.log.rules().thorough_forgetting { &slots[..] } else { &[] };
        let kept = self.holds().prepare_kept_counts(lasting);
        let tallies = self.offering().keep_tallies(&slots);
        let records = self.erase_user(user, &slots) + self.purchases().forget_waiting_carts(user);
        let sequence = self.log.sequence() + 1;
        let notice = Definition::Forgotten(UserIdItem::new(UserId(user)));
        let change = match self.log.rules().hides_forgotten {
            true => LedgerChange::Forgotten { last_group: self.groups.last_id() },
            false => LedgerChange::TermsChanged,
        };
        for slot in products {
            self.emit_forgetting(change, slot, &notice, name);
        }
        for (order, version) in self.orders.orders_moved_to(user, lasting) {
            let versions = Definition::ForgottenVersions(VersionItem::new(order, version));
            self.emit_forgetting(LedgerChange::TermsChanged, first_product, &versions, &[]);
        }
        self.holds().keep_counts(kept);
        if self.log.is_recording() {
            // In this partition, no sink stores them before it has erased the keys.
            for (kept, round) in tallies {
                let definition = Definition::KeptTally(kept, round);
                self.journal().announce(LedgerChange::TermsChanged, first_product, &definition);
            }
        }
        let untold_group = self.first_untold_group();
        Ok(Outcome::UserForgotten { sequence, records, untold_group })
    }

    /// It has its definition even before a connector asks for them, because one may come later.
    fn emit_forgetting(
        &mut self,
        change: LedgerChange,
        product: u32,
        definition: &Definition<'_>,
        user: &[u8],
    ) {
        let texts = TextFields { user, note: &definition.encode(), ..TextFields::NONE }.into();
        let fields = (UserId(0), 0, ReservationId(0));
        self.journal().emit(change, product, fields, TextSource::Definition(&texts));
    }

    /// Returns the number of records, bans and dead letters that had something to remove.
    pub(crate) fn erase_user(&mut self, user: u64, slots: &[u32]) -> u64 {
        let rows = slots.iter().map(|slot| self.orders.get(*slot));
        let moved = rows.filter(|row| row.user != user && self.log.rules().thorough_forgetting);
        let moved: BTreeSet<_> = moved.map(|row| (row.id, row.user)).collect();
        let is_own =
            |event: &Event| event.user.0 == user || moved.contains(&(event.id.0, event.user.0));
        if self.log.rules().notes_forgettings {
            self.lists.note_forgetting(user, self.log.sequence(), self.log.rules());
        }
        for (id, owner) in moved.iter().filter(|_| self.log.rules().hides_forgotten) {
            let owner = owner_of_version(ReservationId(*id), UserId(*owner));
            self.lists.note_forgetting(owner, self.log.sequence(), self.log.rules());
        }
        self.log.claims_mut().erase_name(user);
        let mut erased = self.groups.erase_dead_letters(is_own);
        erased += u64::from(self.limits.erase_ban_texts(user));
        erased += self.orders.erase_name_in_refunds(user);
        for slot in slots.iter().copied() {
            let stored = Texts::from(self.orders.texts().get(slot));
            let texts = stored.fields();
            if texts == texts.without_person() {
                continue;
            }
            let record = *self.orders.get(slot);
            if self.orders.portion(slot).is_folded() {
                for portion in self.orders.portions_of(slot) {
                    self.holds().forget_keys_in_round(portion);
                    let portion = self.orders.portion(portion);
                    if portion.counts_towards_limits() {
                        let units = portion.units();
                        let product = portion.row.product;
                        self.holds().release_from_key_totals(texts.keys, product, units);
                    }
                }
            } else {
                self.holds().forget_keys_in_round(slot);
                self.holds().release_key_units(slot, record.user_units());
            }
            self.orders.set_texts(slot, texts.without_person());
            erased += 1;
        }
        erased
    }

    /// Erases the versions of an order before this one, and returns whether they had anything. A
    /// takeover needs this, because it stores the current version only at its last event.
    pub(crate) fn erase_versions(&mut self, order: &VersionItem) -> bool {
        let mut has_changed = false;
        for slot in self.orders.versions_before(order.id(), order.version()) {
            let record = self.orders.get(slot);
            let is_replaced =
                record.reason() == REASON_CHANGED && record.sequence <= self.log.sequence();
            let stored = Texts::from(self.orders.texts().get(slot));
            if is_replaced && stored.fields() != stored.fields().without_person() {
                self.orders.set_texts(slot, stored.fields().without_person());
                has_changed = true;
            }
        }
        has_changed
    }

    /// The products whose events say that the user of these records is forgotten. Events are in
    /// order only within a partition, so each partition with events of the user needs one. Each
    /// consumer group that reads only some products needs one too.
    fn products_for_notice(&self, user: u64, slots: &[u32]) -> BTreeSet<u32> {
        let is_live = |slot: &u32| !self.stock.get(*slot).is_retired();
        let bought = slots.iter().filter_map(|slot| self.orders.get(*slot).product_slot());
        let wanted = self.lists.of_user(user).map(|slot| self.lists.get(slot).product);
        let bought: BTreeSet<u32> = bought.chain(wanted).filter(is_live).collect();
        let mut partitions = BTreeSet::new();
        let is_first =
            |slot: &u32| partitions.insert(partition_of(self.stock.get(*slot).id.into()));
        let mut products: BTreeSet<u32> = bought.iter().copied().filter(is_first).collect();
        for group in self.groups.iter() {
            let read = group.settings().products.into_iter();
            products.extend(read.filter_map(|it| self.stock.find(it.0)).filter(is_live));
        }
        if products.is_empty() {
            products.extend(self.stock.newest_product());
        }
        products
    }

    /// The id of the first consumer group that gets the names of users, but not their forgetting.
    fn first_untold_group(&self) -> u32 {
        let untold = self.groups.iter().find(|group| {
            let is_told = group.settings().selected_kinds() & EventKind::TermsChanged.bit() != 0;
            group.settings().gets_users() && !is_told && !self.log.rules().hides_forgotten
        });
        untold.map_or(0, |group| group.id())
    }
}
