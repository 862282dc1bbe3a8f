//! Why the ledger refuses to change or to steer a drop.

use crate::response::LedgerPosition;
use crate::{Answer, Status};

macro_rules! faults {
    ($($name:ident = $number:literal: $text:literal,)*) => {
        /// The cause of a [`DropRefusal`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
        #[strum(serialize_all = "snake_case")]
        pub enum DropFault {
            $(#[doc = $text] $name = $number,)*
        }

        impl DropFault {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// The cause as a sentence.
            pub fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

faults! {
    Outdated = 1: "The drop has changed since the plan was made.",
    StockChanged = 2: "The product or its stock has changed since the plan was made.",
    Incomplete = 3: "The cluster lacks parts of the change. Send it again.",
    Malformed = 4: "The request cannot be read, or is too large.",
    NotADrop = 5: "The name belongs to a stored sale, which is no drop.",
    Overlap = 6: "Another drop or a stored sale has the product at the same time.",
    SlotsOverlap = 7: "A slot, its presale or its waiting room begins before another slot has ended.",
    Ended = 8: "The drop has no round that is still to end.",
    CalledOff = 9: "The drop was called off. Use another name.",
    BadCalendar = 10: "The drop ends before it starts, or its slots or other times are invalid.",
    BadLimit = 11: "A limit is too high, or there are too many kinds of keys.",
    BadRate = 12: "A rate limit is out of range.",
    BadRoom = 13: "The rate, the wave or the ticket time of the waiting room is out of range.",
    BadBeacon = 14: "The early list must close in time for a value of the beacon.",
    BadQuota = 15: "The quota is too high, or lower than the units that are set aside.",
    BadOfferTimes = 16: "The time to pay is out of range, or the product closes before it opens.",
    BadTiers = 17: "There are too many tiers, or one has the number 0.",
    UnknownProduct = 18: "The product does not exist, or is retired.",
    Twice = 19: "The change names the product twice.",
    TooMany = 20: "The drop has too many products, or the cluster too many products or drops.",
    BadStock = 21: "The product is unlimited or sealed, or the stock is out of range.",
    UnitsInUse = 22: "Orders or tiers have more units than the new stock.",
    BadMoment = 23: "The count is older than the last one or than the known sales, or in the future.",
    BadContents = 24: "A bundle has up to 8 different parts that exist, and none of them is a bundle.",
    ContentsInUse = 25: "The contents of a product with orders or with sealed parts cannot change.",
    TrialTooLate = 26: "A trial must end before the drop starts, and before its early list closes.",
    BadName = 27: "A new name cannot start with '-', and cannot be '.' or '..'.",
    UnknownSetting = 28: "The cluster does not know a setting of the drop. Upgrade its nodes.",
    BadPaymentHold = 29: "A payment keeps its units for up to 24 hours, and a slow one for 14 days.",
    BadTurn = 30: "A turn lasts up to 2 hours.",
    BadLots = 31: "An address has up to 100 lots.",
    BadListOpening = 32: "The early list must open before it closes.",
    BadTitle = 33: "The title of a drop has up to 200 bytes.",
    NeedsQuota = 34: "To sell beside usual orders or to keep units back, each product needs a quota.",
    BadSharedQuota = 35: "A shared quota is for up to 128 products, without units that are set aside.",
    BadList = 36: "The size, a time, the beacon or the form of the waiting list is invalid.",
    ListTooWide = 37: "A drop with a waiting list has up to 256 products.",
}

/// A refusal with what it is about. On the wire it is `WrongPhase`, with the fault in `aux`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DropRefusal {
    pub fault: DropFault,
    /// The position from 1 among the offers of the change and then its products. 0 if it is about
    /// none. For an overlap, the number of the product.
    pub subject: u64,
    /// For an overlap, the id of the other sale.
    pub other_sale: u64,
    /// For an overlap, when it begins.
    pub time_ms: u64,
}

impl From<DropFault> for DropRefusal {
    fn from(fault: DropFault) -> Self {
        Self { fault, subject: 0, other_sale: 0, time_ms: 0 }
    }
}

impl DropRefusal {
    pub fn answer(self, at: LedgerPosition) -> Answer {
        let answer = Answer::new(Status::WrongPhase, at).with_aux(self.fault as u32);
        answer.with_numbers(self.subject, self.other_sale, self.time_ms)
    }

    /// Reads the answer to StageDrop, CommitDrop or SteerSale.
    pub fn of(answer: &Answer) -> Option<Self> {
        let fault = *DropFault::ALL.iter().find(|fault| **fault as u32 == answer.aux())?;
        let [subject, other_sale, time_ms] = answer.numbers();
        let is_refusal = answer.status() == Some(Status::WrongPhase);
        is_refusal.then_some(Self { fault, subject, other_sale, time_ms })
    }
}
