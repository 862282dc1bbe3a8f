//! Invariant 22: each row of a reply and each delivered event has the texts that the log gives it.
//!
//! Deliberately not here: the rows and events themselves (`linearizability`, `stream`), and the
//! texts in a ledger (`replicas`).

use sluice_model::history::{RecordedDelivery, RecordedReply};
use sluice_model::model::Timeline;
use sluice_model::violation::Violation;
use sluice_protocol::event::EventRecord;
use sluice_protocol::response::{ProductReply, ProductView, ReservationReply, ReservationView};
use sluice_protocol::text::{TextFields, TextList};

use super::Checkers;
use super::setup::violation;

impl Checkers {
    /// Checks the texts of a frame that a node sends. `texts` has one entry for each row of the
    /// replies, or for each event of a delivery.
    ///
    /// # Errors
    /// [`Violation`]
    pub fn check_texts(
        &mut self,
        node: u64,
        replies: &[RecordedReply],
        texts: &TextList,
    ) -> Result<(), Violation> {
        if !self.setup.disks_are_reliable {
            return Ok(());
        }
        let timeline = &self.run_checkers.timeline;
        let expected: TextList = replies.iter().flat_map(|it| texts_of(it, timeline)).collect();
        self.text_checks += u64::from(!expected.is_empty());
        if *texts == expected {
            return Ok(());
        }
        violation!("texts", "node {node} sends {texts:?}, expected {expected:?}: {replies:?}")
    }
}

fn texts_of<'a>(reply: &RecordedReply, timeline: &'a Timeline) -> Vec<TextFields<'a>> {
    let index = reply.answer().map_or(0, |answer| answer.as_of().index);
    let of_reservation = |row: &ReservationReply| {
        timeline.record_texts(ReservationView::from(row.record).id.0, index)
    };
    let of_product = |row: &ProductReply| TextFields {
        product: timeline.state().product_name(ProductView::from(row.record).product.0),
        ..TextFields::NONE
    };
    match reply {
        RecordedReply::Reservation(row) => {
            vec![timeline.query_texts(ReservationView::from(row.record).id.0, index)]
        }
        RecordedReply::Reservations(rows) => rows.iter().map(of_reservation).collect(),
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
            let found = events.iter().map(|event| timeline.event_with_texts(event.sequence()));
            found.map(|it| it.map_or(TextFields::NONE, |(_, texts)| texts.fields())).collect()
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
    if !event.is_redriven() {
        return Some(timeline.event_with_texts(event.sequence())?.1.fields());
    }
    let group = timeline.group(delivery.item.member.group_id(), delivery.head.answer.as_of().index);
    Some(group?.dead_letters.get(&event.sequence())?.texts.fields())
}
