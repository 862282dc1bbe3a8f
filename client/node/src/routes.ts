// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.

import type { Route } from "./request.js";

export const HOLD_CART: Route = {
  operation: "holdCart", method: "PUT", path: "/v1/carts/{cart}", lane: "take", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const SHOW_CART: Route = {
  operation: "showCart", method: "GET", path: "/v1/carts/{cart}", lane: "ask", takesId: false,
  query: [], waitMs: 0, isView: true,
};
export const SETTLE: Route = {
  operation: "settle", method: "POST", path: "/v1/payments/settle", lane: "settle", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const ANNOUNCE_PAYMENT: Route = {
  operation: "announcePayment", method: "POST", path: "/v1/payments/notice", lane: "settle",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const RETURN_PURCHASE: Route = {
  operation: "returnPurchase", method: "POST", path: "/v1/payments/return", lane: "ask",
  takesId: true, query: [], waitMs: 0, isView: false,
};
export const SHOW_ORDER: Route = {
  operation: "showOrder", method: "GET", path: "/v1/reservations/{id}/items", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const SHOW_RESERVATION: Route = {
  operation: "showReservation", method: "GET", path: "/v1/reservations/{id}", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const EXTEND: Route = {
  operation: "extend", method: "POST", path: "/v1/reservations/{id}/extend", lane: "settle",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const CANCEL: Route = {
  operation: "cancel", method: "POST", path: "/v1/reservations/{id}/cancel", lane: "settle",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const RETURN_UNITS: Route = {
  operation: "returnUnits", method: "POST", path: "/v1/returns", lane: "ask", takesId: true,
  query: [], waitMs: 0, isView: false,
};
export const EXCHANGE: Route = {
  operation: "exchange", method: "POST", path: "/v1/exchanges", lane: "alone", takesId: true,
  query: [], waitMs: 0, isView: false,
};
export const STAFF_ORDER: Route = {
  operation: "staffOrder", method: "POST", path: "/v1/staff-orders", lane: "alone", takesId: true,
  query: [], waitMs: 0, isView: false,
};
export const TRANSFER: Route = {
  operation: "transfer", method: "POST", path: "/v1/transfers", lane: "alone", takesId: true,
  query: [], waitMs: 0, isView: false,
};
export const LIST_USER_RESERVATIONS: Route = {
  operation: "listUserReservations", method: "GET", path: "/v1/users/{user}/reservations",
  lane: "alone", takesId: false, query: ["product", "state", "cursor", "limit", "limitOf"],
  waitMs: 0, isView: true,
};
export const EXPLAIN_PURCHASE: Route = {
  operation: "explainPurchase", method: "GET", path: "/v1/users/{user}/explanation", lane: "alone",
  takesId: false, query: ["product", "quantity", "tier"], waitMs: 0, isView: false,
};
export const LIST_PRODUCTS: Route = {
  operation: "listProducts", method: "GET", path: "/v1/products", lane: "alone", takesId: false,
  query: ["from", "limit"], waitMs: 0, isView: true,
};
export const SHOW_PRODUCT: Route = {
  operation: "showProduct", method: "GET", path: "/v1/products/{product}", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const PUT_PRODUCT: Route = {
  operation: "putProduct", method: "PUT", path: "/v1/products/{product}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const CHANGE_TERMS: Route = {
  operation: "changeTerms", method: "PATCH", path: "/v1/products/{product}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const SHOW_AVAILABLE: Route = {
  operation: "showAvailable", method: "GET", path: "/v1/products/{product}/available", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const RESTOCK: Route = {
  operation: "restock", method: "POST", path: "/v1/products/{product}/restock", lane: "alone",
  takesId: true, query: [], waitMs: 0, isView: false,
};
export const DELIVER: Route = {
  operation: "deliver", method: "POST", path: "/v1/products/{product}/deliver", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const WRITE_OFF: Route = {
  operation: "writeOff", method: "POST", path: "/v1/products/{product}/write-off", lane: "alone",
  takesId: true, query: [], waitMs: 0, isView: false,
};
export const SET_STOCK: Route = {
  operation: "setStock", method: "PUT", path: "/v1/products/{product}/stock", lane: "alone",
  takesId: true, query: [], waitMs: 0, isView: false,
};
export const SET_COUNT: Route = {
  operation: "setCount", method: "POST", path: "/v1/products/{product}/count", lane: "alone",
  takesId: true, query: [], waitMs: 0, isView: false,
};
export const PREVIEW_COUNT: Route = {
  operation: "previewCount", method: "POST", path: "/v1/products/{product}/count-preview",
  lane: "alone", takesId: false, query: [], waitMs: 0, isView: false,
};
export const SEAL: Route = {
  operation: "seal", method: "POST", path: "/v1/products/{product}/seal", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const RETIRE: Route = {
  operation: "retire", method: "POST", path: "/v1/products/{product}/retire", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const REUSE_NAME: Route = {
  operation: "reuseName", method: "POST", path: "/v1/products/{product}/reuse-name", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const SET_DRAWS: Route = {
  operation: "setDraws", method: "PUT", path: "/v1/products/{product}/draws", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const LIST_DRAWS: Route = {
  operation: "listDraws", method: "GET", path: "/v1/products/{product}/draws", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const SET_RETURN_TERMS: Route = {
  operation: "setReturnTerms", method: "PATCH", path: "/v1/products/{product}/return-terms",
  lane: "alone", takesId: false, query: [], waitMs: 0, isView: false,
};
export const SHOW_RETURN_TERMS: Route = {
  operation: "showReturnTerms", method: "GET", path: "/v1/products/{product}/return-terms",
  lane: "alone", takesId: false, query: [], waitMs: 0, isView: true,
};
export const LIST_PRODUCT_RESERVATIONS: Route = {
  operation: "listProductReservations", method: "GET", path: "/v1/products/{product}/reservations",
  lane: "alone", takesId: false, query: ["state", "cursor", "limit"], waitMs: 0, isView: true,
};
export const SHOW_DROP: Route = {
  operation: "showDrop", method: "GET", path: "/v1/drops/{drop}", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: true,
};
export const SHOW_DROP_RESULTS: Route = {
  operation: "showDropResults", method: "GET", path: "/v1/drops/{drop}/results", lane: "alone",
  takesId: false, query: ["slotMs"], waitMs: 0, isView: true,
};
export const SHOW_TURN: Route = {
  operation: "showTurn", method: "GET", path: "/v1/drops/{drop}/turns/{user}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const APPLY_DROP: Route = {
  operation: "applyDrop", method: "POST", path: "/v1/drop-files", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: true,
};
export const PAUSE_DROP: Route = {
  operation: "pauseDrop", method: "POST", path: "/v1/drops/{drop}/pause", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const RESUME_DROP: Route = {
  operation: "resumeDrop", method: "POST", path: "/v1/drops/{drop}/resume", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const CALL_OFF_DROP: Route = {
  operation: "callOffDrop", method: "POST", path: "/v1/drops/{drop}/call-off", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const SHOW_SALE: Route = {
  operation: "showSale", method: "GET", path: "/v1/sales/{sale}", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: true,
};
export const REMOVE_SALE: Route = {
  operation: "removeSale", method: "DELETE", path: "/v1/sales/{sale}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const ADD_SALE_KEY: Route = {
  operation: "addSaleKey", method: "PUT", path: "/v1/sales/{sale}/keys/{key}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const REMOVE_SALE_KEY: Route = {
  operation: "removeSaleKey", method: "DELETE", path: "/v1/sales/{sale}/keys/{key}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const TICKET: Route = {
  operation: "issueTicket", method: "POST", path: "/v1/sales/{sale}/tickets", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const LIST_BANS: Route = {
  operation: "listBans", method: "GET", path: "/v1/bans", lane: "alone", takesId: false,
  query: ["user", "from", "limit"], waitMs: 0, isView: true,
};
export const PUT_BAN: Route = {
  operation: "putBan", method: "PUT", path: "/v1/bans/{user}", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const REMOVE_BAN: Route = {
  operation: "removeBan", method: "DELETE", path: "/v1/bans/{user}", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const FORGET_USER: Route = {
  operation: "forgetUser", method: "POST", path: "/v1/users/forget", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const JOIN: Route = {
  operation: "joinLine", method: "POST", path: "/v1/sales/{sale}/line/join", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const CLAIM: Route = {
  operation: "claimTicket", method: "POST", path: "/v1/sales/{sale}/line/claim", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const BIND_TICKET: Route = {
  operation: "bindTicket", method: "POST", path: "/v1/tickets/bind", lane: "ask", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const MOVE_PLACE: Route = {
  operation: "movePlace", method: "POST", path: "/v1/sales/{sale}/line/move", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const LEAVE: Route = {
  operation: "leaveLine", method: "POST", path: "/v1/sales/{sale}/line/leave", lane: "ask",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const SHOW_LINE: Route = {
  operation: "showLine", method: "GET", path: "/v1/sales/{sale}/line", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const SHOW_LINE_BY_ID: Route = {
  operation: "showLineById", method: "GET", path: "/v1/sales/{sale}/lines/{line_id}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const PUT_BEACON_VALUE: Route = {
  operation: "putBeaconValue", method: "PUT", path: "/v1/sales/{sale}/line/beacon-value",
  lane: "alone", takesId: false, query: [], waitMs: 0, isView: false,
};
export const SHOW_GROUP: Route = {
  operation: "showGroup", method: "GET", path: "/v1/groups/{group}", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: true,
};
export const CREATE_GROUP: Route = {
  operation: "createGroup", method: "PUT", path: "/v1/groups/{group}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: true,
};
export const ACCEPT_EXCHANGES: Route = {
  operation: "acceptExchanges", method: "POST", path: "/v1/groups/{group}/accept-exchanges",
  lane: "alone", takesId: false, query: [], waitMs: 0, isView: false,
};
export const JOIN_GROUP: Route = {
  operation: "join", method: "PUT", path: "/v1/groups/{group}/members/{member}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const LEAVE_GROUP: Route = {
  operation: "leave", method: "DELETE", path: "/v1/groups/{group}/members/{member}", lane: "alone",
  takesId: false, query: [], waitMs: 0, isView: false,
};
export const POLL: Route = {
  operation: "poll", method: "POST", path: "/v1/groups/{group}/members/{member}/poll", lane: "wait",
  takesId: false, query: ["limit", "waitMs"], waitMs: 10000, isView: true,
};
export const ACK: Route = {
  operation: "ack", method: "POST", path: "/v1/groups/{group}/ack", lane: "settle", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const NAK: Route = {
  operation: "nak", method: "POST", path: "/v1/groups/{group}/nak", lane: "settle", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const CREATE_POOL: Route = {
  operation: "createPool", method: "PUT", path: "/v1/pools/{group}", lane: "alone", takesId: false,
  query: [], waitMs: 0, isView: false,
};
export const TAKE_EVENTS: Route = {
  operation: "takeEvents", method: "POST", path: "/v1/pools/{group}/workers/{worker}/take",
  lane: "wait", takesId: false, query: ["limit", "waitMs", "claimAfterMs"], waitMs: 10000,
  isView: true,
};
export const ACK_EVENTS: Route = {
  operation: "ackEvents", method: "POST", path: "/v1/pools/{group}/ack", lane: "settle",
  takesId: false, query: [], waitMs: 0, isView: false,
};
