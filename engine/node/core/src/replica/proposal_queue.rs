//! Stores the requests that the replica has not proposed yet, and builds log entries from them.
//!
//! An entry contains whole requests in the order of their arrival, up to [`ENTRY_BYTES_MAX`].
//! Consecutive commands of the same kind share a batch. Deliberately not here: when to propose an
//! entry.

use std::collections::VecDeque;

use sluice_ledger::Ledger;
use sluice_ledger::command::{ReserveCommand, TicketVerdict};
use sluice_protocol::ProductKey;
use sluice_protocol::definition::Definition;
use sluice_protocol::text::TextFields;

use crate::formats::Formats;
use crate::ledger::command::CommandBatch;
use crate::ledger::command::log_entry::ENTRY_BYTES_MAX;
use crate::request::{ENTRY_OVERHEAD_BYTES, FrameTexts, ReplicaOperation, ReplicaRequest};

/// The queue of requests that must be written to the log. The replica adds requests with
/// [`Self::push`]. When the log can accept an entry, the replica builds it with
/// [`Self::next_entry`].
#[derive(Debug, Default)]
pub(super) struct ProposalQueue {
    requests: VecDeque<Box<ReplicaRequest>>,
    /// The encoded size of all commands in `requests`.
    bytes: usize,
    /// Cancels that must not be proposed yet (see `return_pause`).
    held_cancels: Vec<Box<ReplicaRequest>>,
}

/// The commands of a request.
fn command_batch(request: &ReplicaRequest) -> &CommandBatch {
    match &request.operation {
        ReplicaOperation::Commands(batch) => batch,
        other => unreachable!("only commands are written to the log, not {other:?}"),
    }
}

/// The bytes that a request needs in an entry.
fn encoded_len(request: &ReplicaRequest) -> usize {
    let commands_len = command_batch(request).encoded_len();
    if request.texts.is_empty() {
        return commands_len;
    }
    let texts_len: usize = request.encoded_texts().map(<[u8]>::len).sum();
    commands_len + CommandBatch::Texts(Vec::new()).encoded_len() + texts_len
}

/// Adds the commands of a request to an entry. Their texts are a batch before them.
fn append(batches: &mut Vec<CommandBatch>, request: &ReplicaRequest) {
    let commands = command_batch(request);
    let has_texts = !request.texts.is_empty();
    let last_has_texts = matches!(batches[..], [.., CommandBatch::Texts(_), _]);
    if has_texts != last_has_texts || !batches.last_mut().is_some_and(|it| it.try_append(commands))
    {
        if has_texts {
            batches.push(CommandBatch::Texts(Vec::new()));
        }
        batches.push(commands.clone());
    }
    if let [.., CommandBatch::Texts(bytes), _] = &mut batches[..] {
        request.encoded_texts().for_each(|entries| bytes.extend_from_slice(entries));
    }
}

/// Removes the texts of a request if they are only traces, and product numbers with leading zeros.
/// Before the log can have texts, the request has the meaning that it had in earlier releases.
fn remove_needless_texts(request: &mut ReplicaRequest) {
    let number = |texts: TextFields<'_>| {
        let others = TextFields { product: &[], trace: None, ..texts };
        if !others.is_empty() {
            return None;
        }
        if texts.product.is_empty() {
            return Some(None);
        }
        ProductKey::padded_number(texts.product).map(Some)
    };
    let Some(numbers) = request.command_texts().map(number).collect::<Option<Vec<_>>>() else {
        return;
    };
    let products: Vec<&mut u64> = match &mut request.operation {
        ReplicaOperation::Commands(CommandBatch::Reserve(items)) if !numbers.is_empty() => {
            items.iter_mut().map(|item| &mut item.product).collect()
        }
        ReplicaOperation::Commands(CommandBatch::PutProduct(items)) if !numbers.is_empty() => {
            items.iter_mut().map(|item| &mut item.product).collect()
        }
        _ if numbers.iter().all(Option::is_none) => Vec::new(),
        _ => return,
    };
    for (product, number) in products.into_iter().zip(numbers) {
        *product = number.map_or(*product, |number| number.0);
    }
    request.texts = FrameTexts::default();
}

/// Whether a takeover or a nak repeats a reference, a refund, a turn or the end of a wait.
fn has_payment_texts(request: &ReplicaRequest) -> bool {
    let is_takeover = matches!(command_batch(request), CommandBatch::TakeOver(_));
    request.command_texts().any(|texts| {
        !texts.payment.is_empty()
            || (is_takeover
                && matches!(
                    Definition::decode(texts.note),
                    Some(Definition::Refund(..) | Definition::Turn(..) | Definition::WaitEnded(_))
                ))
    })
}

impl ProposalQueue {
    pub(super) fn push(&mut self, request: Box<ReplicaRequest>) {
        self.bytes += encoded_len(&request);
        self.requests.push_back(request);
    }

    /// The encoded size of all waiting commands in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn len(&self) -> usize {
        self.requests.len() + self.held_cancels.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn has_next_entry(&self) -> bool {
        !self.requests.is_empty()
    }

    /// Sets the waiting cancels aside, or puts them back at the front of the queue.
    pub(super) fn hold_cancels(&mut self, holds: bool) {
        if holds {
            self.bytes = 0;
            for request in std::mem::take(&mut self.requests) {
                match command_batch(&request) {
                    CommandBatch::Cancel(_) => self.held_cancels.push(request),
                    // A buyer cancels her hold with an empty cart.
                    CommandBatch::Cart(all)
                        if all.iter().all(|it| it.item.reserve.quantity == 0) =>
                    {
                        self.held_cancels.push(request);
                    }
                    _ => self.push(request),
                }
            }
        } else {
            while let Some(request) = self.held_cancels.pop() {
                self.bytes += encoded_len(&request);
                self.requests.push_front(request);
            }
        }
    }

    /// Removes all requests, which the caller then answers without the log.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = Box<ReplicaRequest>> + '_ {
        self.bytes = 0;
        self.held_cancels.drain(..).chain(self.requests.drain(..))
    }

    /// Removes the requests that an entry of this format cannot contain.
    pub(super) fn remove_newer_than(&mut self, format: u8) -> VecDeque<Box<ReplicaRequest>> {
        if Formats::TEXTS_FROM > format && self.requests.iter().any(|it| !it.texts.is_empty()) {
            self.requests.iter_mut().for_each(|request| remove_needless_texts(request));
            self.bytes = self.requests.iter().map(|request| encoded_len(request)).sum();
        }
        let is_newer = |request: &ReplicaRequest| {
            let is_exchange = matches!(command_batch(request), CommandBatch::ReplaceOrder(_));
            let keys_from =
                if is_exchange { Formats::LASTING_ORDERS_FROM } else { Formats::KEYS_FROM };
            command_batch(request).format_min() > format
                || (!request.texts.is_empty() && Formats::TEXTS_FROM > format)
                || (keys_from > format && request.texts.has_keys())
                || (Formats::PAYMENTS_FROM > format && has_payment_texts(request))
                || (Formats::FAILED_PAYMENTS_FROM > format && reports_failed_payment(request))
        };
        self.remove_where(is_newer)
    }

    /// Removes the requests with a ticket whose product may belong to another sale at this time.
    pub(super) fn remove_outdated_tickets(
        &mut self,
        ledger: &Ledger,
        clock_ms: u64,
    ) -> VecDeque<Box<ReplicaRequest>> {
        self.remove_where(|request| {
            let is_outdated = |command: &ReserveCommand| {
                command.ticket != TicketVerdict::Absent
                    && ledger.may_change_sale(command.product, request.verified_ms, clock_ms)
            };
            match command_batch(request) {
                _ if !ledger.advances_drops(request.verified_ms, clock_ms) => false,
                CommandBatch::Cart(items) => items.iter().any(|it| is_outdated(&it.item.reserve)),
                _ => false,
            }
        })
    }

    fn remove_where(
        &mut self,
        leaves: impl Fn(&ReplicaRequest) -> bool,
    ) -> VecDeque<Box<ReplicaRequest>> {
        if !self.requests.iter().any(|request| leaves(request)) {
            return VecDeque::new();
        }
        let (removed, others): (VecDeque<_>, VecDeque<_>) =
            self.drain().partition(|request| leaves(request));
        others.into_iter().for_each(|request| self.push(request));
        removed
    }

    /// Returns the commands of the next entry, and the requests to which they belong.
    pub(super) fn next_entry(&mut self) -> (Vec<CommandBatch>, Vec<Box<ReplicaRequest>>) {
        let mut batches: Vec<CommandBatch> = Vec::new();
        let mut requests = Vec::new();
        let mut bytes = ENTRY_OVERHEAD_BYTES;
        while let Some(request) = self.requests.front() {
            let request_bytes = encoded_len(request);
            // The first request always fits, because the protocol limits the items of a frame.
            if bytes + request_bytes > ENTRY_BYTES_MAX && !requests.is_empty() {
                break;
            }
            let request = self.requests.pop_front().expect("the queue is not empty");
            bytes += request_bytes;
            self.bytes -= request_bytes;
            append(&mut batches, &request);
            requests.push(request);
        }
        (batches, requests)
    }
}

fn reports_failed_payment(request: &ReplicaRequest) -> bool {
    matches!(command_batch(request), CommandBatch::ReturnPurchase(_))
        && request.command_texts().any(|texts| !texts.note.is_empty())
}
