//! Collects the items of all connections of one turn into frames for the frontend, and remembers
//! which command each item belongs to.

use std::collections::HashMap;

use sluice_protocol::limits::{ITEMS_MAX, REQUEST_BODY_MAX};
use sluice_protocol::operation::{Operation, RequestItems};
use sluice_protocol::text::{TextFields, TextList};

/// A frame with this many bytes gets no further item. The rest leaves space for the last item, and
/// for the entries of items without texts.
const FULL_BYTES: usize = REQUEST_BODY_MAX * 3 / 4;

/// The frontend of a net thread, as the ports see it.
pub trait PortFrontend {
    /// Whether it can take this many more items without a wait.
    fn has_capacity(&self, items: usize) -> bool;

    /// Takes a frame whose permissions are checked. The thread must pass its answers to
    /// [`PortLoop::answered`](super::PortLoop::answered), with the same number.
    fn submit(&mut self, number: u64, items: RequestItems<'_>, texts: TextList, budget_ms: u32);
}

/// A connection, and the index of a command in its batch.
type ItemOwner = (u64, usize);

/// The frames of one net thread.
#[derive(Default)]
pub(super) struct SharedFrames {
    open: Vec<SharedFrame>,
    /// The items in `open`.
    pub(super) item_count: usize,
    submitted: HashMap<u64, SharedFrame>,
    last_number: u64,
    /// An answered frame, which is kept to reuse its memory.
    pub(super) spare: Option<SharedFrame>,
}

pub(super) struct SharedFrame {
    operation: Operation,
    bytes: Vec<u8>,
    texts: TextList,
    pub(super) owners: Vec<ItemOwner>,
}

impl SharedFrames {
    #[inline]
    pub(super) fn add(&mut self, owner: ItemOwner, item: RequestItems<'_>, texts: TextFields<'_>) {
        let operation = item.operation();
        let has_space = |frame: &SharedFrame| {
            frame.operation == operation
                && frame.owners.len() < ITEMS_MAX
                && frame.bytes.len() + frame.texts.byte_len() < FULL_BYTES
        };
        let index = self.open.iter().rposition(has_space).unwrap_or_else(|| self.start(operation));
        let frame = &mut self.open[index];
        frame.bytes.extend_from_slice(item.bytes());
        frame.texts.set(frame.owners.len(), texts);
        frame.owners.push(owner);
        self.item_count += 1;
    }

    pub(super) fn submit(&mut self, frontend: &mut dyn PortFrontend, budget_ms: u32) {
        // A reserve must not see a later confirm or cancel of its batch.
        self.open.sort_by_key(|frame| match frame.operation {
            Operation::Cancel => 2,
            Operation::Confirm | Operation::ConfirmVersion => 1,
            _ => 0,
        });
        self.item_count = 0;
        for mut frame in self.open.drain(..) {
            self.last_number += 1;
            let items = RequestItems::parse(frame.operation, &frame.bytes);
            let items = items.expect("the bytes are items of this operation");
            frontend.submit(self.last_number, items, std::mem::take(&mut frame.texts), budget_ms);
            self.submitted.insert(self.last_number, frame);
        }
    }

    pub(super) fn take_answered(&mut self, number: u64) -> SharedFrame {
        self.submitted.remove(&number).expect("the frontend answers each frame once")
    }

    fn start(&mut self, operation: Operation) -> usize {
        let (mut bytes, mut owners) =
            self.spare.take().map(|spare| (spare.bytes, spare.owners)).unwrap_or_default();
        bytes.clear();
        owners.clear();
        self.open.push(SharedFrame { operation, bytes, texts: TextList::new(), owners });
        self.open.len() - 1
    }
}
