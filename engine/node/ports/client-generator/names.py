"""What the description does not say: the names in the packages, and the lane of a call.

A new route needs no entry here, unless it returns more than an answer. Its call has the name of its
operation, and its required fields as arguments.
"""

# The calls with other names or another order of arguments, by operation.
CALLS = {
    "exchange": ("exchange", "order new_items"),
    "transfer": ("transfer", "order to"),
    "staffOrder": ("staff_order", "user items staff_reason"),
    "issueTicket": ("ticket", "sale user"),
    "joinLine": ("join", "sale user"),
    "claimTicket": ("claim", "sale user place"),
    "leaveLine": ("leave", "sale user place"),
    "bindTicket": ("bind_ticket", "ticket user"),
    "movePlace": ("move_place", "sale user place to"),
    "join": ("join_group", "group member"),
    "leave": ("leave_group", "group member"),
}

WITHOUT_CALL = {
    "batch": "the client makes its batches itself",
    "streamEvents": "`consume` and `poll` deliver the same events",
}

# Only the `Shop` of a package uses these routes, and it has its own results.
OF_SHOP = {"holdCart", "settle", "announcePayment", "showCart", "returnPurchase"}

# The packages write the methods for these routes themselves.
WITHOUT_METHOD = {"setStock", *OF_SHOP}

# Calls wait only behind those of their own lane. The other calls of batches are in `ask`.
LANES = {
    "holdCart": "take",
    "settle": "settle",
    "announcePayment": "settle",
    "cancel": "settle",
    "extend": "settle",
    "ack": "settle",
    "nak": "settle",
    "ackEvents": "settle",
}

RECORD_OF_OPERATION = {
    "showProduct": "Product",
    "showAvailable": "Availability",
    "showDrop": "DropState",
    "showDropResults": "DropResults",
    "applyDrop": "DropPlan",
    "showTurn": "Turn",
    "showOrder": "Order",
    "showReturnTerms": "ReturnTerms",
    "showSale": "Sale",
    "showLine": "Line",
    "showLineById": "Line",
    "showGroup": "Group",
    "createGroup": "Group",
    "poll": "EventBatch",
    "takeEvents": "TakenEvents",
}

RECORD_OF_FIELD = {
    "bans": "Ban",
    "by_product": "ProductResults",
    "by_round": "RoundResults",
    "changes": "PlanRemark",
    "current": "Slot",
    "deal": "DealOffer",
    "differences": "PlanRemark",
    "draws": "Draw",
    "effects": "PlanEffect",
    "events": "Event",
    "failed_items": "FailedItem",
    "items": "OrderItem",
    "keys": "SaleKey",
    "next": "Slot",
    "notes": "PlanRemark",
    "obstacles": "PlanRemark",
    "offer": "Availability",
    "doubts": "PlanDoubt",
    "problems": "PlanProblem",
    "products": "Product",
    "reservations": "Reservation",
    "sale_rate": "Rate",
    "tiers": "LineTier",
    "user_rate": "Rate",
    "warnings": "PlanRemark",
}

RECORD_DOCS = {
    "Answer": "A yes or a no.",
    "Availability": "The units and the terms that a new order of a product meets.",
    "Ban": "A ban in force.",
    "DealOffer": "The running or next deal of a product.",
    "Draw": "The units of another product that each unit of a product takes.",
    "DropPlan": "What the file of a drop changes.",
    "DropState": "The public state of a drop.",
    "DropResults": "What a drop has sold.",
    "Event": "A committed change.",
    "EventBatch": "The events that a member of a consumer group acknowledges together.",
    "FailedItem": "An item that has caused a refusal.",
    "Group": "A consumer group.",
    "Line": "The public state of a waiting room.",
    "LineTier": "How far a waiting room has called the users of one tier.",
    "Order": "An order with all its items.",
    "OrderItem": "An item of an order.",
    "PlanEffect": "What a plan does to the stock or to the sales, with totals.",
    "PlanDoubt": "A reason to think that the file of a drop has a mistake.",
    "PlanProblem": "An error or a hint of the check of a drop.",
    "PlanRemark": "A text about one part of a drop.",
    "Product": "The stock and the terms of a product.",
    "ProductResults": "What a drop has sold of one product.",
    "Rate": "A limit on requests.",
    "Reservation": "An ordered item in a list.",
    "ReturnTerms": "How the returns of a product are checked.",
    "RoundResults": "What one round of a drop has sold.",
    "Sale": "The times, the rates and the ticket keys of a drop.",
    "SaleKey": "A key that signs tickets.",
    "Slot": "The times of one round of a drop.",
    "TakenEvents": "The events that a worker of a pool acknowledges one by one.",
    "Turn": "What has become of the last ticket of a user.",
}

# The status of the other records would always be `done`.
RECORDS_WITH_STATUS = {"EventBatch", "FailedItem", "Order", "Reservation"}

# A test must set all required fields of these. Those of the other records have defaults.
RECORDS_WITHOUT_DEFAULTS = {"Answer", "Event", "FailedItem", "Rate"}
