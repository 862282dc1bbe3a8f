//! The groups through which a shop learns of the offers to waiting carts.

use sluice_protocol::ProductId;
use sluice_protocol::event::{EventKind, partition_of};

use super::{ConsumerGroup, ConsumerGroups};

/// The groups that must read the offers of one product.
pub(crate) struct OfferReaders<'a> {
    groups: Vec<&'a ConsumerGroup>,
    partition: u32,
}

impl ConsumerGroups {
    /// A group with all kinds can be that of a sink, which ignores offers. So it counts only if no
    /// group names their kind.
    pub(crate) fn readers_of_offers(&self, product: ProductId) -> OfferReaders<'_> {
        let names_kind = |it: &&ConsumerGroup| it.settings().kinds & EventKind::Joined.bit() != 0;
        let all = self.iter().map(AsRef::as_ref).filter(|it| it.wants_product(product));
        let mut groups: Vec<_> = all.collect();
        let is_named = groups.iter().any(names_kind);
        groups.retain(|it| if is_named { names_kind(it) } else { it.settings().kinds == 0 });
        OfferReaders { groups, partition: partition_of(product) }
    }
}

impl OfferReaders<'_> {
    /// Whether any of them has not acknowledged all events up to this sequence.
    pub(crate) fn may_lack(&self, sequence: u64) -> bool {
        self.groups.iter().any(|group| group.cursor(self.partition) < sequence)
    }

    /// Whether any of them has not acknowledged the event with this sequence.
    pub(crate) fn lack(&self, sequence: u64) -> bool {
        let mut groups = self.groups.iter();
        groups.any(|it| it.cursor(self.partition) < sequence && !it.is_acked_alone(sequence))
    }
}
