//! For the Redis port and the HTTP port of a node, which make the items of their requests
//! themselves. They need the items and the outcomes that a call of the client would have.

use sluice_protocol::Answer;
use sluice_protocol::operation::RequestItems;
use sluice_protocol::text::TextList;
use tokio::time::Instant;

use crate::call::{CallFailure, CallRequest};
pub use crate::carts::{cart_result, write_refusal_key};
use crate::client::Client;
use crate::outcome::FailedItem;
pub use crate::request::hold::{HoldHead, HoldSource, WantedItem, tickets_in};

/// Sends a whole frame to the leader once. Returns the answer to each item, and their texts. An
/// item that has done nothing, for whichever reason, has the answer `NotLeader`.
pub async fn pass_frame_on(
    client: &Client,
    items: RequestItems<'_>,
    texts: &TextList,
) -> (Vec<Answer>, TextList) {
    let all = |answer| (vec![answer; items.len()], TextList::new());
    let mut encoded = Vec::new();
    if !texts.is_empty() {
        texts.encode(items.len(), &mut encoded);
    }
    let request = CallRequest { texts: encoded.into(), ..items.into() };
    let fits = items.len() <= client.batch_items_max(items.operation())
        && request.len_with_texts() <= client.text_body_max();
    if !fits || client.skips_calls() {
        return all(Answer::not_leader(0));
    }
    let deadline = Instant::now() + client.deadline;
    let reply = async { client.enqueue(request, deadline).await?.wait_until(deadline).await };
    match reply.await {
        Ok(reply) if reply.is_forbidden() => all(Answer::not_leader(0)),
        Ok(reply) => (reply.rows().to_vec(), reply.text_list().clone()),
        Err(CallFailure::InDoubt) => all(Answer::outcome_unknown()),
        Err(_) => all(Answer::not_leader(0)),
    }
}

/// Completes the failed items of a cart, as [`Client::hold_cart`] does.
pub async fn name_drawn_products<O>(client: &Client, items: &mut [FailedItem<O>]) {
    client.name_drawn_products(items).await;
}
