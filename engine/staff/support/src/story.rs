//! What is known about one customer: their orders, their ban, their time in waiting rooms, and
//! their last refusals.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{
    Ban, Client, Error, Lookup, NamedReservation, Reference, ReservationId, ReservationKey,
    ReservationState, UserKey,
};

use crate::lists::{EndedWait, tell_waiting_carts};
use crate::orders::CustomerRows;
use crate::payments::ToldPayment;
use crate::refusals::{ToldRefusal, tell_refusals};
use crate::told_order::{OrderTeller, ToldOrder};
use crate::told_trail::RelatedOrder;
use crate::trail::{ItemTrail, find_order};
use crate::waiting::{ToldStay, tell_stays};
use crate::words::SupportWords;

/// The story of a customer. In each list, the newest comes first.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CustomerStory {
    ban: Option<String>,
    orders: Vec<ToldOrder>,
    payments: Vec<ToldPayment>,
    /// The carts that belong to another customer now.
    moved_carts: Vec<RelatedOrder>,
    waiting: Vec<ToldStay>,
    /// The carts that wait in a list, and then those that have waited.
    waiting_carts: Vec<String>,
    refusals: Vec<ToldRefusal>,
    /// Which orders the story may lack.
    gaps: Vec<String>,
    now_ms: u64,
    /// The ids of the first orders of the customer's carts.
    #[serde(skip)]
    carts: BTreeSet<ReservationId>,
}

impl CustomerStory {
    /// Reads the story.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn read(
        client: &Client,
        user: &UserKey,
        words: &SupportWords<'_>,
    ) -> Result<Self, Error> {
        let ban = client.ban_of(&client.stored_user(user).await?).await?;
        Self::tell(client, user, ban, words).await
    }

    /// The story for an account that may not read bans.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn read_without_ban(
        client: &Client,
        user: &UserKey,
        words: &SupportWords<'_>,
    ) -> Result<Self, Error> {
        Self::tell(client, user, None, words).await
    }

    /// Adds what the caller knows from the events.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn add_ended_waits(
        &mut self,
        client: &Client,
        waits: &[EndedWait],
        words: &SupportWords<'_>,
    ) -> Result<(), Error> {
        for wait in waits {
            self.waiting_carts.push(wait.tell(client, words).await?);
        }
        Ok(())
    }

    /// Whether a reference is for one of the customer's carts.
    pub fn has_cart_of(&self, reference: Reference) -> bool {
        self.carts.contains(&reference.cart())
    }

    /// Adds the payments that have bought nothing. `gap` says why some of them may be missing.
    pub fn add_payments(&mut self, payments: Vec<ToldPayment>, gap: Option<&str>) {
        self.payments.extend(payments);
        self.payments.sort_by_key(|payment| Reverse(payment.time_ms));
        self.gaps.extend(gap.map(str::to_owned));
    }

    /// The story for a terminal: headings, each with its sentences.
    pub fn paragraphs(&self) -> Vec<(String, Vec<String>)> {
        let payments = self.payments.iter().map(|it| it.sentence.clone()).collect();
        let moves = self.moved_carts.iter().map(|it| format!("{} {}.", it.words, it.order));
        let stays = self.waiting.iter().flat_map(|stay| stay.sentences.clone()).collect();
        let refusals = self.refusals.iter().map(|it| it.sentence.clone()).collect();
        let others = [
            ("Banned", Vec::from_iter(self.ban.clone())),
            ("Payments", payments),
            ("Carts that have moved", moves.collect()),
            ("Raffles and waiting lists", self.waiting_carts.clone()),
            ("Time in the waiting room", stays),
            ("Recent refusals", refusals),
            ("What can be missing", self.gaps.clone()),
        ];
        let others = others.into_iter().filter(|(_, sentences)| !sentences.is_empty());
        let others = others.map(|(heading, sentences)| (heading.to_owned(), sentences));
        self.orders.iter().map(ToldOrder::paragraph).chain(others).collect()
    }

    async fn tell(
        client: &Client,
        user: &UserKey,
        ban: Option<Ban>,
        words: &SupportWords<'_>,
    ) -> Result<Self, Error> {
        let user = client.stored_user(user).await?;
        let found = CustomerRows::read(client, &user).await?;
        let teller = OrderTeller { client, words, asked: &user, ban: ban.as_ref() };
        let mut orders = Vec::new();
        let mut payments = Vec::new();
        for trails in by_order(ItemTrail::read_all(client, &found.rows).await?) {
            orders.push(teller.tell(&trails).await?);
            payments.extend(ToldPayment::of_sale(&trails, words));
        }
        let ban = ban.map(|ban| {
            format!("Since {}, {user} {}.", words.time(ban.since.time_ms), words.ban(&ban.terms))
        });
        Ok(Self {
            ban,
            orders,
            payments,
            carts: found
                .rows
                .iter()
                .filter_map(|row| Some(row.texts.reference()?.cart()))
                .collect(),
            moved_carts: tell_moves(client, &user, &found, words).await?,
            waiting: tell_stays(client, user.id(), words).await?,
            waiting_carts: tell_waiting_carts(client, user.id(), words).await?,
            refusals: tell_refusals(client, user.id(), words).await?,
            gaps: tell_gaps(client, &user, &found, words).await?,
            now_ms: found.now_ms,
        })
    }
}

/// The newest order comes first. Each begins with an ordered item.
fn by_order(mut trails: Vec<ItemTrail>) -> Vec<Vec<ItemTrail>> {
    trails.sort_by_key(|trail| trail.item.is_drawn());
    let mut orders: HashMap<_, Vec<_>> = HashMap::new();
    for trail in trails {
        orders.entry(purchase_of(&trail.item)).or_default().push(trail);
    }
    let mut orders: Vec<_> = orders.into_values().filter(|it| !it[0].item.is_drawn()).collect();
    orders.sort_by_key(|trails| Reverse(trails[0].item.sequence));
    orders
}

/// The id of a folded order can be used again. The items of one purchase end at the same time.
fn purchase_of(row: &NamedReservation) -> (ReservationKey, u64) {
    (row.order_key(), row.ended_ms)
}

async fn tell_moves(
    client: &Client,
    user: &UserKey,
    found: &CustomerRows,
    words: &SupportWords<'_>,
) -> Result<Vec<RelatedOrder>, Error> {
    let mut told: BTreeSet<_> = found.rows.iter().map(|row| row.order_key().id()).collect();
    let mut moves = Vec::new();
    for row in found.replaced.iter().rev().filter(|row| row.user == user.id()) {
        let order = row.order_key();
        if told.insert(order.id())
            && let Some(moved) = find_order(client, &order).await?
            && moved.user != row.user
        {
            let time = words.time(row.ended_ms);
            let words =
                format!("A cart moved away at {time}. {} has it as the order", moved.user_key());
            moves.push(RelatedOrder { words, order: order.to_string() });
        }
    }
    Ok(moves)
}

async fn tell_gaps(
    client: &Client,
    user: &UserKey,
    found: &CustomerRows,
    words: &SupportWords<'_>,
) -> Result<Vec<String>, Error> {
    let mut gaps = Vec::new();
    if found.is_cut {
        gaps.push("The list is incomplete: the customer may have more orders.".to_owned());
    }
    // A lookup that starts after the last row only says what the ledger remembers.
    let paid = Lookup::of_user(user).state(ReservationState::Confirmed).cursor(u32::MAX);
    let paid = client.look_up(&paid).await?.ok_or(Error::Unanswered)?;
    if found.remembers_from_ms > 0 {
        let time = words.time(found.remembers_from_ms);
        gaps.push(format!("Cancelled and unpaid orders from before {time} may be missing."));
    }
    if paid.remembers_from_ms > 0 {
        let time = words.time(paid.remembers_from_ms);
        gaps.push(format!(
            "Paid orders from before {time} may be missing. The order system has them."
        ));
    }

    if paid.is_forgotten_early {
        let cause = "Sluice lacked the space to keep all of them for their return period.";
        gaps.push(cause.to_owned());
    }
    Ok(gaps)
}
