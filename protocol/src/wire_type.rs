//! Declares each struct on the wire once. Its getters, the check of its reserved bytes, its text in
//! the audit log, and its table in `docs/internals/frames.md` follow from its rows:
//!
//! ```text
//! /// The help of the struct.
//! pub struct Name: Debug, RequestItem {
//!     /// The help of a field. `=>` adds a public getter with this type.
//!     product: U64 => ProductId,
//!     flags: U32 {
//!         /// The help of a bit. The constant belongs to the module.
//!         const IS_SPECIAL: u32 = 1;
//!     },
//!     reserved: [u8; 4] as WireForm::Reserved,
//! }
//! ```
//!
//! `as` replaces the [`WireForm`] that the type of the field has. The traits that zerocopy derives
//! name the types of all fields, so a released struct must keep these types.
//!
//! This module is internal to Sluice.

mod layout;

pub use self::layout::{WireField, WireFlag, WireForm, WireLayout};
pub(crate) use self::layout::{WireType, flags_where};

macro_rules! layouts {
    ($(
        $(#[doc = $help:literal])*
        $visibility:vis struct $name:ident $(: $($trait:ident),+)? {$(
            $(#[doc = $field_help:literal])*
            $field_visibility:vis $field:ident: $wire:ty $(=> $public:ty)? $({$(
                $(#[doc = $flag_help:literal])*
                $flag_visibility:vis const $flag:ident: $flag_type:ty = $mask:literal;
            )*})? $(as $form:expr)?,
        )*}
    )*) => {$(
        $crate::wire_type::wire_type! {
            $(#[doc = $help])*
            $visibility struct $name {
                $($(#[doc = $field_help])* $field_visibility $field: $wire,)*
            }
        }

        $($($(
            #[doc = concat!("A bit of [`", stringify!($name), "`].")]
            $(#[doc = $flag_help])*
            $flag_visibility const $flag: $flag_type = $mask;
        )*)?)*

        const _: () = {
            use $crate::wire_type::{WireField, WireForm, WireLayout, WireType};

            impl $name {
                const FIELDS: [WireField; [$(stringify!($field)),*].len()] = [$(
                    WireField {
                        name: stringify!($field),
                        help: concat!($($field_help),*),
                        offset: std::mem::offset_of!($name, $field),
                        size: size_of::<$wire>(),
                        form: <$wire>::FORM,
                    }
                    $(.with_form(WireForm::Flags(&[$($crate::wire_type::WireFlag {
                        name: stringify!($flag),
                        help: concat!($($flag_help),*),
                        mask: $mask,
                    },)*])))?
                    $(.with_form($form))?,
                )*];

                $($crate::wire_type::getter! { $(#[doc = $field_help])* $field $(-> $public)? })*
            }

            impl WireType for $name {
                const FORM: WireForm = WireForm::Fields(&WireLayout {
                    name: stringify!($name),
                    help: concat!($($help),*),
                    size: size_of::<Self>(),
                    fields: &Self::FIELDS,
                });

                #[inline]
                fn check_at(&self, start: usize) -> Result<(), $crate::error::DecodeError> {
                    let [$($field),*] = const { &Self::FIELDS };
                    $($field.check(&self.$field, start)?;)*
                    Ok(())
                }
            }

            $crate::wire_type::implement! { $name { $($field)* } $($($trait)+)? }
        };
    )*};
}
pub(crate) use layouts;

/// Defines the getter of a row in `layouts!`, if the row has a public type.
macro_rules! getter {
    ($(#[$help:meta])* $field:ident) => {};
    ($(#[$help:meta])* $field:ident -> $public:ty) => {
        $(#[$help])*
        #[inline]
        pub fn $field(&self) -> $public {
            self.$field.get().into()
        }
    };
}
pub(crate) use getter;

/// Implements the traits after the name of a struct in `layouts!`.
macro_rules! implement {
    ($name:ident $fields:tt $($trait:ident)*) => {
        $($crate::wire_type::implement! { impl $trait for $name $fields })*
    };
    (impl Debug for $name:ident { $($field:ident)* }) => {
        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let mut out = f.debug_struct(stringify!($name));
                let [$($field),*] = &Self::FIELDS;
                $($field.show(&self.$field, &mut out);)*
                out.finish()
            }
        }
    };
    (impl RequestItem for $name:ident $fields:tt) => {
        impl RequestItem for $name {
            #[inline]
            fn check(&self) -> Result<(), $crate::error::DecodeError> {
                self.check_at(0)
            }
        }
    };
}
pub(crate) use implement;

/// Defines a struct that is read in place from received bytes.
macro_rules! wire_type {
    ($(#[$attribute:meta])* $visibility:vis struct $($definition:tt)*) => {
        $(#[$attribute])*
        #[derive(
            zerocopy::FromBytes,
            zerocopy::IntoBytes,
            zerocopy::KnownLayout,
            zerocopy::Immutable,
            zerocopy::Unaligned,
            Clone,
            Copy,
            PartialEq,
            Eq,
        )]
        #[repr(C)]
        $visibility struct $($definition)*
    };
}
pub(crate) use wire_type;

/// Defines a name of at most `$len` characters, which is padded with zeros on the wire.
macro_rules! name_type {
    ($(#[$doc:meta])* $name:ident, $len:ident) => {
        $crate::wire_type::wire_type! {
            $(#[$doc])*
            #[derive(PartialOrd, Ord, Hash)]
            pub struct $name([u8; $len]);
        }

        impl $name {
            /// The empty name. It is not valid, and sorts before all other names.
            pub const NONE: Self = Self([0; $len]);

            /// Returns the name, or `None` if the text is not a valid name.
            pub fn new(text: &str) -> Option<Self> {
                let mut name = [0; $len];
                name.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
                let name = Self(name);
                name.is_valid().then_some(name)
            }

            /// Returns the name as text. Returns an empty text if the bytes are not UTF-8.
            pub fn as_str(&self) -> &str {
                let len = self.0.iter().position(|byte| *byte == 0).unwrap_or($len);
                std::str::from_utf8(&self.0[..len]).unwrap_or_default()
            }

            /// Returns the bytes of the name, padded with zeros.
            pub fn bytes(self) -> [u8; $len] {
                self.0
            }

            /// Returns whether this is a valid name. Received bytes can contain any value.
            pub fn is_valid(&self) -> bool {
                let len = self.as_str().len();
                let is_allowed =
                    |byte: &u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.');
                len > 0
                    && self.0[..len].iter().all(is_allowed)
                    && self.0[len..].iter().all(|byte| *byte == 0)
            }
        }

        impl $crate::wire_type::WireType for $name {
            const FORM: $crate::wire_type::WireForm = $crate::wire_type::WireForm::Name;

            /// A client can send any bytes as a name, so they are quoted and escaped.
            fn show(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let len = self.0.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
                write!(f, "\"{}\"", self.0[..len].escape_ascii())
            }
        }

        impl From<[u8; $len]> for $name {
            fn from(bytes: [u8; $len]) -> Self {
                Self(bytes)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                let text = std::fmt::from_fn(|f| $crate::wire_type::WireType::show(self, f));
                write!(f, concat!(stringify!($name), "({})"), text)
            }
        }
    };
}
pub(crate) use name_type;
