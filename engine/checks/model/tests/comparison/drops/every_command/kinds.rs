//! Lists the kinds of commands. A new variant of a command does not compile until it is listed
//! here, and then not until `arguments` can make it.

use sluice_ledger::command::{CommandBatch, ConsumerGroupCommand, LineCommand, SaleCommand};
use sluice_protocol::drops::SteerAction;

/// Declares an enum with the variants of another, but without their fields.
macro_rules! kinds {
    ($kind:ident of $command:ident: $($variant:ident),+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum $kind { $($variant),+ }

        impl $kind {
            fn all() -> impl Iterator<Item = Self> {
                [$(Self::$variant),+].into_iter()
            }

            fn of(command: &$command) -> Self {
                match command { $($command::$variant { .. } => Self::$variant),+ }
            }
        }
    };
}

kinds! { BatchVariant of CommandBatch:
    Reserve, ReserveFor, Basket, Cart, CartWithTicketId, Confirm, ConfirmVersion, Cancel, Resolve,
    Extend, Return, MoveHold, ReplaceOrder, Settle, AnnouncePayment, ReturnPurchase,
    PutProduct, PutProductWithHoldAge, ReuseName, SetDraws, SetReturnTerms, Restock, WriteOff,
    SetCount, SetStock, Deliver, Seal, Retire,
    Sales, SetKeyLimit, ForgetUser, PutTier, AddBan, RemoveBan, ImportBuyers,
    StageDrop, CommitDrop, SteerSale,
    Lines, JoinLine, JoinLineOnce, JoinAtDoor, Claim, Wish, LeaveLine, MovePlace, BindTicket,
    ConsumerGroups, BindGroup, AcceptReplacements, CreatePool, AckEvents,
    RaiseLimits, ForgetPurchases, RecordCatalogue, TakeOver, Resume,
    Texts, HandOver, PauseLines
}
kinds! { SaleVariant of SaleCommand:
    Put, Open, Close, Remove, AddProduct, RemoveProduct, AddKey, RemoveKey, SetLimit
}
kinds! { LineVariant of LineCommand: Put, Remove, BeaconValue, Outage, BanAddress }
kinds! { SteerVariant of SteerAction:
    Pause, Resume, RoomOff, RoomOn, SetAbsence, CallOff, BeginTrial, EndTrial
}
kinds! { GroupVariant of ConsumerGroupCommand:
    PutGroup, RemoveGroup, SeekGroup, JoinGroup, LeaveGroup, Ack, Nak, Redrive, DropDeadLetter
}

/// A variant of a batch, or of the commands in it if these are an enum too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CommandVariant {
    Batch(BatchVariant),
    Sale(SaleVariant),
    Line(LineVariant),
    Steer(SteerVariant),
    Group(GroupVariant),
}

impl CommandVariant {
    pub(super) fn all() -> Vec<Self> {
        let within = |batch| match batch {
            BatchVariant::Sales => SaleVariant::all().map(Self::Sale).collect(),
            BatchVariant::Lines => LineVariant::all().map(Self::Line).collect(),
            BatchVariant::SteerSale => SteerVariant::all().map(Self::Steer).collect(),
            BatchVariant::ConsumerGroups => GroupVariant::all().map(Self::Group).collect(),
            other => vec![Self::Batch(other)],
        };
        BatchVariant::all().flat_map(within).collect()
    }

    /// The kind of the first command. `None` for an empty list of commands.
    pub(super) fn of(batch: &CommandBatch) -> Option<Self> {
        use CommandBatch::{ConsumerGroups, HandOver, Lines, PauseLines, Sales, SteerSale, Texts};
        Some(match batch {
            Texts(_) | HandOver(_) | PauseLines => Self::Batch(BatchVariant::of(batch)),
            _ if batch.is_empty() => return None,
            Sales(all) => Self::Sale(SaleVariant::of(&all[0])),
            Lines(all) => Self::Line(LineVariant::of(&all[0])),
            SteerSale(all) => Self::Steer(SteerVariant::of(&all[0].action()?)),
            ConsumerGroups(all) => Self::Group(GroupVariant::of(&all[0])),
            _ => Self::Batch(BatchVariant::of(batch)),
        })
    }
}
