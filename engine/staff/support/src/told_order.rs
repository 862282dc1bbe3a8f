//! Tells one order of a customer.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{
    Ban, Client, Error, NamedReservation, REASON_SHORTFALL, ReservationState, UserKey,
};
use sluice_protocol::payment::REASON_RELEASED;
use sluice_protocol::stock::REASON_CALLED_OFF;

use crate::told_trail::{RelatedOrder, ToldTrail, ordered_items};
use crate::trail::{ItemReturn, ItemTrail};
use crate::words::{REASON_SUPPORT, SupportWords, listed};

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct ToldOrder {
    order: String,
    /// `held`, `confirmed`, `cancelled` or `expired`.
    state: &'static str,
    /// What it is now, such as `Paid` and `Partly exchanged`.
    labels: Vec<String>,
    sentences: Vec<String>,
    links: Vec<RelatedOrder>,
    items: Vec<ToldItem>,
    note: Option<String>,
    /// The provider's id of the payment that has bought it.
    payment: Option<String>,
    /// What a payment for it names.
    reference: Option<String>,
    /// Its hashed cards and addresses. Each has a story of its own.
    keys: Vec<String>,
    /// The customer, if this is the story of a key.
    owner: Option<String>,
    deadline_ms: u64,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
struct ToldItem {
    product: String,
    quantity: u32,
    /// With the units that were exchanged or transferred.
    returned: u32,
}

/// What the orders of one story share.
pub(crate) struct OrderTeller<'a> {
    pub(crate) client: &'a Client,
    pub(crate) words: &'a SupportWords<'a>,
    /// The customer or the key.
    pub(crate) asked: &'a UserKey,
    pub(crate) ban: Option<&'a Ban>,
}

impl OrderTeller<'_> {
    /// Takes the trails of all items of an order.
    pub(crate) async fn tell(&self, trails: &[ItemTrail]) -> Result<ToldOrder, Error> {
        let first = &trails[0].item;
        let rows = || trails.iter().map(|trail| &trail.item).filter(|row| !row.is_drawn());
        let trail = ToldTrail::read(self.client, trails, self.words).await?;
        let mut sentences = match trail.origin {
            Some(origin) => vec![origin],
            None if trails[0].has_failed() => {
                let time = self.words.time(first.ended_ms);
                vec![format!("Ordered {} at {time}.", ordered_items(rows()))]
            }
            None => self.tell_state(first, &ordered_items(rows())),
        };
        let rounds: BTreeSet<_> = rows().filter_map(|row| row.texts.round()).collect();
        if !rounds.is_empty() {
            let rounds: Vec<_> = rounds.into_iter().map(|round| self.words.round(round)).collect();
            let verb = if trails[0].origin.is_some() { "counts" } else { "was ordered" };
            sentences.push(format!("It {verb} in {}.", listed(&rounds)));
        }
        if first.texts.order().is_some_and(|part| part.version > 1) {
            sentences.push("The cart had other items or another customer before.".to_owned());
        }
        sentences.extend(trail.returns);
        let note = rows().find_map(|row| row.texts.note());
        Ok(ToldOrder {
            order: first.order_key().to_string(),
            state: first.state.name(),
            labels: labels(trails),
            sentences,
            links: trail.links,
            items: rows().map(ToldItem::new).collect(),
            note: note.map(|note| String::from_utf8_lossy(note).into_owned()),
            payment: rows().find_map(|row| row.texts.payment()).map(str::to_owned),
            reference: rows().find_map(|row| row.texts.reference()).map(|it| it.to_string()),
            keys: first.texts.keys().map(|key| key.to_string()).collect(),
            owner: (first.user != self.asked.id()).then(|| first.user_key().to_string()),
            deadline_ms: first.deadline_ms,
        })
    }

    fn tell_state(&self, order: &NamedReservation, items: &str) -> Vec<String> {
        let ended = self.words.time(order.ended_ms);
        match order.state {
            ReservationState::Held => {
                let deadline = self.words.time(order.deadline_ms);
                vec![format!("Has {items} in the cart, and can pay until {deadline}.")]
            }
            ReservationState::Confirmed => vec![format!("Paid for {items} at {ended}.")],
            ReservationState::Expired => {
                let late = match order.is_final {
                    true => "A late payment is refused.",
                    false if order.texts.round().is_some() => {
                        "A late payment buys it only if its drop and the stock still allow this."
                    }
                    false => "A late payment still buys it if enough units are free.",
                };
                vec![
                    format!("Had {items} in the cart, and no payment had arrived by {ended}."),
                    late.to_owned(),
                ]
            }
            _ if order.reason == REASON_RELEASED => {
                vec![format!("Had {items} in the cart, and released it at {ended}.")]
            }
            _ => {
                let told = format!("Had {items} in the cart. The order was cancelled at {ended}.");
                [told].into_iter().chain(self.cause_of_cancel(order)).collect()
            }
        }
    }

    fn cause_of_cancel(&self, order: &NamedReservation) -> Option<String> {
        // A ban passes its code to the holds that it cancels.
        let is_by_ban = self.ban.is_some_and(|ban| {
            ban.terms.cancels_holds
                && ban.terms.reason == order.reason
                && ban.since.time_ms <= order.ended_ms
        });
        Some(match (order.reason, self.words.ban_reasons.get(order.reason)) {
            (REASON_SUPPORT, _) => "Support cancelled it.".to_owned(),
            (REASON_SHORTFALL, _) => "A stock count found too few units.".to_owned(),
            (REASON_CALLED_OFF, _) if order.texts.round().is_some_and(|it| it.is_trial) => {
                "The trial had ended.".to_owned()
            }
            (REASON_CALLED_OFF, _) => "The drop was called off.".to_owned(),
            _ if is_by_ban => "The ban cancelled it.".to_owned(),
            (0, _) => return None,
            (REASON_SUPPORT.., Some(ban)) => format!("A ban for {ban} cancelled it."),
            (code, Some(ban)) => format!("Its reason has the code {code}, as a ban for {ban} has."),
            (code, None) => format!("Its reason has the shop's code {code}."),
        })
    }
}

impl ToldOrder {
    /// A heading, and the sentences below it.
    pub(crate) fn paragraph(&self) -> (String, Vec<String>) {
        let note = self.note.iter().map(|note| format!("The shop's note: {note}"));
        let heading = format!("Order {}: {}", self.order, self.labels.join(", "));
        (heading, self.sentences.iter().cloned().chain(note).collect())
    }
}

impl ToldItem {
    fn new(row: &NamedReservation) -> Self {
        Self {
            product: row.product_key().to_string(),
            quantity: row.quantity,
            returned: row.returned,
        }
    }
}

fn labels(trails: &[ItemTrail]) -> Vec<String> {
    let first = &trails[0];
    if first.has_failed() {
        return vec!["Payment failed".to_owned()];
    }
    let has_units = trails.iter().any(|trail| trail.item.returned < trail.item.quantity);
    let mut labels = Vec::from_iter(match (&first.origin, first.item.state) {
        (Some(origin), _) => Some(format!("Got by {}", origin.kind.name())),
        _ if first.staff_reason().is_some() => None,
        (_, ReservationState::Confirmed) => has_units.then(|| "Paid".to_owned()),
        (_, ReservationState::Held) => Some("Held".to_owned()),
        (_, ReservationState::Expired) => Some("Not paid".to_owned()),
        _ if first.item.reason == REASON_RELEASED => Some("Released by the buyer".to_owned()),
        _ => Some("Cancelled".to_owned()),
    });
    labels.extend(first.staff_reason().map(|_| "By staff".to_owned()));
    let mut verbs: BTreeSet<_> =
        trails.iter().flat_map(|trail| &trail.returns).map(ItemReturn::verb).collect();
    verbs.extend(trails.iter().any(|it| it.unexplained_units() > 0).then_some("taken back"));
    labels.extend(verbs.iter().map(|verb| match has_units || verbs.len() > 1 {
        true => format!("Partly {verb}"),
        false => verb[..1].to_uppercase() + &verb[1..],
    }));
    labels
}
