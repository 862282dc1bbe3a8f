//! An export with one row for each payment, in its state at the download: that of Stripe, or one
//! that a shop has written. With the cart, the user and the items, it can bring back a lost sale.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};

use sluice_input::{quote, read_flag};
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::limits::{BASKET_LINES_MAX, QUANTITY_MAX};
use sluice_protocol::payment::Reference;
use sluice_protocol::restore::payments::PaymentState;
use sluice_protocol::{ProductKey, UserKey};

use super::header::{ExportHeader, read_amount, read_payment_id, read_reference};
use super::names::WrittenNames;
use super::time::{WrittenTime, read_time};
use super::{ProviderList, ProviderPayment, RowFaults};
use crate::delimited::DelimitedRows;
use crate::table::{TableRow, TableRows};
use crate::value::parse_product;
use crate::words::{fold_name, is_among};

pub(super) const STATE_NAMES: &str = "state status paymentstatus";

/// The first list with a match decides. In Stripe's export, `id` is that of a charge.
const PAYMENT_NAMES: &[&str] = &["paymentintentid", "payment paymentid"];
const TIME_NAMES: &str = "time created createdat createdutc createddateutc";

const VOIDED: &str = "voided cancelled canceled";
const PARTLY_REFUNDED: &str = "partiallyrefunded partialrefund";

/// A failed payment can be tried again under its id.
const STATE_WORDS: [(PaymentState, &str); 5] = [
    (PaymentState::Sold, "sold"),
    (PaymentState::Charged, "paid succeeded captured partiallyrefunded partialrefund disputed"),
    (PaymentState::Authorised, "authorised authorized uncaptured requirescapture"),
    (PaymentState::GivenBack, "refunded voided cancelled canceled"),
    (
        PaymentState::Pending,
        "pending processing failed incomplete requiresaction requiresconfirmation \
         requirespaymentmethod",
    ),
];

pub(super) struct StateColumns {
    payment: usize,
    pub(super) reference: usize,
    state: usize,
    time: usize,
    zone: &'static str,
    pub(super) cart: Option<usize>,
    pub(super) user: Option<usize>,
    items: Option<usize>,
    captured: Option<usize>,
    refunded: Option<usize>,
    dispute: Option<usize>,
    order: Option<usize>,
}

/// What the cells that repeat have meant, by their texts.
#[derive(Default)]
struct KnownCells {
    states: BTreeMap<String, PaymentState>,
    items: BTreeMap<String, OrderedUnits>,
}

impl StateColumns {
    pub(super) fn of(header: &ExportHeader) -> Result<Self, String> {
        let is_of_stripe = header.has("id") && header.has("createdutc createddateutc");
        let [payment, reference, state] = match is_of_stripe {
            true => ["PaymentIntent ID", "reference (metadata)", "Status"],
            false => ["payment", "reference", "state"],
        };
        let payment = header.need(PAYMENT_NAMES, payment)?;
        let reference = header.need(&["referencemetadata", "reference"], reference)?;
        let state = header.need(&[STATE_NAMES], state)?;
        let time = header.need(&[TIME_NAMES], "time")?;
        Ok(Self {
            payment,
            reference,
            state,
            time,
            zone: if header.is_in_utc(time) { "UTC" } else { "" },
            cart: header.find(&["cartmetadata", "cart"])?,
            user: header.find(&["usermetadata", "user"])?,
            items: header.find(&["itemsmetadata", "items"])?,
            captured: header.find(&["captured"])?,
            refunded: header.find(&["amountrefunded"])?,
            dispute: header.find(&["disputestatus"])?,
            order: header.find(&["ordermetadata", "order"])?,
        })
    }

    pub(super) fn read_list(
        &self,
        header: &ExportHeader,
        mut rows: DelimitedRows<'_>,
        faults: &mut RowFaults,
    ) -> Result<ProviderList, String> {
        rows.keep_blanks();
        let mut list = ProviderList::default();
        let mut places = HashMap::new();
        let known = &mut KnownCells::default();
        while let Some(mut row) = rows.next_row()? {
            let names = WrittenNames::take(&mut row, self);
            if header.is_no_data(&row) {
                continue;
            }
            let time = read_time(row.text(self.time), self.zone);
            time.iter().for_each(|time| list.period.add(*time));
            let read = header.check_width(&row).and_then(|()| self.read(&row, &names, time, known));
            let added = read.and_then(|payment| match payment {
                Some(payment) => list.add(payment, &mut places),
                None => {
                    list.other_rows += 1;
                    Ok(())
                }
            });
            faults.extend(added.err().map(|cause| (row.number, cause)));
        }
        Ok(list)
    }

    /// `None` if the row has no reference.
    fn read(
        &self,
        row: &TableRow<'_>,
        names: &WrittenNames<'_>,
        time: Result<WrittenTime, String>,
        known: &mut KnownCells,
    ) -> Result<Option<ProviderPayment>, String> {
        let Some(reference) = read_reference(row.value(self.reference)?)? else {
            return match row.cells.iter().find(|(_, it)| it.text.parse::<Reference>().is_ok()) {
                Some(_) => Err("its reference is in another column: correct the row".to_owned()),
                None => Ok(None),
            };
        };
        let id = read_payment_id(row.value(self.payment)?)?;
        row.value_of(self.cart).and(row.value_of(self.user))?;
        let cart = names.cart(reference)?;
        let goods = self.read_goods(row, names, known)?.filter(|_| !cart.is_empty());
        let state = self.read_state(row, known)?;
        let time = time?;
        Ok(Some(ProviderPayment {
            row: row.number,
            id,
            reference,
            state,
            has_partial_refund: state.has_money() && self.has_refund(row)?,
            has_second_charge: false,
            has_failed: state == PaymentState::GivenBack
                && is_among(&fold_name(row.text(self.state)), VOIDED),
            began: Some(time),
            time_ms: time.latest_ms(),
            cart,
            goods,
        }))
    }

    fn has_refund(&self, row: &TableRow<'_>) -> Result<bool, String> {
        match row.text_of(self.refunded) {
            "" => Ok(is_among(&fold_name(row.text(self.state)), PARTLY_REFUNDED)),
            amount => Ok(read_amount(amount)? != 0),
        }
    }

    fn read_state(
        &self,
        row: &TableRow<'_>,
        known: &mut KnownCells,
    ) -> Result<PaymentState, String> {
        let state = read_once(&mut known.states, row.value(self.state)?, parse_state)?;
        let captured = row.text_of(self.captured);
        let order = split_cart_order_id(row.text_of(self.order).as_bytes());
        Ok(match state {
            _ if row.text_of(self.dispute).eq_ignore_ascii_case("lost") => PaymentState::GivenBack,
            PaymentState::Charged if !captured.is_empty() && read_flag(captured) == Ok(false) => {
                PaymentState::Authorised
            }
            // The shop stores the order only after the answer `sold`.
            PaymentState::Charged if order.is_some() => PaymentState::Sold,
            state => state,
        })
    }

    fn read_goods(
        &self,
        row: &TableRow<'_>,
        names: &WrittenNames<'_>,
        known: &mut KnownCells,
    ) -> Result<Option<(UserKey, OrderedUnits)>, String> {
        let cell = row.value_of(self.items)?;
        if self.user.is_none() || cell.is_empty() {
            return Ok(None);
        }
        let user = names.user()?;
        Ok(Some((user, read_once(&mut known.items, cell, parse_items)?)))
    }
}

impl ProviderList {
    /// A payment can have failed attempts before the one that counts.
    fn add(
        &mut self,
        payment: ProviderPayment,
        places: &mut HashMap<String, usize>,
    ) -> Result<(), String> {
        let first = match places.entry(payment.id.clone()) {
            Entry::Occupied(place) => &mut self.payments[*place.get()],
            Entry::Vacant(place) => {
                place.insert(self.payments.len());
                self.payments.push(payment);
                return Ok(());
            }
        };
        let row = first.row;
        if first.reference != payment.reference {
            return Err(format!(
                "row {row} has this payment with another reference: export the ids as text"
            ));
        }
        if first.state == PaymentState::Pending {
            *first = payment;
        } else if ![PaymentState::Pending, first.state].contains(&payment.state) {
            return Err(format!("row {row} has this payment in another state: keep the newer"));
        }
        Ok(())
    }
}

type OrderedUnits = Vec<(ProductKey, u32)>;

fn read_once<T: Clone>(
    known: &mut BTreeMap<String, T>,
    cell: &str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<T, String> {
    if let Some(value) = known.get(cell) {
        return Ok(value.clone());
    }
    Ok(known.entry(cell.to_owned()).or_insert(parse(cell)?).clone())
}

fn parse_state(cell: &str) -> Result<PaymentState, String> {
    let word = fold_name(cell);
    let found = STATE_WORDS.iter().find(|(_, words)| is_among(&word, words));
    found.map(|(state, _)| *state).ok_or_else(|| {
        format!("{} is no state: write paid, authorised, pending, refunded or voided", quote(cell))
    })
}

fn parse_items(cell: &str) -> Result<OrderedUnits, String> {
    let units: BTreeMap<String, u32> = serde_json::from_str(cell).unwrap_or_default();
    let are_valid = units.values().all(|units| (1..=QUANTITY_MAX).contains(units));
    if !(1..=BASKET_LINES_MAX).contains(&units.len()) || !are_valid {
        return Err(format!(r#"{} are no items: write them like {{"SKU-1": 2}}"#, quote(cell)));
    }
    units.iter().map(|(product, units)| Ok((parse_product(product)?, *units))).collect()
}
