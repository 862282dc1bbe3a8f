//! The names of the cart and of the user in a row. A program has written them, and each character
//! counts: ` bob` is another user than `bob`, and `null` is a name like any other.

use std::borrow::Cow;

use sluice_input::{quote, trim};
use sluice_protocol::UserKey;
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::payment::Reference;

use super::states::StateColumns;
use crate::table::TableRow;
use crate::value::{is_changed_number, read_key};

/// The two cells with their blanks.
pub(super) struct WrittenNames<'a> {
    cart: Cow<'a, str>,
    user: Cow<'a, str>,
}

impl<'a> WrittenNames<'a> {
    /// Trims the row. If its reference has blanks, they are padding in the names too.
    pub(super) fn take(row: &mut TableRow<'a>, columns: &StateColumns) -> Self {
        let has_blanks = |text: &str| match text.as_bytes() {
            [first, .., last] if first.is_ascii_graphic() && last.is_ascii_graphic() => false,
            _ => trim(text).len() < text.len(),
        };
        let is_padded = has_blanks(row.text(columns.reference));
        let written = |wanted: Option<usize>| {
            let cell = row.cells.iter().find(|(column, _)| Some(*column) == wanted);
            let text = cell.map(|(_, cell)| cell.text.clone()).unwrap_or_default();
            if is_padded { trim(&text).to_owned().into() } else { text }
        };
        let names = Self { cart: written(columns.cart), user: written(columns.user) };
        for (_, cell) in row.cells.iter_mut().filter(|(_, cell)| has_blanks(&cell.text)) {
            cell.text = trim(&cell.text).to_owned().into();
        }
        row.cells.retain(|(_, cell)| !cell.text.is_empty());
        names
    }

    /// Empty if the row lacks it. The reference shows which reading is right.
    pub(super) fn cart(&self, reference: Reference) -> Result<String, String> {
        let fits = |name: &str| name.is_empty() || cart_order_id(name, 1).id() == reference.cart();
        if fits(&self.cart) {
            return Ok(self.cart.to_string());
        }
        let (name, _) = read_key(trim(&self.cart))?;
        let other = || format!("the reference is not from the cart {}: correct one", quote(&name));
        fits(&name).then(|| name.to_string()).ok_or_else(other)
    }

    /// A `'` is the mark of a text only before what a spreadsheet would calculate or change.
    pub(super) fn user(&self) -> Result<UserKey, String> {
        let needs_mark =
            |text: &&str| text.starts_with(['=', '+', '-', '@']) || is_changed_number(text);
        let name = match self.user.strip_prefix('\'').filter(needs_mark) {
            Some(marked) => marked.into(),
            None if is_changed_number(&self.user) => read_key(&self.user)?.0,
            None if self.user.is_empty() => return Err("the user is missing".to_owned()),
            None => Cow::from(&*self.user),
        };
        name.parse().map_err(|error| format!("{} is no name: {error}", quote(&self.user)))
    }
}
