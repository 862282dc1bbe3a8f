//! Which texts a request or a reply may have.

/// A set of the five texts, the trace, the keys, the round and the payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextKinds(pub(super) u16);

impl TextKinds {
    pub const NONE: Self = Self(0);
    pub const PRODUCT: Self = Self(1);
    pub const USER: Self = Self(2);
    pub const ID: Self = Self(4);
    pub const NOTE: Self = Self(8);
    pub const OF_ROUND: Self = Self(Self::ROUND);
    pub const REQUEST: Self = Self(15 | Self::TRACE | Self::KEYS);
    pub const CONFIRM: Self = Self(4 | Self::TRACE | Self::KEYS);
    pub const SETTLE: Self = Self(8 | Self::TRACE | Self::KEYS);
    pub const TRACED: Self = Self(Self::TRACE);
    pub const RETURN: Self = Self(23 | Self::TRACE);
    /// The note names a payment that has failed.
    pub const PURCHASE_RETURN: Self = Self(Self::RETURN.0 | Self::NOTE.0);
    pub const REPLACEMENT: Self = Self(Self::RETURN.0 | Self::KEYS | Self::PAYMENT);
    pub const TRACED_USER: Self = Self(2 | Self::TRACE);
    pub const TRACED_ID: Self = Self(4 | Self::TRACE);
    /// What the ledger stores with a reservation.
    pub const STORED: Self = Self(31 | Self::KEYS | Self::ROUND | Self::PAYMENT);
    /// What an event can have.
    pub const ALL: Self = Self(Self::STORED.0 | Self::TRACE);
    /// The five texts and the keys, which each set for stored texts has.
    pub(super) const STORED_WITH_KEYS: Self = Self(31 | Self::KEYS);
    const TRACE: u16 = 32;
    pub(super) const KEYS: u16 = 64;
    pub(super) const ROUND: u16 = 128;
    pub(super) const PAYMENT: u16 = 256;

    /// Whether a request with these texts takes the trace of its caller. A nak does not: it returns
    /// that of its event.
    pub fn is_traced(self) -> bool {
        self.0 & Self::TRACE != 0 && self != Self::ALL
    }

    /// Whether this set has all texts of `other`.
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// The names of the texts in this set.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        let names = ["product", "user", "id", "note", "order", "trace", "keys", "round", "payment"]
            .into_iter()
            .zip(0..);
        names.filter(move |(_, bit)| self.0 >> bit & 1 == 1).map(|(name, _)| name)
    }
}
