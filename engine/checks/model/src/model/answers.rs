//! Decides whether a reply is correct. A reply contains a log index. The model compares the reply
//! with the log entry at this index, and with the state at this index.

use sluice_protocol::event::EventRecord;
use sluice_protocol::request::ListProductsItem;
use sluice_protocol::response::{
    LedgerPosition, ProductRecord, ProductReply, ProductView, RefusedField, ReservationReply,
};
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, ProductId, ReservationState, Status, limits};

use super::record::ModelRecord;
use super::shop_state::ShopState;
use super::timeline::{AnswerSource, PastState, Timeline};
use crate::history::{RecordedCall, RecordedReply, RecordedRequest};
use crate::line_request::LineRequest;
use crate::log_command::{CommandKind, LogCommand};

impl Timeline {
    /// Checks a reply. Returns where the server can have taken the answer from: the log entry at
    /// the answer's index, or the state at this index.
    ///
    /// # Errors
    /// A description of the problem if the reply is wrong.
    pub fn check_reply(
        &self,
        call: &RecordedCall,
        reply: &RecordedReply,
    ) -> Result<AnswerSource, String> {
        let request = &call.request;
        if let RecordedRequest::AccessQuery(query) = request {
            // An empty page contains no index. The checker `linearizability` searches for one.
            let Some(answer) = reply.answer() else { return Ok(AnswerSource::State) };
            if !reply.says_nothing_about_ledger() {
                self.check_position(&answer)?;
                self.check_equal(reply, &self.access_reply(query, answer.as_of().index))?;
                return Ok(AnswerSource::State);
            }
        }
        if let RecordedReply::Products(page) = reply
            && page.first().is_none_or(|first| first.answer.status() == Some(Status::Done))
        {
            return self.check_page(request, page);
        }
        let answer = reply.answer().ok_or("the reply contains no answer")?;
        if reply.says_nothing_about_ledger() {
            if let RecordedReply::Run(answers) = reply {
                self.check_all_equal(answers, answer)?;
            }
            return if answer.as_of() == LedgerPosition::default() {
                Ok(AnswerSource::NoSource)
            } else {
                Err(format!("{answer:?} asserts nothing, but contains an index"))
            };
        }
        self.check_position(&answer)?;
        if let RecordedReply::Run(answers) = reply {
            return self.check_run(call, answers);
        }
        // The leader answers the workers of a pool from its memory, without a ReadIndex.
        if matches!(request, RecordedRequest::TakeEvents(_) | RecordedRequest::ChangePool(_)) {
            if let RecordedReply::PoolEvents(_, events) = reply {
                events.iter().try_for_each(|event| self.check_pool_event(event))?;
            }
            return Ok(AnswerSource::NoSource);
        }
        // A net thread refuses a place without a ReadIndex. The checker `lines` checks the refusal.
        if let RecordedRequest::Line(line) = request
            && line.claim().is_some()
            && answer.status() == Some(Status::BadTicket)
            && !self.is_logged(call, &answer)
        {
            return Ok(AnswerSource::NoSource);
        }
        // The same is true for a ticket that the line has not signed.
        if let RecordedRequest::Line(LineRequest::Bind(_)) = request
            && answer.status() == Some(Status::BadTicket)
            && answer.ticket_fault() == Some(TicketFault::BadSignature)
        {
            return Ok(AnswerSource::NoSource);
        }
        if self.is_logged(call, &answer) {
            return Ok(AnswerSource::Log);
        }
        self.check_from_state(call, reply, &answer).map(|()| AnswerSource::State)
    }

    /// Checks a reply that must follow from the state at its index.
    fn check_from_state(
        &self,
        call: &RecordedCall,
        reply: &RecordedReply,
        answer: &Answer,
    ) -> Result<(), String> {
        let (request, texts, at) = (&call.request, call.texts.fields(), answer.as_of());
        match (request, reply) {
            (RecordedRequest::QueryReservation(item), RecordedReply::Reservation(reply)) => {
                self.check_equal(reply, &self.reservation_reply(item.id().0, texts.id, at))
            }
            (RecordedRequest::ListReservations(item), RecordedReply::Reservations(page)) => {
                self.check_lookup((item, texts.user), page)
            }
            (RecordedRequest::QueryProduct(item), RecordedReply::Product(reply)) => {
                let product = self.number_of(item.product(), texts, at.index);
                self.check_equal(reply, &self.product_reply(product, at))
            }
            (RecordedRequest::Line(LineRequest::Query(name)), RecordedReply::Line(reply)) => {
                self.check_equal(&**reply, &self.line_reply(*name, at.index))
            }
            (RecordedRequest::ListProducts(item), _) if !has_valid_limit(item) => {
                self.check_equal(answer, &invalid_limit_answer(item, at))
            }
            _ => Err(self.not_logged_error(call, answer)),
        }
    }

    /// The product of a request at this index. 0 if it has a name that finds none.
    pub(super) fn number_of(&self, product: ProductId, texts: TextFields<'_>, index: u64) -> u64 {
        match texts.product {
            [] => product.0,
            name => self.find_name(name, index).unwrap_or(0),
        }
    }

    /// Checks that the index of an answer was committed, and that its time is the ledger time at
    /// that index.
    fn check_position(&self, answer: &Answer) -> Result<(), String> {
        let at = answer.as_of();
        if at.index > self.last_index() {
            return Err(format!(
                "{answer:?} contains an index that no node has applied, the last one is {}",
                self.last_index()
            ));
        }
        if self.at(at.index) != at {
            return Err(format!(
                "{answer:?} has the wrong time, expected {}",
                self.at(at.index).time_ms
            ));
        }
        Ok(())
    }

    /// Whether the log entry at the index of the answer gives exactly this answer to the request.
    fn is_logged(&self, call: &RecordedCall, answer: &Answer) -> bool {
        let (Some(command), Some(entry)) =
            (call.log_command(), self.applied_entry(answer.as_of().index))
        else {
            return false;
        };
        let is_own = |logged: &LogCommand| {
            *logged == command
                || command.kind == CommandKind::AckEvents && *logged == LogCommand::pool_ack(0)
        };
        entry.answers.iter().any(|(logged, expected)| is_own(logged) && expected == answer)
    }

    fn check_pool_event(&self, record: &EventRecord) -> Result<(), String> {
        let expected = self.event(record.sequence()).ok_or(format!("{record:?} is in no entry"))?;
        self.check_equal(&record.event(), &Some(*expected))
    }

    pub(super) fn not_logged_error(&self, call: &RecordedCall, answer: &Answer) -> String {
        let RecordedCall { request, texts, .. } = call;
        let entry = self.applied_entry(answer.as_of().index);
        let logged: Vec<_> = entry
            .iter()
            .flat_map(|entry| &entry.answers)
            .filter(|(command, _)| Some(*command) == call.log_command())
            .map(|(_, answer)| answer)
            .collect();
        format!(
            "{answer:?} is wrong for {request:?} with {texts:?}. The log entry at its index gives \
             the answers {logged:?}"
        )
    }

    pub(super) fn check_equal<T: PartialEq + std::fmt::Debug>(
        &self,
        actual: &T,
        expected: &T,
    ) -> Result<(), String> {
        if actual == expected { Ok(()) } else { Err(format!("{actual:?}, expected {expected:?}")) }
    }

    /// The correct reply to a query for an id, which may have a text.
    pub fn reservation_reply(&self, id: u128, text: &[u8], at: LedgerPosition) -> ReservationReply {
        if let Some(line) = self.queried_folded_line(id, text, at.index) {
            return self.folded_reply(id, &line, at);
        }
        let own = self.record(id, at.index).filter(|it| !self.state().is_other_text(it, text));
        self.record_reply(id, own.and(self.record(self.queried_id(id, at.index), at.index)), at)
    }

    /// The row that shows a record under this id.
    pub(super) fn record_reply(
        &self,
        id: u128,
        record: Option<&ModelRecord>,
        at: LedgerPosition,
    ) -> ReservationReply {
        <dyn ShopState>::order_row(&PastState(self, at), id, record)
    }

    fn product_reply(&self, product: u64, at: LedgerPosition) -> ProductReply {
        match self.product(product, at.index) {
            None => (Answer::status_only(at, Status::UnknownProduct), None).into(),
            Some(view) => self.found_product_reply(*view, at),
        }
    }

    /// The correct reply to a query that has found this product.
    pub fn found_product_reply(&self, view: ProductView, at: LedgerPosition) -> ProductReply {
        let id = view.product.0;
        let details = self.product_details(id, at.index).expect("the product exists");
        let record = ProductRecord::from(view)
            .with_late_confirms(details.late_confirms)
            .with_hold_age_ms(details.hold_age_ms)
            .with_sale_limit(if view.retired { 0 } else { self.access(at.index).sale_limit(id) })
            .with_forgotten_buyers(
                details.has_forgotten_buyers && !self.can_recall_buyers(id, at.index),
            )
            .with_drawn_on(self.is_drawn_on(id, at.index));
        let answer = Answer::product_found(at, details.shortfall, details.counted_ms)
            .with_capacity(details.is_capacity)
            .with_returned(details.returned)
            .with_draws(details.draws().count() as u32);
        ProductReply { answer, record }
    }

    /// Checks a page of products. An empty page contains no index, so it is not checked here.
    fn check_page(
        &self,
        request: &RecordedRequest,
        page: &[ProductReply],
    ) -> Result<AnswerSource, String> {
        let RecordedRequest::ListProducts(item) = request else {
            return Err(format!("a page of products is the wrong answer to {request:?}"));
        };
        if !has_valid_limit(item) {
            return Err(format!("a page of products is the wrong answer to {request:?}"));
        }
        let Some(first) = page.first() else { return Ok(AnswerSource::State) };
        self.check_position(&first.answer)?;
        let at = first.answer.as_of();
        let expected = self.products_from(item.first_id().0, at.index).take(item.limit() as usize);
        let expected: Vec<_> = expected.map(|view| self.found_product_reply(*view, at)).collect();
        self.check_equal(&page, &expected.as_slice())?;
        Ok(AnswerSource::State)
    }

    /// Only the log may answer for a hold that is due or revoked.
    pub(super) fn check_not_ending(
        &self,
        record: &ModelRecord,
        at: LedgerPosition,
    ) -> Result<(), String> {
        let keys = self.state().texts(record.texts).keys;
        let ban = self.access(at.index).revoking_ban(record.user, keys, at.time_ms);
        let is_revoked = record.state == ReservationState::Held && ban.is_some();
        if is_revoked || record.is_due(self.cutoff_ms(at.index)) {
            return Err(format!("a request was answered without ending the hold {record:?}"));
        }
        Ok(())
    }
}

impl dyn ShopState + '_ {
    /// The row that shows a record under this id.
    pub(super) fn order_row(&self, id: u128, record: Option<&ModelRecord>) -> ReservationReply {
        let Some(record) = record else {
            return (self.unknown_answer(id), None).into();
        };
        let (state, view) = record.view(id, self.cutoff_ms());
        let is_final = record.is_final || self.is_discontinued(record);
        let found = Answer::reservation_found(self.at(), state).with_final_expiry(is_final);
        let found = record.refused_with.map_or(found, |status| found.with_refusal(status));
        let answer = match state.took_nothing() {
            true => self.with_doubt(found, id),
            false => found
                .with_payment_state(self.payment_state((id, *record)))
                .with_returned(record.returned.into()),
        };
        (answer, Some(view)).into()
    }
}

fn has_valid_limit(item: &ListProductsItem) -> bool {
    (1..=limits::ITEMS_MAX).contains(&(item.limit() as usize))
}

fn invalid_limit_answer(item: &ListProductsItem, at: LedgerPosition) -> Answer {
    Answer::invalid(at, RefusedField::Limit, u64::from(item.limit()), 1, limits::ITEMS_MAX as u64)
}
