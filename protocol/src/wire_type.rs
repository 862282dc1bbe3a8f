//! Macros that define types with a fixed layout on the wire.

/// Defines a struct that is read in place from received bytes.
macro_rules! wire_type {
    ($(#[$attribute:meta])* pub struct $($definition:tt)*) => {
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
        pub struct $($definition)*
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
                write!(f, concat!(stringify!($name), "({:?})"), self.as_str())
            }
        }
    };
}
pub(crate) use name_type;
