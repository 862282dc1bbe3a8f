//! Passes the bulletins of doors on, and gives them the secrets of their cookies.

use std::hash::BuildHasher;

use sluice_protocol::door::{ExchangeItem, ExchangeReply};
use sluice_protocol::drops::{DropPieceReply, Packed};
use sluice_protocol::sale::SaleName;
use sluice_protocol::ticket::TicketKey;
use sluice_protocol::{Answer, Status};

use super::{FrameReply, Frontend, ReplyTarget};
use crate::request::ReplyItems;
use crate::time::Moment;

impl Frontend {
    /// This needs no ReadIndex, because no final answer depends on a bulletin.
    pub(super) fn exchange_bulletins(
        &mut self,
        target: ReplyTarget,
        item: &ExchangeItem,
        now: Moment,
    ) {
        let published = &self.published;
        let at = published.applied();
        let sale = published.sales.pin().get(&item.name).map(|sale| sale.id);
        // The doors of an ended drop still share their limits, although its id is gone.
        let ended = item.has_ended().then(|| published.hash_key().hash_one(item.name));
        let Some(sale) = sale.or(ended) else {
            // A door that only tests a new rule posts nothing.
            if item.name.is_valid() && !item.bulletins().is_empty() {
                published.unknown_rooms.note(item.name, now.mono_ms);
            }
            return self.reply_answers(target, vec![Answer::status_only(at, Status::UnknownSale)]);
        };
        let board = published.hash_key().hash_one("bulletin board");
        let cursor = if item.board() == board { item.cursor() } else { 0 };
        let (bulletins, cursor) = published.bulletins.exchange(sale, item.bulletins(), cursor);
        let mut reply = ExchangeReply::new(Answer::status_only(at, Status::Done), &bulletins);
        reply.board.set(board);
        reply.cursor.set(cursor);
        reply.clock_ms.set(published.ledger_clock_ms(now));
        if let Some(line) = published.line(item.name) {
            // The cookies of a drop must outlast its draws.
            match line.sale.source.marks.as_ref().and_then(|marks| marks.door_secret) {
                Some((secret, round)) => {
                    reply.derive_secrets(line.view.id, &TicketKey::new(0, &secret));
                    reply.limit_to_round(round);
                }
                None => reply.derive_secrets(line.view.id, line.key()),
            }
        }
        self.replies.push(FrameReply { target, items: ReplyItems::from_rows([reply]) });
    }

    pub(super) fn count_doors(&mut self, target: ReplyTarget, name: SaleName, now: Moment) {
        let published = &self.published;
        let sale = published.sales.pin().get(&name).map(|sale| sale.id);
        let mut census = published.bulletins.census(sale, published.ledger_clock_ms(now));
        census.has_doors |= !published.unknown_room_names(now.mono_ms).is_empty();
        let packed = census.to_packed();
        let rows = DropPieceReply::split(Answer::done(published.applied(), 0), &packed);
        self.replies.push(FrameReply { target, items: ReplyItems::from_rows(rows) });
    }
}
