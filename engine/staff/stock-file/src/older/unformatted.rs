//! Earlier releases read a cell that shows `SKU-00124` as the product 124. If a shop has this
//! product, it must keep its units. Otherwise they would be on sale under two names.

use std::collections::HashMap;

use sluice_protocol::ProductKey;

use crate::stock::{StockFile, StockRow};
use crate::totals::name_of;

impl StockFile {
    /// The products about which [`Self::keep_unformatted`] asks. Most files have none.
    pub fn formatted_products(&self) -> Vec<ProductKey> {
        let both = |row: &StockRow| Some([row.unformatted.clone()?, row.product.clone()]);
        self.products.iter().filter_map(both).flatten().collect()
    }

    /// Gives a row its unformatted product if only that one exists, and adds a note.
    pub fn keep_unformatted(&mut self, exists: impl Fn(&ProductKey) -> bool) {
        for row in &mut self.products {
            let Some(unformatted) = row.unformatted.take().filter(&exists) else { continue };
            let shown = name_of(&row.product);
            let value = name_of(&unformatted);
            let note = if exists(&row.product) {
                format!(
                    "{shown} gets the units. Its cell has the value {value}, which is a product too"
                )
            } else {
                row.product = unformatted;
                format!(
                    "the sheet shows {shown}, but the product {value} exists, and keeps the units. \
                     If they are two products, enter the cell as text"
                )
            };
            self.notes.push(row.row, note);
        }
    }
}

/// If the file has `A-1` and `B-1`, or `A-1` and `1`, the product 1 stands for neither name.
pub(crate) fn forget_shared(rows: &mut [StockRow]) {
    let mut uses: HashMap<ProductKey, usize> = HashMap::new();
    for key in rows.iter().filter_map(|row| row.unformatted.clone()) {
        *uses.entry(key).or_default() += 1;
    }
    for row in &*rows {
        if let Some(count) = uses.get_mut(&row.product) {
            *count += 1;
        }
    }
    for row in rows {
        row.unformatted.take_if(|key| uses[&*key] > 1);
    }
}
