//! The events on which a shop acts: it ships, receives, pays back, or tells a waiting buyer.

use super::Shop;
use crate::{
    ConsumeError, ConsumerMessage, DropRound, Event, EventKind, ListEvent, ListStep, ProductKey,
    Reference, RefundCause, RefundDue, ReplacementKind, ReservationKey, Texts, UserKey,
};

/// What the handler of [`Shop::consume`] gets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ShopEvent {
    /// Units were sold. Ship them once their payment is captured.
    ItemSold(OrderMovement),
    /// Units have come back.
    ItemReturned(OrderMovement),
    /// A payment has bought nothing.
    #[non_exhaustive]
    RefundDue {
        /// An event can come twice, and then has the same sequence.
        sequence: u64,
        /// What was paid for.
        reference: Reference,
        /// The provider's id of the payment.
        payment: String,
        /// Why it has bought nothing.
        reason: RefundCause,
    },
    /// A waiting cart has got its hold. Tell the buyer or charge the stored card, and settle.
    #[non_exhaustive]
    CartOffered {
        /// The cart.
        cart: ListedCart,
        /// What a payment is for. Give it to your provider, also as the idempotency key.
        reference: Reference,
        /// When the hold expires, in milliseconds since 1970.
        deadline_ms: u64,
    },
    /// A cart has stopped waiting without an offer. Release the stored card.
    #[non_exhaustive]
    CartLost {
        /// The cart.
        cart: ListedCart,
        /// Why.
        reason: ListStep,
    },
    /// Staff have erased a customer. Erase what you have stored under this user too.
    #[non_exhaustive]
    CustomerForgotten {
        /// An event can come twice, and then has the same sequence.
        sequence: u64,
        /// The customer.
        user: UserKey,
    },
}

/// A cart whose wait has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListedCart {
    /// An event can come twice, and then has the same sequence.
    pub sequence: u64,
    /// The name of the cart.
    pub name: String,
    /// The buyer. Only a number if the user was forgotten.
    pub user: UserKey,
    /// The product.
    pub product: ProductKey,
    /// The units.
    pub quantity: u64,
    /// The drop and the slot of its list, or the trial.
    pub round: Option<DropRound>,
    /// The note of the cart.
    pub note: Option<Vec<u8>>,
}

/// The units of one product that an order has bought or returned.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderMovement {
    /// An event can come twice, and then has the same sequence.
    pub sequence: u64,
    /// The id of the order.
    pub order: ReservationKey,
    /// The buyer.
    pub user: UserKey,
    /// The product.
    pub product: ProductKey,
    /// The units.
    pub quantity: u64,
    /// The drop and the slot whose deal it has. `None` on the usual terms.
    pub round: Option<DropRound>,
    /// The note of the order.
    pub note: Option<Vec<u8>>,
    /// What was paid for, if a `Shop` has made the hold.
    pub reference: Option<Reference>,
    /// The provider's id of the payment, if it was settled.
    pub payment: Option<String>,
    /// Whether it is a part of an exchange, for which no money is due.
    pub is_exchange: bool,
    /// Whether the units have come back because their payment has failed. No money is due either.
    pub payment_failed: bool,
}

impl Shop {
    /// Passes each sale, return and refund to the handler, at least once. It leaves out what nobody
    /// ships: the parts of bundles, trials and transfers. Processes with the same group share the
    /// events. It waits for the servers during an outage, and runs until you drop it.
    ///
    /// It also passes on how the wait of each cart has ended, even in a trial. It goes on after a
    /// restore, whose catch-up lists the sales that have lost their events.
    ///
    /// # Errors
    /// The first error of the handler, whose event comes again in the next call.
    /// [`ConsumeError::Gap`] if events were deleted unread, and each lasting error of a consumer.
    pub async fn consume<E: From<ConsumeError>, F: Future<Output = Result<(), E>>>(
        &self,
        group: &str,
        mut handler: impl FnMut(ShopEvent) -> F,
    ) -> Result<(), E> {
        let mut consumer = self.client.consume(group).pass_restores().open().await?;
        let error = loop {
            let delivery = match consumer.next().await {
                None => return Ok(()),
                Some(Ok(ConsumerMessage::Event(delivery))) => delivery,
                Some(Ok(ConsumerMessage::Gap { from, to })) => {
                    break ConsumeError::Gap { from, to }.into();
                }
                // The servers keep a dead letter, and show it to staff.
                Some(Ok(ConsumerMessage::Parked { .. }) | Err(ConsumeError::Revoked(_))) => {
                    continue;
                }
                Some(Err(ConsumeError::Call(error))) if error.is_retryable() => continue,
                Some(Err(error)) => break error.into(),
            };
            if let Some(event) = ShopEvent::new(delivery.event(), delivery.texts())
                && let Err(error) = handler(event).await
            {
                break error;
            }
            // If this or the close fails, events come again.
            _ = delivery.ack();
        };
        _ = consumer.close().await;
        Err(error)
    }
}

impl ShopEvent {
    fn new(event: &Event, texts: &Texts) -> Option<Self> {
        if let Some(user) = event.forgotten_user(texts) {
            return Some(Self::CustomerForgotten { sequence: event.sequence, user });
        }
        match event.kind {
            EventKind::Confirmed => OrderMovement::new(event, texts).map(Self::ItemSold),
            EventKind::Returned => OrderMovement::new(event, texts).map(Self::ItemReturned),
            EventKind::Joined => Self::of_list(event, texts),
            _ => {
                let RefundDue { reference, payment, cause, .. } = event.refund_due(texts)?;
                Some(Self::RefundDue {
                    sequence: event.sequence,
                    reference,
                    payment,
                    reason: cause,
                })
            }
        }
    }

    fn of_list(event: &Event, texts: &Texts) -> Option<Self> {
        let ListEvent { cart: name, step, deadline_ms, .. } = event.of_list(texts)?;
        let cart = || ListedCart {
            sequence: event.sequence,
            name: name.to_owned(),
            user: texts.user_key(event.user),
            product: texts.product_key(event.product),
            quantity: event.quantity,
            round: texts.round(),
            note: texts.note().map(<[u8]>::to_vec),
        };
        match deadline_ms {
            Some(deadline_ms) => {
                Some(Self::CartOffered { cart: cart(), reference: texts.reference()?, deadline_ms })
            }
            None => step.is_loss().then(|| Self::CartLost { cart: cart(), reason: step }),
        }
    }
}

impl OrderMovement {
    fn new(event: &Event, texts: &Texts) -> Option<Self> {
        let part = texts.order();
        if part.as_ref().is_some_and(|part| part.is_drawn)
            || texts.round().is_some_and(|round| round.is_trial)
            || event.part_of() == Some(ReplacementKind::Transfer)
        {
            return None;
        }
        Some(Self {
            sequence: event.sequence,
            order: part.map_or_else(|| texts.id_key(event.id), |part| part.id),
            user: texts.user_key(event.user),
            product: texts.product_key(event.product),
            quantity: event.quantity,
            round: texts.round(),
            note: texts.note().map(<[u8]>::to_vec),
            reference: texts.reference(),
            payment: texts.payment().map(str::to_owned),
            is_exchange: event.part_of() == Some(ReplacementKind::Exchange),
            payment_failed: event.has_failed_payment(texts),
        })
    }
}
