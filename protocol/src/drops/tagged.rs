//! How added settings are stored and sent: as a CBOR map from their numbers to their values, in the
//! deterministic form of RFC 8949, section 4.2.1.
//!
//! Defaults are left out, and an empty map has no bytes at all. So a drop without added settings
//! has the bytes of ledger format 4. In a packed struct, a number or a length must follow the map.

use std::collections::BTreeMap;

use cbor4ii::core::BoxedRawValue;
use cbor4ii::core::dec::Decode;
use cbor4ii::core::enc::Encode;
use cbor4ii::core::types::Map;
use cbor4ii::core::utils::{BufWriter, SliceReader};

use super::fault::DropFault;
use super::packed::Packed;

/// It precedes a map. No packed number begins like this, so older releases refuse the bytes.
const MAP_MARK: [u8; 2] = [0x80, 0];

/// The most bytes of a map. Three of them must fit into a status, and one into the rest of a page.
const MAP_BYTES_MAX: usize = 16 << 10;

/// Added settings as they are stored. It can have any numbers.
#[derive(Debug, Default)]
pub struct TaggedSettings(BTreeMap<u32, BoxedRawValue>);

/// A value in memory that has added settings. A program knows all settings up to some number.
pub trait WithAddedSettings {
    /// The highest number of those that are set, or 0. `u32::MAX` if this build does not know one.
    fn last_setting(&self) -> u32;

    /// Gives each setting after this number its value in `other`, or else its default.
    fn copy_settings_after(&mut self, number: u32, other: Option<&Self>);

    fn clear_added_settings(&mut self) {
        self.copy_settings_after(0, None);
    }
}

impl TaggedSettings {
    pub fn put<T: Encode + Default + PartialEq>(&mut self, number: u32, value: &T) {
        if *value != T::default() {
            self.0.insert(number, decode(&encode(value)).expect("an encoded value is CBOR"));
        }
    }

    /// Removes a setting. `None` unless [`Self::put`] would write the same bytes.
    pub fn take<T>(&mut self, number: u32) -> Option<T>
    where
        T: Encode + for<'a> Decode<'a> + Default + PartialEq,
    {
        let Some(raw) = self.0.remove(&number) else { return Some(T::default()) };
        decode(raw.as_bytes()).filter(|it| *it != T::default() && encode(it) == raw.as_bytes())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn to_cbor(&self) -> Vec<u8> {
        encode(&Map(Vec::from_iter(&self.0).as_slice()))
    }
}

impl Packed for TaggedSettings {
    fn pack(&self, out: &mut Vec<u8>) {
        if !self.is_empty() {
            out.extend(MAP_MARK);
            self.to_cbor().pack(out);
        }
    }

    fn unpack(bytes: &mut &[u8]) -> Option<Self> {
        let Some(rest) = bytes.strip_prefix(&MAP_MARK) else { return Some(Self::default()) };
        *bytes = rest;
        let cbor = Vec::<u8>::unpack(bytes)?;
        let Map(entries): Map<Vec<_>> = decode(&cbor)?;
        let settings = Self(entries.into_iter().collect());
        (!settings.is_empty() && settings.to_cbor() == cbor).then_some(settings)
    }
}

/// What is wrong with one struct of added settings.
pub(super) fn fault_of_added(added: &(impl WithAddedSettings + Packed)) -> Option<DropFault> {
    if added.last_setting() == u32::MAX {
        return Some(DropFault::UnknownSetting);
    }
    (added.to_packed().len() > MAP_BYTES_MAX).then_some(DropFault::Malformed)
}

fn encode(value: &impl Encode) -> Vec<u8> {
    let mut writer = BufWriter::new(Vec::new());
    value.encode(&mut writer).expect("memory has space");
    writer.into_inner()
}

fn decode<'a, T: Decode<'a>>(bytes: &'a [u8]) -> Option<T> {
    T::decode(&mut SliceReader::new(bytes)).ok()
}

/// Defines the structs in memory, their conversions, and the list `SETTING_FORMATS`.
macro_rules! added_settings {
    ($(
        $(#[$meta:meta])*
        pub struct $name:ident {$(
            $(#[doc = $help:literal])*
            $(#[cfg($only:meta)])?
            $number:literal, since $format:literal: $field:ident: $type:ty,
        )*}
    )*) => {
        /// The number of each setting that this build knows, with its first ledger format.
        pub const SETTING_FORMATS: &[(u32, u8)] = &[$($($(#[cfg($only)])? ($number, $format),)*)*];

        $(
            $(#[$meta])*
            #[derive(Clone, Debug, Default, PartialEq, Eq)]
            pub struct $name {
                $($(#[doc = $help])* $(#[cfg($only)])? pub $field: $type,)*
                /// Whether its bytes had a setting that this build does not know. A client goes on
                /// without it, but a ledger must not.
                pub has_unknown: bool,
            }

            #[allow(unused_mut, reason = "a struct can be without settings")]
            impl super::Packed for $name {
                fn pack(&self, out: &mut Vec<u8>) {
                    let mut stored = super::TaggedSettings::default();
                    $($(#[cfg($only)])? stored.put($number, &self.$field);)*
                    stored.pack(out);
                }

                fn unpack(bytes: &mut &[u8]) -> Option<Self> {
                    let mut stored = super::TaggedSettings::unpack(bytes)?;
                    Some(Self {
                        $($(#[cfg($only)])? $field: stored.take($number)?,)*
                        has_unknown: !stored.is_empty(),
                    })
                }
            }

            #[allow(unused_mut, unused_variables, reason = "a struct can be without settings")]
            impl super::WithAddedSettings for $name {
                fn last_setting(&self) -> u32 {
                    let mut last = if self.has_unknown { u32::MAX } else { 0 };
                    $($(#[cfg($only)])? if self.$field != <$type>::default() {
                        last = last.max($number);
                    })*
                    last
                }

                fn copy_settings_after(&mut self, number: u32, other: Option<&Self>) {
                    let other = other.cloned().unwrap_or_default();
                    $($(#[cfg($only)])? if $number > number {
                        self.$field = other.$field;
                    })*
                    self.has_unknown = false;
                }
            }
        )*
    };
}
pub(super) use added_settings;
