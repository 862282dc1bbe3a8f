//! All routes of the HTTP port. The parser and `/openapi.json` both use this table.
//!
//! Deliberately not here: the permission of a route. It belongs to the command.

use super::arguments::RouteArguments;
use super::calls::{self, HttpCall, change_stock, group, line, page, product, reservation, sale};
use super::field::HttpField;
use super::fields::*;
use crate::command::{
    AdapterCommand, BanAction, GroupAction, LineAction, ProductAction, ReservationAction,
    SaleAction,
};

/// The fields that a path can contain in braces.
const PATH_FIELDS: &[HttpField] = &[ID, PRODUCT, SALE, KEY, USER, GROUP, MEMBER];

/// One method of one path.
#[derive(Debug)]
pub(super) struct HttpRoute {
    /// The name of the operation in generated clients.
    pub(super) name: &'static str,
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) summary: &'static str,
    pub(super) headers: &'static [HttpField],
    pub(super) query: &'static [HttpField],
    pub(super) body: &'static [HttpField],
    /// The fields of a successful response, without `status`.
    pub(super) reply: &'static [HttpField],
    /// Whether the response consists of server-sent events, each with the fields `reply`.
    pub(super) is_stream: bool,
    /// Whether any cache may store a successful response, and serve it to all users.
    pub(super) is_cacheable: bool,
    pub(super) to_call: fn(&RouteArguments) -> HttpCall,
}

pub(super) const ROUTES: &[HttpRoute] = &[
    route("POST", "/v1/reservations", "reserve", calls::reserve)
        .summary("Reserve units")
        .headers(&[KEY_HEADER])
        .body(&[PRODUCT, USER, QUANTITY, TICKET.optional()])
        .reply(RESERVATION_REPLY),
    route("GET", "/v1/reservations/{id}", "showReservation", |values| {
        reservation(values, ReservationAction::Show)
    })
    .summary("Read a reservation")
    .reply(RESERVATION_REPLY),
    route("POST", "/v1/reservations/{id}/confirm", "confirm", |values| {
        reservation(values, ReservationAction::Confirm)
    })
    .summary("Sell the held units")
    .reply(RESERVATION_REPLY),
    route("POST", "/v1/reservations/{id}/cancel", "cancel", |values| {
        reservation(values, ReservationAction::Cancel(values.number(REASON)))
    })
    .summary("Free the held units")
    .body(&[REASON.or(0)])
    .reply(RESERVATION_REPLY),
    route("POST", "/v1/reservations/{id}/resolve", "resolve", |values| {
        reservation(values, ReservationAction::Resolve)
    })
    .summary("Return the outcome of an id, or block an id that has none")
    .reply(RESERVATION_REPLY),
    route("GET", "/v1/products", "listProducts", |values| {
        HttpCall::Command(AdapterCommand::ListProducts(page(values)))
    })
    .summary("List products")
    .query(&[FROM, PAGE_LIMIT])
    .reply(PRODUCTS_REPLY),
    route("GET", "/v1/products/{product}", "showProduct", |values| {
        product(values, ProductAction::Show)
    })
    .summary("Read a product")
    .reply(PRODUCT_REPLY),
    route("PUT", "/v1/products/{product}", "putProduct", calls::put_product)
        .summary("Create a product, or change its terms")
        .body(&[
            STOCK,
            PER_USER_LIMIT.optional(),
            HOLD.optional(),
            OPENS.optional(),
            CLOSES.optional(),
            LATE_CONFIRMS.optional(),
        ])
        .reply(PUT_PRODUCT_REPLY),
    route("PATCH", "/v1/products/{product}", "changeTerms", calls::change_terms)
        .summary("Change the terms of a product")
        .body(&[
            PER_USER_LIMIT.optional(),
            HOLD.optional(),
            OPENS.optional(),
            CLOSES.optional(),
            LATE_CONFIRMS.optional(),
        ])
        .reply(PRODUCT_CHANGE_REPLY),
    route("POST", "/v1/products/{product}/restock", "restock", |values| {
        change_stock(values, ProductAction::Restock)
    })
    .summary("Add units")
    .headers(&[KEY_HEADER])
    .body(&[QUANTITY])
    .reply(PRODUCT_CHANGE_REPLY),
    route("POST", "/v1/products/{product}/write-off", "writeOff", |values| {
        change_stock(values, ProductAction::WriteOff)
    })
    .summary("Remove free units")
    .headers(&[KEY_HEADER])
    .body(&[QUANTITY])
    .reply(PRODUCT_CHANGE_REPLY),
    route("POST", "/v1/products/{product}/seal", "seal", |values| {
        product(values, ProductAction::Seal)
    })
    .summary("Promise that a product is never restocked")
    .reply(PRODUCT_CHANGE_REPLY),
    route("POST", "/v1/products/{product}/retire", "retire", |values| {
        product(values, ProductAction::Retire)
    })
    .summary("Stop selling a product permanently")
    .reply(PRODUCT_CHANGE_REPLY),
    route("GET", "/v1/sales", "listSales", |_| HttpCall::Command(AdapterCommand::ListSales))
        .summary("List all sales")
        .reply(SALES_REPLY),
    route("GET", "/v1/sales/{sale}", "showSale", |values| sale(values, SaleAction::Show))
        .summary("Read a sale")
        .reply(SALE_REPLY),
    route("PUT", "/v1/sales/{sale}", "putSale", calls::put_sale)
        .summary("Create a sale, or change its settings")
        .body(&[
            OPENS.optional(),
            CLOSES.optional(),
            REQUIRES_TICKET.optional(),
            USER_RATE.optional(),
            SALE_RATE.optional(),
        ])
        .reply(SALE_CHANGE_REPLY),
    route("DELETE", "/v1/sales/{sale}", "removeSale", |values| sale(values, SaleAction::Remove))
        .summary("Remove a sale with its keys")
        .reply(SALE_CHANGE_REPLY),
    route("POST", "/v1/sales/{sale}/open", "openSale", |values| sale(values, SaleAction::Open))
        .summary("Open a sale now")
        .reply(SALE_CHANGE_REPLY),
    route("POST", "/v1/sales/{sale}/close", "closeSale", |values| sale(values, SaleAction::Close))
        .summary("Close a sale now")
        .reply(SALE_CHANGE_REPLY),
    route("GET", "/v1/sales/{sale}/products", "listSaleProducts", |values| {
        sale(values, SaleAction::ListProducts(page(values)))
    })
    .summary("List the products of a sale")
    .query(&[FROM, PAGE_LIMIT])
    .reply(PRODUCTS_REPLY),
    route("PUT", "/v1/sales/{sale}/products/{product}", "addSaleProduct", |values| {
        sale(values, SaleAction::AddProduct(values.value(PRODUCT)))
    })
    .summary("Add a product to a sale")
    .reply(PRODUCT_CHANGE_REPLY),
    route("DELETE", "/v1/sales/{sale}/products/{product}", "removeSaleProduct", |values| {
        sale(values, SaleAction::RemoveProduct(values.value(PRODUCT)))
    })
    .summary("Remove a product from a sale")
    .reply(PRODUCT_CHANGE_REPLY),
    route("PUT", "/v1/sales/{sale}/keys/{key}", "addSaleKey", |values| {
        sale(values, SaleAction::AddKey(values.number(KEY), values.value(SECRET)))
    })
    .summary("Add a ticket key")
    .body(&[SECRET])
    .reply(SALE_CHANGE_REPLY),
    route("DELETE", "/v1/sales/{sale}/keys/{key}", "removeSaleKey", |values| {
        sale(values, SaleAction::RemoveKey(values.number(KEY)))
    })
    .summary("Remove a ticket key")
    .reply(SALE_CHANGE_REPLY),
    route("POST", "/v1/sales/{sale}/tickets", "issueTicket", calls::issue_ticket)
        .summary("Issue a ticket for a sale that has no line")
        .body(&[USER, TIER, VALID, SINGLE_USE, KEY.optional()])
        .reply(TICKET_REPLY),
    route("GET", "/v1/sales/{sale}/line", "showLine", |values| line(values, LineAction::Show))
        .summary("Read the public state of a line from the cache of the node")
        .reply(LINE_REPLY)
        .cacheable(),
    route("PUT", "/v1/sales/{sale}/line", "putLine", calls::put_line)
        .summary("Give a sale a line, or change the settings of its line")
        .body(&[LINE_RATE.optional(), WAVE.optional(), TICKET_LIFE.optional(), ANNOUNCEMENT])
        .reply(SALE_CHANGE_REPLY),
    route("DELETE", "/v1/sales/{sale}/line", "removeLine", |values| {
        line(values, LineAction::Remove)
    })
    .summary("Remove a line with its places and tickets")
    .reply(SALE_CHANGE_REPLY),
    route("PUT", "/v1/sales/{sale}/line/beacon-value", "putBeaconValue", |values| {
        line(values, LineAction::PutBeaconValue(values.value(BEACON_VALUE)))
    })
    .summary("Pass the value of the announced beacon to a line")
    .body(&[BEACON_VALUE])
    .reply(SALE_CHANGE_REPLY),
    route("POST", "/v1/sales/{sale}/line/join", "joinLine", calls::join_line)
        .summary("Add a user to a line")
        .body(&[USER, TIER])
        .reply(JOIN_REPLY),
    route("POST", "/v1/sales/{sale}/line/claim", "claimTicket", calls::claim_ticket)
        .summary("Present a place: the status is admitted, or queueing while the user waits")
        .body(&[USER, PLACE, QUANTITY.or(1)])
        .reply(CLAIM_REPLY),
    route("PUT", "/v1/bans/{user}", "putBan", calls::put_ban)
        .summary("Ban a user, or replace the terms of the ban")
        .body(&[BAN_END, REASON.or(0), CANCELS_HOLDS])
        .reply(SALE_CHANGE_REPLY),
    route("DELETE", "/v1/bans/{user}", "removeBan", |values| calls::ban(values, BanAction::Remove))
        .summary("Remove the ban of a user")
        .reply(SALE_CHANGE_REPLY),
    route("GET", "/v1/groups/{group}", "showGroup", |values| group(values, GroupAction::Show))
        .summary("Read a consumer group")
        .reply(GROUP_REPLY),
    route("PUT", "/v1/groups/{group}", "createGroup", calls::create_group)
        .summary("Create a consumer group, unless it exists")
        .body(&[
            START_AFTER,
            KINDS,
            ATTEMPTS_MAX.optional(),
            RETRY_DELAY.optional(),
            RETRY_DELAY_MAX.optional(),
            SESSION_TIMEOUT.optional(),
        ])
        .reply(GROUP_REPLY),
    route("PUT", "/v1/groups/{group}/members/{member}", "join", |values| {
        group(values, GroupAction::Join(values.value(MEMBER)))
    })
    .summary("Join a consumer group"),
    route("DELETE", "/v1/groups/{group}/members/{member}", "leave", |values| {
        group(values, GroupAction::Leave(values.value(MEMBER)))
    })
    .summary("Leave a consumer group"),
    route("POST", "/v1/groups/{group}/members/{member}/poll", "poll", calls::poll)
        .summary("Wait for the first events that are not acknowledged")
        .query(&[BATCH_LIMIT, WAIT])
        .reply(BATCH_REPLY),
    route(
        "GET",
        "/v1/groups/{group}/members/{member}/events",
        "streamEvents",
        calls::stream_events,
    )
    .summary("Receive batches as server-sent events")
    .query(&[BATCH_LIMIT, DURATION])
    .reply(BATCH_REPLY)
    .streamed(),
    route("POST", "/v1/groups/{group}/ack", "ack", calls::ack)
        .summary("Acknowledge a batch")
        .body(&[RECEIPT, UPTO]),
    route("POST", "/v1/groups/{group}/nak", "nak", calls::nak)
        .summary("Report that an event could not be processed")
        .body(&[RECEIPT, SEQUENCE, CAUSE, PERMANENT])
        .reply(NAK_REPLY),
];

impl HttpRoute {
    /// Whether a request of this route has a JSON body.
    pub(super) fn has_body(&self) -> bool {
        matches!(self.method, "POST" | "PUT" | "PATCH")
    }

    /// The fields in the path, in their order.
    pub(super) fn path_fields(&self) -> Vec<HttpField> {
        let names =
            self.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
        let find = |name| PATH_FIELDS.iter().find(|field| field.name == name);
        names.map(|name| *find(name).expect("PATH_FIELDS has each field of a path")).collect()
    }

    const fn summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    const fn headers(self, headers: &'static [HttpField]) -> Self {
        Self { headers, ..self }
    }

    const fn query(self, query: &'static [HttpField]) -> Self {
        Self { query, ..self }
    }

    const fn body(self, body: &'static [HttpField]) -> Self {
        Self { body, ..self }
    }

    const fn reply(self, reply: &'static [HttpField]) -> Self {
        Self { reply, ..self }
    }

    const fn cacheable(self) -> Self {
        Self { is_cacheable: true, ..self }
    }

    const fn streamed(self) -> Self {
        Self { is_stream: true, ..self }
    }
}

const fn route(
    method: &'static str,
    path: &'static str,
    name: &'static str,
    to_call: fn(&RouteArguments) -> HttpCall,
) -> HttpRoute {
    HttpRoute {
        name,
        method,
        path,
        summary: "",
        headers: &[],
        query: &[],
        body: &[],
        reply: &[],
        is_stream: false,
        is_cacheable: false,
        to_call,
    }
}
