//! The carts and the drop of these tests.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Cart, CartOutcome, Client, Error, SaleName};
use sluice_protocol::Answer;
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, NEVER};
use sluice_testkit::fake::AT;

/// The only cart of a user.
pub(crate) fn cart(user: u64) -> Cart {
    Cart::new(format!("cart-{user}"), user).item(7, 1)
}

pub(crate) async fn hold(client: &Client, user: u64) -> Result<CartOutcome, Error> {
    Ok(client.hold_cart(&cart(user)).await?.outcome)
}

/// Asserts that the cart is held. Returns whether an earlier attempt had already held it.
pub(crate) fn held_by_earlier_attempt(outcome: Result<CartOutcome, Error>) -> bool {
    match outcome {
        Ok(CartOutcome::Reserved { repeated, .. }) => repeated,
        other => panic!("expected a hold, got {other:?}"),
    }
}

/// The answer that a cart is held now.
pub(crate) fn held(sequence: u64) -> Answer {
    Answer::reserved(AT, sequence, 5_000).of_cart(1, 1, 0)
}

/// Changes a drop, or creates one without a date.
pub(crate) async fn change_drop(client: &Client, name: &str, edit: impl FnOnce(&mut DropChange)) {
    let drop = DropCalls { client, name: SaleName::new(name).unwrap() };
    let (revision, terms) = match drop.status().await.unwrap() {
        Some((status, _)) => (status.revision, status.terms.unwrap()),
        None => (0, DropTerms::new(DropCalendar::once(NEVER, NEVER))),
    };
    let mut change = DropChange::from(terms);
    edit(&mut change);
    drop.change(revision, &change).await.unwrap().unwrap();
}

/// Lets a drop begin now.
pub(crate) async fn open_drop(client: &Client, name: &str) {
    let now_ms = client.stream_bounds().await.unwrap().at.time_ms;
    change_drop(client, name, |change| change.terms.calendar.opens_ms = now_ms).await;
}
