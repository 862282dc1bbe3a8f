//! Invariant 20: each row of a reply and each delivered event has the texts that the log gives it.
//!
//! Deliberately not here: the rows and events themselves (`linearizability`, `stream`), and the
//! texts in a ledger (`replicas`).

use sluice_core::stream::visible_texts;
use sluice_model::cart_request::RecordedHold;
use sluice_model::history::{RecordedDelivery, RecordedReply};
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::Texts;
use sluice_protocol::event::EventRecord;
use sluice_protocol::response::{ProductReply, ProductView, ReservationView};
use sluice_protocol::text::{TextFields, TextList};

use super::Checkers;
use super::setup::violation;

impl Checkers {
    /// Checks the texts of a frame that a node sends. `texts` has one entry for each row of the
    /// replies, or for each event of a delivery. `carts` are its requests, if these are carts.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_texts(
        &mut self,
        node: u64,
        carts: &[RecordedHold],
        replies: &[RecordedReply],
        texts: &TextList,
    ) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        let timeline = &self.run_checkers.timeline;
        let of_reply = |(nth, reply)| texts_of(reply, texts.get(nth).id, timeline);
        let mut expected: Vec<Texts> = replies.iter().enumerate().flat_map(of_reply).collect();
        let items = carts.iter().flat_map(|cart| cart.items.iter().map(move |it| (cart, it)));
        for (nth, (cart, item)) in items.enumerate() {
            let answer = replies[nth].answer().expect("each item has an answer");
            let round = &timeline.round_of_item(cart, item, &answer);
            let named = Some(texts.get(nth).id);
            let id = named.filter(|id| timeline.may_be_in_the_way(id, cart, &answer));
            expected[nth] =
                TextFields { round, id: id.unwrap_or_default(), ..TextFields::NONE }.into();
        }
        let expected: TextList = expected.iter().map(Texts::fields).collect();
        self.text_checks += u64::from(!expected.is_empty());
        if *texts == expected {
            return Ok(());
        }
        violation!("texts", "node {node} sends {texts:?}, expected {expected:?}: {replies:?}")
    }
}

/// A query shows a folded order that has no name under the `name` in its request.
fn texts_of(reply: &RecordedReply, name: &[u8], timeline: &Timeline) -> Vec<Texts> {
    match reply {
        RecordedReply::Reservation(row) => {
            let id = ReservationView::from(row.record).id.0;
            vec![timeline.query_texts(id, name, row.answer.as_of().index)]
        }
        RecordedReply::Reservations(rows) => {
            rows.iter().map(|row| timeline.row_texts(row)).collect()
        }
        _ => stored_texts(reply, timeline).into_iter().map(Texts::from).collect(),
    }
}

fn stored_texts<'a>(reply: &RecordedReply, timeline: &'a Timeline) -> Vec<TextFields<'a>> {
    let index = reply.answer().map_or(0, |answer| answer.as_of().index);

    let of_product = |row: &ProductReply| TextFields {
        product: timeline.state().product_name(ProductView::from(row.record).product.0),
        ..TextFields::NONE
    };
    match reply {
        RecordedReply::Product(row) => vec![of_product(row)],
        RecordedReply::Products(rows) => rows.iter().map(of_product).collect(),
        RecordedReply::Bans(rows) => {
            let names = rows.iter().map(|row| timeline.banned_name(row.view().user.0, index));
            names.map(|user| TextFields { user, ..TextFields::NONE }).collect()
        }
        RecordedReply::Delivery(delivery) => {
            let texts = delivery.events.iter().map(|event| event_texts(delivery, event, timeline));
            texts.map(Option::unwrap_or_default).collect()
        }
        RecordedReply::PoolEvents(_, events) => {
            // Each pool of a run exists before a customer is forgotten.
            events
                .iter()
                .map(|it| streamed_texts(it, 1, index, timeline).unwrap_or_default())
                .collect()
        }
        RecordedReply::Answer(answer) => {
            let mut sales =
                timeline.applied_entry(index).into_iter().flat_map(|it| &it.sold_orders);
            let id = sales.find(|(sold, _)| sold == answer).map_or(&[][..], |(_, name)| name);
            vec![TextFields { id, ..TextFields::NONE }]
        }
        _ => Vec::new(),
    }
}

/// A redriven event has the texts of its dead letter.
fn event_texts<'a>(
    delivery: &RecordedDelivery,
    event: &EventRecord,
    timeline: &'a Timeline,
) -> Option<TextFields<'a>> {
    let group = delivery.item.member.group_id();
    let index = delivery.head.answer.as_of().index;
    if !event.is_redriven() {
        return streamed_texts(event, group, index, timeline);
    }
    Some(timeline.group(group, index)?.dead_letters.get(&event.sequence())?.texts.fields())
}

/// The texts that a group gets from a node which has applied the log up to this index.
fn streamed_texts<'a>(
    record: &EventRecord,
    group: u32,
    index: u64,
    timeline: &'a Timeline,
) -> Option<TextFields<'a>> {
    let (event, texts) = timeline.event_with_texts(record.sequence())?;
    let is_forgotten = |user| timeline.state().is_forgotten(user, event, index);
    Some(visible_texts(event, texts.fields(), group, is_forgotten))
}
