//! What an event says about a change of the catalogue or the stock, so that a restored cluster can
//! repeat it. This *definition* is the note of the event: a kind in one byte, and then its fields.
//!
//! Events have definitions from the first `RecordCatalogue` on. None has a secret.
//!
//! This module is internal to Sluice.

use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, FromZeros, IntoBytes};

use crate::ban::{AddBanItem, UserIdItem};
use crate::basket::{DrawsItem, VersionItem};
use crate::drops::{Packed, PieceHead};
use crate::event::Event;
use crate::key_limit::KeyLimitItem;
use crate::limits::{NAME_MAX, NOTE_MAX, SALE_KEYS_MAX};
use crate::line::TurnBegun;
use crate::payment::{RefundDue, RefundHead, is_payment_id};
use crate::request::{ProductTerms, RequestItem};
use crate::returns::ReturnTermsItem;
use crate::sale::{KeyView, SaleName, SaleSettings, SaleSettingsRecord};
use crate::text::KeyKind;
use crate::tier::PutTierItem;
use crate::wire_type::{flags_where, layouts};
use crate::{DropRound, ReservationId, Texts, UserId, UserKey};

layouts! {
    /// Asks that events have definitions from now on.
    pub struct RecordCatalogueItem: Debug, RequestItem {
        reserved: [u8; 8] as WireForm::Reserved,
    }

    /// The terms of a product.
    pub struct ProductDefinition: Debug {
        /// The stock with which it was created.
        first_stock: U64 => u64,
        /// When it opens.
        opens_ms: U64,
        /// When it closes.
        closes_ms: U64,
        /// The limit for each user.
        per_user_limit: U32,
        /// The length of a hold.
        hold_ms: U32,
        /// The maximum age of a hold. 0 = the default.
        hold_age_ms: U32 => u32,
        flags: U32 {
            /// It has no stock, and never sells out.
            const UNLIMITED: u32 = 1;
            /// An expired hold can be confirmed.
            const LATE_CONFIRMS: u32 = 2;
            /// The event has created the product.
            const IS_NEW: u32 = 4;
            /// It has taken the name of a retired product.
            const REUSES_NAME: u32 = 8;
            /// Its number with leading zeros finds it.
            const PREDATES_NAMES: u32 = 16;
            /// It is only sold and returned as a component.
            const IS_CAPACITY: u32 = 32;
        },
    }

    /// A sale without its products and its secrets.
    pub struct SaleDefinition: Debug {
        /// The sale.
        pub name: SaleName,
        /// Its schedule, its rates, and whether it needs tickets.
        settings: SaleSettingsRecord,
        /// The limit for each user.
        limit: U32 => u32,
        flags: U32 {
            /// It has a line.
            const HAS_LINE: u32 = 1;
            /// It was closed during an early access, and keeps its opening time.
            const KEEPS_OPENING: u32 = 2;
        },
        /// The number of its ticket keys.
        key_count: U32,
        /// Their ids.
        key_ids: [U32; SALE_KEYS_MAX],
        /// Their fingerprints.
        fingerprints: [U64; SALE_KEYS_MAX],
    }

    /// Units of a product that go on counting for a key, although their buyer is forgotten.
    pub struct KeptCount: Debug {
        /// The number of the key.
        key: U64 => UserId,
        /// The units.
        units: U64 => u64,
        /// The end of their period, in seconds since 1970. 0 if the limit does not renew.
        end_s: U32 => u32,
    }

    /// The units of all forgotten buyers that go on counting for a key in a round or a period.
    pub struct KeptTally: Debug {
        /// The number of the key, or that of the user if the limit is for users.
        holder: U64 => UserId,
        /// The kind of the key if its limit renews, and otherwise 0.
        period_kind: U64,
        /// The start of the period.
        period_start_ms: U64,
        /// The units.
        units: U32 => u32,
    }

    /// A line of an order has taken its units in a tier.
    pub struct HoldTier: Debug {
        /// The id of the line.
        id: U128 => ReservationId,
        /// Its user.
        user: U64 => UserId,
        /// The sequence of its event `Reserved`.
        sequence: U64 => u64,
        /// How many of its units were set aside for the tier.
        set_aside: U32 => u32,
        /// The tier.
        tier: u8 => u8,
    }

    /// The ticket of a line has left its user.
    pub struct TicketMove: Debug {
        /// The sale.
        pub name: SaleName,
        /// The user who had the ticket.
        giver: U64 => UserId,
        /// The user who has it now. The giver, if the cart of another user has used it.
        receiver: U64 => UserId,
    }

    /// The order of a cart has used up a single-use ticket.
    pub struct TicketUse: Debug {
        /// The id that the ticket names.
        ticket: U128 => ReservationId,
        /// The id of the order.
        order: U128 => ReservationId,
    }
}

const _: () = assert!(size_of::<ProductDefinition>() + NAME_MAX < NOTE_MAX);
const _: () = assert!(size_of::<SaleDefinition>() < NOTE_MAX);
const _: () = assert!(size_of::<KeyLimitItem>() < NOTE_MAX);

/// One change. It concerns the product of its event, unless [`Self::borrows_product`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Definition<'a> {
    /// The product has these terms, and this name unless it is empty.
    Product(ProductDefinition, &'a [u8]),
    Draws(DrawsItem),
    Tier(PutTierItem),
    ReturnTerms(ReturnTermsItem),
    /// The product belongs to this sale.
    Sale(SaleDefinition),
    /// The product belongs to no sale.
    NoSale,
    /// A user is banned, by this name unless it is empty.
    Ban(AddBanItem, &'a [u8]),
    NoBan(UserIdItem),
    /// A request has added the units of the event. They come from no count and no return.
    Restock,
    /// A request has removed the units of the event.
    WriteOff,
    Seal,
    Retire,
    /// Bans have changed that have no events of their own.
    OmittedBans,
    /// Buyers of the product were imported.
    OmittedBuyers,
    /// A sale that has no product.
    EmptySale(SaleDefinition),
    KeyLimit(KeyLimitItem),
    HoldTier(HoldTier),
    TicketMove(TicketMove),
    /// A user is forgotten. The event has this definition also before `RecordCatalogue`, and the
    /// name is its text of a user.
    Forgotten(UserIdItem),
    /// An order has moved to a user who is now forgotten, so its versions before this one are too.
    ForgottenVersions(VersionItem),
    KeptCount(KeptCount),
    /// A piece of a [notice](crate::drops::DropNotice).
    DropPiece(PieceHead, &'a [u8]),
    TicketUse(TicketUse),
    KeptTally(KeptTally, DropRound),
    /// The payment with this id has bought nothing. Its event needs no `RecordCatalogue` either.
    Refund(RefundHead, &'a [u8]),
    Turn(TurnBegun, DropRound),
    WaitEnded(ReservationId),
}

impl<'a> Definition<'a> {
    /// The bytes of the definition of an event. The note of a reservation is none.
    pub fn bytes_of(event: &Event, texts: &'a Texts) -> Option<&'a [u8]> {
        if event.kind.has_user() { None } else { texts.note() }
    }

    /// Returns `None` for an unknown kind or a wrong length.
    pub fn decode(bytes: &'a [u8]) -> Option<Self> {
        let (kind, fields) = bytes.split_first()?;
        match (kind, fields) {
            (1, _) => with_name(fields).map(|(product, name)| Self::Product(product, name)),
            (2, _) => DrawsItem::read_from_bytes(fields).ok().map(Self::Draws),
            (3, _) => PutTierItem::read_from_bytes(fields).ok().map(Self::Tier),
            (4, _) => ReturnTermsItem::read_from_bytes(fields).ok().map(Self::ReturnTerms),
            (5, _) => SaleDefinition::read_from_bytes(fields).ok().map(Self::Sale),
            (6, []) => Some(Self::NoSale),
            (7, _) => with_name(fields).map(|(ban, name)| Self::Ban(ban, name)),
            (8, _) => UserIdItem::read_from_bytes(fields).ok().map(Self::NoBan),
            (9, []) => Some(Self::Restock),
            (10, []) => Some(Self::WriteOff),
            (11, []) => Some(Self::Seal),
            (12, []) => Some(Self::Retire),
            (13, []) => Some(Self::OmittedBans),
            (14, []) => Some(Self::OmittedBuyers),
            (15, _) => SaleDefinition::read_from_bytes(fields).ok().map(Self::EmptySale),
            (16, _) => KeyLimitItem::read_from_bytes(fields).ok().map(Self::KeyLimit),
            (17, _) => UserIdItem::read_from_bytes(fields).ok().map(Self::Forgotten),
            (18, _) => VersionItem::read_from_bytes(fields).ok().map(Self::ForgottenVersions),
            (19, _) => KeptCount::read_from_bytes(fields).ok().map(Self::KeptCount),
            (20, _) => HoldTier::read_from_bytes(fields).ok().map(Self::HoldTier),
            (21, _) => TicketMove::read_from_bytes(fields).ok().map(Self::TicketMove),
            (22, mut rest) => PieceHead::unpack(&mut rest).map(|head| Self::DropPiece(head, rest)),
            (23, _) => TicketUse::read_from_bytes(fields).ok().map(Self::TicketUse),
            (24, _) => {
                let (kept, round) = KeptTally::read_from_prefix(fields).ok()?;
                Some(Self::KeptTally(kept, DropRound::from_text(round)?))
            }
            (26, _) => {
                let (turn, round) = TurnBegun::read_from_prefix(fields).ok()?;
                Some(Self::Turn(turn, DropRound::from_text(round)?))
            }
            (27, _) => Some(Self::WaitEnded(u128::from_le_bytes(fields.try_into().ok()?).into())),
            (25, _) => {
                let (head, id) = RefundHead::read_from_prefix(fields).ok()?;
                (head.cause().is_some() && is_payment_id(id)).then_some(Self::Refund(head, id))
            }
            _ => None,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        let (kind, fields): (u8, &[u8]) = match self {
            Self::Product(product, _) => (1, product.as_bytes()),
            Self::Draws(item) => (2, item.as_bytes()),
            Self::Tier(item) => (3, item.as_bytes()),
            Self::ReturnTerms(item) => (4, item.as_bytes()),
            Self::Sale(sale) => (5, sale.as_bytes()),
            Self::NoSale => (6, &[]),
            Self::Ban(item, _) => (7, item.as_bytes()),
            Self::NoBan(item) => (8, item.as_bytes()),
            Self::Restock => (9, &[]),
            Self::WriteOff => (10, &[]),
            Self::Seal => (11, &[]),
            Self::Retire => (12, &[]),
            Self::OmittedBans => (13, &[]),
            Self::OmittedBuyers => (14, &[]),
            Self::EmptySale(sale) => (15, sale.as_bytes()),
            Self::KeyLimit(item) => (16, item.as_bytes()),
            Self::Forgotten(item) => (17, item.as_bytes()),
            Self::ForgottenVersions(item) => (18, item.as_bytes()),
            Self::KeptCount(count) => (19, count.as_bytes()),
            Self::HoldTier(hold) => (20, hold.as_bytes()),
            Self::TicketMove(ticket) => (21, ticket.as_bytes()),
            Self::DropPiece(head, piece) => return [&[22], &head.to_packed()[..], piece].concat(),
            Self::Refund(head, id) => return [&[25], head.as_bytes(), id].concat(),
            Self::Turn(turn, round) => return [&[26], turn.as_bytes(), &round.to_text()].concat(),
            Self::WaitEnded(cart) => return [&[27], &cart.0.to_le_bytes()[..]].concat(),
            Self::TicketUse(used) => (23, used.as_bytes()),
            Self::KeptTally(kept, round) => {
                return [&[24], kept.as_bytes(), &round.to_text()[..]].concat();
            }
        };
        [&[kind], fields, self.name()].concat()
    }

    /// The name of the product, or of the banned user. Empty for other kinds.
    pub fn name(&self) -> &'a [u8] {
        match self {
            Self::Product(_, name) | Self::Ban(_, name) => name,
            _ => &[],
        }
    }

    /// Whether the event names a product only because each event must.
    pub fn borrows_product(&self) -> bool {
        matches!(
            self,
            Self::Ban(..)
                | Self::NoBan(_)
                | Self::OmittedBans
                | Self::EmptySale(_)
                | Self::KeyLimit(_)
                | Self::TicketMove(_)
                | Self::TicketUse(_)
                | Self::KeptTally(..)
                | Self::Refund(..)
                | Self::Turn(..)
                | Self::WaitEnded(_)
                | Self::DropPiece(..)
                | Self::Forgotten(_)
                | Self::ForgottenVersions(_)
        )
    }

    /// Whether order systems must erase something.
    pub fn is_forgetting(&self) -> bool {
        matches!(self, Self::Forgotten(_) | Self::ForgottenVersions(_))
    }

    /// The user, if the definition is about a ban.
    pub fn banned_user(&self) -> Option<UserId> {
        match self {
            Self::Ban(item, _) => Some(item.user()),
            Self::NoBan(item) => Some(item.user()),
            _ => None,
        }
    }
}

impl Event {
    /// The payment that the shop must give back, if this `TermsChanged` says so.
    pub fn refund_due(&self, texts: &Texts) -> Option<RefundDue> {
        let Definition::Refund(head, id) = Definition::decode(Definition::bytes_of(self, texts)?)?
        else {
            return None;
        };
        let payment = str::from_utf8(id).ok()?.to_owned();
        Some(RefundDue { reference: head.reference, payment, cause: head.cause()? })
    }

    /// The user whom the order system must forget, if this `TermsChanged` says so.
    pub fn forgotten_user(&self, texts: &Texts) -> Option<UserKey> {
        match Definition::decode(Definition::bytes_of(self, texts)?)? {
            Definition::Forgotten(item) => Some(texts.user_key(item.user())),
            _ => None,
        }
    }
}

fn with_name<T: FromBytes>(fields: &[u8]) -> Option<(T, &[u8])> {
    T::read_from_prefix(fields).ok().filter(|(_, name)| name.len() <= NAME_MAX)
}

impl Default for RecordCatalogueItem {
    fn default() -> Self {
        Self::new_zeroed()
    }
}

impl KeptCount {
    pub fn new(key: UserId, units: u64, end_s: u32) -> Self {
        Self { key: key.0.into(), units: units.into(), end_s: end_s.into() }
    }
}

impl KeptTally {
    /// It stores at most `u32::MAX` units, which reach every limit.
    pub fn new(holder: UserId, period: Option<(KeyKind, u64)>, units: u64) -> Self {
        Self {
            holder: holder.0.into(),
            period_kind: period.map_or(0, |(kind, _)| kind.to_bits()).into(),
            period_start_ms: period.map_or(0, |(_, start_ms)| start_ms).into(),
            units: u32::try_from(units).unwrap_or(u32::MAX).into(),
        }
    }

    /// The kind of the key and the start of the period, if the limit renews.
    pub fn period(&self) -> Option<(KeyKind, u64)> {
        let kind = self.period_kind.get();
        (kind != 0).then(|| (KeyKind::from_bits(kind), self.period_start_ms.get()))
    }
}

impl HoldTier {
    pub fn new(id: ReservationId, user: UserId, sequence: u64, tier: u8, set_aside: u32) -> Self {
        Self {
            id: id.0.into(),
            user: user.0.into(),
            sequence: sequence.into(),
            set_aside: set_aside.into(),
            tier,
        }
    }
}

impl TicketMove {
    pub fn new(name: SaleName, giver: UserId, receiver: UserId) -> Self {
        Self { name, giver: giver.0.into(), receiver: receiver.0.into() }
    }
}

impl TicketUse {
    pub fn new(ticket: ReservationId, order: ReservationId) -> Self {
        Self { ticket: ticket.0.into(), order: order.0.into() }
    }
}

impl ProductDefinition {
    pub fn new(terms: ProductTerms, hold_age_ms: u32, allows_late_confirms: bool) -> Self {
        let flags =
            flags_where([(terms.unlimited, UNLIMITED), (allows_late_confirms, LATE_CONFIRMS)]);
        Self {
            first_stock: U64::ZERO,
            opens_ms: terms.opens_ms.into(),
            closes_ms: terms.closes_ms.into(),
            per_user_limit: terms.per_user_limit.into(),
            hold_ms: terms.hold_ms.into(),
            hold_age_ms: hold_age_ms.into(),
            flags: flags.into(),
        }
    }

    /// Makes this the definition of the event that has created the product.
    #[must_use]
    pub fn as_new(self, first_stock: u64, reuses_name: bool, predates_names: bool) -> Self {
        let flags = flags_where([
            (true, IS_NEW),
            (reuses_name, REUSES_NAME),
            (predates_names, PREDATES_NAMES),
        ]);
        Self { first_stock: first_stock.into(), flags: (self.flags.get() | flags).into(), ..self }
    }

    pub fn terms(&self) -> ProductTerms {
        ProductTerms {
            opens_ms: self.opens_ms.get(),
            closes_ms: self.closes_ms.get(),
            per_user_limit: self.per_user_limit.get(),
            hold_ms: self.hold_ms.get(),
            unlimited: self.flags.get() & UNLIMITED != 0,
        }
    }

    pub fn allows_late_confirms(&self) -> bool {
        self.flags.get() & LATE_CONFIRMS != 0
    }

    #[must_use]
    pub fn with_capacity(self, is_capacity: bool) -> Self {
        Self {
            flags: (self.flags.get() | flags_where([(is_capacity, IS_CAPACITY)])).into(),
            ..self
        }
    }

    pub fn is_capacity(&self) -> bool {
        self.flags.get() & IS_CAPACITY != 0
    }

    pub fn is_new(&self) -> bool {
        self.flags.get() & IS_NEW != 0
    }

    pub fn reuses_name(&self) -> bool {
        self.flags.get() & REUSES_NAME != 0
    }

    pub fn predates_names(&self) -> bool {
        self.flags.get() & PREDATES_NAMES != 0
    }
}

impl SaleDefinition {
    pub fn new(name: SaleName, settings: SaleSettings, limit: u32) -> Self {
        Self { name, settings: settings.into(), limit: limit.into(), ..Self::new_zeroed() }
    }

    #[must_use]
    pub fn with_state(self, has_line: bool, keeps_opening: bool) -> Self {
        let flags = flags_where([(has_line, HAS_LINE), (keeps_opening, KEEPS_OPENING)]);
        Self { flags: flags.into(), ..self }
    }

    #[must_use]
    pub fn with_keys(mut self, keys: impl Iterator<Item = KeyView>) -> Self {
        for (nth, key) in keys.take(SALE_KEYS_MAX).enumerate() {
            self.key_ids[nth] = key.id.into();
            self.fingerprints[nth] = key.fingerprint.into();
            self.key_count = (nth as u32 + 1).into();
        }
        self
    }

    pub fn settings(&self) -> SaleSettings {
        self.settings.into()
    }

    pub fn has_line(&self) -> bool {
        self.flags.get() & HAS_LINE != 0
    }

    pub fn keeps_opening(&self) -> bool {
        self.flags.get() & KEEPS_OPENING != 0
    }

    pub fn keys(&self) -> impl Iterator<Item = KeyView> + use<> {
        let keys = self.key_ids.into_iter().zip(self.fingerprints);
        let keys = keys.take(self.key_count.get() as usize);
        keys.map(|(id, fingerprint)| KeyView { id: id.get(), fingerprint: fingerprint.get() })
    }
}
