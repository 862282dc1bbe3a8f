//! The contents of log entries.
//!
//! One Raft entry contains one [`EntryPayload`]: thousands of commands, in batches of one kind. So
//! the ledger applies each batch in a tight loop, and can prefetch the memory that the batch needs.
//! On disk and between nodes, the payload has this format:
//!
//! ```text
//! 0 1 version   FORMAT
//! 1 3 reserved  zero
//! 4 4 checksum  CRC-32 (IEEE) of all bytes after it
//! 8 … rkyv archive of EntryPayload (little-endian, 32-bit offsets, unaligned)
//! ```
//!
//! Deliberately not here: the effects of the commands, and the commands for consumer groups
//! (`group_command`), for sales (`access_command`) and for lines (`line_command`). `batch_lists`
//! measures and joins batches, and `format_min` says which format each needs. [`log_entry`] is
//! the entry around a payload, and `wire_bytes` stores items of the protocol in it. `stand_ins`
//! takes its secrets out.

mod access_command;
mod basket_command;
mod batch_lists;
mod cart_command;
mod fields;
mod format_min;
mod group_command;
mod line_command;
pub mod log_entry;
mod stand_ins;
mod wire_bytes;

use rkyv::with::{Map, Skip};
use rkyv::{Archive, Deserialize, Serialize, rancor};
use sluice_protocol::ban::AddBanItem;
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::binding::BindGroupItem;
use sluice_protocol::drops::{ADDED_SETTINGS_FROM, CommitDropItem, DropPartItem, SteerSaleItem};
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::limits_request::RaiseLimitsItem;
use sluice_protocol::line::{JoinLineItem, JoinOnceItem};
use sluice_protocol::lots::DoorJoinItem;
use sluice_protocol::payment::{PayingItem, PurchaseReturnItem, SettleItem};
use sluice_protocol::replacement::{AcceptReplacementsItem, MoveHoldItem, ReplaceItem};
use sluice_protocol::request::{PUT_UNLIMITED, PutProductItem};
use sluice_protocol::restore::{ResumeItem, TakeOverItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::stock::{BuyerItem, CountItem, DeliveryItem, SetStockItem};
use sluice_protocol::tier::PutTierItem;
use thiserror::Error;

use crate::vocabulary::formats::Formats;

pub(crate) use self::basket_command::{NamedItem, named_items, named_portions, texts_of};
pub(crate) use self::cart_command::CartPlace;
pub(crate) use self::fields::check_ids;
pub(crate) use self::group_command::{ArchivedAckCommand, ArchivedNakCommand};
pub(crate) use self::stand_ins::stand_in;
pub(crate) use self::wire_bytes::WireBytes;
pub(crate) use self::wire_bytes::{native, read_item};
pub use access_command::{ArchivedSaleCommand, SaleCommand, TicketVerdict};
pub use basket_command::{ArchivedBasketCommand, BasketCommand};
pub use cart_command::{ArchivedCartCommand, CartCommand, CartTerms};
pub use group_command::{
    AckCommand, ConsumerGroupCommand, GroupById, GroupByName, NakCommand, PoolAckCommand,
    PutGroupCommand, StoredGroupSettings,
};
pub use group_command::{
    ArchivedConsumerGroupCommand, ArchivedGroupByName, ArchivedPoolAckCommand,
    ArchivedPutGroupCommand,
};
pub use line_command::{
    ArchivedBindCommand, ArchivedClaimCommand, ArchivedLineCommand, ArchivedMovePlaceCommand,
    ArchivedWishCommand, BindCommand, ClaimCommand, LineCommand, MovePlaceCommand, WishCommand,
};
pub use stand_ins::without_secrets;

/// The newest format that this build reads.
pub const FORMAT: u8 = Formats::NEWEST.entries;
const PREFIX_LEN: usize = 8;

/// The contents of one log entry.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
pub struct EntryPayload {
    /// The Raft term in which the proposer was the leader. If the log entry has another term, the
    /// ledger ignores its commands, because the proposer may have told its clients that the
    /// commands were not executed. This is only a safeguard: replicas do not forward proposals to
    /// another leader.
    pub proposer_term: u64,
    /// The ledger clock of the proposer, in milliseconds since 1970. Ledger time moves forward to
    /// this time.
    pub proposer_time_ms: u64,
    /// The length of the grace period that starts with this entry, in milliseconds. It is 0, except
    /// in the first entry after an outage.
    pub grace_ms: u32,
    /// The commands, in order. An entry without commands is a time entry, which only moves ledger
    /// time forward.
    pub batches: Vec<CommandBatch>,
}

/// Commands of one kind.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
pub enum CommandBatch {
    /// Reserve units. Either all commands have a hold time, or none has.
    Reserve(Vec<ReserveCommand>),
    /// Confirm paid reservations. Each item is a reservation id.
    Confirm(Vec<u128>),
    /// Cancel reservations. An unknown id becomes a tombstone, so that it cannot be used later.
    Cancel(Vec<CancelCommand>),
    /// Return the outcomes of reservations. An unknown id becomes a tombstone, so that it cannot be
    /// used later. Each item is a reservation id.
    Resolve(Vec<u128>),
    /// Create products, or change their terms.
    PutProduct(Vec<PutProductCommand>),
    /// Add stock.
    Restock(Vec<StockChangeCommand>),
    /// Remove free stock.
    WriteOff(Vec<StockChangeCommand>),
    /// Declare that no stock will be added. Each item is a product id.
    Seal(Vec<u64>),
    /// Commands for consumer groups.
    ConsumerGroups(Vec<ConsumerGroupCommand>),
    /// Retire products. Each item is a product id.
    Retire(Vec<u64>),
    /// Raise the limits of the ledger.
    RaiseLimits(Vec<RaiseLimitsCommand>),
    /// Commands for sales.
    Sales(Vec<SaleCommand>),
    /// Replace the terms of tiers.
    PutTier(#[rkyv(with = Map<WireBytes<40>>)] Vec<PutTierItem>),
    /// Ban users.
    AddBan(#[rkyv(with = Map<WireBytes<24>>)] Vec<AddBanItem>),
    /// Remove bans. Each item is a user id.
    RemoveBan(Vec<u64>),
    /// Commands of operators for lines.
    Lines(Vec<LineCommand>),
    /// Add users to lines.
    JoinLine(#[rkyv(with = Map<WireBytes<48>>)] Vec<JoinLineItem>),
    /// Present places.
    Claim(Vec<ClaimCommand>),
    /// The disk of the proposer is nearly full or too slow, so it refuses claims and reservations.
    /// The lines pause until an entry comes without this batch. It has no commands, and is the
    /// last batch of its entry.
    PauseLines,
    /// Refusals for the next leader. They are no commands, and do not change the ledger.
    HandOver(Box<HandedRefusals>),
    /// Move deadlines of holds. Each item is a reservation id and its new deadline.
    Extend(Vec<(u128, u64)>),
    /// How an entry stores reserve commands with hold times.
    ReserveFor(Vec<(ReserveCommand, u32)>),
    /// Like `PutProduct`, each with the maximum age of a hold in milliseconds. 0 = the default.
    PutProductWithHoldAge(Vec<(PutProductCommand, u32)>),
    /// The texts of the next batch, with one entry for each of its commands. They are no commands.
    Texts(Vec<u8>),
    /// Set the unsold units of products.
    SetCount(#[rkyv(with = Map<WireBytes<40>>)] Vec<CountItem>),
    /// Like `PutProductWithHoldAge`, but the name of a retired product gets a new product.
    ReuseName(Vec<(PutProductCommand, u32)>),
    /// Reserve or change baskets.
    Basket(Vec<BasketCommand>),
    /// Like `Confirm`, each with the version that was paid.
    ConfirmVersion(Vec<(u128, u16)>),
    /// Take sold units back.
    Return(#[rkyv(with = Map<WireBytes<56>>)] Vec<ReturnItem>),
    /// Set the components of products.
    SetDraws(#[rkyv(with = Map<WireBytes<104>>)] Vec<DrawsItem>),
    /// Present places, and name products.
    Wish(Vec<WishCommand>),
    /// Give tickets back.
    LeaveLine(Vec<ClaimCommand>),
    /// Repeat what a lost cluster has done.
    TakeOver(#[rkyv(with = Map<WireBytes<64>>)] Vec<TakeOverItem>),
    /// End the takeover or the pause of a restored ledger.
    Resume(#[rkyv(with = Map<WireBytes<16>>)] Vec<ResumeItem>),
    /// Count purchases in another system towards limits.
    ImportBuyers(#[rkyv(with = Map<WireBytes<32>>)] Vec<BuyerItem>),
    /// Create pools.
    CreatePool(Vec<PutGroupCommand>),
    /// Acknowledge events of pools.
    AckEvents(Vec<PoolAckCommand>),
    /// Change the return terms of products.
    SetReturnTerms(#[rkyv(with = Map<WireBytes<24>>)] Vec<ReturnTermsItem>),
    /// Memory is short. Each item is a number of folded records to forget early.
    ForgetPurchases(Vec<u32>),
    /// Replace the destinations of consumer groups.
    BindGroup(#[rkyv(with = Map<WireBytes<240>>)] Vec<BindGroupItem>),
    /// Give events definitions from now on. Each item is one request, and is 0.
    RecordCatalogue(Vec<u8>),
    /// Move tickets of lines to other users.
    BindTicket(Vec<BindCommand>),
    /// Give holds to other users.
    MoveHold(#[rkyv(with = Map<WireBytes<32>>)] Vec<MoveHoldItem>),
    /// Exchange or transfer sold units.
    ReplaceOrder(#[rkyv(with = Map<WireBytes<72>>)] Vec<ReplaceItem>),
    /// Say whether consumer groups understand exchanges and transfers.
    AcceptReplacements(#[rkyv(with = Map<WireBytes<40>>)] Vec<AcceptReplacementsItem>),
    /// Set the limits of sales for buyer keys.
    SetKeyLimit(#[rkyv(with = Map<WireBytes<248>>)] Vec<KeyLimitItem>),
    /// Remove the texts of users. Each item is a user id.
    ForgetUser(Vec<u64>),
    /// Give places in lines to other users.
    MovePlace(Vec<MovePlaceCommand>),
    /// Hold or confirm carts.
    Cart(Vec<CartCommand>),
    /// Set the stock of products.
    SetStock(#[rkyv(with = Map<WireBytes<32>>)] Vec<SetStockItem>),
    /// Store parts of the changes of drops.
    StageDrop(#[rkyv(with = Map<WireBytes<512>>)] Vec<DropPartItem>),
    /// Make staged changes.
    CommitDrop(#[rkyv(with = Map<WireBytes<152>>)] Vec<CommitDropItem>),
    /// Pause or resume sales, or try drops, or call them off.
    SteerSale(#[rkyv(with = Map<WireBytes<440>>)] Vec<SteerSaleItem>),
    /// Add users to lines, unless they have had their turns.
    JoinLineOnce(#[rkyv(with = Map<WireBytes<56>>)] Vec<JoinOnceItem>),
    /// How an entry stores `Cart` with single-use tickets. If each cart had room for such an id,
    /// a full frame without tickets would not fit into an entry.
    CartWithTicketId(Vec<(CartCommand, u128)>),
    /// Decide whether payments buy their carts.
    Settle(#[rkyv(with = Map<WireBytes<32>>)] Vec<SettleItem>),
    /// Keep holds while their payments are under way.
    AnnouncePayment(#[rkyv(with = Map<WireBytes<32>>)] Vec<PayingItem>),
    /// Take sold units of purchases back.
    ReturnPurchase(#[rkyv(with = Map<WireBytes<88>>)] Vec<PurchaseReturnItem>),
    /// Add the visitors of doors to lines.
    JoinAtDoor(#[rkyv(with = Map<WireBytes<80>>)] Vec<DoorJoinItem>),
    /// Add the units of deliveries.
    Deliver(#[rkyv(with = Map<WireBytes<32>>)] Vec<DeliveryItem>),
}

/// Refusals of unmarked requests that one process has given without the log.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct HandedRefusals {
    /// The secret with which the process has hashed the requests.
    pub secret: u128,
    /// The ledger time until which nodes keep the refusals, in milliseconds since 1970.
    pub keep_until_ms: u64,
    /// All ids whose refusals the process has evicted were created before this time.
    pub evicted_until_ms: u64,
    /// For each refusal, the highest 56 bits of its hash, followed by its status.
    pub entries: Vec<u64>,
}

/// Raises the limits of the ledger. A value of 0 keeps the current limit.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaiseLimitsCommand {
    /// The maximum number of records.
    pub records_max: u64,
    /// How long outcomes are remembered, in milliseconds.
    pub retention_ms: u64,
}

/// Reserves units of a product for a user.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReserveCommand {
    /// Reservation id.
    pub id: u128,
    /// Product id. For a name, the number that a net thread has found for it, or 0.
    pub product: u64,
    /// User id.
    pub user: u64,
    /// Number of units.
    pub quantity: u32,
    /// The result of checking the request's ticket.
    pub ticket: TicketVerdict,
    /// How long the hold lasts. `None` = the hold time of the product.
    #[rkyv(with = Skip)]
    pub hold_ms: Option<u32>,
}

impl From<&ArchivedReserveCommand> for ReserveCommand {
    #[inline]
    fn from(command: &ArchivedReserveCommand) -> Self {
        Self {
            id: command.id.to_native(),
            product: command.product.to_native(),
            user: command.user.to_native(),
            quantity: command.quantity.to_native(),
            ticket: TicketVerdict::from(&command.ticket),
            hold_ms: None,
        }
    }
}

/// Cancels a reservation.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct CancelCommand {
    /// Reservation id.
    pub id: u128,
    /// A reason code that the shop defines.
    pub reason: u32,
}

/// Creates a product, or changes its terms.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct PutProductCommand {
    /// Product id.
    pub product: u64,
    /// Stock of a new product. With `None`, the command only changes the terms of an existing
    /// product.
    pub stock: Option<u64>,
    /// Start of the sale, as in [`sluice_protocol::request::ProductTerms`].
    pub opens_ms: u64,
    /// End of the sale, as in [`sluice_protocol::request::ProductTerms`].
    pub closes_ms: u64,
    /// Units that one user may have, as in [`sluice_protocol::request::ProductTerms`].
    pub per_user_limit: u32,
    /// Duration of a hold, as in [`sluice_protocol::request::ProductTerms`].
    pub hold_ms: u32,
    /// Flag bits. [`PUT_UNLIMITED`] means that a new product has unlimited stock, and is used only
    /// together with `stock`. The bits of [`sluice_protocol::request::PUT_KEEP_TERMS`] select the
    /// terms that an existing product keeps. The two highest bits forbid and allow late confirms.
    pub flags: u8,
}

/// Adds or removes stock.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct StockChangeCommand {
    /// The id of this change. A retry has the same id.
    pub id: u128,
    /// Product id.
    pub product: u64,
    /// Number of units.
    pub quantity: u32,
}

impl From<&RaiseLimitsItem> for RaiseLimitsCommand {
    fn from(item: &RaiseLimitsItem) -> Self {
        Self { records_max: item.records_max(), retention_ms: item.retention_ms() }
    }
}

impl From<&PutProductItem> for PutProductCommand {
    fn from(item: &PutProductItem) -> Self {
        let terms = item.terms();
        let unlimited = if terms.unlimited { PUT_UNLIMITED } else { 0 };
        Self {
            product: item.product().0,
            stock: item.stock(),
            opens_ms: terms.opens_ms,
            closes_ms: terms.closes_ms,
            per_user_limit: terms.per_user_limit,
            hold_ms: terms.hold_ms,
            flags: (unlimited | item.kept() | item.late_confirm_flags()) as u8,
        }
    }
}

/// Why the bytes of a log entry cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum EntryError {
    /// A newer version of Sluice has written the entry.
    #[error("log entry has format {got}; this build reads up to {FORMAT}: run the newer version")]
    Newer {
        /// The format of the entry.
        got: u8,
    },
    /// The leader knew a setting of a drop that this build lacks.
    #[error("log entry has a setting of a drop that this build lacks: run the newer version")]
    UnknownSetting,
    /// The bytes differ from those that were written.
    #[error("log entry is damaged: {0}")]
    Damaged(&'static str),
}

impl EntryPayload {
    /// Encodes the payload as the bytes of a log entry, in the newest format.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_as(FORMAT)
    }

    /// Encodes the payload with this format number, which selects the rules that apply it. All
    /// formats have the same layout.
    pub fn encode_as(&self, format: u8) -> Vec<u8> {
        if self.batches.iter().any(CommandBatch::has_longer_form) {
            let batches = self.batches.iter().map(CommandBatch::to_stored).collect();
            return Self { batches, ..*self }.encode_as(format);
        }
        let batches_len: usize = self.batches.iter().map(CommandBatch::encoded_len).sum();
        let len = PREFIX_LEN + size_of::<ArchivedEntryPayload>() + batches_len;
        let mut bytes = Vec::with_capacity(len);
        bytes.extend_from_slice(&[0; PREFIX_LEN]);
        let mut bytes = rkyv::api::high::to_bytes_in::<_, rancor::Failure>(self, bytes)
            .expect("serialising an entry to memory cannot fail");
        let checksum = crc32fast::hash(&bytes[PREFIX_LEN..]);
        bytes[0] = format;
        bytes[4..PREFIX_LEN].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Checks an entry, and returns a view that reads it in place.
    ///
    /// # Errors
    ///
    /// [`EntryError`] if the entry is newer than this build, or the bytes are damaged.
    pub fn decode(bytes: &[u8]) -> Result<&ArchivedEntryPayload, EntryError> {
        let Some((prefix, archive)) = bytes.split_at_checked(PREFIX_LEN) else {
            return Err(EntryError::Damaged("shorter than its header"));
        };
        if prefix[0] > FORMAT {
            return Err(EntryError::Newer { got: prefix[0] });
        }
        if prefix[0] < Formats::OLDEST.entries {
            return Err(EntryError::Damaged("unknown format number"));
        }
        if prefix[1..4] != [0; 3] {
            return Err(EntryError::Damaged("reserved bytes are not zero"));
        }
        if crc32fast::hash(archive).to_le_bytes() != prefix[4..] {
            return Err(EntryError::Damaged("checksum does not match"));
        }
        let payload = rkyv::access::<ArchivedEntryPayload, rancor::Failure>(archive)
            .map_err(|_| EntryError::Damaged("not a valid rkyv archive"))?;
        // The leaders of older formats have staged any bytes.
        if prefix[0] >= ADDED_SETTINGS_FROM && payload.batches.iter().any(has_unknown_setting) {
            return Err(EntryError::UnknownSetting);
        }
        Ok(payload)
    }
}

fn has_unknown_setting(batch: &ArchivedCommandBatch) -> bool {
    let ArchivedCommandBatch::StageDrop(parts) = batch else { return false };
    parts.iter().map(read_item).any(|part: DropPartItem| part.format_min().is_none())
}
