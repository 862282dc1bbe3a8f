# Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.

from ._request import Route

HOLD_CART = Route(
    "holdCart", "PUT", "/v1/carts/{cart}", "take"
)
SHOW_CART = Route(
    "showCart", "GET", "/v1/carts/{cart}", "ask", is_view=True
)
SETTLE = Route(
    "settle", "POST", "/v1/payments/settle", "settle"
)
ANNOUNCE_PAYMENT = Route(
    "announcePayment", "POST", "/v1/payments/notice", "settle"
)
RETURN_PURCHASE = Route(
    "returnPurchase", "POST", "/v1/payments/return", "ask", takes_id=True
)
SHOW_ORDER = Route(
    "showOrder", "GET", "/v1/reservations/{id}/items", "ask", is_view=True
)
SHOW_RESERVATION = Route(
    "showReservation", "GET", "/v1/reservations/{id}", "ask"
)
EXTEND = Route(
    "extend", "POST", "/v1/reservations/{id}/extend", "settle"
)
CANCEL = Route(
    "cancel", "POST", "/v1/reservations/{id}/cancel", "settle"
)
RETURN_UNITS = Route(
    "returnUnits", "POST", "/v1/returns", "ask", takes_id=True
)
EXCHANGE = Route(
    "exchange", "POST", "/v1/exchanges", "alone", takes_id=True
)
STAFF_ORDER = Route(
    "staffOrder", "POST", "/v1/staff-orders", "alone", takes_id=True
)
TRANSFER = Route(
    "transfer", "POST", "/v1/transfers", "alone", takes_id=True
)
LIST_USER_RESERVATIONS = Route(
    "listUserReservations", "GET", "/v1/users/{user}/reservations", "alone",
    query=("product", "state", "cursor", "limit", "limit_of"), is_view=True
)
EXPLAIN_PURCHASE = Route(
    "explainPurchase", "GET", "/v1/users/{user}/explanation", "alone",
    query=("product", "quantity", "tier")
)
LIST_PRODUCTS = Route(
    "listProducts", "GET", "/v1/products", "alone", query=("from", "limit"), is_view=True
)
SHOW_PRODUCT = Route(
    "showProduct", "GET", "/v1/products/{product}", "ask", is_view=True
)
PUT_PRODUCT = Route(
    "putProduct", "PUT", "/v1/products/{product}", "alone"
)
CHANGE_TERMS = Route(
    "changeTerms", "PATCH", "/v1/products/{product}", "alone"
)
SHOW_AVAILABLE = Route(
    "showAvailable", "GET", "/v1/products/{product}/available", "ask", is_view=True
)
RESTOCK = Route(
    "restock", "POST", "/v1/products/{product}/restock", "alone", takes_id=True
)
DELIVER = Route(
    "deliver", "POST", "/v1/products/{product}/deliver", "alone"
)
WRITE_OFF = Route(
    "writeOff", "POST", "/v1/products/{product}/write-off", "alone", takes_id=True
)
SET_STOCK = Route(
    "setStock", "PUT", "/v1/products/{product}/stock", "alone", takes_id=True
)
SET_COUNT = Route(
    "setCount", "POST", "/v1/products/{product}/count", "alone", takes_id=True
)
PREVIEW_COUNT = Route(
    "previewCount", "POST", "/v1/products/{product}/count-preview", "alone"
)
SEAL = Route(
    "seal", "POST", "/v1/products/{product}/seal", "alone"
)
RETIRE = Route(
    "retire", "POST", "/v1/products/{product}/retire", "alone"
)
REUSE_NAME = Route(
    "reuseName", "POST", "/v1/products/{product}/reuse-name", "alone"
)
SET_DRAWS = Route(
    "setDraws", "PUT", "/v1/products/{product}/draws", "alone"
)
LIST_DRAWS = Route(
    "listDraws", "GET", "/v1/products/{product}/draws", "alone", is_view=True
)
SET_RETURN_TERMS = Route(
    "setReturnTerms", "PATCH", "/v1/products/{product}/return-terms", "alone"
)
SHOW_RETURN_TERMS = Route(
    "showReturnTerms", "GET", "/v1/products/{product}/return-terms", "alone", is_view=True
)
LIST_PRODUCT_RESERVATIONS = Route(
    "listProductReservations", "GET", "/v1/products/{product}/reservations", "alone",
    query=("state", "cursor", "limit"), is_view=True
)
SHOW_DROP = Route(
    "showDrop", "GET", "/v1/drops/{drop}", "alone", is_view=True
)
SHOW_DROP_RESULTS = Route(
    "showDropResults", "GET", "/v1/drops/{drop}/results", "alone", query=("slot_ms",), is_view=True
)
SHOW_TURN = Route(
    "showTurn", "GET", "/v1/drops/{drop}/turns/{user}", "alone", is_view=True
)
APPLY_DROP = Route(
    "applyDrop", "POST", "/v1/drop-files", "alone", is_view=True
)
PAUSE_DROP = Route(
    "pauseDrop", "POST", "/v1/drops/{drop}/pause", "alone"
)
RESUME_DROP = Route(
    "resumeDrop", "POST", "/v1/drops/{drop}/resume", "alone"
)
CALL_OFF_DROP = Route(
    "callOffDrop", "POST", "/v1/drops/{drop}/call-off", "alone"
)
SHOW_SALE = Route(
    "showSale", "GET", "/v1/sales/{sale}", "alone", is_view=True
)
REMOVE_SALE = Route(
    "removeSale", "DELETE", "/v1/sales/{sale}", "alone"
)
ADD_SALE_KEY = Route(
    "addSaleKey", "PUT", "/v1/sales/{sale}/keys/{key}", "alone"
)
REMOVE_SALE_KEY = Route(
    "removeSaleKey", "DELETE", "/v1/sales/{sale}/keys/{key}", "alone"
)
TICKET = Route(
    "issueTicket", "POST", "/v1/sales/{sale}/tickets", "ask"
)
LIST_BANS = Route(
    "listBans", "GET", "/v1/bans", "alone", query=("user", "from", "limit"), is_view=True
)
PUT_BAN = Route(
    "putBan", "PUT", "/v1/bans/{user}", "alone"
)
REMOVE_BAN = Route(
    "removeBan", "DELETE", "/v1/bans/{user}", "alone"
)
FORGET_USER = Route(
    "forgetUser", "POST", "/v1/users/forget", "alone"
)
JOIN = Route(
    "joinLine", "POST", "/v1/sales/{sale}/line/join", "ask"
)
CLAIM = Route(
    "claimTicket", "POST", "/v1/sales/{sale}/line/claim", "ask"
)
BIND_TICKET = Route(
    "bindTicket", "POST", "/v1/tickets/bind", "ask"
)
MOVE_PLACE = Route(
    "movePlace", "POST", "/v1/sales/{sale}/line/move", "ask"
)
LEAVE = Route(
    "leaveLine", "POST", "/v1/sales/{sale}/line/leave", "ask"
)
SHOW_LINE = Route(
    "showLine", "GET", "/v1/sales/{sale}/line", "alone", is_view=True
)
SHOW_LINE_BY_ID = Route(
    "showLineById", "GET", "/v1/sales/{sale}/lines/{line_id}", "alone", is_view=True
)
PUT_BEACON_VALUE = Route(
    "putBeaconValue", "PUT", "/v1/sales/{sale}/line/beacon-value", "alone"
)
SHOW_GROUP = Route(
    "showGroup", "GET", "/v1/groups/{group}", "alone", is_view=True
)
CREATE_GROUP = Route(
    "createGroup", "PUT", "/v1/groups/{group}", "alone", is_view=True
)
ACCEPT_EXCHANGES = Route(
    "acceptExchanges", "POST", "/v1/groups/{group}/accept-exchanges", "alone"
)
JOIN_GROUP = Route(
    "join", "PUT", "/v1/groups/{group}/members/{member}", "alone"
)
LEAVE_GROUP = Route(
    "leave", "DELETE", "/v1/groups/{group}/members/{member}", "alone"
)
POLL = Route(
    "poll", "POST", "/v1/groups/{group}/members/{member}/poll", "wait", query=("limit", "wait_ms"),
    wait_ms=10000, is_view=True
)
ACK = Route(
    "ack", "POST", "/v1/groups/{group}/ack", "settle"
)
NAK = Route(
    "nak", "POST", "/v1/groups/{group}/nak", "settle"
)
CREATE_POOL = Route(
    "createPool", "PUT", "/v1/pools/{group}", "alone"
)
TAKE_EVENTS = Route(
    "takeEvents", "POST", "/v1/pools/{group}/workers/{worker}/take", "wait",
    query=("limit", "wait_ms", "claim_after_ms"), wait_ms=10000, is_view=True
)
ACK_EVENTS = Route(
    "ackEvents", "POST", "/v1/pools/{group}/ack", "settle"
)
