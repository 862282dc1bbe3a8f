//! Lets programs of different releases work on one drop, although they know different settings.
//!
//! A change says which settings its sender knows, and the ledger keeps the others. A read has added
//! settings only on request. A notice has them where every catch-up copies them unread.

use super::{
    ChangedOffers, DropChange, DropFault, DropPartItem, DropRevision, DropStatus, DropTerms,
    OfferTerms, Packed, ProductPage, ReadDropItem, SETTING_FORMATS, WithAddedSettings,
};
use crate::{ProductKey, packed};

/// The first ledger format in which a drop can have added settings.
pub const ADDED_SETTINGS_FROM: u8 = 5;

/// It precedes a [`ChangeHead`]. No packed change begins like this.
const HEAD_MARK: [u8; 2] = [0x81, 0];

/// The number of a wrapped revision. It follows no other, so a ledger of format 4 refuses it.
const WRAPPED_REVISION: u64 = u64::MAX;

packed! {
    /// What precedes a staged change. Without it, both numbers are 0.
    #[derive(Copy, Default)]
    pub struct ChangeHead {
        /// The sender knows the settings up to this number.
        pub last_known: u32,
        /// The change sets none after this number. With it, a node can judge the first part alone.
        pub last_set: u32,
    }
}

impl ChangeHead {
    /// The head with which this build sends a change.
    pub fn of(change: &DropChange) -> Self {
        let last_known = SETTING_FORMATS.iter().map(|(number, _)| *number).max().unwrap_or(0);
        // Terms that were read from a later release are sent without their unknown settings.
        let mut sent = change.clone();
        sent.terms.copy_settings_after(last_known, None);
        for offer in sent.offers.iter_mut().filter_map(|(_, offer)| offer.as_mut()) {
            offer.copy_settings_after(last_known, None);
        }
        Self { last_known, last_set: last_setting_of(&sent.terms, &sent.offers) }
    }

    /// The bytes for StageDrop.
    pub fn pack_change(self, change: &DropChange) -> Vec<u8> {
        let mut out = Vec::new();
        if self != Self::default() {
            out.extend(HEAD_MARK);
            self.pack(&mut out);
        }
        change.pack(&mut out);
        out
    }

    /// Reads staged bytes in an entry of this format. The result is the same in each release that
    /// reads the format, whichever later settings it knows.
    pub fn unpack_change(bytes: &[u8], format: u8) -> Option<(Self, DropChange)> {
        let (head, change): (Self, DropChange) = match bytes.strip_prefix(&HEAD_MARK) {
            Some(rest) if format >= ADDED_SETTINGS_FROM => Packed::from_packed(rest)?,
            _ => (Self::default(), Packed::from_packed(bytes)?),
        };
        let is_valid = last_setting_of(&change.terms, &change.offers) <= head.last_set
            && head.last_set <= head.last_known
            && format_of(head.last_set)? <= format;
        is_valid.then_some((head, change))
    }

    /// Copies the settings that the sender does not know from a drop into its change.
    pub fn keep_later_settings<'a>(
        self,
        change: &mut DropChange,
        terms: &DropTerms,
        offer_of: impl Fn(&ProductKey) -> Option<&'a OfferTerms>,
    ) {
        if SETTING_FORMATS.iter().all(|(number, _)| *number <= self.last_known) {
            return;
        }
        change.terms.copy_settings_after(self.last_known, Some(terms));
        for (product, offer) in &mut change.offers {
            if let Some(offer) = offer {
                offer.copy_settings_after(self.last_known, offer_of(product));
            }
        }
    }
}

impl DropPartItem {
    /// The ledger format that the head in this part needs, or 0 if it has no head. `None` if this
    /// build does not know a setting of the change.
    pub fn format_min(&self) -> Option<u8> {
        let marked = self.piece().strip_prefix(&HEAD_MARK).filter(|_| self.offset() == 0);
        match marked.and_then(|mut rest| ChangeHead::unpack(&mut rest)) {
            Some(head) => Some(format_of(head.last_set)?.max(ADDED_SETTINGS_FROM)),
            None => Some(0),
        }
    }
}

impl DropStatus {
    pub fn pack_for(mut self, reader: &ReadDropItem) -> Vec<u8> {
        if !reader.wants_added_settings() {
            self.terms.iter_mut().for_each(DropTerms::clear_added_settings);
        }
        self.to_packed()
    }
}

impl ProductPage {
    pub fn pack_for(mut self, reader: &ReadDropItem) -> Vec<u8> {
        if !reader.wants_added_settings() {
            let offers = self.products.iter_mut().filter_map(|product| product.offer.as_mut());
            offers.for_each(OfferTerms::clear_added_settings);
        }
        self.to_packed()
    }
}

impl DropRevision {
    /// The form for a notice. With added settings, it becomes the memo of a revision without any.
    /// That one lists the products, because a catch-up replaces their numbers.
    #[must_use]
    pub fn wrapped(mut self) -> Self {
        if self.last_setting() == 0 {
            return self;
        }
        let memo = Some(self.to_packed());
        let offers = ChangedOffers(self.offers.0.iter().map(|(id, _)| (*id, None)).collect());
        self.terms.clear_added_settings();
        Self { revision: WRAPPED_REVISION, offers, memo, ..self }
    }

    /// Undoes [`Self::wrapped`] in an entry of this format.
    ///
    /// # Errors
    /// It is damaged, or has a setting that the format lacks.
    pub fn unwrapped(self, format: u8) -> Result<Self, DropFault> {
        if self.revision != WRAPPED_REVISION || format < ADDED_SETTINGS_FROM {
            return Ok(self);
        }
        let inner = self.memo.as_deref().and_then(Self::from_packed);
        let mut inner = inner.ok_or(DropFault::Malformed)?;
        if format_of(inner.last_setting()).is_none_or(|needed| needed > format)
            || inner.offers.0.len() != self.offers.0.len()
        {
            return Err(DropFault::Malformed);
        }
        for ((product, _), (present, _)) in inner.offers.0.iter_mut().zip(self.offers.0) {
            *product = present;
        }
        Ok(inner)
    }

    pub(super) fn last_setting(&self) -> u32 {
        last_setting_of(&self.terms, &self.offers.0)
    }
}

impl WithAddedSettings for DropTerms {
    fn last_setting(&self) -> u32 {
        let of_room = self.room.map_or(0, |room| room.added.last_setting());
        self.added.last_setting().max(self.calendar.added.last_setting()).max(of_room)
    }

    fn copy_settings_after(&mut self, number: u32, other: Option<&Self>) {
        self.added.copy_settings_after(number, other.map(|it| &it.added));
        self.calendar.added.copy_settings_after(number, other.map(|it| &it.calendar.added));
        if let Some(room) = &mut self.room {
            let other = other.and_then(|it| it.room.as_ref());
            room.added.copy_settings_after(number, other.map(|it| &it.added));
        }
    }
}

impl WithAddedSettings for OfferTerms {
    fn last_setting(&self) -> u32 {
        self.added.last_setting()
    }

    fn copy_settings_after(&mut self, number: u32, other: Option<&Self>) {
        self.added.copy_settings_after(number, other.map(|it| &it.added));
    }
}

/// The first ledger format with this setting, and so with all earlier ones.
fn format_of(setting: u32) -> Option<u8> {
    if setting == 0 {
        return Some(0);
    }
    SETTING_FORMATS.iter().find(|(number, _)| *number == setting).map(|(_, format)| *format)
}

fn last_setting_of<Product>(terms: &DropTerms, offers: &[(Product, Option<OfferTerms>)]) -> u32 {
    let offers = offers.iter().filter_map(|(_, offer)| offer.as_ref());
    offers.map(OfferTerms::last_setting).fold(terms.last_setting(), u32::max)
}
