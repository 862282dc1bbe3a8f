//! The layout of a type as plain data, and what follows from it for each field: its check, and its
//! text in `Debug`.

use std::fmt;

use zerocopy::little_endian::{U16, U32, U64, U128};
use zerocopy::{Immutable, IntoBytes};

use crate::error::DecodeError;

/// The fields of a struct on the wire.
#[derive(Clone, Copy, Debug)]
pub struct WireLayout {
    pub name: &'static str,
    pub help: &'static str,
    pub size: usize,
    pub fields: &'static [WireField],
}

/// One field of a [`WireLayout`].
#[derive(Clone, Copy, Debug)]
pub struct WireField {
    pub name: &'static str,
    pub help: &'static str,
    pub offset: usize,
    pub size: usize,
    pub form: WireForm,
}

/// What the bytes of a field are.
#[derive(Clone, Copy, Debug)]
pub enum WireForm {
    /// A number, a hash, or a list of them. It may have any bytes.
    Value,
    /// The name of a sale, a group or a beacon.
    Name,
    /// A key or a signature. `Debug` never shows it.
    Secret,
    /// Zeros.
    Reserved,
    /// These bits. All others are zero.
    Flags(&'static [WireFlag]),
    /// A struct, or a list of them. A struct is checked with the item that contains it.
    Fields(&'static WireLayout),
    /// A struct that the client only passes on, such as the ticket of a buyer. It may have any
    /// bytes, because a fault would close a connection that serves other buyers too.
    Unchecked(&'static WireForm),
}

/// One bit of [`WireForm::Flags`].
#[derive(Clone, Copy, Debug)]
pub struct WireFlag {
    pub name: &'static str,
    pub help: &'static str,
    pub mask: u64,
}

/// A type that can be a field on the wire.
pub(crate) trait WireType: IntoBytes + Immutable + Copy + fmt::Debug {
    const FORM: WireForm;

    /// The value for a getter. The numbers of zerocopy have their own `get`, which takes
    /// precedence.
    fn get(self) -> Self {
        self
    }

    /// Checks the fields of a struct that starts at this offset in its item.
    fn check_at(&self, _start: usize) -> Result<(), DecodeError> {
        Ok(())
    }

    /// Writes the value for people.
    fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl WireField {
    pub(crate) const fn with_form(self, form: WireForm) -> Self {
        Self { form, ..self }
    }

    /// Each hold is checked, so this must be inlined: `self` is a constant, and only the
    /// test of the reserved bytes remains.
    #[inline(always)]
    pub(crate) fn check(&self, value: &impl WireType, start: usize) -> Result<(), DecodeError> {
        let offset = start + self.offset;
        let wrong_byte = match self.form {
            WireForm::Fields(_) => return value.check_at(offset),
            WireForm::Reserved => value.as_bytes().iter().position(|byte| *byte != 0),
            WireForm::Flags(flags) => (unknown_bits(flags, value.as_bytes()) != 0).then_some(0),
            WireForm::Value | WireForm::Name | WireForm::Secret | WireForm::Unchecked(_) => None,
        };
        match wrong_byte {
            None => Ok(()),
            Some(at) => Err(DecodeError::ReservedNotZero { offset: (offset + at) as u32 }),
        }
    }

    /// Adds the field to the `Debug` of its struct.
    pub(crate) fn show(&self, value: &impl WireType, out: &mut fmt::DebugStruct<'_, '_>) {
        let text = fmt::from_fn(|f| match self.form {
            WireForm::Secret => f.write_str("hidden"),
            WireForm::Flags(flags) => f.write_str(&flag_names(flags, value.as_bytes())),
            _ => value.show(f),
        });
        if !matches!(self.form, WireForm::Reserved) {
            out.field(self.name, &text);
        }
    }
}

macro_rules! numbers {
    ($($type:ty: $format:literal),*) => {$(
        impl WireType for $type {
            const FORM: WireForm = WireForm::Value;

            fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, $format, self.get())
            }
        }
    )*};
}

// Only ids have 128 bits.
numbers!(u8: "{}", U16: "{}", U32: "{}", U64: "{}", U128: "{:032x}");

impl<T: WireType, const LEN: usize> WireType for [T; LEN] {
    const FORM: WireForm = T::FORM;

    fn show(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.iter().map(|element| fmt::from_fn(|f| element.show(f))))
            .finish()
    }
}

/// The body of a ping, and of its reply.
impl WireType for () {
    const FORM: WireForm = WireForm::Reserved;
}

/// Returns the flags whose condition is true.
pub(crate) fn flags_where<const LEN: usize>(flags: [(bool, u32); LEN]) -> u32 {
    flags.into_iter().filter(|(is_set, _)| *is_set).fold(0, |bits, (_, flag)| bits | flag)
}

#[inline]
fn little_endian(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[inline]
fn unknown_bits(flags: &[WireFlag], bytes: &[u8]) -> u64 {
    flags.iter().fold(little_endian(bytes), |bits, flag| bits & !flag.mask)
}

fn flag_names(flags: &[WireFlag], bytes: &[u8]) -> String {
    let set = flags.iter().filter(|flag| little_endian(bytes) & flag.mask != 0);
    let mut names: Vec<String> = set.map(|flag| flag.name.to_owned()).collect();
    match unknown_bits(flags, bytes) {
        0 if names.is_empty() => names.push("0".to_owned()),
        0 => {}
        unknown => names.push(format!("{unknown:#x}")),
    }
    names.join(" | ")
}
