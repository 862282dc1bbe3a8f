//! What a waiting page must know about a drop, beside the line of its sale.

use std::collections::BTreeMap;

use super::packed::Packed;
use super::views::SalePause;
use crate::line::{LineReply, RoomStatus};
use crate::{UserId, packed};

/// [`DropDraws`] has the offers of this many products.
pub const LISTED_OFFERS_MAX: usize = 200;

/// The ledger keeps an [`EndedDrop`] for this many names: those of a drop a day for 11 years. A
/// read searches all of them.
pub const ENDED_DROPS_MAX: usize = 4096;

packed! {
    /// The draws of a drop that are not over. Any other sale has only a pause and a room.
    #[derive(Default)]
    pub struct DropDraws {
        pub pause: Option<SalePause>,
        /// In the order of their starts. The first has the line of the sale.
        pub draws: Vec<DrawView>,
        /// Who can join a trial. If there is nobody, everybody does.
        pub testers: Vec<UserId>,
        /// What the round of the first draw offers, by the id of the product.
        pub offers: BTreeMap<u64, OfferStock>,
        /// Present if the sale has a line.
        pub room: Option<RoomStatus>,
    }

    pub struct DrawView {
        pub is_trial: bool,
        /// The tiers of a presale. Empty if it is for all.
        pub tiers: Vec<u8>,
        pub line: LineReply,
    }

    /// What remains of a drop that the ledger has removed, for the doors whose rules name it.
    #[derive(Copy)]
    pub struct EndedDrop {
        /// Whether it had a waiting room that was on. Otherwise it needed no tickets.
        pub was_room_on: bool,
    }

    /// What is left of a quota.
    #[derive(Copy)]
    pub struct OfferStock {
        pub has_free: bool,
        /// Whether units are in carts.
        pub has_held: bool,
        /// Whether units are free, in carts, or kept for the public start.
        pub has_unsold: bool,
        /// Whether it has opened for any tier.
        pub has_opened: bool,
        pub has_closed: bool,
    }
}

impl DropDraws {
    /// The index of the draw for which a join gives a place. Without a user, it is for no tester.
    pub fn joined_by(&self, user: Option<UserId>, tier: u8) -> Option<usize> {
        let is_tester =
            self.testers.is_empty() || user.is_some_and(|user| self.testers.contains(&user));
        self.draws.iter().position(|draw| {
            (is_tester || !draw.is_trial) && (draw.tiers.is_empty() || draw.tiers.contains(&tier))
        })
    }
}
