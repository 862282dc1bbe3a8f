//! The hold of a cart. `docs/reference/payments.md` has its rules.

use sluice_protocol::cart::{CartStamp, attempt_id};
use sluice_protocol::operation::RequestItems;
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::{Answer, ReservationState, Status};
use tokio::time::Instant;
use zerocopy::IntoBytes;

use crate::call::CallReply;
use crate::client::Client;
use crate::client::retry_loop::{NoFinalAnswer, outcome_about};
use crate::error::Error;
use crate::outcome::{CartResult, FailedItem, Itemised};
use crate::request::hold::HoldSource;
use crate::request::{Cart, HoldCall};
use crate::retry_policy::{Attempts, Idempotency};

impl Client {
    /// Makes the hold of a cart equal to its items, in one step. A refusal changes nothing. This is
    /// the request behind [`Shop::hold`](crate::Shop::hold), whose results are simpler.
    ///
    /// # Errors
    /// After [`Error::Unanswered`] the reply was lost: repeat the call. After any other error
    /// nothing was done.
    pub async fn hold_cart(&self, cart: &Cart) -> Result<CartResult, Error> {
        cart.check()?;
        let reply = if cart.stamp == CartStamp::None && !cart.is_passed_on {
            self.hold_in_attempts(cart).await?
        } else {
            let call = HoldCall { cart, stamp: cart.stamp };
            let deadline = Instant::now() + self.deadline;
            let make_request = |number| call.to_request(number);
            self.retry_until_final(make_request, &mut call.new_attempts(), deadline).await?
        };
        let mut result = cart_result(cart, reply.rows())?.with_items(cart, |nth| reply.texts(nth));
        self.name_drawn_products(&mut result.failed_items).await;
        Ok(result)
    }

    /// Gives each attempt a number, and gives up one whose outcome is unknown before it sends the
    /// next. Each also names a tag of the cart. So no attempt can undo a later edit.
    async fn hold_in_attempts(&self, cart: &Cart) -> Result<CallReply, Error> {
        let deadline = Instant::now() + self.deadline;
        let call_of = |attempt, tag| HoldCall { cart, stamp: CartStamp::Tagged { attempt, tag } };
        let mut attempts = call_of(1, 0).new_attempts();
        let mut tag = 0;
        let mut open = self.open_attempts().take(cart.first_id());
        let mut has_doubt = false;
        loop {
            while let Some(attempt) = open.earlier.last() {
                let client = self.with_deadline(deadline.saturating_duration_since(Instant::now()));
                let given_up = Box::pin(client.give_up_attempt(*attempt)).await;
                given_up.map_err(|error| if has_doubt { Error::Unanswered } else { error })?;
                open.earlier.pop();
            }
            let attempt = *open.present.insert(self.jitter().up_to(u32::MAX.into()).max(1));
            let make_request = |number| call_of(attempt as u32, tag).to_request(number);
            let result = self.retry_until_final(make_request, &mut attempts, deadline).await;
            open.present = None;
            if std::mem::take(&mut attempts.must_give_up) {
                open.earlier.push(attempt);
                if Instant::now() >= deadline {
                    return Err(Error::Unanswered);
                }
                has_doubt = true;
                continue;
            }
            let reply =
                result.map_err(|why| if has_doubt { Error::Unanswered } else { why.into() })?;
            let Some(present) = reply.answer().and_then(|it| it.cart_tag()) else {
                return Ok(reply);
            };
            if Instant::now() >= deadline {
                return Err(Error::Unanswered);
            }
            tag = present;
            // The next request is no retry, so its refusal needs no log entry.
            attempts = call_of(1, tag).new_attempts();
        }
    }

    /// After this, no hold with this attempt changes a cart within the retention time. A ledger
    /// without space for that takes the risk, because no cart could change otherwise.
    #[doc(hidden)]
    pub async fn give_up_attempt(&self, attempt: u64) -> Result<(), Error> {
        let item = [ReservationIdItem::new(attempt_id(attempt))];
        let mut attempts = Attempts::new(Idempotency::Inherent, 0);
        attempts.ends_when_full = true;
        let make_request = |_| RequestItems::GiveUpAttempt(&item).into();
        let deadline = Instant::now() + self.deadline;
        match self.retry_until_final(make_request, &mut attempts, deadline).await {
            Ok(_) | Err(NoFinalAnswer::NotDone(Error::Full { .. })) => Ok(()),
            Err(reason) => Err(reason.into()),
        }
    }
}

/// Decodes the final answers to the items of a cart. It names no drawn product.
///
/// # Errors
/// The error of a call with these answers.
#[inline]
pub fn cart_result(cart: &Cart, answers: &[Answer]) -> Result<CartResult, Error> {
    let first = *answers.first().ok_or(Error::Unanswered)?;
    let id = cart.first_id();
    let items = cart.items.iter().map(|(product, quantity)| (product, *quantity));
    let outcome = match outcome_about(id, Ok(first)) {
        // The caller knows no id. It repeats the hold.
        Err(Error::Unresolved { .. }) => return Err(Error::Unanswered),
        outcome => outcome?,
    };
    let mut found = Itemised::new(outcome, id, items, answers);
    if cart.waits
        && found.failed_items.is_empty()
        && needs_item(&first)
        && let [item] = cart.items.as_slice()
    {
        found.failed_items.push(FailedItem::only(item.clone(), outcome));
    }
    for failed in &mut found.failed_items {
        failed.asks_deal = cart.asks_deal(usize::from(failed.item) - 1);
    }
    let position = first.cart();
    let is_sold = first.state() == ReservationState::Confirmed;
    let turn_ends_ms = first.turn_ends_ms();
    // The end of a turn takes the place of the revision, which the cart has then accepted.
    let revision = match cart.stamp {
        CartStamp::Revision(revision) if turn_ends_ms.is_some() => revision,
        _ => position.map_or(0, |it| it.revision),
    };
    Ok(CartResult {
        outcome: found.outcome,
        failed_items: found.failed_items,
        order: position.map(|it| cart.order_id(it.number)),
        version: position.map_or(0, |it| it.version),
        revision,
        turn_ends_ms,
        returned_units: if is_sold { first.numbers()[1] } else { 0 },
        is_forgotten_early: first.is_forgotten_early(),
        details: found.details,
        reference: first.reference_in(id),
        items: Vec::new(),
        unpaid_cart: None,
        waits: cart.waits,
    })
}

/// Appends all that the report of this refusal of a hold depends on. Returns `false`, and appends
/// nothing, unless many carts can get the same report.
#[inline]
pub fn write_refusal_key(hold: &impl HoldSource, answers: &[Answer], key: &mut Vec<u8>) -> bool {
    let waits = hold.head().waits;
    let shows_time = match answers[0].status() {
        _ if answers[0].cart().is_some() || hold.wanted().len() == 0 => return false,
        _ if waits && needs_item(&answers[0]) => return false,
        Some(Status::NotOpen | Status::BadTicket) => true,
        Some(Status::Insufficient | Status::SoldOut | Status::LimitReached | Status::Closed) => {
            false
        }
        _ => return false,
    };
    let shown = |answer: &Answer| if shows_time { *answer } else { answer.without_position() };
    key.push(waits.into());
    for (nth, (answer, item)) in answers.iter().zip(hold.wanted()).enumerate() {
        if nth == 0 || answer.is_failed_line() {
            key.extend_from_slice(shown(answer).as_bytes());
        }
        if answer.is_failed_line() {
            let name = item.product.text().unwrap_or_default();
            key.extend_from_slice(&[nth as u8, item.asks_deal.into(), name.len() as u8]);
            key.extend_from_slice(item.quantity.as_bytes());
            key.extend_from_slice(item.product.id().0.as_bytes());
            key.extend_from_slice(name.as_bytes());
        }
    }
    true
}

/// The ledger refuses an entry as a whole, but only its item leads to the waiting room, or to the
/// message of a pause.
fn needs_item(refusal: &Answer) -> bool {
    refusal.status() == Some(Status::BadTicket) || refusal.is_paused()
}
