//! What the model stores about lists.

use std::sync::Arc;

use sluice_protocol::line::LineView;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Answer, DropRound, ReservationState, Texts};

use crate::model::applier::ModelApplier;
use crate::model::cart_plan::KnownCart;
use crate::model::cart_rows::ModelCart;
use crate::model::drops::state::{ModelDrops, RoundId};
use crate::model::shop_state::ShopState;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::model) struct ModelList {
    pub(super) round: RoundId,
    pub(super) name: DropRound,
    pub(super) view: LineView,
    /// The time from which its key is derived.
    pub(super) keyed_ms: u64,
    /// Whether it was created after the time at which its raffle should have closed.
    pub(super) is_hasty: bool,
    pub(super) raffle_users: Vec<u64>,
    /// In the order of their sequences.
    pub(super) carts: Vec<ModelWaitingCart>,
    /// The step of its remaining carts, if it has ended.
    pub(super) ending: Option<ListStep>,
    /// Whether offers were still due when it was last served.
    pub(super) is_offering: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::model) struct ModelWaitingCart {
    pub(super) list: u64,
    pub(in crate::model) key: u128,
    pub(in crate::model) user: u64,
    pub(in crate::model) product: u64,
    pub(super) quantity: u32,
    /// Its id, its user, its note and its keys.
    pub(super) texts: Texts,
    /// The last revision or time that a request has named. 0 = none.
    pub(in crate::model) stamp: u64,
    pub(super) is_time: bool,
    /// The keys of the kinds that the drop has limited at its last change.
    pub(super) lots: Vec<BuyerKey>,
    /// The sequence of its entry, or of its last change.
    pub(in crate::model) sequence: u64,
    /// `None` while it is in the raffle.
    pub(super) position: Option<u64>,
    /// The users of the room with a lower position come first. 0 for a cart of the raffle.
    pub(super) room_place: u64,
}

impl ModelList {
    /// Whether the order of all carts is known.
    pub(super) fn is_ranked(&self) -> bool {
        self.view.ordering_key.is_some() && self.carts.iter().all(|it| it.position.is_some())
    }

    pub(super) fn ahead_of(&self, cart: &ModelWaitingCart) -> Option<u64> {
        let rivals = self.carts.iter().filter(|it| it.product == cart.product);
        let ahead = rivals.filter(|it| it.position < cart.position).count();
        self.is_ranked().then_some(ahead as u64)
    }
}

impl ModelDrops {
    pub(super) fn live_lists(&self) -> impl Iterator<Item = &ModelList> {
        self.lists.values().map(Arc::as_ref).filter(|list| list.ending.is_none())
    }

    pub(super) fn list_of(&self, round: RoundId) -> Option<&ModelList> {
        self.live_lists().find(|list| list.round == round)
    }

    /// Also those of lists that have ended.
    pub(in crate::model) fn listed_carts(&self) -> impl Iterator<Item = &ModelWaitingCart> {
        self.lists.values().flat_map(|list| &list.carts)
    }
}

impl ModelWaitingCart {
    pub(super) fn stamped(&self, row: ModelCart) -> ModelCart {
        match self.stamp {
            0 => row,
            sent_us if self.is_time => ModelCart { sent_us, ..row },
            revision => ModelCart { revision, ..row },
        }
    }
}

impl dyn ShopState + '_ {
    /// The entry of a cart, unless its list has ended, or it has had an order since.
    pub(in crate::model) fn entry_of(&self, cart: &KnownCart) -> Option<&ModelWaitingCart> {
        let mut all = self.access().drops.live_lists().flat_map(|list| &list.carts);
        let entry = all.find(|it| it.key == cart.key)?;
        let has_order = cart.last.as_ref().map(|it| it.first()).is_some_and(|it| {
            cart.is_kept || it.state == ReservationState::Confirmed || it.sequence > entry.sequence
        });
        (!has_order).then_some(entry)
    }

    pub(super) fn waiting_answer(&self, cart: &ModelWaitingCart) -> Answer {
        let ahead = self.access().drops.lists[&cart.list].ahead_of(cart);
        Answer::cart_waits(self.at(), cart.sequence, ahead)
    }
}

impl ModelApplier<'_> {
    pub(super) fn list_mut(&mut self, id: u64) -> &mut ModelList {
        Arc::make_mut(self.drops_mut().lists.get_mut(&id).expect("the list exists"))
    }
}
