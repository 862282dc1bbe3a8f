//! The unsold units that a product had at an earlier time. Events tell only how they change, so one
//! read of the ledger must say where they stand.

use sluice_client::{Event, EventKind, Product};

#[derive(Debug, Default)]
pub(super) struct UnsoldCourse {
    /// The sum of all changes so far.
    pub(super) change: i64,
    /// The log index of the last one.
    last_index: u64,
    /// The log index of the read, and the unsold units before the first change.
    start: Option<(u64, i64)>,
}

impl UnsoldCourse {
    pub(super) fn add(&mut self, event: &Event) {
        let units = match event.kind {
            EventKind::Restocked => event.quantity.cast_signed(),
            EventKind::Confirmed | EventKind::WrittenOff => -event.quantity.cast_signed(),
            _ => return,
        };
        self.change += units;
        self.last_index = event.index;
        // The read was ahead of the events, and has seen this one already.
        if let Some((_, start)) = self.start.as_mut().filter(|(index, _)| event.index <= *index) {
            *start -= units;
        }
    }

    pub(super) fn needs_read(&self) -> bool {
        self.start.is_none()
    }

    pub(super) fn add_read(&mut self, product: &Product) {
        if self.needs_read() && self.last_index <= product.at.index && !product.terms.unlimited {
            let unsold = (product.free + product.held).cast_signed();
            self.start = Some((product.at.index, unsold - self.change));
        }
    }

    /// The unsold units when the sum of the changes had this value.
    pub(super) fn units_at(&self, change: i64) -> Option<i64> {
        self.start.map(|(_, start)| start + change)
    }
}
