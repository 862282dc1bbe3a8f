//! Tells the last refusals of a customer that the leader still knows.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{Client, Error, KeyKind, Status, TicketFault, UserId};
use sluice_protocol::staff::RefusalReply;

use crate::words::SupportWords;

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct ToldRefusal {
    pub(crate) sentence: String,
    pub(crate) product: Option<String>,
    /// The kind of the key that was banned or at its limit.
    pub(crate) key_kind: Option<String>,
}

pub(crate) async fn tell_refusals(
    client: &Client,
    user: UserId,
    words: &SupportWords<'_>,
) -> Result<Vec<ToldRefusal>, Error> {
    let mut told = Vec::new();
    for refusal in client.recent_refusals(user).await? {
        let product = match refusal.product().0 {
            0 => None,
            number => client.product(number).await?,
        };
        let product = product.map(|it| it.key().to_string());
        let name = product.as_deref().unwrap_or("a product");
        let time = words.time(refusal.time_ms());
        let key = refusal.key_kind().filter(|kind| *kind != KeyKind::USER);
        let is_entry = refusal.has(RefusalReply::OF_LIST);
        let cause = match key {
            _ if is_entry => cause_in_list(&refusal, key),
            Some(kind) => cause_in_key(&refusal, kind),
            None => cause_of(&refusal).to_owned(),
        };
        let sentence = match refusal.has(RefusalReply::AT_PAYMENT) {
            true => format!("The payment for a cart with {name} was refused at {time}: {cause}."),
            false => format!("Was refused {name} at {time}: {cause}."),
        };
        let is_spent = matches!(refusal.status(), Some(Status::LimitReached | Status::Banned));
        let key_kind = key.filter(|_| is_spent && !is_entry).map(|kind| kind.to_string());
        told.push(ToldRefusal { sentence, product, key_kind });
    }
    Ok(told)
}

fn cause_in_list(refusal: &RefusalReply, key: Option<KeyKind>) -> String {
    match (refusal.status(), key) {
        (Some(Status::Closed), _) => "the waiting list was full".to_owned(),
        (_, Some(kind)) => format!("another cart with the same {kind} was waiting already"),
        (_, None) => "another cart of the customer was waiting already".to_owned(),
    }
}

fn cause_in_key(refusal: &RefusalReply, kind: KeyKind) -> String {
    match refusal.status() {
        Some(Status::LimitReached) => format!(
            "the order would have exceeded the limit for each {kind}, which counts all accounts"
        ),
        Some(Status::Banned) => format!("the {kind} was banned"),
        Some(Status::WrongPhase) => format!("the shop sent no {kind}, and the product needs one"),
        _ => format!("the shop made the key of the {kind} with the wrong secret"),
    }
}

fn cause_of(refusal: &RefusalReply) -> &'static str {
    match refusal.status() {
        Some(Status::Insufficient) => "too few units were free",
        Some(Status::SoldOut) => "it was sold out",
        Some(Status::Expired) => {
            "it came after the time to pay, could not get the units again, and has bought nothing"
        }
        Some(Status::LimitReached) if refusal.has(RefusalReply::OF_DROP) => {
            "the customer had left too many carts unpaid"
        }
        Some(Status::LimitReached) if refusal.key_kind().is_some() => {
            "the order would have exceeded the customer's limit for a period, or for all slots"
        }
        Some(Status::LimitReached) => "the order would have exceeded the limit for each customer",
        Some(Status::NotOpen) if refusal.has(RefusalReply::OF_DROP) => "staff had paused the drop",
        Some(Status::NotOpen) => "the product was not on sale yet",
        Some(Status::Closed) => "the product was no longer on sale",
        Some(Status::Banned) => "the customer was banned",
        Some(Status::UnknownProduct) => "the shop asked for a product that Sluice does not have",
        Some(Status::Limited) => "too many requests came at once",
        Some(Status::Queueing) => "the order system had fallen behind",
        Some(Status::BadTicket) => match refusal.fault() {
            Some(TicketFault::Missing) => "the shop sent no ticket, and the product needs one",
            Some(TicketFault::Expired) => "the time to order had run out",
            Some(TicketFault::TooEarly) => "the ticket was not valid yet",
            Some(TicketFault::NotAdmitted) => "the turn in the waiting room was used or over",
            Some(TicketFault::TooManyUnits) => "the waiting room had promised fewer units",
            Some(TicketFault::WrongUser) => "the ticket belonged to another customer",
            Some(TicketFault::WrongReservation) => "the ticket belonged to another cart or order",
            _ => "the ticket was not valid",
        },
        _ => "it was refused",
    }
}
