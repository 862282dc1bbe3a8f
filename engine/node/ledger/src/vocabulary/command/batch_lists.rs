//! Counts, measures and joins batches of commands, so that the leader can fill an entry.

use rkyv::Archived;
use sluice_protocol::ban::AddBanItem;
use sluice_protocol::basket::{DrawsItem, ReturnItem};
use sluice_protocol::binding::BindGroupItem;
use sluice_protocol::drops::{CommitDropItem, DropPartItem, SteerSaleItem};
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::line::{JoinLineItem, JoinOnceItem};
use sluice_protocol::lots::DoorJoinItem;
use sluice_protocol::payment::{PayingItem, PurchaseReturnItem, SettleItem};
use sluice_protocol::replacement::{AcceptReplacementsItem, MoveHoldItem, ReplaceItem};
use sluice_protocol::restore::{ResumeItem, TakeOverItem};
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::stock::{BuyerItem, CountItem, DeliveryItem, SetStockItem};
use sluice_protocol::tier::PutTierItem;

use super::access_command::ArchivedSaleCommand;
use super::basket_command::ArchivedBasketCommand;
use super::cart_command::{ArchivedCartCommand, CartCommand};
use super::group_command::{
    ArchivedConsumerGroupCommand, ArchivedPoolAckCommand, ArchivedPutGroupCommand,
};
use super::line_command::{
    ArchivedBindCommand, ArchivedClaimCommand, ArchivedLineCommand, ArchivedMovePlaceCommand,
    ArchivedWishCommand,
};
use super::{
    ArchivedCancelCommand, ArchivedCommandBatch, ArchivedHandedRefusals, ArchivedPutProductCommand,
    ArchivedRaiseLimitsCommand, ArchivedReserveCommand, ArchivedStockChangeCommand, CommandBatch,
    PutProductCommand, ReserveCommand,
};

/// Generates the methods that treat all lists of commands alike. A row names a variant of
/// [`CommandBatch`], and the type as which an entry stores each of its commands. The compiler
/// reports a variant that has no row.
macro_rules! command_lists {
    ($($variant:ident: $stored:ty,)*) => {
        impl CommandBatch {
            /// Number of commands in the batch.
            pub fn len(&self) -> usize {
                match self {
                    $(Self::$variant(items) => items.len(),)*
                    Self::PauseLines | Self::HandOver(_) | Self::Texts(_) => 0,
                }
            }

            fn stored_list_len(&self) -> usize {
                match self {
                    $(Self::$variant(items) => items.len() * size_of::<$stored>(),)*
                    Self::Texts(bytes) => bytes.len(),
                    Self::PauseLines | Self::HandOver(_) => 0,
                }
            }

            fn try_append_list(&mut self, other: &Self) -> bool {
                match (self, other) {
                    $((Self::$variant(own), Self::$variant(new)) => own.extend_from_slice(new),)*
                    _ => return false,
                }
                true
            }
        }

        impl ArchivedCommandBatch {
            pub(crate) fn kind_name(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => stringify!($variant),)*
                    Self::PauseLines => "PauseLines",
                    Self::HandOver(_) => "HandOver",
                    Self::Texts(_) => "Texts",
                }
            }
        }
    };
}

command_lists! {
    Reserve: ArchivedReserveCommand,
    Confirm: u128,
    Cancel: ArchivedCancelCommand,
    Resolve: u128,
    PutProduct: ArchivedPutProductCommand,
    Restock: ArchivedStockChangeCommand,
    WriteOff: ArchivedStockChangeCommand,
    Seal: u64,
    ConsumerGroups: ArchivedConsumerGroupCommand,
    Retire: u64,
    RaiseLimits: ArchivedRaiseLimitsCommand,
    Sales: ArchivedSaleCommand,
    PutTier: PutTierItem,
    AddBan: AddBanItem,
    RemoveBan: u64,
    Lines: ArchivedLineCommand,
    JoinLine: JoinLineItem,
    JoinLineOnce: JoinOnceItem,
    JoinAtDoor: DoorJoinItem,
    Claim: ArchivedClaimCommand,
    Wish: ArchivedWishCommand,
    LeaveLine: ArchivedClaimCommand,
    Extend: Archived<(u128, u64)>,
    ReserveFor: Archived<(ReserveCommand, u32)>,
    PutProductWithHoldAge: Archived<(PutProductCommand, u32)>,
    SetCount: CountItem,
    SetStock: SetStockItem,
    Deliver: DeliveryItem,
    StageDrop: DropPartItem,
    CommitDrop: CommitDropItem,
    SteerSale: SteerSaleItem,
    ImportBuyers: BuyerItem,
    Basket: ArchivedBasketCommand,
    ConfirmVersion: Archived<(u128, u16)>,
    Return: ReturnItem,
    SetDraws: DrawsItem,
    TakeOver: TakeOverItem,
    Resume: ResumeItem,
    CreatePool: ArchivedPutGroupCommand,
    AckEvents: ArchivedPoolAckCommand,
    SetReturnTerms: ReturnTermsItem,
    ForgetPurchases: u32,
    RecordCatalogue: u8,
    BindGroup: BindGroupItem,
    BindTicket: ArchivedBindCommand,
    MoveHold: MoveHoldItem,
    ReplaceOrder: ReplaceItem,
    AcceptReplacements: AcceptReplacementsItem,
    SetKeyLimit: KeyLimitItem,
    ForgetUser: u64,
    MovePlace: ArchivedMovePlaceCommand,
    Cart: ArchivedCartCommand,
    Settle: SettleItem,
    AnnouncePayment: PayingItem,
    ReturnPurchase: PurchaseReturnItem,
    CartWithTicketId: Archived<(CartCommand, u128)>,
    ReuseName: Archived<(PutProductCommand, u32)>,
}

impl CommandBatch {
    /// Whether the batch has no commands.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn has_hold_times(&self) -> bool {
        matches!(self, Self::Reserve(items) if items.first().is_some_and(|it| it.hold_ms.is_some()))
    }

    /// Whether an entry stores the batch as another variant, which has room for a rare field.
    pub(super) fn has_longer_form(&self) -> bool {
        match self {
            Self::Cart(items) => items.iter().any(|it| it.terms.ticket_id != 0),
            _ => self.has_hold_times(),
        }
    }

    pub(super) fn to_stored(&self) -> Self {
        match self {
            Self::Reserve(items) if self.has_hold_times() => {
                Self::ReserveFor(items.iter().map(|it| (*it, it.hold_ms.unwrap_or(0))).collect())
            }
            Self::Cart(items) if self.has_longer_form() => {
                Self::CartWithTicketId(items.iter().map(|it| (*it, it.terms.ticket_id)).collect())
            }
            other => other.clone(),
        }
    }

    /// Number of bytes that the batch needs in an encoded entry, including its header.
    pub fn encoded_len(&self) -> usize {
        let commands_len = match self {
            Self::Reserve(items) if self.has_hold_times() => {
                items.len() * size_of::<Archived<(ReserveCommand, u32)>>()
            }
            Self::Cart(items) if self.has_longer_form() => {
                items.len() * size_of::<Archived<(CartCommand, u128)>>()
            }
            Self::ConsumerGroups(items) => items.iter().map(|item| item.encoded_len()).sum(),
            Self::HandOver(refusals) => {
                size_of::<ArchivedHandedRefusals>() + size_of_val(&refusals.entries[..])
            }
            _ => self.stored_list_len(),
        };
        size_of::<ArchivedCommandBatch>() + commands_len
    }

    /// Appends the commands of `other` if they are of the same kind. Returns whether it has
    /// appended them.
    pub fn try_append(&mut self, other: &Self) -> bool {
        self.has_longer_form() == other.has_longer_form() && self.try_append_list(other)
    }
}
