//! Loads a ledger from the bytes of an image.
//!
//! The loader does not assume that the image is valid. It first checks the checksum and the
//! structure of each section. Then it checks the whole state: each record must be in the list that
//! belongs to its state, if there is one, and the counters of each product must match its
//! reservations. An image with a contradiction is rejected.
//!
//! Deliberately not here: the layout of the bytes (`image`), and files.

use rkyv::{deserialize, rancor};
use sluice_protocol::limits::{NAME_MAX, QUANTITY_MAX, RETURN_PERIOD_MS_MAX, STOCK_MAX};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationState, Status};

use super::drops::DropLoader;
use super::section::{access_archive, open_section, read_header, read_products};
use super::{ImageHeader, SectionKind};
use crate::borders::Ledger;
use crate::containers::{HashKey, Join, NO_ROW, in_sequence};
use crate::rules::groups::ArchivedGroupSection;
use crate::rules::warehouse::check_product_terms;
use crate::state::catalogue::{LedgerProduct, ProductReturns};
use crate::state::limits::PaddedUserRows;
use crate::state::records::{FoldedExtras, ForgottenLoader, IdUse, OutcomeRecord};
use crate::vocabulary::image_parts::ImageError::{self, Damaged};
use crate::vocabulary::image_parts::{
    ArchivedRowSection, IMAGE_COUNTER_MAX, check_section_position, damaged_if,
};
use crate::vocabulary::settings::PRODUCTS_MAX;

impl Ledger {
    /// Loads an image. The tables have space for `capacity` records before they grow, and use
    /// `hash_key`. Afterwards, all products are marked as changed.
    ///
    /// # Errors
    ///
    /// [`ImageError`] if the sections are not exactly those of one image, or their format is newer
    /// than this build.
    pub fn from_sections<'a>(
        sections: impl Iterator<Item = &'a [u8]>,
        capacity: usize,
        hash_key: HashKey,
    ) -> Result<Self, ImageError> {
        Self::from_sections_with(sections, capacity, hash_key, in_sequence)
    }

    /// Like [`Ledger::from_sections`], but runs two jobs through `join`, which may use two threads:
    /// one builds the id table, and one counts the units of each user.
    ///
    /// # Errors
    ///
    /// See [`Ledger::from_sections`].
    pub fn from_sections_with<'a>(
        sections: impl Iterator<Item = &'a [u8]>,
        capacity: usize,
        hash_key: HashKey,
        join: Join,
    ) -> Result<Self, ImageError> {
        let mut sections = sections.peekable();
        let format = sections.peek().and_then(|section| section.first().copied());
        let mut sections = sections.map(open_section);
        let (header, restore) = read_header(sections.next().ok_or(Damaged("it is empty"))??)?;
        let mut ledger = Self::from_header(&header, capacity, hash_key);
        ledger.log.require_format(format.expect("the header was read from this section"));
        let mut groups_len = None;
        let mut forgotten = ForgottenLoader::new(ledger.format_min());
        let mut drops = DropLoader::default();
        let mut padded = PaddedUserRows::default();
        while let Some(section) = sections.next() {
            let (kind, archive, appendix) = section?;
            match kind {
                SectionKind::Header => return Err(Damaged("it has two headers")),
                SectionKind::Groups => {
                    ledger.load_group(access_archive(archive)?, appendix, &mut groups_len)?;
                }
                _ if groups_len.is_some() => {
                    return Err(Damaged("another section follows the consumer groups"));
                }
                SectionKind::PaddedUsers => padded.load(header.index, access_archive(archive)?)?,
                SectionKind::Forgotten if ledger.orders.rows().len() < header.records_len => {
                    return Err(Damaged("rows are missing"));
                }
                SectionKind::Forgotten => forgotten.load(header.index, access_archive(archive)?)?,
                SectionKind::Drops => drops.load(header.index, access_archive(archive)?)?,
                SectionKind::Tallies => ledger.load_tallies(access_archive(archive)?)?,
                SectionKind::Recall => ledger.load_recall(access_archive(archive)?)?,
                SectionKind::Lists | SectionKind::WaitingCarts => ledger.load_list(section?)?,
                SectionKind::Forgettings => ledger.load_list(section?)?,
                SectionKind::Sales => ledger.load_sales(access_archive(archive)?)?,
                SectionKind::Keys => ledger.load_key_section(access_archive(archive)?)?,
                SectionKind::MovedPlaces => {
                    ledger.rooms.load_moved_places(&ledger.log, access_archive(archive)?)?;
                }
                SectionKind::Lines => {
                    let rooms = access_archive(archive)?;
                    ledger.rooms.load_rooms(&ledger.log, &ledger.sales, rooms, appendix)?;
                }
                SectionKind::Bans => ledger.load_bans(access_archive(archive)?, appendix)?,
                SectionKind::Products => {
                    ledger.load_products(access_archive(archive)?, appendix)?;
                }
                SectionKind::HoldAges => ledger.load_hold_ages(access_archive(archive)?)?,
                SectionKind::Returns => ledger.load_returns(access_archive(archive)?)?,
                SectionKind::Records => {
                    let first = ledger.orders.rows().len();
                    ledger.load_records(access_archive(archive)?, appendix)?;
                    ledger.load_cart_times(first, &mut sections)?;
                }
                SectionKind::CartTimes => return Err(Damaged("it has times for no carts")),
            }
        }
        ledger.check_lengths(&header, groups_len)?;
        ledger.orders.adopt_filter(forgotten.finish()?);
        ledger.load_drops(&drops)?;
        ledger.derive_and_check(&header, join)?;
        ledger.groups.set_skipped(&restore.skipped);
        ledger.log.load_restores(restore);
        ledger.limits.adopt_padded_users(padded.finish()?);
        let Self { lists, log, drops, sales, stock, .. } = &mut ledger;
        lists.shut_undrawn_sales(log, drops, sales, stock);
        Ok(ledger)
    }

    fn load_list(
        &mut self,
        (kind, archive, appendix): (SectionKind, &[u8], &[u8]),
    ) -> Result<(), ImageError> {
        match kind {
            SectionKind::Lists => self.lists.load_lists(self.log.index(), access_archive(archive)?),
            SectionKind::Forgettings => {
                self.lists.load_forgettings(self.log.index(), access_archive(archive)?)
            }
            _ => self.lists.load_carts(self.log.index(), access_archive(archive)?, appendix),
        }
    }

    /// `groups_len` is the number of groups that the earlier sections have announced.
    fn load_group(
        &mut self,
        section: &ArchivedGroupSection,
        appendix: &[u8],
        groups_len: &mut Option<u32>,
    ) -> Result<(), ImageError> {
        let len = section.len();
        if groups_len.replace(len).is_some_and(|before| before != len || self.groups.len() >= len) {
            return Err(Damaged("its group sections contradict each other"));
        }
        self.groups.load(section, appendix, &self.log)
    }

    fn check_lengths(
        &self,
        header: &ImageHeader,
        groups_len: Option<u32>,
    ) -> Result<(), ImageError> {
        let rows = (self.stock.len(), self.orders.rows().len());
        damaged_if(rows != (header.products_len, header.records_len), "rows are missing")?;
        damaged_if(groups_len != Some(self.groups.len()), "consumer groups are missing")
    }

    /// A ledger without rows.
    fn from_header(header: &ImageHeader, capacity: usize, hash_key: HashKey) -> Self {
        // The tables are not allocated with the sizes in the header. They grow as rows are loaded,
        // so a damaged header cannot cause a huge allocation.
        let mut ledger = Self::with_capacity(header.settings, hash_key, capacity);
        let at = LedgerPosition { index: header.index, time_ms: header.now_ms };
        ledger.log.load(at, header.sequence, header.grace);
        ledger.orders.load_horizon(header.horizon);
        ledger.sales.skip_ids(header.last_sale_id);
        ledger
    }

    /// Builds all that an image does not store, and checks that the rows agree with each other.
    fn derive_and_check(&mut self, header: &ImageHeader, join: Join) -> Result<(), ImageError> {
        self.orders.load_lists(header.list_heads);
        self.build_tables(join)?;
        damaged_if(
            !self.limits.load_keys(&self.orders, &self.stock),
            "a key has more units than can be counted",
        )?;
        self.check_lists()?;
        self.check_counters()?;
        self.finish_products()?;
        self.stock.load_sold_history(&self.orders);
        self.load_folded_orders();
        self.finish_access_rules(header)?;
        self.offering().load_sale_sums();
        self.lists.check_loaded(&self.log, &self.stock, &self.sales, &self.drops)
    }

    fn load_products(
        &mut self,
        section: &ArchivedRowSection<'_, LedgerProduct>,
        appendix: &[u8],
    ) -> Result<(), ImageError> {
        section.check_position(self.log.index(), self.stock.len())?;
        for product in read_products(section, appendix)? {
            if !self.has_valid_extras(&product) {
                return Err(Damaged("the name or the count of a product is invalid"));
            }
            if product.id == 0 || self.stock.find(product.id).is_some() {
                return Err(Damaged("a product id is 0 or occurs twice"));
            }
            damaged_if(self.stock.len() as usize == PRODUCTS_MAX, "it has too many products")?;
            if !product.is_balanced() {
                return Err(Damaged(
                    "the free, held and sold units of a product do not add up to its stock",
                ));
            }
            if product.stock() > STOCK_MAX
                || check_product_terms(product.stock_at_creation(), &product.terms(), 0).is_err()
            {
                return Err(Damaged("the stock or the terms of a product are out of range"));
            }
            if product.folded().reservations > product.folded().units
                || product.sold() > IMAGE_COUNTER_MAX
                || (product.is_retired() && (product.held() > 0 || !product.is_sealed()))
            {
                return Err(Damaged("the sums of a product contradict each other"));
            }
            damaged_if(!product.holds.is_valid(), "the hold times of a product are not in order")?;
            let deadline_ms = product.holds.first_deadline_ms();
            let slot = self.stock.insert(product);
            self.deadlines.move_deadline(slot, 0, deadline_ms);
            self.deadlines.add_windows(slot, self.stock.get(slot));
            self.load_product_rules(slot)?;
        }
        Ok(())
    }

    fn has_valid_extras(&self, product: &LedgerProduct) -> bool {
        let Some(extras) = &product.extras() else { return true };
        let earlier_owner = self.stock.slot_named(&extras.name);
        extras.name.len() <= NAME_MAX
            && earlier_owner.is_none_or(|slot| self.stock.get(slot).is_retired())
            && extras.counted_ms.max(extras.unfolded_ms.saturating_sub(1)) <= self.log.now_ms()
            && extras.returned <= IMAGE_COUNTER_MAX / 2
            && extras.returned_folded <= product.folded().units
            && extras.shortfall <= product.held()
            && (extras.shortfall == 0 || (product.free() == 0 && !product.is_unlimited()))
    }

    /// Loads the maximum ages of holds for the products that were loaded last.
    fn load_hold_ages(&mut self, section: &ArchivedRowSection<'_, u32>) -> Result<(), ImageError> {
        let first = section.first.to_native();
        let end = first.saturating_add(section.rows.len() as u32);
        check_section_position(self.log.index(), self.stock.len(), section.index.to_native(), end)?;
        for (slot, age_ms) in (first..).zip(section.rows.iter()) {
            let product = self.stock.get_mut(slot);
            if product.hold_age_setting_ms() != 0
                || check_product_terms(0, &product.terms(), age_ms.to_native()).is_err()
            {
                return Err(Damaged("a maximum age of holds is out of range, or occurs twice"));
            }
            product.load_hold_age(age_ms.to_native());
        }
        Ok(())
    }

    /// Loads the return terms and the queues of folded orders for the products that were loaded
    /// last.
    fn load_returns(
        &mut self,
        section: &ArchivedRowSection<'_, Option<ProductReturns>>,
    ) -> Result<(), ImageError> {
        let first = section.first.to_native();
        let end = first.saturating_add(section.rows.len() as u32);
        check_section_position(self.log.index(), self.stock.len(), section.index.to_native(), end)?;
        for (slot, row) in (first..).zip(section.rows.iter()) {
            let returns = deserialize::<Option<ProductReturns>, rancor::Failure>(row)
                .map_err(|_| Damaged("the return terms of a product are invalid"))?;
            let product = self.stock.get_mut(slot);
            if product.stored_returns().is_some()
                || returns.is_some_and(|it| it.period_ms > RETURN_PERIOD_MS_MAX)
            {
                return Err(Damaged("a return period is out of range, or occurs twice"));
            }
            product.load_returns(returns);
        }
        Ok(())
    }

    fn finish_products(&mut self) -> Result<(), ImageError> {
        if !self.stock.rows().iter().all(LedgerProduct::has_valid_flags) {
            return Err(Damaged("the flags of a product are invalid"));
        }
        if !self.stock.has_valid_components() || !self.orders.has_whole_orders() {
            return Err(Damaged(
                "an order lacks a portion, or the components of a product are invalid",
            ));
        }
        (0..self.stock.len()).for_each(|slot| {
            self.deadlines.load_hold_times(&self.orders, self.stock.get(slot), slot);
        });
        Ok(())
    }

    fn load_records(
        &mut self,
        section: &ArchivedRowSection<'_, OutcomeRecord>,
        appendix: &[u8],
    ) -> Result<(), ImageError> {
        section.check_position(self.log.index(), self.orders.rows().len())?;
        if !self.orders.load_texts(section.rows.len(), appendix) {
            return Err(Damaged("the texts of records are invalid"));
        }
        for row in section.rows.iter() {
            let record = OutcomeRecord::from_archived(row)
                .ok_or(Damaged("a record has an unknown state"))?;
            if !self.is_valid_record(&record) {
                return Err(Damaged("the fields of a record contradict its state"));
            }
            if self.orders.rows().len() == self.log.settings().rows_max() {
                return Err(Damaged("it has more records than its settings allow"));
            }
            if let Some(length_ms) = record.own_length_ms() {
                let began_ms = record.time_ms.checked_sub(length_ms.into());
                if !record.has_state(ReservationState::Held)
                    || record.next != NO_ROW
                    || began_ms.is_none_or(|began_ms| began_ms > self.log.now_ms())
                {
                    return Err(Damaged("the own deadline of a hold is invalid"));
                }
                let product = self.stock.get_mut(record.product);
                let slot = self.orders.rows().len();
                self.deadlines.add_own_hold(product, &record, slot);
            }
            damaged_if(!self.orders.load_row(record), "a record has keys, but is no order")?;
        }
        Ok(())
    }

    /// Reads the next section, if a record from the slot `first` on carries the row of a cart.
    fn load_cart_times<'a>(
        &mut self,
        first: u32,
        sections: &mut impl Iterator<Item = Result<(SectionKind, &'a [u8], &'a [u8]), ImageError>>,
    ) -> Result<(), ImageError> {
        if !(first..self.orders.rows().len()).any(|slot| self.orders.get(slot).carries_cart()) {
            return Ok(());
        }
        let Some((SectionKind::CartTimes, archive, _)) = sections.next().transpose()? else {
            return Err(Damaged("the times of carts are missing"));
        };
        let section: &ArchivedRowSection<'_, u64> = access_archive(archive)?;
        section.check_position(self.log.index(), first)?;
        let times = section.rows.iter().map(|time_ms| time_ms.to_native());
        damaged_if(!self.orders.load_cart_times(first, times), "carts and their times differ")
    }

    /// Builds the id table and the unit counts from the loaded rows.
    fn build_tables(&mut self, join: Join) -> Result<(), ImageError> {
        let (rows, mut index_ids) = self.orders.rows_and_index_job();
        let mut are_ids_unique = false;
        let mut do_units_fit = false;
        let mut count_units = || do_units_fit = self.limits.load_units(rows.iter());
        join(&mut || are_ids_unique = index_ids(), &mut count_units);
        damaged_if(!are_ids_unique, "two records have the same id")?;
        damaged_if(!do_units_fit, "a user has more units than can be counted")
    }

    /// Whether the fields of the next record are consistent with each other and with its product.
    fn is_valid_record(&self, record: &OutcomeRecord) -> bool {
        let texts = self.orders.texts().get(self.orders.rows().len());
        if record.has_state(ReservationState::None) {
            return *record == OutcomeRecord::free_row(record.next) && texts.is_empty();
        }
        if record.is_cart() {
            return record.is_valid_cart() && TextFields { id: &[], ..texts }.is_empty();
        }
        if record.is_refund() {
            return record.is_valid_refund(texts);
        }
        if record.is_folded() {
            let first_product = FoldedExtras::from_text(texts.order).first_product.get();
            return record.is_valid_folded()
                && record.product.max(first_product) < self.stock.len();
        }
        if record.is_key_total() {
            let mut expected = OutcomeRecord::key_total(record.product, record.user);
            expected.sequence = record.sequence.max(1);
            expected.time_ms = record.time_ms;
            expected.quantity = record.quantity;
            (expected.next, expected.prev) = (record.next, record.prev);
            return *record == expected && record.product < self.stock.len();
        }
        if record.is_buyer_total() {
            let mut expected = OutcomeRecord::buyer_total(record.product, record.user);
            let imported = record.imported_units();
            expected.set_imported(imported, record.time_ms);
            expected.sequence = record.sequence;
            expected.quantity = record.quantity;
            expected.next = record.next;
            expected.prev = record.prev;
            return *record == expected
                && record.sequence >= (u64::from(record.quantity) + u64::from(imported)).max(1)
                && record.product < self.stock.len()
                && (imported == 0 || self.stock.get(record.product).has_buyers());
        }
        self.is_valid_outcome(record)
    }

    /// The same for a record that has an id.
    fn is_valid_outcome(&self, record: &OutcomeRecord) -> bool {
        let texts = self.orders.texts().get(self.orders.rows().len());
        let state = record.state();
        let kind = record.kind();
        let has_event = (1..=self.log.sequence()).contains(&record.sequence);
        let has_product_and_event = record.product < self.stock.len() && has_event;
        let has_no_product = record.product == NO_ROW;
        let matches_state = match (state, kind) {
            (ReservationState::Tombstone, IdUse::None) => {
                has_no_product && (record.user, record.sequence, record.quantity) == (0, 0, 0)
            }
            (ReservationState::Confirmed, IdUse::Reserve) => {
                has_product_and_event && record.time_ms <= self.log.now_ms()
            }
            (
                ReservationState::Held | ReservationState::Cancelled | ReservationState::Expired,
                IdUse::Reserve,
            ) => has_product_and_event,
            (ReservationState::Applied, IdUse::Restock | IdUse::WriteOff | IdUse::Count) => {
                has_product_and_event && !self.stock.get(record.product).is_unlimited()
            }
            (
                ReservationState::Refused,
                IdUse::Reserve | IdUse::Restock | IdUse::WriteOff | IdUse::Count | IdUse::Stock,
            ) => {
                has_no_product
                    && (record.sequence != 0 || !texts.product.is_empty())
                    && is_remembered_refusal(record.refusal_status())
            }
            (ReservationState::Applied, IdUse::Stock) => record.product < self.stock.len(),
            (ReservationState::Applied, IdUse::Return) => has_product_and_event,
            (ReservationState::Refused, IdUse::Return) => has_no_product,
            _ => false,
        };
        let has_link =
            record.is_portion() || (state, kind) == (ReservationState::Applied, IdUse::Return);
        matches_state
            && has_link != texts.order.is_empty()
            && record.id != 0
            && (kind == IdUse::None
                || (kind.quantity_min()..=QUANTITY_MAX).contains(&record.quantity))
            && (matches!(kind, IdUse::Reserve | IdUse::Count | IdUse::Return)
                || record.user == 0
                || record.stock_target().is_some())
            && record.has_valid_fields()
    }

    /// Builds the index from the loaded products, whose queues must be valid.
    fn load_folded_orders(&mut self) {
        for slot in 0..self.stock.len() {
            let end = self.book().queue_end(slot);
            self.deadlines.folded_mut().add_end(end);
        }
        for slot in 0..self.orders.rows().len() {
            let row = self.orders.get(slot);
            if row.is_folded() && row.folded_portion().is_first {
                self.orders.index_loaded_folded(slot);
            }
        }
        if self.stock.rows().iter().any(LedgerProduct::has_forgotten_orders) {
            self.deadlines.folded_mut().note_forgotten();
        }
    }
}

/// Whether the ledger remembers refusals with this status.
fn is_remembered_refusal(status: Status) -> bool {
    matches!(
        status,
        Status::Insufficient
            | Status::SoldOut
            | Status::LimitReached
            | Status::NotOpen
            | Status::Closed
            | Status::UnknownProduct
            | Status::Sealed
            | Status::Retired
            | Status::Banned
            | Status::BadTicket
    )
}
