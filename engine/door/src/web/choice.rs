//! The product and the quantity that a visitor has chosen on the waiting page.

use hyper::header::HeaderValue;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, utf8_percent_encode};
use sluice_client::{Product, ProductId};

use super::responses::{DoorResponse, ResponseHeaders};
use super::standing::RoomVisit;
use super::visit::Visit;
use crate::room::RoomView;
use crate::visitor::cookies;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Without a choice, a ticket has the units of the limit, up to this many. They are kept from later
/// visitors until its first hold.
const USUAL_UNITS_MAX: u32 = 4;

impl RoomVisit<'_> {
    pub(super) fn wanted_product(&self) -> Option<ProductId> {
        Some(find_choice(self.visit, self.view)?.id)
    }

    /// The units that the ticket of a visitor in this tier should have.
    pub(super) fn wanted_units(&self, tier: u8) -> u32 {
        match self.choosable_units(tier) {
            Some(limit) => self.chosen_units().unwrap_or(USUAL_UNITS_MAX).min(limit),
            None if self.room.seats.is_some() => 1,
            None => self.visit.room.options().units.unwrap_or(1),
        }
    }

    /// The most units that such a visitor can choose. `None` if the door has a fixed number.
    pub(super) fn choosable_units(&self, tier: u8) -> Option<u32> {
        let limit = self.lines.offers.limit(self.wanted_product(), tier);
        limit.filter(|_| self.visit.room.options().units.is_none())
    }

    /// The page's cookies are only for the folder of its room, so the shop's paths need copies.
    pub(super) fn with_choice(&self, mut response: DoorResponse) -> DoorResponse {
        let room = self.visit.room;
        if room.label.is_none() {
            return response;
        }
        let copy = |name| format!("{name}_{}", room.sale);
        if self.view.offers_products {
            let value = find_choice(self.visit, self.view).map(encode_name).unwrap_or_default();
            response = response.with_cookie(&copy(cookies::ITEM), &value, self.visit);
        }
        match self.chosen_units() {
            Some(it) => response.with_cookie(&copy(cookies::UNITS), &it.to_string(), self.visit),
            None => response,
        }
    }

    fn chosen_units(&self) -> Option<u32> {
        let text = std::str::from_utf8(chosen(self.visit, cookies::UNITS)?).ok()?;
        text.parse().ok().filter(|units| *units > 0)
    }
}

/// The value of `Sluice-Product`.
pub(super) fn product_header(visit: &Visit<'_>) -> Option<HeaderValue> {
    encode_name(find_choice(visit, &visit.room.view.load())?).try_into().ok()
}

fn find_choice<'a>(visit: &Visit<'_>, view: &'a RoomView) -> Option<&'a Product> {
    let line = view.line().filter(|_| view.offers_products)?;
    let name = percent_decode(chosen(visit, cookies::ITEM)?).decode_utf8().ok()?;
    line.offers().find(|product| match product.key().text() {
        Some(text) => text == name,
        None => product.key().to_string() == name,
    })
}

/// The page and an app set the name without the room, so it comes before the door's copy.
fn chosen<'a>(visit: &'a Visit<'_>, name: &'static str) -> Option<&'a [u8]> {
    cookies::values(visit.headers, name).chain(visit.cookies(name)).next()
}

fn encode_name(product: &Product) -> String {
    utf8_percent_encode(&product.key().to_string(), RESERVED).to_string()
}
