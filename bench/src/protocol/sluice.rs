//! Protocol adapter for Sluice.
//!
//! A burst is one frame. Deliberately not here: retries. A request that is answered with `Busy` is
//! counted as busy.

use std::collections::VecDeque;
use std::net::TcpStream;

use sluice_client::drop_calls::DropCalls;
use sluice_client::{BuyerKey, Client, KeyLimit, SaleChange};
use sluice_protocol::basket::BasketItem;
use sluice_protocol::cart::{CartItem, CartStamp};
use sluice_protocol::drops::{DropCalendar, DropChange, DropTerms, NEVER, OfferTerms};
use sluice_protocol::header::{complete_frame, write_header};
use sluice_protocol::limits::ITEMS_MAX;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::{PutProductItem, ReservationIdItem, ReserveItem};
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::{
    Answer, FrameKind, FrameType, PROTOCOL_VERSION, PROTOCOL_VERSION_MAX, ProductId, ReservationId,
    Status, UserId,
};
use zerocopy::IntoBytes;

use super::frames::{
    append_empty_header, call_expecting, read_answer_frames, send_hello, send_hello_of,
};
use super::{ProtocolAdapter, ReceivedAnswers, ResponseCounts, SentBurst};
use crate::error::BenchError;
use crate::workload::{self, BASKET_ITEMS, PLENTY, Workload, with_hex_digits};

/// Workload `texts`: the most requests in a frame. With their texts, they nearly fill its body.
pub(crate) const TEXT_ITEMS_MAX: u32 = 512;

/// The same for the workload `keys`.
pub(crate) const KEY_ITEMS_MAX: u32 = 320;

/// The same for carts and named baskets.
pub(crate) const CARTS_MAX: u32 = 250;

/// The first version of the protocol with buyer keys.
const VERSION_WITH_KEYS: u8 = 3;
const KEY_KINDS: [&str; 2] = ["card", "address"];

/// This bit marks the tags of frames that confirm or cancel. The tag of a reserve frame is the
/// number of its first request, which is always smaller.
const CONFIRM_OR_CANCEL_TAG: u64 = 1 << 63;

/// Workload `mixed`: of this many frames that confirm or cancel, one cancels.
const CANCEL_EVERY: u64 = 4;

/// Writes the requests of a workload as frames, and counts the answers. Call
/// [`prepare`](Self::prepare) once for each server to put the products on sale.
#[derive(Debug)]
pub struct SluiceAdapter {
    workload: Workload,
    /// Number of the next request.
    next: u64,
    /// Workload `mixed` only: reservations that are to be confirmed or cancelled.
    reserved: VecDeque<ReservationId>,
    /// Number of frames so far that confirm or cancel.
    confirm_or_cancel_frames: u64,
    /// If this is set to n, the adapter sends the first n requests again and again.
    repeated: Option<u64>,
    /// Workload `drop-carts` only: whether the carts enter a list.
    waits: bool,
    counts: ResponseCounts,
}

impl SluiceAdapter {
    /// Creates an adapter that starts with the first request of `workload`.
    pub fn new(workload: Workload) -> Self {
        Self {
            workload,
            next: 0,
            reserved: VecDeque::new(),
            confirm_or_cancel_frames: 0,
            repeated: None,
            waits: false,
            counts: ResponseCounts::default(),
        }
    }

    /// Creates an adapter whose carts wait. They are otherwise those of the workload `drop-carts`.
    pub(crate) fn of_waiting_carts() -> Self {
        Self { waits: true, ..Self::new(Workload::new(workload::WorkloadKind::DropCarts)) }
    }

    /// The workload.
    pub fn workload(&self) -> &Workload {
        &self.workload
    }

    /// After this call, the adapter sends its earlier requests again, with the same ids. Clients do
    /// the same when they have lost the answers.
    pub fn repeat(&mut self) {
        self.repeated = Some(self.next);
    }

    /// Puts the products of the workload on sale.
    ///
    /// # Errors
    /// If the server refuses a product, or does not answer.
    pub fn prepare(&mut self, stream: &mut TcpStream) -> Result<(), BenchError> {
        if self.has_texts() {
            return self.put_named_product(stream);
        }
        send_hello(stream)?;
        let terms = self.workload.terms();
        let items: Vec<_> = self
            .workload
            .products()
            .map(|(product, stock)| PutProductItem::new(product, Some(stock), terms))
            .collect();
        call_expecting(stream, FrameKind::PutProduct, &items, Status::Done).map(drop)
    }

    fn write_reserves(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let (tag, start) = (self.next, append_empty_header(out));
        for number in tag..tag + u64::from(items) {
            let reservation =
                self.workload.reservation(self.repeated.map_or(number, |count| number % count));
            let mut item =
                ReserveItem::new(reservation.id, reservation.product, reservation.user, 1);
            item.attempt = u8::from(self.repeated.is_some());
            out.extend_from_slice(item.as_bytes());
        }
        self.next += u64::from(items);
        write_header(&mut out[start..], FrameKind::Reserve, PROTOCOL_VERSION, items as u16, 0, tag);
        SentBurst { tag, items }
    }

    fn has_texts(&self) -> bool {
        use workload::WorkloadKind::{DropCarts, Keys, Quota, SaleLimit, Texts};
        matches!(self.workload.kind(), Texts | Keys | SaleLimit | Quota | DropCarts)
    }

    fn has_carts(&self) -> bool {
        use workload::WorkloadKind::{Cart, DropCarts};
        matches!(self.workload.kind(), Cart | DropCarts)
    }

    fn has_keys(&self) -> bool {
        self.workload.kind() == workload::WorkloadKind::Keys
    }

    /// The name and the terms of a drop that sells this quota of the workload's SKU.
    pub(crate) fn planned_drop(&self, quota: u64) -> (SaleName, DropChange) {
        let sku = self.workload.sku();
        let name = SaleName::new(&sku.to_lowercase()).expect("the SKU is a valid name");
        let own = self.workload.terms();
        let offer = OfferTerms {
            limit: own.per_user_limit,
            hold_ms: own.hold_ms,
            ..OfferTerms::new(quota)
        };
        let terms = DropTerms { limit: 2, ..DropTerms::new(DropCalendar::once(0, NEVER)) };
        (name, DropChange { offers: vec![(sku.into(), Some(offer))], ..terms.into() })
    }

    async fn open_drop(&self, client: &Client) -> Result<(), BenchError> {
        let (name, change) = self.planned_drop(PLENTY);
        let revision = DropCalls { client, name }.change(0, &change).await?;
        revision.map(drop).map_err(|_| BenchError::CheckFailed("the drop was refused"))
    }

    async fn open_limited_sale(&self, client: &Client) -> Result<(), BenchError> {
        let sku = self.workload.sku();
        let sale = &sku.to_lowercase();
        let mut is_done = client.put_sale(sale, SaleChange::default()).await?.is_done();
        let product = client.product(sku.as_str()).await?.map(|it| it.id);
        client.add_sale_products(sale, product.as_slice()).await.pop().transpose()?;
        if self.has_keys() {
            for key in first_keys() {
                let limit = KeyLimit::new(key.kind, 2);
                is_done &= client.set_key_limit(sale, limit, None).await?.is_done();
            }
        } else {
            is_done &= client.set_sale_limit(sale, 2).await?.is_done();
        }
        is_done &= client.open_sale(sale).await?.is_done();
        is_done.then_some(()).ok_or(BenchError::CheckFailed("the sale was refused"))
    }

    fn put_named_product(&self, stream: &TcpStream) -> Result<(), BenchError> {
        let address = stream.peer_addr().map_err(BenchError::io("reading the server's address"))?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(BenchError::io("starting a runtime"))?.block_on(async {
            let client = Client::connect(&format!("sluice://{address}")).await?;
            self.offer_sku(&client).await
        })
    }

    /// Puts the product of a workload with texts on sale.
    pub(crate) async fn offer_sku(&self, client: &Client) -> Result<(), BenchError> {
        let put = client.put_product(self.workload.sku(), PLENTY, self.workload.terms()).await?;
        match self.workload.kind() {
            _ if !put.is_done() => Err(BenchError::CheckFailed("the product was refused")),
            workload::WorkloadKind::Texts => Ok(()),
            workload::WorkloadKind::Quota | workload::WorkloadKind::DropCarts => {
                self.open_drop(client).await
            }
            _ => self.open_limited_sale(client).await,
        }
    }

    /// A server trusts the numbers beside the texts. So scattered numbers stand in for the hashes,
    /// which would take processor time from the server. A lookup by text does not find them.
    fn write_named_reserves(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let (tag, start, sku) = (self.next, append_empty_header(out), self.workload.sku());
        self.next += u64::from(items);
        for planned in (tag..self.next).map(|number| self.workload.reservation(number)) {
            let item = ReserveItem::new(planned.id, ProductId(0), planned.user, 1);
            if self.has_carts() {
                let cart = CartItem::new(item, 1, CartStamp::None, 0).with_wait(self.waits);
                out.extend_from_slice(cart.as_bytes());
            } else {
                out.extend_from_slice(item.as_bytes());
            }
        }
        let mut keys = if self.has_keys() { first_keys().to_vec() } else { Vec::new() };
        for number in tag..self.next {
            let user = self.workload.reservation(number).user.0;
            for (nth, key) in (1..).zip(&mut keys) {
                let number = workload::scatter(user ^ nth).to_le_bytes();
                key.as_mut_bytes()[..number.len()].copy_from_slice(&number);
            }
            let user = &with_hex_digits(*b"7c9e6679-####-40de-944b-############", user.into());
            let mut order = *b"...........#1";
            let name = with_hex_digits(*b"26-########", number.into());
            order[..name.len()].copy_from_slice(&name);
            let id = if self.has_carts() { &order[..] } else { &name[..] };
            TextFields { product: sku.as_bytes(), user, id, keys: &keys, ..TextFields::NONE }
                .encode(out);
        }
        let operation = if self.has_carts() { Operation::HoldPurchase } else { Operation::Reserve };
        let kind = FrameType::Request(operation);
        complete_frame(&mut out[start..], kind, self.version(), items as u16, 0, tag);
        SentBurst { tag, items }
    }

    /// Older servers can be measured too, unless the workload needs a newer one.
    fn version(&self) -> u8 {
        match self.workload.kind() {
            workload::WorkloadKind::Quota => PROTOCOL_VERSION_MAX,
            _ if self.has_carts() => PROTOCOL_VERSION_MAX,
            _ if self.has_baskets() || self.has_texts() => VERSION_WITH_KEYS,
            _ => PROTOCOL_VERSION,
        }
    }

    fn has_baskets(&self) -> bool {
        self.workload.kind().has_baskets()
    }

    fn write_baskets(&mut self, baskets: u32, out: &mut Vec<u8>) -> SentBurst {
        let is_cart = self.has_carts();
        let is_named = self.workload.kind() != workload::WorkloadKind::Basket;
        let baskets = if is_named { baskets.min(CARTS_MAX) } else { baskets };
        let (tag, start) = (self.next, append_empty_header(out));
        self.next += u64::from(baskets);
        let planned = (tag..self.next).map(|number| self.workload.reservation(number));
        for basket in planned.clone() {
            for product in self.workload.basket(basket.user) {
                let reserve = ReserveItem::new(basket.id, product, basket.user, 1);
                let lines = BASKET_ITEMS as u8;
                if is_cart {
                    out.extend_from_slice(
                        CartItem::new(reserve, lines, CartStamp::Revision(1), 0).as_bytes(),
                    );
                } else {
                    out.extend_from_slice(BasketItem::new(reserve, lines, 1, 0, false).as_bytes());
                }
            }
        }
        if is_named {
            planned.for_each(|basket| write_basket_texts(basket.user, out));
        }
        let operation = if is_cart { Operation::HoldCart } else { Operation::ReserveBasket };
        let count = baskets as u16 * BASKET_ITEMS as u16;
        complete_frame(
            &mut out[start..],
            FrameType::Request(operation),
            self.version(),
            count,
            0,
            tag,
        );
        SentBurst { tag, items: baskets }
    }

    fn answers_per_request(&self) -> usize {
        if self.has_baskets() { BASKET_ITEMS } else { 1 }
    }

    fn write_confirms_and_cancels(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let start = append_empty_header(out);
        for id in self.reserved.drain(..items as usize) {
            out.extend_from_slice(ReservationIdItem::new(id).as_bytes());
        }
        self.confirm_or_cancel_frames += 1;
        let tag = CONFIRM_OR_CANCEL_TAG | self.confirm_or_cancel_frames;
        let cancels = self.confirm_or_cancel_frames.is_multiple_of(CANCEL_EVERY);
        let kind = if cancels { FrameKind::Cancel } else { FrameKind::Confirm };
        write_header(&mut out[start..], kind, PROTOCOL_VERSION, items as u16, 0, tag);
        SentBurst { tag, items }
    }

    fn count(&mut self, tag: u64, answers: &[Answer]) {
        let mixed = self.workload.kind() == workload::WorkloadKind::Mixed;
        for (number, answer) in (tag..).zip(answers.iter().step_by(self.answers_per_request())) {
            match answer.status() {
                Some(Status::Reserved) => {
                    self.counts.accepted += 1;
                    if mixed {
                        self.reserved.push_back(self.workload.reservation(number).id);
                    }
                }
                Some(Status::Confirmed | Status::Cancelled) => self.counts.accepted += 1,
                // The reservation exists, so the answer to the repeated request counts as accepted.
                Some(Status::Already) if self.repeated.is_some() => self.counts.accepted += 1,
                Some(Status::Insufficient | Status::SoldOut | Status::LimitReached) => {
                    self.counts.refused += 1;
                }
                Some(Status::Done) if answer.is_waiting_cart() => self.counts.accepted += 1,
                Some(Status::Closed) if self.waits => self.counts.refused += 1,
                Some(Status::Busy) => self.counts.busy += 1,
                _ => self.counts.other += 1,
            }
        }
    }
}

/// A named basket has the id of a cart's first order, so that both store as many bytes.
fn write_basket_texts(user: UserId, out: &mut Vec<u8>) {
    let mut id = *b".................#1";
    let name = workload::basket_name(user);
    id[..name.len()].copy_from_slice(&name);
    TextFields { id: &id, ..TextFields::NONE }.encode(out);
    (1..BASKET_ITEMS).for_each(|_| TextFields::NONE.encode(out));
}

/// Each request replaces their numbers, which are their first bytes.
fn first_keys() -> [BuyerKey; 2] {
    let key = |kind| format!("{kind}:00000001-0000000000000001").parse();
    KEY_KINDS.map(|kind| key(kind).expect("the key is valid"))
}

impl ProtocolAdapter for SluiceAdapter {
    fn handshake(&mut self, stream: &mut TcpStream) -> Result<(), BenchError> {
        send_hello_of(self.version(), stream)
    }

    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let items = items.min((ITEMS_MAX / self.answers_per_request()) as u32);
        if self.has_baskets() {
            return self.write_baskets(items, out);
        }
        if self.has_texts() {
            let most = match self.workload.kind() {
                workload::WorkloadKind::Keys => KEY_ITEMS_MAX,
                workload::WorkloadKind::DropCarts => CARTS_MAX,
                _ => TEXT_ITEMS_MAX,
            };
            return self.write_named_reserves(items.min(most), out);
        }
        if self.reserved.len() >= items as usize {
            return self.write_confirms_and_cancels(items, out);
        }
        self.write_reserves(items, out)
    }

    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError> {
        let (earlier, per_request) = (answers.len(), self.answers_per_request() as u32);
        let parsed =
            read_answer_frames(bytes, answers, |header, all| self.count(header.correlation, all));
        answers[earlier..].iter_mut().for_each(|frame| frame.items /= per_request);
        parsed
    }

    fn response_counts(&self) -> ResponseCounts {
        self.counts
    }
}
