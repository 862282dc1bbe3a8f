//! What rules and events read of a sale: its limits and its definition.

use sluice_protocol::definition::SaleDefinition;
use sluice_protocol::key_limit::KeyLimit;
use sluice_protocol::sale::SaleName;

use super::sales::{LedgerSale, Sales};

impl Sales {
    /// The limits for keys of the sale with this name. `None` if there is no such sale.
    pub(crate) fn key_limits_of(&self, name: SaleName) -> Option<&[KeyLimit]> {
        self.by_name(name).map(|sale| sale.key_limits())
    }

    #[inline]
    pub(crate) fn key_limits(&self, sale: u64) -> &[KeyLimit] {
        self.get(sale).map_or(&[], |sale| sale.key_limits())
    }

    /// The limit for each user of the sale with this name. 0 = none.
    pub(crate) fn limit_of_sale(&self, name: SaleName) -> u32 {
        self.by_name(name).map_or(0, |sale| sale.per_user_limit())
    }

    pub(crate) fn sale_limit(&self, sale: u64) -> u32 {
        self.get(sale).map_or(0, |sale| sale.per_user_limit())
    }

    /// Whether the ledger needs the units of each user and each key in a sale.
    pub(crate) fn has_sums(&self, sale: u64) -> bool {
        self.sale_limit(sale) != 0 || !self.key_limits(sale).is_empty()
    }
}

impl LedgerSale {
    pub(crate) fn definition(&self) -> SaleDefinition {
        SaleDefinition::new(self.name, self.settings(), self.per_user_limit())
            .with_state(self.line_key.is_some(), self.keeps_opening())
            .with_keys(self.key_views())
    }
}
