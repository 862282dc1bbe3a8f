//! Collects the items of all connections of one turn into frames for the frontend, and remembers
//! which command each item belongs to.

use std::collections::HashMap;

use sluice_protocol::Answer;
use sluice_protocol::cart::TicketCartItem;
use sluice_protocol::limits::{ITEMS_MAX, NAME_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::text::{TextFields, TextList};

use crate::command::{DirectCommand, DirectStage};

/// A frame with this many bytes gets no further command. The rest leaves space for the first item
/// of the last command, and for the entries of items without texts.
const FULL_BYTES: usize = REQUEST_BODY_MAX * 3 / 4;

/// The most bytes of each further item of a cart, with the name of its product.
const FURTHER_ITEM_BYTES_MAX: usize = size_of::<TicketCartItem>() + NAME_MAX;

/// The frontend of a net thread, as the ports see it.
pub trait PortFrontend {
    /// Whether it can take this many more items without a wait.
    fn has_capacity(&self, items: usize) -> bool;

    /// Takes a frame whose permissions are checked. The thread must pass its answers to
    /// [`PortLoop::answered`](super::PortLoop::answered), with the same number.
    fn submit(&mut self, number: u64, items: RequestItems<'_>, texts: TextList, budget_ms: u32);
}

/// A command whose items are consecutive in one frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ItemOwner {
    pub(super) connection: u64,
    /// The index of the command in its batch.
    pub(super) command: usize,
    pub(super) item_count: usize,
}

/// The answers to all items of a frame.
pub(super) struct AnsweredFrame<'a> {
    pub(super) answers: &'a [Answer],
    pub(super) texts: &'a TextList,
    /// Whether they come from the frontend of this thread.
    pub(super) is_own: bool,
}

/// The frames of one net thread.
#[derive(Default)]
pub(super) struct SharedFrames {
    open: Vec<SharedFrame>,
    submitted: HashMap<u64, SharedFrame>,
    last_number: u64,
    /// An answered frame, which is kept to reuse its memory.
    pub(super) spare: Option<SharedFrame>,
}

pub(super) struct SharedFrame {
    operation: Operation,
    stage: DirectStage,
    bytes: Vec<u8>,
    texts: TextList,
    pub(super) item_count: usize,
    pub(super) owners: Vec<ItemOwner>,
}

impl SharedFrames {
    /// Adds all items of the command with this index to one frame. Returns `false` if the command
    /// is invalid, and so has none.
    #[inline]
    pub(super) fn add(
        &mut self,
        connection: u64,
        index: usize,
        command: DirectCommand<'_>,
    ) -> bool {
        let owner = ItemOwner { connection, command: index, item_count: command.item_count() };
        let mut chosen = None;
        command.visit_items(|item, texts| {
            let at = *chosen
                .get_or_insert_with(|| self.choose(owner, item.operation(), command.stage()));
            self.open[at].push(item, texts);
        });
        chosen.is_some()
    }

    /// Passes each new frame to `send`, with the number that its answers must have.
    pub(super) fn submit(&mut self, mut send: impl FnMut(u64, RequestItems<'_>, TextList)) {
        self.open.sort_by_key(|frame| frame.stage);
        for mut frame in self.open.drain(..) {
            self.last_number += 1;
            let items = RequestItems::parse(frame.operation, &frame.bytes);
            let items = items.expect("the bytes are items of this operation");
            send(self.last_number, items, frame.texts.take_exact());
            self.submitted.insert(self.last_number, frame);
        }
    }

    pub(super) fn take_answered(&mut self, number: u64) -> SharedFrame {
        self.submitted.remove(&number).expect("the frontend answers each frame once")
    }

    /// Gives a command its place in a frame, and returns the index of this frame. Only the newest
    /// frame of an operation qualifies, so that a small cart does not pass a large one.
    #[inline]
    fn choose(&mut self, owner: ItemOwner, operation: Operation, stage: DirectStage) -> usize {
        let newest = self.open.iter().rposition(|frame| frame.operation == operation);
        let index = match newest {
            Some(index) if self.open[index].has_space(owner.item_count) => index,
            Some(_) | None => self.start(operation, stage),
        };
        self.open[index].owners.push(owner);
        index
    }

    fn start(&mut self, operation: Operation, stage: DirectStage) -> usize {
        let spare = self.spare.take().map(|spare| (spare.bytes, spare.texts, spare.owners));
        let (mut bytes, texts, mut owners) = spare.unwrap_or_default();
        bytes.clear();
        owners.clear();
        self.open.push(SharedFrame { operation, stage, bytes, texts, item_count: 0, owners });
        self.open.len() - 1
    }
}

impl SharedFrame {
    #[inline]
    fn has_space(&self, items: usize) -> bool {
        let further_bytes = (items - 1) * FURTHER_ITEM_BYTES_MAX;
        self.item_count + items <= ITEMS_MAX
            && self.bytes.len() + self.texts.byte_len() + further_bytes < FULL_BYTES
    }

    #[inline]
    fn push(&mut self, item: RequestItems<'_>, texts: TextFields<'_>) {
        self.bytes.extend_from_slice(item.bytes());
        self.texts.set(self.item_count, texts);
        self.item_count += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::HoldCartInput;

    /// Submits one cart of each connection. Returns the connections in each frame.
    fn frames_of(carts: &[String]) -> Vec<Vec<u64>> {
        let mut frames = SharedFrames::default();
        for (connection, line) in (0..).zip(carts) {
            let words: Vec<_> = line.split(' ').map(str::as_bytes).collect();
            let cart = HoldCartInput::from_words(&words).unwrap();
            assert!(frames.add(connection, 0, DirectCommand::HoldCart(&cart)));
        }
        let mut sent = Vec::new();
        frames.submit(|number, items, texts| {
            let mut body = items.bytes().to_vec();
            texts.encode(items.len(), &mut body);
            sent.push((number, items.len(), body.len()));
        });
        let connections_of = |(number, items, bytes)| {
            let owners = frames.take_answered(number).owners;
            assert_eq!(owners.iter().map(|owner| owner.item_count).sum::<usize>(), items);
            assert!(items <= ITEMS_MAX && bytes <= REQUEST_BODY_MAX, "{items} in {bytes} bytes");
            owners.iter().map(|owner| owner.connection).collect()
        };
        sent.into_iter().map(connections_of).collect()
    }

    fn cart(product: &str, items: usize) -> String {
        format!("cart HOLD ada{}", format!(" ITEM {product} 1").repeat(items))
    }

    #[test]
    fn the_carts_of_all_connections_share_a_frame() {
        let carts = vec![cart("SNK", 3); 50];
        assert_eq!(frames_of(&carts), [Vec::from_iter(0..50)]);
    }

    #[test]
    fn full_frames_keep_each_cart_whole_and_in_its_order() {
        let ticket = format!(" TICKET {}", "A".repeat(150));
        for (product, options) in [("7", ""), (&"n".repeat(128), ""), (&"n".repeat(128), &ticket)] {
            let sizes = [100, 1, 37, 99, 2].repeat(20);
            let carts = sizes.iter().map(|items| cart(product, *items) + options);
            let frames = frames_of(&carts.collect::<Vec<_>>());
            assert!(frames.len() > 1);
            assert_eq!(frames.concat(), Vec::from_iter(0..100));
        }
    }
}
