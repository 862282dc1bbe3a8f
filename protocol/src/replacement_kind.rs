//! The mark of the events that belong to an exchange or a transfer.

/// Why a paid order was replaced by a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReplacementKind {
    /// The same user gets other units.
    Exchange = 1,
    /// Another user gets the same units.
    Transfer = 2,
}

/// The position of a [`ReplacementKind`] in the detail of a `Returned` or a `Confirmed` event.
const KIND_SHIFT: u32 = 4;

impl ReplacementKind {
    /// All kinds.
    pub const ALL: &[Self] = &[Self::Exchange, Self::Transfer];

    /// Its name in JSON, and in the id of its return.
    pub fn name(self) -> &'static str {
        match self {
            Self::Exchange => "exchange",
            Self::Transfer => "transfer",
        }
    }

    /// The code that a SQL sink writes into the column `reason` of the new order.
    pub fn reason(self) -> u32 {
        4_000_000_003 + self as u32
    }

    /// The kind to which the return with this text belongs.
    pub fn of_return_id(text: &[u8]) -> Option<Self> {
        let (word, _) = text.split_at(text.iter().position(|byte| *byte == b':')?);
        Self::ALL.iter().copied().find(|kind| kind.name().as_bytes() == word)
    }

    #[doc(hidden)]
    pub fn detail(self) -> u64 {
        (self as u64) << KIND_SHIFT
    }

    #[doc(hidden)]
    pub fn from_detail(detail: u64) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| detail & 3 << KIND_SHIFT == kind.detail())
    }
}
