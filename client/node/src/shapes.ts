// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.

/** The fields that JSON lacks the type for: numbers in strings, and other records. */
export const SHAPES: Record<string, Record<string, string | ((text: string) => unknown)>> = {
  OrderItem: {
    returned: BigInt, slot_ms: Number,
  },
  Order: {
    items: "OrderItem", sequence: BigInt, deadline_ms: Number, slot_ms: Number,
  },
  Reservation: {
    sequence: BigInt, deadline_ms: Number, returnable: BigInt, returned: BigInt, slot_ms: Number,
    ended_ms: Number, product_number: BigInt,
  },
  DealOffer: {
    slot_ms: Number, left: BigInt, held: BigInt, quota: BigInt, opens_ms: Number, closes_ms: Number,
    next_slot_ms: Number,
  },
  Availability: {
    available: BigInt, for_public: BigInt, held: BigInt, opens_ms: Number, closes_ms: Number,
    deal: "DealOffer",
  },
  Product: {
    stock: BigInt, free: BigInt, held: BigInt, sold: BigInt, opens_ms: Number, closes_ms: Number,
    earliest_return_ms: Number, shortfall: BigInt, counted_ms: Number, product_number: BigInt,
    returned: BigInt, offer: "Availability",
  },
  Draw: {
    free: BigInt,
  },
  ReturnTerms: {
    period_ms: Number, verifiable: BigInt, unverifiable: BigInt,
  },
  Slot: {
    slot_ms: Number, opens_ms: Number, closes_ms: Number,
  },
  DropState: {
    time_ms: Number, current: "Slot", next: "Slot",
  },
  ProductResults: {
    quota: BigInt, held: BigInt, sold: BigInt, returned: BigInt,
  },
  RoundResults: {
    slot_ms: Number, opens_ms: Number, closes_ms: Number, held: BigInt, sold: BigInt,
    returned: BigInt,
  },
  DropResults: {
    held: BigInt, sold: BigInt, returned: BigInt, by_product: "ProductResults",
    by_round: "RoundResults",
  },
  Turn: {
    time_ms: Number,
  },
  PlanEffect: {
    product_count: BigInt, units: BigInt,
  },
  PlanRemark: {},
  PlanDoubt: {},
  PlanProblem: {},
  DropPlan: {
    large_loss: BigInt, effects: "PlanEffect", changes: "PlanRemark", differences: "PlanRemark",
    notes: "PlanRemark", warnings: "PlanRemark", obstacles: "PlanRemark", doubts: "PlanDoubt",
    problems: "PlanProblem",
  },
  Rate: {},
  SaleKey: {},
  Sale: {
    opens_ms: Number, closes_ms: Number, user_rate: "Rate", sale_rate: "Rate", keys: "SaleKey",
    time_ms: Number,
  },
  Ban: {
    until_ms: Number, since_ms: Number,
  },
  LineTier: {},
  Line: {
    line_id: BigInt, time_ms: Number, start_ms: Number, early_until_ms: Number, listed_ms: Number,
    beacon_round: BigInt, beacon_ms: Number, wave_ends_ms: Number, tiers: "LineTier",
  },
  Group: {
    cursor: BigInt, last: BigInt,
  },
  Event: {
    sequence: BigInt, index: BigInt, time_ms: Number, quantity: BigInt, deadline_ms: Number,
    line_id: BigInt, taken_ms: Number, shortfall: BigInt, product_number: BigInt,
    first_sequence: BigInt, slot_ms: Number,
  },
  EventBatch: {
    events: "Event", gap_from: BigInt, gap_to: BigInt,
  },
  TakenEvents: {
    events: "Event",
  },
  FailedItem: {
    free: BigInt, limit: BigInt, returnable: BigInt,
  },
  Answer: {
    sequence: BigInt, deadline_ms: Number, stock_at_creation: BigInt, until_ms: Number,
    free: BigInt, held: BigInt, earliest_return_ms: Number, limit: BigInt, user_units: BigInt,
    opens_ms: Number, opens_in_ms: Number, closes_ms: Number, stock: BigInt, line_id: BigInt,
    joined_ms: Number, earliest_ms: Number, latest_ms: Number, server_time_ms: Number,
    value: BigInt, min: BigInt, max: BigInt, last_sequence: BigInt, products: BigInt,
    records: BigInt, records_max: BigInt, retention_ms: Number, shortfall: BigInt,
    returnable: BigInt, returned: BigInt, failed_items: "FailedItem", free_before: BigInt,
    may_be_sold: BigInt, erased: BigInt, revision: BigInt, remembers_from_ms: Number,
    renews_ms: Number, unpaid_holds: BigInt, slot_ms: Number, turn_ends_ms: Number, tag: BigInt,
    product_number: BigInt, time_ms: Number,
  },
};
