//! What a plan may do beyond the usual.

use std::collections::HashSet;

use sluice_client::ProductKey;

use crate::doubts::DoubtAnswers;

/// The changes that a plan makes only on request.
#[derive(Clone, Debug, Default)]
pub struct PlanOptions {
    /// Removes the products, the waiting room and the waiting list that the file lacks.
    pub prunes: bool,
    /// The existing products that get the stock of the file in any case. An empty set means all.
    pub changes_stock: Option<HashSet<ProductKey>>,
    /// Opens a drop again that has ended.
    pub reopens: bool,
    /// Lets the file of a drop undo the settings that staff have changed, but not the stock.
    pub overwrites: bool,
    /// The text is a person's edit of the whole drop, and not its file. So it wins, and is not
    /// remembered. A total stock still needs `changes_stock`.
    pub is_by_staff: bool,
    /// The doubts that are answered in advance.
    pub answers: DoubtAnswers,
    /// Who the history of the drop names. It counts only if a node sends the change.
    pub author: String,
}

impl PlanOptions {
    pub(crate) fn changes_stock_of(&self, product: &ProductKey) -> bool {
        self.changes_stock.as_ref().is_some_and(|keys| keys.is_empty() || keys.contains(product))
    }
}
