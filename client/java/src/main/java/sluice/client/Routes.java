// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.List;

/** The routes of the HTTP port. */
final class Routes {
    static final String VERSION = "0.2.0";

    static final Route HOLD_CART = new Route(
        "holdCart", "PUT", "/v1/carts/{cart}", Route.Kind.TAKE,
        false, List.of(), 0, false);
    static final Route SHOW_CART = new Route(
        "showCart", "GET", "/v1/carts/{cart}", Route.Kind.ASK,
        false, List.of(), 0, true);
    static final Route SETTLE = new Route(
        "settle", "POST", "/v1/payments/settle", Route.Kind.SETTLE,
        false, List.of(), 0, false);
    static final Route ANNOUNCE_PAYMENT = new Route(
        "announcePayment", "POST", "/v1/payments/notice", Route.Kind.SETTLE,
        false, List.of(), 0, false);
    static final Route RETURN_PURCHASE = new Route(
        "returnPurchase", "POST", "/v1/payments/return", Route.Kind.ASK,
        true, List.of(), 0, false);
    static final Route SHOW_ORDER = new Route(
        "showOrder", "GET", "/v1/reservations/{id}/items", Route.Kind.ASK,
        false, List.of(), 0, true);
    static final Route SHOW_RESERVATION = new Route(
        "showReservation", "GET", "/v1/reservations/{id}", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route EXTEND = new Route(
        "extend", "POST", "/v1/reservations/{id}/extend", Route.Kind.SETTLE,
        false, List.of(), 0, false);
    static final Route CANCEL = new Route(
        "cancel", "POST", "/v1/reservations/{id}/cancel", Route.Kind.SETTLE,
        false, List.of(), 0, false);
    static final Route RETURN_UNITS = new Route(
        "returnUnits", "POST", "/v1/returns", Route.Kind.ASK,
        true, List.of(), 0, false);
    static final Route EXCHANGE = new Route(
        "exchange", "POST", "/v1/exchanges", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route STAFF_ORDER = new Route(
        "staffOrder", "POST", "/v1/staff-orders", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route TRANSFER = new Route(
        "transfer", "POST", "/v1/transfers", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route LIST_USER_RESERVATIONS = new Route(
        "listUserReservations", "GET", "/v1/users/{user}/reservations", Route.Kind.ALONE,
        false, List.of("product", "state", "cursor", "limit", "limit_of"), 0, true);
    static final Route EXPLAIN_PURCHASE = new Route(
        "explainPurchase", "GET", "/v1/users/{user}/explanation", Route.Kind.ALONE,
        false, List.of("product", "quantity", "tier"), 0, false);
    static final Route LIST_PRODUCTS = new Route(
        "listProducts", "GET", "/v1/products", Route.Kind.ALONE,
        false, List.of("from", "limit"), 0, true);
    static final Route SHOW_PRODUCT = new Route(
        "showProduct", "GET", "/v1/products/{product}", Route.Kind.ASK,
        false, List.of(), 0, true);
    static final Route PUT_PRODUCT = new Route(
        "putProduct", "PUT", "/v1/products/{product}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route CHANGE_TERMS = new Route(
        "changeTerms", "PATCH", "/v1/products/{product}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route SHOW_AVAILABLE = new Route(
        "showAvailable", "GET", "/v1/products/{product}/available", Route.Kind.ASK,
        false, List.of(), 0, true);
    static final Route RESTOCK = new Route(
        "restock", "POST", "/v1/products/{product}/restock", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route DELIVER = new Route(
        "deliver", "POST", "/v1/products/{product}/deliver", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route WRITE_OFF = new Route(
        "writeOff", "POST", "/v1/products/{product}/write-off", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route SET_STOCK = new Route(
        "setStock", "PUT", "/v1/products/{product}/stock", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route SET_COUNT = new Route(
        "setCount", "POST", "/v1/products/{product}/count", Route.Kind.ALONE,
        true, List.of(), 0, false);
    static final Route PREVIEW_COUNT = new Route(
        "previewCount", "POST", "/v1/products/{product}/count-preview", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route SEAL = new Route(
        "seal", "POST", "/v1/products/{product}/seal", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route RETIRE = new Route(
        "retire", "POST", "/v1/products/{product}/retire", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route REUSE_NAME = new Route(
        "reuseName", "POST", "/v1/products/{product}/reuse-name", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route SET_DRAWS = new Route(
        "setDraws", "PUT", "/v1/products/{product}/draws", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route LIST_DRAWS = new Route(
        "listDraws", "GET", "/v1/products/{product}/draws", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route SET_RETURN_TERMS = new Route(
        "setReturnTerms", "PATCH", "/v1/products/{product}/return-terms", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route SHOW_RETURN_TERMS = new Route(
        "showReturnTerms", "GET", "/v1/products/{product}/return-terms", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route LIST_PRODUCT_RESERVATIONS = new Route(
        "listProductReservations", "GET", "/v1/products/{product}/reservations", Route.Kind.ALONE,
        false, List.of("state", "cursor", "limit"), 0, true);
    static final Route SHOW_DROP = new Route(
        "showDrop", "GET", "/v1/drops/{drop}", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route SHOW_DROP_RESULTS = new Route(
        "showDropResults", "GET", "/v1/drops/{drop}/results", Route.Kind.ALONE,
        false, List.of("slot_ms"), 0, true);
    static final Route SHOW_TURN = new Route(
        "showTurn", "GET", "/v1/drops/{drop}/turns/{user}", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route APPLY_DROP = new Route(
        "applyDrop", "POST", "/v1/drop-files", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route PAUSE_DROP = new Route(
        "pauseDrop", "POST", "/v1/drops/{drop}/pause", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route RESUME_DROP = new Route(
        "resumeDrop", "POST", "/v1/drops/{drop}/resume", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route CALL_OFF_DROP = new Route(
        "callOffDrop", "POST", "/v1/drops/{drop}/call-off", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route SHOW_SALE = new Route(
        "showSale", "GET", "/v1/sales/{sale}", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route REMOVE_SALE = new Route(
        "removeSale", "DELETE", "/v1/sales/{sale}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route ADD_SALE_KEY = new Route(
        "addSaleKey", "PUT", "/v1/sales/{sale}/keys/{key}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route REMOVE_SALE_KEY = new Route(
        "removeSaleKey", "DELETE", "/v1/sales/{sale}/keys/{key}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route TICKET = new Route(
        "issueTicket", "POST", "/v1/sales/{sale}/tickets", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route LIST_BANS = new Route(
        "listBans", "GET", "/v1/bans", Route.Kind.ALONE,
        false, List.of("user", "from", "limit"), 0, true);
    static final Route PUT_BAN = new Route(
        "putBan", "PUT", "/v1/bans/{user}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route REMOVE_BAN = new Route(
        "removeBan", "DELETE", "/v1/bans/{user}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route FORGET_USER = new Route(
        "forgetUser", "POST", "/v1/users/forget", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route JOIN = new Route(
        "joinLine", "POST", "/v1/sales/{sale}/line/join", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route CLAIM = new Route(
        "claimTicket", "POST", "/v1/sales/{sale}/line/claim", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route BIND_TICKET = new Route(
        "bindTicket", "POST", "/v1/tickets/bind", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route MOVE_PLACE = new Route(
        "movePlace", "POST", "/v1/sales/{sale}/line/move", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route LEAVE = new Route(
        "leaveLine", "POST", "/v1/sales/{sale}/line/leave", Route.Kind.ASK,
        false, List.of(), 0, false);
    static final Route SHOW_LINE = new Route(
        "showLine", "GET", "/v1/sales/{sale}/line", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route SHOW_LINE_BY_ID = new Route(
        "showLineById", "GET", "/v1/sales/{sale}/lines/{line_id}", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route PUT_BEACON_VALUE = new Route(
        "putBeaconValue", "PUT", "/v1/sales/{sale}/line/beacon-value", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route SHOW_GROUP = new Route(
        "showGroup", "GET", "/v1/groups/{group}", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route CREATE_GROUP = new Route(
        "createGroup", "PUT", "/v1/groups/{group}", Route.Kind.ALONE,
        false, List.of(), 0, true);
    static final Route ACCEPT_EXCHANGES = new Route(
        "acceptExchanges", "POST", "/v1/groups/{group}/accept-exchanges", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route JOIN_GROUP = new Route(
        "join", "PUT", "/v1/groups/{group}/members/{member}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route LEAVE_GROUP = new Route(
        "leave", "DELETE", "/v1/groups/{group}/members/{member}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route POLL = new Route(
        "poll", "POST", "/v1/groups/{group}/members/{member}/poll", Route.Kind.WAIT,
        false, List.of("limit", "wait_ms"), 10000, true);
    static final Route ACK = new Route(
        "ack", "POST", "/v1/groups/{group}/ack", Route.Kind.SETTLE,
        false, List.of(), 0, false);
    static final Route NAK = new Route(
        "nak", "POST", "/v1/groups/{group}/nak", Route.Kind.SETTLE,
        false, List.of(), 0, false);
    static final Route CREATE_POOL = new Route(
        "createPool", "PUT", "/v1/pools/{group}", Route.Kind.ALONE,
        false, List.of(), 0, false);
    static final Route TAKE_EVENTS = new Route(
        "takeEvents", "POST", "/v1/pools/{group}/workers/{worker}/take", Route.Kind.WAIT,
        false, List.of("limit", "wait_ms", "claim_after_ms"), 10000, true);
    static final Route ACK_EVENTS = new Route(
        "ackEvents", "POST", "/v1/pools/{group}/ack", Route.Kind.SETTLE,
        false, List.of(), 0, false);

    private Routes() {}
}
