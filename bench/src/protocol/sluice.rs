//! Protocol adapter for Sluice. Each request holds a new cart.
//!
//! A burst is one frame. Deliberately not here: retries. A request that is answered with `Busy` is
//! counted as busy.

use std::net::{SocketAddr, TcpStream};

use sluice_client::{BuyerKey, Client};
use sluice_protocol::cart::{CartItem, CartStamp};
use sluice_protocol::header::complete_frame;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, FrameType, PROTOCOL_VERSION_MAX, ProductId, Status};
use zerocopy::IntoBytes;

use super::frames::{append_empty_header, read_answer_frames, send_hello};
use super::{ProtocolAdapter, READ_TIMEOUT, ReceivedAnswers, ResponseCounts, SentBurst};
use crate::error::BenchError;
use crate::runtime::runtime;
use crate::workload::{KEY_KINDS, PlannedCart, Workload, WorkloadKind, scatter};

/// The most carts in a frame. With two buyer keys each, they nearly fill its body.
pub(crate) const CARTS_MAX: u32 = 250;

/// Writes the carts of a workload as frames, and counts the answers.
#[derive(Debug)]
pub struct SluiceAdapter {
    workload: Workload,
    /// Number of the next request.
    next: u64,
    /// Each request replaces their numbers, which are their first bytes.
    keys: Vec<BuyerKey>,
    counts: ResponseCounts,
}

impl SluiceAdapter {
    /// Opens the drop of a new workload on this server.
    ///
    /// # Errors
    /// If the server refuses the drop, or does not answer.
    ///
    /// # Panics
    /// Never: the buyer keys are valid.
    pub fn open_drop(kind: WorkloadKind, server: SocketAddr) -> Result<Self, BenchError> {
        let workload = Workload::new(kind);
        runtime()?.block_on(async {
            let client = Client::connect(&format!("sluice://{server}")).await?;
            workload.open_drop(&client.with_deadline(READ_TIMEOUT)).await
        })?;
        let key = |kind| format!("{kind}:00000001-0000000000000001").parse().expect("a valid key");
        let keys = if kind == WorkloadKind::Keys { KEY_KINDS.map(key).into() } else { Vec::new() };
        Ok(Self { workload, next: 0, keys, counts: ResponseCounts::default() })
    }

    /// The workload.
    pub fn workload(&self) -> &Workload {
        &self.workload
    }

    fn count(&mut self, answers: &[Answer]) {
        for answer in answers {
            match answer.status() {
                Some(Status::Reserved) => self.counts.accepted += 1,
                Some(Status::Insufficient | Status::SoldOut | Status::LimitReached) => {
                    self.counts.refused += 1;
                }
                Some(Status::Busy) => self.counts.busy += 1,
                _ => self.counts.other += 1,
            }
        }
    }
}

impl ProtocolAdapter for SluiceAdapter {
    fn handshake(&mut self, stream: &mut TcpStream) -> Result<(), BenchError> {
        send_hello(stream)
    }

    /// A server trusts the numbers beside the texts. So scattered numbers stand in for the hashes,
    /// which would take processor time from the server. A lookup by text does not find them.
    fn write_burst(&mut self, items: u32, out: &mut Vec<u8>) -> SentBurst {
        let items = items.min(CARTS_MAX);
        let (tag, start) = (self.next, append_empty_header(out));
        self.next += u64::from(items);
        let carts = (tag..self.next).map(|number| self.workload.cart(number));
        for cart in carts.clone() {
            let item = ReserveItem::new(cart.id, ProductId(0), cart.user, 1);
            out.extend_from_slice(CartItem::new(item, 1, CartStamp::None, 0).as_bytes());
        }
        for cart in carts {
            write_texts(&cart, &mut self.keys, out);
        }
        let kind = FrameType::Request(Operation::HoldPurchase);
        complete_frame(&mut out[start..], kind, PROTOCOL_VERSION_MAX, items as u16, 0, tag);
        SentBurst { tag, items }
    }

    fn read_replies(
        &mut self,
        bytes: &[u8],
        answers: &mut Vec<ReceivedAnswers>,
    ) -> Result<usize, BenchError> {
        read_answer_frames(bytes, answers, |all| self.count(all))
    }

    fn response_counts(&self) -> ResponseCounts {
        self.counts
    }
}

fn write_texts(cart: &PlannedCart<'_>, keys: &mut [BuyerKey], out: &mut Vec<u8>) {
    for (nth, key) in (1..).zip(&mut *keys) {
        let number = scatter(cart.user.0 ^ nth).to_le_bytes();
        key.as_mut_bytes()[..number.len()].copy_from_slice(&number);
    }
    let name = cart.name();
    let mut order = *b"...........#1";
    order[..name.len()].copy_from_slice(&name);
    let (product, user) = (cart.sku.as_bytes(), &cart.user_text());
    TextFields { product, user, id: &order, keys, ..TextFields::NONE }.encode(out);
}
