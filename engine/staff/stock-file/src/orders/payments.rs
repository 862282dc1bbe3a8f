//! The references and the payments in a file of orders.
//!
//! Exports of shops often have columns with these names and other contents. So a column has
//! references only if one of its cells looks like one, and a payment counts only beside these.

use std::collections::HashMap;

use sluice_input::{is_missing_value, quote};
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::limits::PAYMENT_ID_MAX;
use sluice_protocol::payment::{Reference, is_payment_id};
use sluice_protocol::{ReservationId, ReservationKey};

use crate::table::TableRow;
use crate::value::read_key;

const OTHER_CART: &str = "the reference is not from the cart of this order: correct it, or write \
    the order as Sluice has named it, such as `cart-7#1`";

/// A payment that has bought its cart, or was given back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilePayment {
    /// The number of its first row.
    pub row: u32,
    /// The order in that row. A refund may name only the cart.
    pub order: ReservationKey,
    /// What was paid for.
    pub reference: Reference,
    /// The provider's id.
    pub id: String,
}

/// The payments of a file, each of them once.
#[derive(Clone, Debug, Default)]
pub struct FilePayments {
    /// By the cart in their references.
    pub paid: HashMap<ReservationId, FilePayment>,
    /// In the order of their rows.
    pub refunds: Vec<FilePayment>,
    /// The rows of carts that have only a reference or only a payment, which is not used.
    pub incomplete_rows: u64,
    /// The row of each refund, by its cart and its id.
    refund_rows: HashMap<(ReservationId, String), u32>,
    /// The first cart of each id that has no digit.
    words: HashMap<String, ReservationId>,
}

impl FilePayments {
    /// The payment that has bought this order.
    pub fn of_order(&self, order: &ReservationKey) -> Option<&FilePayment> {
        self.paid.get(&cart_of(order)?).filter(|payment| payment.order == *order)
    }

    /// `None` unless the row has a value in both columns.
    pub(super) fn read(
        &mut self,
        row: &TableRow<'_>,
        order: &ReservationKey,
        reference_column: Option<usize>,
        payment_column: Option<usize>,
    ) -> Result<Option<FilePayment>, String> {
        let is_filled =
            |column| !row.text_of(column).is_empty() && !is_missing_value(row.text_of(column));
        if !is_filled(reference_column) || !is_filled(payment_column) {
            let has_one = is_filled(reference_column) || is_filled(payment_column);
            self.incomplete_rows += u64::from(has_one && cart_of(order).is_some());
            return Ok(None);
        }
        let (cell, _) = read_key(row.value_of(reference_column)?)?;
        let reference: Reference =
            cell.parse().map_err(|why| format!("{}: {why}", quote(&cell)))?;
        let (id, _) = read_key(row.value_of(payment_column)?)?;
        if !is_payment_id(id.as_bytes()) {
            return Err(format!(
                "the id of a payment has at most {PAYMENT_ID_MAX} bytes: correct it"
            ));
        }
        self.check_word(&id, reference.cart())?;
        Ok(Some(FilePayment { row: row.number, order: order.clone(), reference, id: id.into() }))
    }

    pub(super) fn is_refunded(&self, payment: &FilePayment) -> bool {
        self.refund_rows.contains_key(&(payment.reference.cart(), payment.id.clone()))
    }

    pub(super) fn add_paid(&mut self, payment: FilePayment) -> Result<(), String> {
        let cart = payment.reference.cart();
        if cart_of(&payment.order) != Some(cart) {
            return Err(OTHER_CART.to_owned());
        }
        if let Some(row) = self.refund_rows.get(&(cart, payment.id.clone())) {
            return Err(format!("row {row} has this payment as refunded: keep the newer"));
        }
        let first = self.paid.entry(cart).or_insert_with(|| payment.clone());
        let row = first.row;
        if *first != (FilePayment { row, ..payment }) {
            return Err(format!(
                "row {row} has this cart with another payment, reference or order. A cart is paid \
                 once: refund one of the two, and write `refunded` in its rows"
            ));
        }
        Ok(())
    }

    /// `order_cell` may be the name of the cart, because a refund has no order.
    pub(super) fn add_refund(
        &mut self,
        payment: FilePayment,
        order_cell: &str,
    ) -> Result<(), String> {
        let cart = payment.reference.cart();
        if cart_of(&payment.order) != Some(cart) && cart_order_id(order_cell, 1).id() != cart {
            return Err(OTHER_CART.to_owned());
        }
        if let Some(paid) = self.paid.get(&cart).filter(|paid| paid.id == payment.id) {
            return Err(format!("row {} has this payment as paid: keep the newer", paid.row));
        }
        if self.refund_rows.insert((cart, payment.id.clone()), payment.row).is_none() {
            self.refunds.push(payment);
        }
        Ok(())
    }

    /// With `card` as the id of its payment, an order would take the true one for a second payment.
    fn check_word(&mut self, id: &str, cart: ReservationId) -> Result<(), String> {
        let is_word = !id.contains(|c: char| c.is_ascii_digit());
        if is_word && *self.words.entry(id.to_owned()).or_insert(cart) != cart {
            return Err(format!(
                "several carts have the payment {}, which looks like a way to pay: put your \
                 provider's ids into a column `payment_id`",
                quote(id)
            ));
        }
        Ok(())
    }
}

/// Whether a cell is a reference, or was one before a program changed its case.
pub(super) fn resembles_reference(cell: &str) -> bool {
    read_key(cell).is_ok_and(|(text, _)| {
        text.len() == Reference::TEXT_LEN && text.starts_with(['r', 'R']) && !text.contains(' ')
    })
}

fn cart_of(order: &ReservationKey) -> Option<ReservationId> {
    let (name, _) = split_cart_order_id(order.text()?.as_bytes())?;
    Some(cart_order_id(name, 1).id())
}
