//! Forgets a user: no name, note or key remains, and the order systems are told.

use std::collections::BTreeSet;
use std::sync::Arc;

use sluice_ledger::owner_of_version;
use sluice_protocol::ban::UserIdItem;
use sluice_protocol::basket::{REASON_CHANGED, VersionItem, line_id};
use sluice_protocol::definition::Definition;
use sluice_protocol::event::{Event, EventKind, FORGETTING_BIT, partition_of};
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, Status, Texts};

use super::applier::ModelApplier;
use super::checkout_case::CheckoutCase;
use super::record::RecordKind;
use super::state::ModelState;
use super::stored_texts::StoredTexts;

impl ModelState {
    /// Whether a log entry up to this index has forgotten the user after the event.
    pub fn is_forgotten(&self, user: u64, event: &Event, index: u64) -> bool {
        self.forgettings.iter().any(|it| it.0 == user && event.sequence <= it.1 && it.2 <= index)
    }
}

impl ModelApplier<'_> {
    /// `Err` contains a refusal.
    pub(super) fn forget_user(&mut self, item: UserIdItem) -> Result<Answer, Answer> {
        self.admit_forgetting()?;
        let products = self.products_of_notice(item.user().0);
        if products.is_empty() {
            return Err(Answer::status_only(self.at, Status::UnknownProduct));
        }
        let name = Texts::from(TextFields { user: self.texts.fields().user, ..TextFields::NONE });
        let counts = self.bare_counts_of(item.user().0);
        let in_drops = self.keep_round_keys(item.user().0);
        let erased = self.erase(item.user().0) + self.forget_waiting_carts(item.user().0);
        let sequence = self.state.sequence + 1;
        for product in &products {
            self.record_for_shop(*product, &Definition::Forgotten(item), name.fields());
            let (event, _) = self.changed.events.last_mut().expect("it was just recorded");
            if self.format >= 7 {
                event.detail = FORGETTING_BIT | u64::from(self.state.last_group);
            }
        }
        for (order, version) in self.moved_orders(item.user().0) {
            let versions = Definition::ForgottenVersions(VersionItem::new(order.into(), version));
            self.record_for_shop(products[0], &versions, TextFields::NONE);
        }
        self.keep_bare_counts(counts);
        if self.state.records_catalogue {
            for (kept, round) in in_drops {
                let definition = Definition::KeptTally(kept, round);
                self.record_change(EventKind::TermsChanged, products[0], &definition);
            }
        }
        let is_untold = |kinds: u32| {
            let has_users = |kind: &EventKind| kind.has_user() && kinds & kind.bit() != 0;
            kinds & EventKind::TermsChanged.bit() == 0 && EventKind::ALL.iter().any(has_users)
        };
        let mut groups = self.state.groups.values().filter(|_| self.format < 7);
        let untold = groups.find(|it| is_untold(it.settings.selected_kinds()));
        let answer = Answer::forgotten(self.at, sequence, erased, untold.map_or(0, |it| it.id));
        self.note(CheckoutCase::UserForgotten, erased > 0);
        Ok(answer)
    }

    /// Records a definition that order systems get even without `RecordCatalogue`.
    pub(super) fn record_for_shop(
        &mut self,
        product: u64,
        what: &Definition<'_>,
        name: TextFields<'_>,
    ) {
        self.record_event(EventKind::TermsChanged, product, (0, 0), (0, 0));
        if let Some((_, texts)) = self.changed.events.last_mut() {
            let product = self.state.product_name(product);
            *texts = TextFields { product, note: &what.encode(), ..name }.into();
        }
    }

    /// Whether the user of a `Joined` was forgotten after it.
    pub(super) fn is_forgotten_join(&self, event: &Event) -> bool {
        event.kind == EventKind::Joined && self.state.is_forgotten(event.user.0, event, u64::MAX)
    }

    /// Returns the number of things that had texts of the user.
    pub(super) fn erase(&mut self, user: u64) -> u64 {
        let is_personal = |texts: TextFields<'_>| texts != texts.without_person();
        let mut erased = self.erase_name_in_refunds(user);
        self.state.forgettings.push((user, self.state.sequence, self.at.index));
        for id in self.ids_of(user) {
            if is_personal(self.state.texts(self.state.records[&id].texts)) {
                self.replace_keys(id, &[]);
                let texts = self.state.texts(self.state.records[&id].texts).without_person().into();
                self.record_mut(id).texts = self.state.text_store.add(texts);
                erased += 1;
            }
        }
        for nth in 0..self.state.purchases.known.len() {
            let purchase = self.state.purchases.known[nth].clone();
            let texts = self.state.texts(purchase.texts);
            if purchase.user == user && is_personal(texts) {
                let rest = texts.without_person().into();
                let keys = texts.keys.to_vec();
                for (_, line) in purchase.unfolded() {
                    self.replace_round_keys(&line, &[]);
                }
                for line in purchase.lines.iter().filter(|line| line.is_in_total) {
                    self.lower_key_totals(&keys, line.product, line.sold.into());
                }
                self.state.purchases.known[nth].texts = self.state.text_store.add(rest);
                erased += 1;
            }
        }
        if let Some(ban) = Arc::make_mut(&mut self.state.access).bans.get_mut(&user) {
            erased += u64::from(std::mem::take(&mut ban.name) != StoredTexts::default());
        }
        let ids = self.ids_of(user).into_iter();
        let owners: Vec<_> = ids.map(|id| (id, self.state.records[&id].user)).collect();
        for (id, owner) in owners.iter().filter(|(_, owner)| *owner != user && self.format >= 7) {
            let owner = owner_of_version((*id).into(), (*owner).into());
            self.state.forgettings.push((owner, self.state.sequence, self.at.index));
        }
        for id in Vec::from_iter(self.state.groups.keys().copied()) {
            for letter in self.group(id).dead_letters.values_mut() {
                let owner = letter.event.user.0;
                let is_own = letter.event.kind.has_user()
                    && (owner == user || owners.contains(&(letter.event.id.0, owner)));
                if is_own && is_personal(letter.texts.fields()) {
                    letter.texts = letter.texts.fields().without_person().into();
                    erased += 1;
                }
            }
        }
        erased
    }

    /// The orders of a user that somebody else has begun, if their versions need an event.
    fn moved_orders(&self, user: u64) -> BTreeSet<(u128, u16)> {
        let mut moved = BTreeSet::new();
        for (id, record) in self.state.records.iter().filter(|(_, record)| record.user == user) {
            let order = record.order(*id);
            let is_current = record.kind == RecordKind::Reservation
                && record.reason != REASON_CHANGED
                && !record.state.took_nothing();
            if is_current && self.state.records.get(&order).is_some_and(|it| it.user != user) {
                moved.insert((order, record.version()));
            }
        }
        for purchase in self.state.purchases.known.iter().filter(|it| it.user == user) {
            if purchase.first_version.is_some_and(|first| first.user != user) {
                moved.insert((purchase.order, purchase.version()));
            }
        }
        moved
    }

    /// The reservations and returns of a user, and the earlier versions of the user's orders.
    pub(super) fn ids_of(&self, user: u64) -> BTreeSet<u128> {
        let mut ids = BTreeSet::new();
        for (id, record) in self.state.records.iter().filter(|(_, record)| record.user == user) {
            if record.kind == RecordKind::Return {
                ids.insert(*id);
            } else if record.kind == RecordKind::Reservation {
                ids.insert(*id);
                for version in (1..record.version()).filter(|_| record.reason != REASON_CHANGED) {
                    let lines =
                        (1..).map(|line| line_id(record.order(*id).into(), version, line).0);
                    ids.extend(lines.take_while(|id| self.state.records.contains_key(id)));
                }
            }
        }
        ids
    }

    /// One of the user's products in each partition, and all that a group names. The oldest is
    /// first.
    fn products_of_notice(&self, user: u64) -> Vec<u64> {
        let records = self.ids_of(user).into_iter().map(|id| self.state.records[&id]);
        let mut own: BTreeSet<u64> =
            records.filter(|it| !it.state.took_nothing()).map(|it| it.product).collect();
        let purchases = self.state.purchases.known.iter().filter(|it| it.user == user);
        own.extend(purchases.flat_map(|it| &it.lines).map(|line| line.product));
        own.extend(self.drops().listed_carts().filter(|it| it.user == user).map(|it| it.product));
        let mut all: Vec<_> = self.state.products.iter().filter(|(_, it)| !it.retired).collect();
        all.sort_by_key(|(_, product)| product.creation_order);
        let mut partitions = BTreeSet::new();
        let mut is_needed = |id: &u64| {
            let is_first = own.contains(id) && partitions.insert(partition_of((*id).into()));
            let mut groups = self.state.groups.values();
            is_first || groups.any(|group| group.settings.products.contains(&(*id).into()))
        };
        let needed: Vec<u64> =
            all.into_iter().map(|(id, _)| *id).filter(|id| is_needed(id)).collect();
        if needed.is_empty() { Vec::from_iter(self.newest_product()) } else { needed }
    }
}
