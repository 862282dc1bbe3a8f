//! What the file of a drop said last. The ledger stores these bytes, so a change of any packed type
//! in them needs a new version, and the old one must stay readable. An added setting needs none.

use std::collections::HashMap;

use sluice_client::ProductKey;
use sluice_protocol::drops::Packed;
use sluice_protocol::packed;

use crate::rules::DropRules;
use crate::wanted::WantedProduct;

/// The first byte.
const VERSION: u8 = 1;

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct FileMemo {
    /// `None` if no file is known. Then all that the drop has counts as the work of staff.
    pub(crate) rules: Option<DropRules>,
    pub(crate) products: HashMap<ProductKey, MemoProduct>,
}

packed! {
    pub(crate) struct MemoProduct {
        /// It has a stock only if the product has once had it.
        pub(crate) wanted: WantedProduct,
        /// Since when the file has this stock. A later count of the product is somebody else's.
        pub(crate) stock_since_ms: u64,
    }
}

impl FileMemo {
    /// The bytes of a later release are no known file.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        let packed = bytes.strip_prefix(&[VERSION]);
        let (rules, products): (_, Vec<MemoProduct>) =
            packed.and_then(Packed::from_packed).unwrap_or_default();
        Self {
            rules,
            products: products.into_iter().map(|it| (it.wanted.key.clone(), it)).collect(),
        }
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        let mut products: Vec<_> = self.products.into_values().collect();
        products.sort_by_cached_key(|product| product.wanted.key.to_string());
        (VERSION, (self.rules, products)).to_packed()
    }
}
