//! Sluice's side of the comparison: each payment that it has answered, and when.

use std::collections::{HashMap, HashSet};

use sluice_client::{Reference, ReservationId};
use sluice_protocol::payment::PaymentText;
use sluice_server::backup::ledger_copy::{Books, MovementKind};
use sluice_stock_file::payments::ProviderPayment;

/// A payment that has bought its cart, or has had the answer `refund`.
pub(super) struct OwnPayment<'a> {
    pub(super) text: PaymentText<'a>,
    /// The time of its answer.
    pub(super) time_ms: u64,
    pub(super) is_sale: bool,
    /// When its first unit has come back, or it has failed.
    pub(super) returned_ms: Option<u64>,
    /// Whether the provider's list has it.
    pub(super) is_listed: bool,
}

pub(super) struct OwnPayments<'a> {
    pub(super) all: Vec<OwnPayment<'a>>,
    /// Sluice compares the ids of payments within one cart.
    places: HashMap<(ReservationId, &'a [u8]), usize>,
}

impl<'a> OwnPayments<'a> {
    pub(super) fn of(books: &'a Books) -> Self {
        let mut own = Self { all: Vec::new(), places: HashMap::new() };
        let mut returns = Vec::new();
        for movement in books.movements() {
            let Some(text) = movement.payment().filter(|it| !it.id.is_empty()) else { continue };
            let (time_ms, ..) = movement.place();
            match movement.kind {
                kind @ (MovementKind::Sale | MovementKind::Refund(_)) => {
                    own.places.insert((text.reference.cart(), text.id), own.all.len());
                    let is_sale = kind == MovementKind::Sale;
                    let returned_ms = None;
                    own.all.push(OwnPayment {
                        text,
                        time_ms,
                        is_sale,
                        returned_ms,
                        is_listed: false,
                    });
                }
                MovementKind::Return | MovementKind::FailedPayment | MovementKind::TakenBack => {
                    returns.push((text, time_ms));
                }
                MovementKind::StaffOrder | MovementKind::Replacement(_) => {}
            }
        }
        for (text, time_ms) in returns {
            if let Some(sale) = own.find(text) {
                sale.returned_ms = Some(sale.returned_ms.map_or(time_ms, |ms| ms.min(time_ms)));
            }
        }
        own
    }

    pub(super) fn find(&mut self, text: PaymentText<'_>) -> Option<&mut OwnPayment<'a>> {
        let places: &HashMap<(ReservationId, &[u8]), usize> = &self.places;
        let place = *places.get(&(text.reference.cart(), text.id))?;
        Some(&mut self.all[place])
    }

    /// Gives a listed payment whose id Sluice lacks that of an unlisted one with its reference.
    /// Money that is kept pairs with a sale first, so a buyer's second charge is still found.
    pub(super) fn lend_ids(&self, rows: &mut [ProviderPayment]) {
        let listed: HashSet<&[u8]> = rows.iter().map(|row| row.id.as_bytes()).collect();
        let mut unlisted: HashMap<Reference, Vec<&OwnPayment<'_>>> = HashMap::new();
        for own in self.all.iter().filter(|own| !listed.contains(own.text.id)) {
            unlisted.entry(own.text.reference).or_default().push(own);
        }
        let places: &HashMap<(ReservationId, &[u8]), usize> = &self.places;
        let is_unknown = |nth: &usize| {
            !places.contains_key(&(rows[*nth].reference.cart(), rows[*nth].id.as_bytes()))
        };
        let mut unknown: Vec<usize> = (0..rows.len()).filter(is_unknown).collect();
        unknown.sort_by_key(|nth| !rows[*nth].state.is_live());
        for nth in unknown {
            let row = &mut rows[nth];
            let Some(others) = unlisted.get_mut(&row.reference) else { continue };
            let is_kept = |own: &OwnPayment<'_>| own.is_sale && own.returned_ms.is_none();
            others.sort_by_key(|own| is_kept(own) == row.state.is_live());
            if let Some(own) = others.pop() {
                row.id = String::from_utf8_lossy(own.text.id).into_owned();
            }
        }
    }
}

/// The provider that gives ids of this form, if the form shows one.
pub(super) fn provider_of(id: &[u8]) -> Option<&'static str> {
    let is_capital = id.iter().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
    match id.len() {
        _ if id.starts_with(b"pi_") => Some("Stripe"),
        16 if is_capital => Some("Adyen"),
        17 if is_capital => Some("PayPal"),
        28.. if id.iter().all(u8::is_ascii_digit) => Some("WeChat Pay or Alipay"),
        _ => None,
    }
}
