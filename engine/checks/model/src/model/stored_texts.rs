//! The place where the model keeps texts, so that products and records can be copied cheaply.

use std::hash::{Hash, Hasher};

use sluice_protocol::Texts;
use sluice_protocol::text::TextFields;

/// Refers to texts in the `TextStore`. The default refers to none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct StoredTexts(Option<usize>);

/// All texts that the model has ever stored. They never change, so earlier states share them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TextStore {
    all: Vec<Texts>,
    pub(super) has_keys: bool,
}

/// Only the search for an order of the calls hashes states, and its states contain no texts.
impl Hash for TextStore {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.all.len().hash(hasher);
    }
}

impl TextStore {
    pub(super) fn add(&mut self, mut texts: Texts) -> StoredTexts {
        texts = texts.fields().without_trace().into();
        if texts.is_empty() {
            return StoredTexts(None);
        }
        self.has_keys |= !texts.fields().keys.is_empty();
        self.all.push(texts);
        StoredTexts(Some(self.all.len() - 1))
    }

    pub(super) fn get(&self, stored: StoredTexts) -> TextFields<'_> {
        stored.0.map_or(TextFields::NONE, |position| self.all[position].fields())
    }
}
