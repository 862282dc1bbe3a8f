//! The product that a visitor has chosen on the waiting page.

use hyper::header::HeaderValue;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, utf8_percent_encode};
use sluice_client::{Product, ProductId};

use super::responses::{DoorResponse, ResponseHeaders};
use super::standing::RoomVisit;
use super::visit::Visit;
use crate::room::RoomLine;
use crate::visitor::cookies;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

impl RoomVisit<'_> {
    pub(super) fn wanted_product(&self) -> Option<ProductId> {
        let is_offered = self.visit.room.options().offers_products;
        Some(is_offered.then(|| find_choice(self.visit, self.room))??.id)
    }

    /// The cookie of the page is only for the folder of its room, so the shop's paths need a copy.
    pub(super) fn with_choice(&self, response: DoorResponse) -> DoorResponse {
        let room = self.visit.room;
        if !room.options().offers_products || room.label.is_none() {
            return response;
        }
        let value = find_choice(self.visit, self.room).map(encode_name).unwrap_or_default();
        response.with_cookie(&format!("{}_{}", cookies::ITEM, room.sale), &value, self.visit)
    }
}

/// The value of `Sluice-Product`.
pub(super) fn product_header(visit: &Visit<'_>) -> Option<HeaderValue> {
    if !visit.room.options().offers_products {
        return None;
    }
    encode_name(find_choice(visit, visit.room.view.load().line()?)?).try_into().ok()
}

fn find_choice<'a>(visit: &Visit<'_>, line: &'a RoomLine) -> Option<&'a Product> {
    let name = percent_decode(visit.cookies(cookies::ITEM).next()?).decode_utf8().ok()?;
    line.offers().find(|product| match product.key().text() {
        Some(text) => text == name,
        None => product.key().to_string() == name,
    })
}

fn encode_name(product: &Product) -> String {
    utf8_percent_encode(&product.key().to_string(), RESERVED).to_string()
}
