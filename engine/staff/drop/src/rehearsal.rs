//! Prepares a drop for an empty node without order systems.

use std::collections::HashSet;

use sluice_client::ProductKey;
use sluice_protocol::drops::NEVER;

use crate::wanted::{WantedDrop, WantedStock};

impl WantedDrop {
    /// The products whose stock only the cluster knows, with the parts that the file does not list.
    pub fn products_without_stock(&self) -> Vec<ProductKey> {
        let mut seen: HashSet<_> = self.products.iter().map(|product| &product.key).collect();
        let listed = self.products.iter().filter(|it| it.stock.is_none() && it.contains.is_empty());
        let parts = self.products.iter().flat_map(|it| &it.contains).map(|(key, _)| key);
        listed.map(|it| &it.key).chain(parts.filter(|key| seen.insert(key))).cloned().collect()
    }

    /// Products without a stock become unlimited, and a drop without a start begins at
    /// `default_ms`. Returns the first moment at which something happens to customers.
    pub fn prepare_rehearsal(&mut self, default_ms: u64) -> u64 {
        self.groups.clear();
        for product in &mut self.products {
            let units = product.stock.and_then(WantedStock::units);
            product.stock = Some(units.map_or(WantedStock::Unlimited, WantedStock::Total));
        }
        let lead_ms = self.presale_ms() + self.rules.room.map_or(0, |room| room.list_lead_ms);
        let lead_ms = lead_ms.max(self.rules.added.list.closes_lead_ms);
        if self.rules.opens_ms == NEVER {
            self.rules.opens_ms = default_ms + lead_ms;
            self.names_opening = true;
        }
        let opens_ms = self.rules.opens_ms;
        let first = self.terms(opens_ms).ok().and_then(|terms| terms.calendar.round_at(opens_ms));
        first.map_or(opens_ms, |round| round.opens_ms).saturating_sub(lead_ms)
    }
}
