//! Creates and changes a room that counts visitors. `seats` says how its parts work together.
//!
//! Each step can be repeated after an interruption. The drop with the room comes last, so a door
//! never sees a room without its seats.

use std::time::Duration;

use sluice_client::{Client, Count, Product, ProductPut, RateLimit, SaleName, TermsChange};
use sluice_protocol::drops::{
    DropCalendar, DropChange, DropTerms, NEVER, NO_QUOTA, OfferTerms, RoomTerms,
};
use sluice_protocol::limits::LINE_PERIOD_MS_MAX;

use crate::error::DoorError;
use crate::older::capacity::{change_stored_rate, change_stored_room};
use crate::seats::SeatNames;
use crate::staff::{count_visitors, done};
use crate::visitor::DoorKeys;

/// A short wave admits waiting visitors soon. A ticket is only needed until its page asks again.
const SEATS_WAVE_MS: u32 = 3000;
const SEATS_TICKET_MS: u32 = 30_000;

/// Without a puzzle, an address gets this part of the seats, and at least those of a household.
const ADDRESS_SHARES: u32 = 10;
const ADDRESS_SEATS_MIN: u32 = 4;

/// The limits of a room for a shop that keeps its stock elsewhere.
#[derive(Clone, Copy, Debug)]
pub struct RoomCapacity {
    /// The most visitors who are active at once.
    pub visitors: u32,
    /// The rate of admissions.
    pub rate: RateLimit,
    /// A visitor who sends no request for this long is no longer active.
    pub idle: Duration,
}

/// Creates such a room, or changes its limits. Returns the number of active visitors.
///
/// # Errors
/// The drop has products of its own, or the cluster refuses a step.
pub async fn set_capacity(
    client: &Client,
    name: &str,
    capacity: RoomCapacity,
) -> Result<u64, DoorError> {
    let names = SeatNames::of(name);
    if SaleName::new(&names.entrance).is_none() {
        return Err(DoorError::Setting("choose a name of at most 27 characters".to_owned()));
    }
    let products = client.sale_products(name).await?.unwrap_or_default();
    if products.iter().any(|product| product.key().text() != Some(&names.turns)) {
        return Err(DoorError::Refused(format!(
            "the drop {name} has products, so its stock decides how many visitors enter. Change \
             the rate under [waiting_room] in its file, or choose another name"
        )));
    }
    let seats = put_seats(client, &names, capacity).await?;
    let turns = put_turns(client, &names, &seats).await?;
    put_entrance(client, &names.entrance, &seats, capacity).await?;
    put_room(client, name, &turns, capacity).await?;
    count_visitors(client, name, &seats).await
}

/// The present [`RoomCapacity::idle`] of a room, if it exists.
///
/// # Errors
/// The cluster does not answer.
pub async fn idle_time(client: &Client, name: &str) -> Result<Option<Duration>, DoorError> {
    let seats = client.product(SeatNames::of(name).seats).await?;
    Ok(seats.map(|seats| Duration::from_millis(seats.terms.hold_ms.into())))
}

impl RoomCapacity {
    /// Fits the rate and the ticket time of a room to this capacity.
    pub(crate) fn fit_room(self, room: Option<RoomTerms>) -> RoomTerms {
        let RateLimit { requests, period_ms, .. } = self.rate;
        let per_minute =
            (u64::from(requests) * 60_000).checked_div(period_ms.into()).unwrap_or(u64::MAX);
        // A ticket must also last until the rate allows the next seat.
        let gap_ms = period_ms.checked_div(requests).unwrap_or(0);
        let new_ticket_ms = SEATS_TICKET_MS.saturating_add(gap_ms).min(LINE_PERIOD_MS_MAX);
        let ticket_ms = room.map(|it| it.ticket_ms).filter(|it| *it > gap_ms);
        RoomTerms {
            rate_per_minute: per_minute.clamp(1, u32::MAX.into()) as u32,
            ticket_ms: ticket_ms.unwrap_or(new_ticket_ms),
            ..room.unwrap_or(RoomTerms { wave_ms: SEATS_WAVE_MS, ..RoomTerms::default() })
        }
    }

    fn idle_ms(self) -> u32 {
        self.idle.as_millis().try_into().unwrap_or(u32::MAX)
    }

    fn seats_per_address(self) -> u32 {
        (self.visitors / ADDRESS_SHARES).max(ADDRESS_SEATS_MIN)
    }
}

/// The terms of a drop, and the revision that a change of them must name.
struct DropDraft<'a> {
    name: &'a str,
    revision: u64,
    terms: DropTerms,
}

impl<'a> DropDraft<'a> {
    /// A new drop runs from `now_ms` on, without an end. `None` if a stored sale has the name.
    async fn read(client: &Client, name: &'a str, now_ms: u64) -> Result<Option<Self>, DoorError> {
        Ok(match client.drop_calls(name)?.status().await? {
            Some((status, _)) => {
                status.terms.map(|terms| Self { name, revision: status.revision, terms })
            }
            None => {
                let terms = DropTerms::new(DropCalendar::once(now_ms, NEVER));
                Some(Self { name, revision: 0, terms })
            }
        })
    }

    async fn apply(
        self,
        client: &Client,
        product: &Product,
        offer: OfferTerms,
    ) -> Result<(), DoorError> {
        let Self { name, revision, terms } = self;
        let change = DropChange { offers: vec![(product.key(), Some(offer))], ..terms.into() };
        let answer = client.drop_calls(name)?.change(revision, &change).await?;
        answer.map(drop).map_err(|refusal| {
            DoorError::Refused(format!("cannot change the drop {name}. {}", refusal.fault.text()))
        })
    }
}

async fn put_seats(
    client: &Client,
    names: &SeatNames,
    capacity: RoomCapacity,
) -> Result<Product, DoorError> {
    let hold_ms = Some(capacity.idle_ms());
    let put = match client.product(&names.seats).await? {
        Some(_) => ProductPut::existing(&names.seats),
        None => ProductPut::new(&names.seats, 0),
    };
    let share = Some(capacity.seats_per_address());
    for (put, per_user_limit) in [(put, share), (ProductPut::unlimited(&names.extra), None)] {
        let put = put
            .terms(TermsChange { hold_ms, per_user_limit, ..TermsChange::default() })
            .late_confirms(false)
            .hold_age_max(Duration::from_millis(DoorKeys::LIFE_MS));
        done(&client.put_product_with(put).await?)?;
    }
    // No seat is ever sold, so a count sets the whole stock. Active visitors keep theirs.
    done(&client.set_count(Count::new(&names.seats, capacity.visitors)).await?)?;
    find_product(client, &names.seats).await
}

async fn put_turns(
    client: &Client,
    names: &SeatNames,
    seats: &Product,
) -> Result<Product, DoorError> {
    done(&client.put_product_with(ProductPut::unlimited(&names.turns)).await?)?;
    let turns = find_product(client, &names.turns).await?;
    if turns.draws == 0 {
        done(&client.set_draws(turns.id, &[(seats.id.into(), 1)]).await?)?;
    }
    Ok(turns)
}

async fn put_entrance(
    client: &Client,
    name: &str,
    seats: &Product,
    capacity: RoomCapacity,
) -> Result<(), DoorError> {
    let Some(mut draft) = DropDraft::read(client, name, seats.at.time_ms).await? else {
        return change_stored_rate(client, name, capacity.rate).await;
    };
    draft.terms.sale_rate = capacity.rate;
    let offer = OfferTerms {
        limit: capacity.seats_per_address(),
        hold_ms: capacity.idle_ms(),
        allows_late_confirms: false,
        ..OfferTerms::new(NO_QUOTA)
    };
    draft.apply(client, seats, offer).await
}

async fn put_room(
    client: &Client,
    name: &str,
    turns: &Product,
    capacity: RoomCapacity,
) -> Result<(), DoorError> {
    let Some(mut draft) = DropDraft::read(client, name, turns.at.time_ms).await? else {
        return change_stored_room(client, name, |stored| capacity.fit_room(stored)).await;
    };
    draft.terms.room = Some(capacity.fit_room(draft.terms.room));
    draft.terms.needs_ticket = true;
    draft.apply(client, turns, OfferTerms::new(NO_QUOTA)).await
}

async fn find_product(client: &Client, name: &str) -> Result<Product, DoorError> {
    let missing = || DoorError::Refused(format!("the product {name} has disappeared"));
    client.product(name).await?.ok_or_else(missing)
}
