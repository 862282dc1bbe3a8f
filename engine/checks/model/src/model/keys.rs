//! Buyer keys, and limits that renew. A key has units like a user, under its own number.

use std::sync::Arc;

use sluice_protocol::ban::BanTerms;
use sluice_protocol::definition::Definition;
use sluice_protocol::drops::{DropNotice, SteerAction};
use sluice_protocol::event::EventKind;
use sluice_protocol::folded::hash_words;
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::limits::KEY_LIMITS_MAX;
use sluice_protocol::text::{BuyerKey, KeyKind, TextFields};
use sluice_protocol::{Answer, RefusedField, ReservationState, Status, Texts};

use super::access::ModelSale;
use super::applier::ModelApplier;
use super::checkout_case::CheckoutCase;
use super::order_keys::{holder, key_ban, limits_of, limits_of_line};
use super::order_plan::OrderPlan;
use super::order_record::BuyerTotal;
use super::record::{ModelRecord, RecordKind};
use super::shop_state::{ShopState, StoredLine};

impl dyn ShopState + '_ {
    /// All keys of a cluster have the secret of the first one.
    pub(super) fn secret_refusal(&self, given: &[BuyerKey]) -> Option<Answer> {
        let mut ids =
            [self.access().secret_id].into_iter().chain(given.iter().map(BuyerKey::secret_id));
        let known = ids.find(|id| *id != 0).unwrap_or(0);
        let key = given.iter().find(|key| key.secret_id() != known)?;
        Some(Answer::secret_differs(self.at(), key.kind, key.secret_id(), known))
    }
}

impl ModelApplier<'_> {
    /// `Err` contains a refusal.
    pub(super) fn set_key_limit(&mut self, item: &KeyLimitItem) -> Result<Answer, Answer> {
        let unknown = Answer::status_only(self.at, Status::UnknownSale);
        let before = self.state.access.sales.get(&item.name).ok_or(unknown)?.clone();
        item.limit.invalid_answer(self.at).map_or(Ok(()), Err)?;
        let mut sale = before.clone();
        sale.key_limits.retain(|other| other.kind != item.limit.kind);
        sale.key_limits.extend(Some(item.limit).filter(|limit| limit.units() != 0));
        sale.key_limits.sort_by_key(|limit| limit.kind.to_string());
        let count = sale.key_limits.len() as u64;
        self.check_range(RefusedField::Limit, count, 0..=KEY_LIMITS_MAX as u64)?;
        if sale.is_drop {
            let done = self.edit_drop(item.name, |terms| terms.key_limits = sale.key_limits)?;
            if ![0, self.state.access.secret_id].contains(&item.secret_id()) {
                Arc::make_mut(&mut self.state.access).secret_id = item.secret_id();
                // No event may name a drop that the change has removed.
                if self.state.access.sale(item.name).is_some() {
                    self.record_for_drop(item.name, &Definition::KeyLimit(*item));
                }
            }
            return Ok(done);
        }
        self.recall_all_buyers(&sale, if item.limit.renews() { 0 } else { item.limit.units() })?;
        let secret_id =
            Some(item.secret_id()).filter(|id| *id != 0).unwrap_or(self.state.access.secret_id);
        if sale == before && secret_id == self.state.access.secret_id {
            return Ok(Answer::done_without_event(self.at, false));
        }
        Arc::make_mut(&mut self.state.access).secret_id = secret_id;
        let first = sale.products.iter().copied().find(|id| !self.state.products[id].retired);
        Arc::make_mut(&mut self.state.access).sales.insert(item.name, sale);
        if first.is_none() {
            self.record_sale_change(item.name);
        }
        if let Some(product) = first.or(self.newest_product())
            && self.state.records_catalogue
        {
            self.record_change(EventKind::TermsChanged, product, &Definition::KeyLimit(*item));
        }
        Ok(Answer::done_without_event(self.at, true))
    }

    /// The limits and the pause of a sale get events again when its first product has joined.
    pub(super) fn repeat_key_limits(&mut self, sale: &ModelSale, product: u64) {
        let live = sale.products.iter().filter(|id| !self.state.products[*id].retired).count();
        if live == 1 && self.state.records_catalogue {
            for limit in &sale.key_limits {
                let definition = Definition::KeyLimit(KeyLimitItem::new(sale.name, *limit, 0));
                self.record_change(EventKind::TermsChanged, product, &definition);
            }
            if let Some((_, message)) = sale.pause.clone() {
                self.record_notice(
                    sale.name,
                    &DropNotice::Steering(SteerAction::Pause { message }),
                );
            }
        }
    }

    pub(super) fn check_secret(&mut self, given: &[BuyerKey]) -> Result<(), Answer> {
        let refusal = self.shop().secret_refusal(given);
        self.note(CheckoutCase::SecretChanged, refusal.is_some());
        refusal.map_or(Ok(()), Err)
    }

    pub(super) fn check_required_keys(&mut self, plan: &OrderPlan) -> Result<(), Answer> {
        let limits = plan.lines.iter().flat_map(|line| limits_of_line(self.shop(), line));
        let mut required = limits.filter(|limit| limit.is_required()).map(|limit| limit.kind);
        let missing = required.find(|kind| holder(*kind, 0, &plan.keys).is_none());
        drop(required);
        self.note(CheckoutCase::KeyMissing, missing.is_some());
        missing.map_or(Ok(()), |kind| Err(Answer::key_missing(self.at, kind)))
    }

    /// Gives the keys of a confirm to lines that can be sold. `Err` contains a refusal.
    pub(super) fn take_keys_of_confirm(&mut self, lines: &[StoredLine]) -> Result<(), Answer> {
        let given = self.texts.fields().keys.to_vec();
        self.check_secret(&given)?;
        let plan = OrderPlan::of_confirm(self.shop(), lines, &given)?;
        self.check_required_keys(&plan)?;
        if given.is_empty() {
            return Ok(());
        }
        let refusal = match key_ban(self.shop(), &given) {
            Some(banned) => Some(banned),
            None => {
                let reasons = |it: &Self| {
                    plan.lines.iter().map(|line| plan.key_limit(it.shop(), line.product)).collect()
                };
                self.sweep_for(reasons, |_| false)?.into_iter().flatten().next()
            }
        };
        self.keep_refusal_final(lines[0], &given, refusal)?;
        let further = plan.keys.len().saturating_sub(self.keys_of(&lines[0].1).len());
        self.check_space(lines.len() * further).map_or(Ok(()), Err)?;
        lines.iter().for_each(|(id, _)| self.replace_keys(*id, &plan.keys));
        self.note(CheckoutCase::KeysWithConfirm, true);
        Ok(())
    }

    /// Stores a refusal under an id of the order and the keys, or else returns the stored one.
    fn keep_refusal_final(
        &mut self,
        (head, first): StoredLine,
        given: &[BuyerKey],
        refusal: Option<Answer>,
    ) -> Result<(), Answer> {
        let keys = given.iter().map(|key| key.number().0).fold(0, |sum, number| sum ^ number);
        let id = hash_words(&[head as u64, (head >> 64) as u64, keys, 0]) & !(0xF << 76) | 8 << 76;
        match (refusal, self.state.records.get(&id).copied()) {
            (None, None) => Ok(()),
            (Some(refusal), Some(_)) => Err(refusal),
            (Some(refusal), None) => {
                let kind = refusal.key_kind().expect("a key has caused it").to_bits();
                let is_limit = refusal.status() == Some(Status::LimitReached);
                let limit = if is_limit { refusal.limit() as u32 } else { 1 };
                self.texts = Texts::default();
                self.note(CheckoutCase::CardRefused, true);
                let record = self.new_record(RecordKind::Reservation, first.product, kind, limit);
                Err(self.record_refusal(id, record, refusal))
            }
            (None, Some(stored)) => {
                let answer = match stored.refused_with {
                    Some(Status::Banned) => Answer::banned(self.at, &BanTerms::default()),
                    _ => Answer::limit_reached(self.at, stored.quantity, stored.quantity.into()),
                };
                Err(answer.with_key(KeyKind::from_bits(stored.user)))
            }
        }
    }

    pub(super) fn keys_of(&self, record: &ModelRecord) -> Vec<BuyerKey> {
        self.state.texts(record.texts).keys.to_vec()
    }

    /// Gives a line other keys.
    pub(super) fn replace_keys(&mut self, id: u128, keys: &[BuyerKey]) {
        let record = self.state.records[&id];
        let texts = Texts::from(TextFields { keys, ..self.state.texts(record.texts) });
        self.replace_round_keys(&record, keys);
        self.return_key_units(&self.keys_of(&record), record.product, record.counted_units());
        self.take_key_units(keys, record.product, record.counted_units());
        self.record_mut(id).texts = self.state.text_store.add(texts);
    }

    pub(super) fn take_key_units(&mut self, keys: &[BuyerKey], product: u64, units: u64) {
        if self.state.access.secret_id == 0
            && let Some(first) = keys.first()
        {
            Arc::make_mut(&mut self.state.access).secret_id = first.secret_id();
        }
        for key in keys.iter().filter(|_| units > 0) {
            self.take_units(product, key.number().0, units);
        }
    }

    pub(super) fn return_key_units(&mut self, keys: &[BuyerKey], product: u64, units: u64) {
        keys.iter().for_each(|key| self.return_units(product, key.number().0, units));
    }

    /// Units leave their line, but still count for its keys as long as a limit needs them.
    pub(super) fn keep_key_units(&mut self, keys: &[BuyerKey], product: u64, units: u64) {
        for key in keys.iter().filter(|_| units > 0) {
            let end_ms = key.period_start_ms().map(|start_ms| {
                let limit = limits_of(self.shop(), product).iter().find(|it| it.kind == key.kind);
                limit.and_then(|it| it.renewal.period_at(start_ms)).map_or(0, |(_, end_ms)| end_ms)
            });
            if !self.keeps_buyers(product) || end_ms.is_some_and(|it| it <= self.state.now_ms) {
                self.return_key_units(&[*key], product, units);
                continue;
            }
            self.add_to_key_total(key, product, units, end_ms);
            self.note(CheckoutCase::KeyUnitsKept, true);
        }
    }

    /// `end_ms` is the end of the period, if the key has one.
    pub(super) fn add_to_key_total(
        &mut self,
        key: &BuyerKey,
        product: u64,
        units: u64,
        end_ms: Option<u64>,
    ) {
        let new = BuyerTotal {
            import_ms: self.newest_import_ms(product),
            key_ends_ms: Some(end_ms.map_or(u64::MAX, |it| it.next_multiple_of(1000))),
            ..BuyerTotal::empty(product, key.number().0)
        };
        let totals = &mut self.state.buyer_totals;
        let nth = totals.iter().position(|it| it.is_of_key(product, key)).unwrap_or_else(|| {
            totals.push(new);
            totals.len() - 1
        });
        totals[nth].sold += units;
    }

    /// Units of a folded order no longer count for its keys.
    pub(super) fn lower_key_totals(&mut self, keys: &[BuyerKey], product: u64, units: u64) {
        for key in keys {
            let mut totals = self.state.buyer_totals.iter_mut();
            let Some(total) = totals.find(|it| it.is_of_key(product, key)) else { continue };
            let units = units.min(total.sold);
            total.sold -= units;
            self.state.buyer_totals.retain(|total| total.units() > 0);
            self.return_key_units(&[*key], product, units);
        }
    }

    /// Deliberately not here: more totals than one entry frees.
    pub(super) fn forget_ended_periods(&mut self) {
        let cutoff_ms = self.state.cutoff_ms;
        let has_ended = |it: &mut BuyerTotal| it.key_ends_ms.is_some_and(|ms| ms <= cutoff_ms);
        for total in self.state.buyer_totals.extract_if(.., has_ended).collect::<Vec<_>>() {
            self.return_units(total.product, total.user, total.sold);
        }
    }

    /// The keys of all reservations. Each counts as a record.
    pub(super) fn stored_keys(&self) -> usize {
        if !self.state.text_store.has_keys {
            return 0;
        }
        self.state.records.values().map(|record| self.state.texts(record.texts).keys.len()).sum()
    }
}

impl ModelRecord {
    /// The units that count towards limits.
    pub(super) fn counted_units(&self) -> u64 {
        if self.state == ReservationState::Held { self.quantity } else { self.sold() }.into()
    }
}

impl BuyerTotal {
    pub(super) fn is_of_user(&self, product: u64, user: u64) -> bool {
        self.key_ends_ms.is_none() && (self.product, self.user) == (product, user)
    }

    fn is_of_key(&self, product: u64, key: &BuyerKey) -> bool {
        self.key_ends_ms.is_some() && (self.product, self.user) == (product, key.number().0)
    }
}
