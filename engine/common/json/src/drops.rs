//! The state and the results of drops, and what a page shows of a product.

use sluice_client::view::{OfferSales, RoundSales};
use sluice_client::{
    DealOffer, DropSales, DropSlot, DropState, ProductAvailability, Selling, UserTurn,
};
use sluice_protocol::report::NumberOrText;

use crate::declaration::views;

views! {
    /// What a new order of a product meets.
    AvailableJson from |found: &ProductAvailability| {
        /// The free units that its quota and its draws allow. 2^40 if nothing limits them.
        available: u64 = found.available,
        /// Those that users without a tier can hold now. 0 unless the state is `open`.
        #[serde(skip_serializing_if = "Option::is_none")]
        for_public: Option<u64> = Some(found.for_public),
        /// The units that can still become available, such as those in holds.
        #[serde(skip_serializing_if = "Option::is_none")]
        held: Option<u64> = Some(found.held),
        /// Whether a hold needs a ticket. Only `available` has it, while `for_public` is not 0.
        #[serde(skip_serializing_if = "Option::is_none")]
        needs_ticket: Option<bool> = None,
        /// For these users: `unscheduled`, `scheduled`, `open`, `paused` or `closed`.
        #[serde(skip_serializing_if = "Option::is_none")]
        state: Option<&'static str> = Some(Selling::of(found).phase.name()),
        /// When selling starts for them, if it is scheduled.
        #[serde(skip_serializing_if = "Option::is_none")]
        opens_ms: Option<u64> = found.schedule().opening().time_ms(),
        /// When selling ends. 0 = never.
        #[serde(skip_serializing_if = "Option::is_none")]
        closes_ms: Option<u64> = Some(found.closes_ms),
        /// The most units for one of them. 0 = only `sale_limit` applies.
        #[serde(skip_serializing_if = "Option::is_none")]
        per_user_limit: Option<u32> = Some(found.per_user_limit),
        /// The most units that one user may have of all products of its drop. 0 = no limit.
        #[serde(skip_serializing_if = "Option::is_none")]
        sale_limit: Option<u32> = Some(found.sale_limit),
        /// The drop whose terms these are.
        #[serde(skip_serializing_if = "Option::is_none")]
        drop: Option<String> = found.sale.filter(|_| found.is_drop).map(|it| it.to_string()),
        /// Otherwise its stored sale, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        sale: Option<String> = found.sale.filter(|_| !found.is_drop).map(|it| it.to_string()),
        /// The drop, if it sells through a waiting room. Only `available` has it.
        #[serde(skip_serializing_if = "Option::is_none")]
        room: Option<String> = None,
        /// How long a turn lasts, if this room gives turns.
        #[serde(skip_serializing_if = "Option::is_none")]
        turn_ms: Option<u32> = None,
        /// What an item meets that asks for the deal, if one runs or is still to come.
        #[serde(skip_serializing_if = "Option::is_none")]
        deal: Option<Box<DealJson>> = found.deal.as_ref().map(|deal| Box::new(deal.into())),
    }

    /// The running or next deal of a product, for users without a tier.
    DealJson from |deal: &DealOffer| {
        /// The drop that offers it.
        drop: String = deal.round.drop.to_string(),
        /// The regular start of its time slot.
        #[serde(skip_serializing_if = "Option::is_none")]
        slot_ms: Option<u64> = Some(deal.round.slot_ms).filter(|ms| *ms != 0),
        /// The free units that its quotas and the stock allow. 2^40 if nothing limits them.
        left: u64 = deal.left,
        /// The units that can still become free, such as those in holds.
        held: u64 = deal.held,
        /// The quota of the product, or that of the whole drop if it is lower.
        #[serde(skip_serializing_if = "Option::is_none")]
        quota: Option<u64> = deal.quota,
        /// The most units for one user.
        #[serde(skip_serializing_if = "Option::is_none")]
        limit: Option<u32> = deal.limit,
        /// When it opens, if it is scheduled.
        #[serde(skip_serializing_if = "Option::is_none")]
        opens_ms: Option<u64> = deal.opens_ms,
        /// When it closes.
        #[serde(skip_serializing_if = "Option::is_none")]
        closes_ms: Option<u64> = deal.closes_ms,
        /// The opening of the first slot that has not opened yet.
        #[serde(skip_serializing_if = "Option::is_none")]
        next_slot_ms: Option<u64> = deal.next_slot_ms,
        /// Whether it is within its times, and not paused. It can still be sold out.
        open: bool = deal.is_open,
        /// Whether staff have paused it.
        paused: bool = deal.is_paused,
        /// Whether the product also sells on its own terms, so that an item must ask for the deal.
        usual_orders: bool = deal.has_usual_orders,
        /// Whether a hold needs a ticket for it.
        needs_ticket: bool = deal.needs_ticket,
        /// The drop, if its waiting room gives these tickets.
        #[serde(skip_serializing_if = "Option::is_none")]
        room: Option<String> = deal.has_room.then(|| deal.round.drop.to_string()),
        /// How long a turn lasts, if this room gives turns.
        #[serde(skip_serializing_if = "Option::is_none")]
        turn_ms: Option<u32> = deal.turn_ms,
        /// True if its drop lets carts wait.
        #[serde(skip_serializing_if = "Option::is_none")]
        waiting_list: Option<bool> = deal.has_list.then_some(true),
    }

    /// What has become of the last ticket of a user.
    TurnJson from |turn: &UserTurn| {
        /// `none`, `ticket`, `shopping`, `holding`, `paid` or `over`.
        stage: &'static str = turn.stage.name(),
        /// The end of the ticket, the turn or the hold, or the time of the payment.
        #[serde(skip_serializing_if = "Option::is_none")]
        time_ms: Option<u64> = Some(turn.time_ms).filter(|ms| *ms > 0),
    }

    /// The times of one round for the public.
    DropSlotJson from |slot: &DropSlot| {
        /// The regular start, by which orders name the slot. 0 in a drop without slots.
        slot_ms: u64 = slot.slot_ms,
        /// When selling starts.
        opens_ms: u64 = slot.opens_ms,
        /// When selling ends. 0 = never.
        closes_ms: u64 = slot.closes_ms,
    }

    /// The public state of a drop. A CDN may serve it to all users, so it shows no trial.
    DropStateJson from |found: &DropState| {
        /// The name of the drop.
        drop: String = found.name.to_string(),
        /// `unscheduled`, `scheduled`, `presale`, `open`, `paused`, `closed` or `called_off`.
        state: &'static str = found.phase.name(),
        /// The ledger time.
        time_ms: u64 = found.at.time_ms,
        /// What staff tell buyers about the pause.
        #[serde(skip_serializing_if = "Option::is_none")]
        message: Option<String> = found.pause_message.clone(),
        /// The round that runs, from the start of its presale.
        #[serde(skip_serializing_if = "Option::is_none")]
        current: Option<DropSlotJson> = found.current.as_ref().map(Into::into),
        /// The next round that has a date.
        #[serde(skip_serializing_if = "Option::is_none")]
        next: Option<DropSlotJson> = found.next.as_ref().map(Into::into),
    }

    /// What a drop has sold of one product, also as a part of others.
    OfferSalesJson from |offer: &OfferSales| {
        /// The name or the number of the product.
        product: NumberOrText = NumberOrText::new(offer.product.id().0, offer.product.text()),
        /// What each round offers now, unless only the stock limits it.
        #[serde(skip_serializing_if = "Option::is_none")]
        quota: Option<u64> = offer.quota,
        /// The units in holds.
        held: u64 = offer.units.held,
        /// The paid units that have not come back.
        sold: u64 = offer.units.sold,
        /// The units that have come back.
        returned: u64 = offer.units.returned,
    }

    /// What one round has sold.
    RoundSalesJson from |round: &RoundSales| {
        /// Its times.
        #[serde(flatten)]
        times: DropSlotJson = (&round.times).into(),
        /// Whether staff have only tried the drop.
        trial: bool = round.round.is_trial,
        /// The units in holds.
        held: u64 = round.units.held,
        /// The paid units that have not come back.
        sold: u64 = round.units.sold,
        /// The units that have come back.
        returned: u64 = round.units.returned,
    }

    /// What a drop has sold. Its sums count a bundle once, and leave out trials.
    DropSalesJson from |sales: &DropSales| {
        /// The units in holds.
        held: u64 = sales.units.held,
        /// The paid units that have not come back.
        sold: u64 = sales.units.sold,
        /// The units that have come back.
        returned: u64 = sales.units.returned,
        /// Each product that the drop offers, or has sold.
        by_product: Vec<OfferSalesJson> = sales.products.iter().map(Into::into).collect(),
        /// The present round, and the remembered rounds and trials that have had orders or joins.
        by_round: Vec<RoundSalesJson> = sales.rounds.iter().map(Into::into).collect(),
    }
}
