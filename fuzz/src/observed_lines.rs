//! Collects the early lists of lines from their events, and compares them with the public state of
//! the lines.
//!
//! Deliberately not here: which users get tickets.

use std::collections::BTreeMap;

use sluice_core::ledger::Ledger;
use sluice_core::ledger::effect::{LedgerChange, LedgerEvent};
use sluice_protocol::line::order;

use crate::script::sale_names;

/// The early lists of all lines of a ledger that has started empty.
#[derive(Debug, Default)]
pub struct ObservedLines {
    /// The length and the Merkle peaks of each list, by the id of its line.
    lists: BTreeMap<u64, (u64, Vec<[u8; 32]>)>,
}

impl ObservedLines {
    /// Adds the joins of an entry, and checks the lines of the sales that scripts use.
    pub fn observe_entry(&mut self, ledger: &Ledger, events: &[LedgerEvent]) {
        for event in events {
            if let LedgerChange::Joined { line_id } = event.change {
                let (len, peaks) = self.lists.entry(line_id).or_default();
                order::push_leaf(peaks, *len, event.user);
                *len += 1;
            }
        }
        for line in sale_names().into_iter().filter_map(|name| ledger.line(name)) {
            let (len, peaks) = self.lists.entry(line.id).or_default();
            assert_eq!(line.early_joins, *len, "each early join has one event");
            assert!(line.root.is_none_or(|root| root == order::root_of(peaks)));
            if let Some(key) = line.ordering_key {
                assert!(line.root.is_some(), "the list closes before the key becomes public");
                assert_eq!(order::commitment(&key.0), line.commitment);
            }
            assert!(line.tickets + line.used <= line.issued, "{line:?}");
            assert!(line.tiers.iter().all(|tier| tier.passed_below <= tier.called_below));
        }
    }
}
