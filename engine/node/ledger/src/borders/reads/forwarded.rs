//! The public queries that one part or one borrower answers. Their comments are with these.

use std::collections::BTreeSet;
use std::sync::Arc;

use sluice_protocol::availability::ProductAvailability;
use sluice_protocol::ban::BanView;
use sluice_protocol::binding::BindingReply;
use sluice_protocol::group::GroupName;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::line::{LineView, RoomStatus, TurnItem};
use sluice_protocol::response::{LedgerPosition, ReservationReply, ReservationView};
use sluice_protocol::sale::SaleName;
use sluice_protocol::staff::VisitReply;
use sluice_protocol::text::{TextFields, TextList};
use sluice_protocol::{Answer, ProductId, ReservationId, ReservationState, Texts, UserId};

use crate::borders::Ledger;
use crate::rules::rooms::{HolderNews, JoinRules, PlaceGivers};
use crate::state::catalogue::{LedgerSale, ProductState, ProductTiers};
use crate::state::limits::PaddedUsers;
use crate::views::shelf::{JointUnits, ProductDeal};
use crate::vocabulary::effect::LineVisit;
use crate::vocabulary::settings::LedgerSettings;

macro_rules! forward {
    (to $part:ident: $($methods:tt)+) => { forward!(ledger => ledger.$part; $($methods)+); };
    (to $lend:ident(): $($methods:tt)+) => { forward!(ledger => ledger.$lend(); $($methods)+); };
    ($ledger:ident => $target:expr;
        $(fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)+) => {
        impl Ledger {$(
            #[doc = concat!("See this method of `", stringify!($target), "`.")]
            #[inline]
            pub fn $name(&self, $($argument: $type),*) $(-> $result)? {
                let $ledger = self;
                $target.$name($($argument),*)
            }
        )+}
    };
}

forward! { to book():
    fn has_due_holds() -> bool;
    fn return_terms(product: ProductId) -> Answer;
    fn reservation_texts(id: ReservationId) -> TextFields<'_>;
    fn reservation(id: ReservationId) -> Option<(ReservationState, ReservationView)>;
}

forward! { to replies():
    fn reservation_reply(id: ReservationId) -> ReservationReply;
    fn named_reservation_reply(id: ReservationId, text: &[u8]) -> (ReservationReply, Texts);
}

forward! { to drops:
    fn advances_drops(since_ms: u64, until_ms: u64) -> bool;
}

forward! { to limit_check():
    fn padded_users() -> Option<Arc<PaddedUsers>>;
    fn sale_units(sale: u64, user: u64) -> u64;
}

forward! { to limits:
    fn has_units_to_move() -> bool;
    fn products_read_by_limit(sale: u64) -> usize;
    fn stored_bans() -> impl Iterator<Item = BanView>;
    fn settled_padded_users() -> Option<&Arc<PaddedUsers>>;
    fn banned_name(user: UserId) -> &[u8];
}

forward! { to lists:
    fn has_waiting_carts() -> bool;
}

forward! { to log:
    fn awaits_takeover() -> bool;
    fn format_min() -> u8;
    fn grace_left_ms() -> u64;
    fn index() -> u64;
    fn now_ms() -> u64;
    fn position() -> LedgerPosition;
    fn sequence() -> u64;
    fn settings() -> LedgerSettings;
    fn is_paused() -> bool;
}

forward! { to room_check():
    fn join_rules(sale: &LedgerSale) -> JoinRules;
    fn turn_of(item: &TurnItem) -> Answer;
    fn line(name: SaleName) -> Option<LineView>;
    fn line_of(sale: u64) -> Option<LineView>;
    fn room(sale: &LedgerSale) -> Option<RoomStatus>;
    fn earliest_ticket_end_ms(sale: &LedgerSale) -> u64;
    fn visit_rows(user: UserId, visits: Vec<LineVisit>) -> Vec<VisitReply>;
}

forward! { to orders:
    fn has_folded_orders() -> bool;
    fn answers_for_folded_orders() -> bool;
}

forward! { to rooms:
    fn has_rooms() -> bool;
    fn products_read_by_rooms() -> u64;
    fn has_running_room() -> bool;
    fn has_turns() -> bool;
    fn rooms_with_users() -> impl Iterator<Item = u64>;
    fn place_givers(sale: &LedgerSale) -> Vec<(u64, PlaceGivers)>;
}

forward! { to sales:
    fn key_limits_of(name: SaleName) -> Option<&[KeyLimit]>;
    fn limit_of_sale(name: SaleName) -> u32;
}

forward! { to shelf():
    fn quota_in(round: u32, slot: u32) -> Option<u64>;
    fn joint_units_of(round: u32, slot: u32) -> Option<JointUnits>;
    fn visit_joint_units(visits_all: bool, visit: impl FnMut(JointUnits, u64));
    fn may_change_sale(product: u64, since_ms: u64, until_ms: u64) -> bool;
    fn availability(product: ProductId) -> Option<ProductAvailability>;
    fn product_state(product: ProductId) -> Option<ProductState>;
    fn separate_deal(product: ProductId) -> Option<ProductDeal<'_>>;
    fn selling_tiers(product: ProductId) -> Option<(&ProductTiers, u32)>;
    fn sale_of(product: ProductId) -> Option<&Arc<LedgerSale>>;
    fn sale_named(name: SaleName) -> Option<&Arc<LedgerSale>>;
    fn sale(id: u64) -> Option<&Arc<LedgerSale>>;
}

forward! { to stock:
    fn is_older_than_names() -> bool;
    fn find_name(name: &[u8]) -> Option<ProductId>;
    fn predates_names(product: ProductId) -> bool;
    fn product_name(product: ProductId) -> &[u8];
    fn is_current_number(product: u64, name: &[u8]) -> bool;
    fn components_of(product: ProductId) -> impl Iterator<Item = (ProductId, u32)>;
}

impl Ledger {
    /// The reply to QueryCart: the cart as it waits, or else its last order.
    pub fn cart_replies(
        &self,
        key: ReservationId,
        text: &[u8],
    ) -> (Vec<ReservationReply>, TextList) {
        self.waiting_reply(key).unwrap_or_else(|| self.replies().cart_replies(key, text))
    }

    /// Builds the index for lookups, or frees it.
    pub fn set_lookup_index(&mut self, is_on: bool) {
        self.orders.set_lookup_index(is_on);
    }

    /// The ids of the sales whose rooms have changed since the last call.
    pub fn take_changed_rooms(&mut self) -> BTreeSet<u64> {
        self.rooms.take_changed_rooms()
    }

    /// Notes an event about an order, for [`Self::take_holder_news`].
    pub fn watch_order(&mut self, id: ReservationId, text: &[u8]) {
        self.rooms.watch_order(id.0, text);
    }

    /// The tickets and turns of a sale's room that have changed since the last call, or all.
    pub fn take_holder_news(&mut self, sale: u64, wants_all: bool) -> Option<HolderNews> {
        let users = self.rooms.take_changed_holders(sale).filter(|_| !wants_all);
        self.room_check().holder_news(sale, users)
    }

    /// The reply to QueryBinding.
    pub fn binding_reply(&self, name: GroupName) -> BindingReply {
        self.groups.binding_reply(&self.log, name)
    }
}
