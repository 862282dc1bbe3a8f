// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
/* oxlint-disable max-lines -- this is a generated table */

import type { Listing, Paging } from "./listing.js";
import type { CallOptions, Fields, Item, Name, Route } from "./request.js";
import * as routes from "./routes.js";
import type {
  Answer, Availability, Ban, Draw, DropPlan, DropResults, DropState, EventBatch, EventKind, Group,
  Line, Order, Product, Reservation, ReturnTerms, Sale, TakenEvents, Turn,
} from "./types.js";

export interface CancelOptions extends CallOptions {
  /** A code that your application defines. */
  reason?: number | undefined;
}

export interface ReturnUnitsOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
  /** What comes back. Default: all units that are left. */
  items?: readonly Item[] | undefined;
  /** The buyer. A return after the return period needs this, and `items`. */
  user?: Name | undefined;
  /** Whether the units leave the stock, instead of being sold again. */
  writeOff?: boolean | undefined;
  /** Whether the units still count towards the limits of the buyer. */
  keepLimit?: boolean | undefined;
}

export interface ExchangeOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
  /** What comes back. Default: all units that are left. */
  items?: readonly Item[] | undefined;
  /** The buyer. The exchange fails if the order belongs to somebody else. */
  user?: Name | undefined;
  /** Whether the old units leave the stock, instead of being sold again. */
  writeOff?: boolean | undefined;
  /** Whether the new items may be of a drop that has closed. */
  afterClosing?: boolean | undefined;
  /** Why staff pass the waiting room, the times, the quota and the limits, in up to 200 bytes. */
  staffReason?: string | undefined;
  /** Hashes of a card or an address, with one of each kind. */
  keys?: readonly string[] | undefined;
}

export interface StaffOrderOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
}

export interface TransferOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
  /** What the new owner gets. Default: all units that are left. */
  items?: readonly Item[] | undefined;
  /** The giver. The transfer fails if the order belongs to somebody else. */
  user?: Name | undefined;
  /** Whether the units still count towards the limits of the giver. Default: true. */
  keepLimit?: boolean | undefined;
}

export interface ListUserReservationsOptions extends CallOptions {
  /** The number of the product, or its name of up to 128 bytes, such as a SKU. */
  product?: Name | undefined;
  /** Only the items in this state. `reserved` is the same as `held`, and `confirmed` means sold. */
  state?: string | undefined;
  /** Only the products that share a limit for each user with this one. */
  limitOf?: string | undefined;
  /** How many entries one request fetches. */
  pageSize?: number | undefined;
}

export interface ExplainPurchaseOptions extends CallOptions {
  /** A number of units. */
  quantity?: number | undefined;
  /** The tier of the user. 0 = none. */
  tier?: number | undefined;
}

export interface ListProductsOptions extends CallOptions {
  /** How many entries one request fetches. */
  pageSize?: number | undefined;
}

export interface PutProductOptions extends CallOptions {
  /** The most units for one user. 0 = no limit. */
  perUserLimit?: number | undefined;
  /** How long a hold lasts. */
  holdMs?: number | undefined;
  /** When selling starts. */
  opensMs?: number | undefined;
  /** When selling ends. 0 = never. */
  closesMs?: number | undefined;
  /** Whether a new hold can be sold after it has expired. */
  lateConfirms?: boolean | undefined;
  /** The longest time from the start of a hold to its deadline. 0 = twice `hold_ms`. */
  holdAgeMsMax?: number | undefined;
}

export interface ChangeTermsOptions extends CallOptions {
  /** The most units for one user. 0 = no limit. */
  perUserLimit?: number | undefined;
  /** How long a hold lasts. */
  holdMs?: number | undefined;
  /** When selling starts. */
  opensMs?: number | undefined;
  /** When selling ends. 0 = never. */
  closesMs?: number | undefined;
  /** Whether a new hold can be sold after it has expired. */
  lateConfirms?: boolean | undefined;
  /** The longest time from the start of a hold to its deadline. 0 = twice `hold_ms`. */
  holdAgeMsMax?: number | undefined;
}

export interface RestockOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
}

export interface WriteOffOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
}

export interface SetCountOptions extends CallOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
  /**
   * When the units were counted, or 0 for now. Later sales are subtracted. A product with sales
   * needs it.
   */
  takenMs?: number | undefined;
  /** How many of the counted units were sold, but not shipped. They do not become free. */
  unshipped?: number | undefined;
  /** The units that it may write off, if they are a large part of the stock. */
  acceptedLoss?: number | bigint | undefined;
  /** The codes of the doubts that you accept, with commas between them. */
  accept?: string | undefined;
}

export interface PreviewCountOptions extends CallOptions {
  /**
   * When the units were counted, or 0 for now. Later sales are subtracted. A product with sales
   * needs it.
   */
  takenMs?: number | undefined;
  /** How many of the counted units were sold, but not shipped. They do not become free. */
  unshipped?: number | undefined;
  /** The units that it may write off, if they are a large part of the stock. */
  acceptedLoss?: number | bigint | undefined;
  /** The codes of the doubts that you accept, with commas between them. */
  accept?: string | undefined;
}

export interface ReuseNameOptions extends CallOptions {
  /** The most units for one user. 0 = no limit. */
  perUserLimit?: number | undefined;
  /** How long a hold lasts. */
  holdMs?: number | undefined;
  /** When selling starts. */
  opensMs?: number | undefined;
  /** When selling ends. 0 = never. */
  closesMs?: number | undefined;
  /** Whether a new hold can be sold after it has expired. */
  lateConfirms?: boolean | undefined;
  /** The longest time from the start of a hold to its deadline. 0 = twice `hold_ms`. */
  holdAgeMsMax?: number | undefined;
}

export interface SetDrawsOptions extends CallOptions {
  /** What each unit of the product also takes. Default: nothing. */
  draws?: readonly Item[] | undefined;
}

export interface SetReturnTermsOptions extends CallOptions {
  /** How long after its sale the return of an order is checked against it. */
  periodMs?: number | undefined;
  /** Whether units can come back although their order is forgotten. */
  allowUnverified?: boolean | undefined;
}

export interface ListProductReservationsOptions extends CallOptions {
  /** Only the items in this state. `reserved` is the same as `held`, and `confirmed` means sold. */
  state?: string | undefined;
  /** How many entries one request fetches. */
  pageSize?: number | undefined;
}

export interface ShowDropResultsOptions extends CallOptions {
  /** Only the round or the trial with this `slot_ms`. Default: all rounds, without the trials. */
  slotMs?: number | undefined;
}

export interface ApplyDropOptions extends CallOptions {
  /** Its stock file, of up to 16 MiB, in base64. */
  sheetBase64?: string | undefined;
  /** Only return the plan. */
  dryRun?: boolean | undefined;
  /** The units that the plan may write off, if it has a `large_loss`. */
  acceptedLoss?: number | bigint | undefined;
  /** The codes of the doubts that you accept, with commas between them. */
  accept?: string | undefined;
  /** Let the file undo the settings that staff have changed. */
  overwrite?: boolean | undefined;
  /** Remove the products, the waiting room and the waiting list that the file lacks. */
  prune?: boolean | undefined;
  /** Give existing products the stock of the file. A count without `taken_at` is then of now. */
  changeStock?: boolean | undefined;
  /** Change a drop that has ended, and open it again. */
  reopen?: boolean | undefined;
}

export interface PauseDropOptions extends CallOptions {
  /** What buyers are told about the pause, in up to 200 bytes. */
  message?: string | undefined;
}

export interface TicketOptions extends CallOptions {
  /** The tier of the user. 0 = none. */
  tier?: number | undefined;
  /** How long the ticket is valid. */
  validMs?: number | undefined;
  /** Whether the ticket serves only one hold of a cart. */
  singleUse?: boolean | undefined;
  /** The id of the key that signs. Default: the highest id. */
  key?: number | undefined;
}

export interface ListBansOptions extends CallOptions {
  /** Only the ban of this user. */
  user?: Name | undefined;
  /** How many entries one request fetches. */
  pageSize?: number | undefined;
}

export interface PutBanOptions extends CallOptions {
  /** When the ban ends. Default: 0 = never. */
  untilMs?: number | undefined;
  /** A code that your application defines. */
  reason?: number | undefined;
}

export interface JoinOptions extends CallOptions {
  /** The tier of the user. 0 = none. */
  tier?: number | undefined;
}

export interface ClaimOptions extends CallOptions {
  /** The wanted units of any products, if there are no items. */
  quantity?: number | undefined;
  /** The wanted products. The units of the ticket are the first ones of this list. */
  items?: readonly Item[] | undefined;
  /** Whether the user waits until the waiting room has all items. */
  all?: boolean | undefined;
}

export interface CreateGroupOptions extends CallOptions {
  /** The group gets the events after this sequence. Default: 0. */
  startAfter?: number | bigint | undefined;
  /** The kinds of events for the group. Default: all. */
  kinds?: readonly EventKind[] | undefined;
  /** The failed deliveries that make a dead letter. 0 = never. */
  attemptsMax?: number | undefined;
  /** The delay after the first failed delivery. */
  retryDelayMs?: number | undefined;
  /** The longest delay after a failed delivery. */
  retryDelayMsMax?: number | undefined;
  /** The group removes a member that is silent for this time. */
  sessionTimeoutMs?: number | undefined;
}

export interface AcceptExchangesOptions extends CallOptions {
  /** Whether its consumers read `part_of`. Default: true. */
  accepts?: boolean | undefined;
}

export interface PollOptions extends CallOptions {
  /** The most events in a batch. */
  limit?: number | undefined;
  /** How long to wait if there is no event. */
  waitMs?: number | undefined;
}

export interface AckOptions extends CallOptions {
  /** Acknowledge only the events up to this sequence. */
  upto?: number | bigint | undefined;
}

export interface NakOptions extends CallOptions {
  /** A code of your own for the dead letter. */
  cause?: number | undefined;
  /** Whether the event becomes a dead letter at once. */
  permanent?: boolean | undefined;
}

export interface CreatePoolOptions extends CallOptions {
  /** The pool gets the events after this sequence. Default: 0. */
  startAfter?: number | bigint | undefined;
  /** The kinds of events for the pool. Default: all. */
  kinds?: readonly EventKind[] | undefined;
}

export interface TakeEventsOptions extends CallOptions {
  /** The most events. */
  limit?: number | undefined;
  /** How long to wait if there is no event. */
  waitMs?: number | undefined;
  /** First take over the events that any worker has had for this time. */
  claimAfterMs?: number | undefined;
}

export abstract class Calls {
  protected abstract call(route: Route, fields: Fields, options?: object): Promise<Answer>;
  protected abstract record<T>(type: string, route: Route, fields: Fields, options?: object): Promise<T>;
  protected abstract read<T>(type: string, route: Route, fields: Fields, options?: object): Promise<T | undefined>;
  protected abstract list<T>(paging: Paging, route: Route, fields: Fields, options?: object): Listing<T>;

  /**
   * Read an order with all its items. `undefined` if it does not exist.
   * @param id The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
   */
  showOrder(id: string, options?: CallOptions): Promise<Order | undefined> {
    return this.read("Order", routes.SHOW_ORDER, { id }, options);
  }

  /**
   * Read the first item of an order, or the outcome of a return or a stock change.
   * @param id The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
   */
  showReservation(id: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.SHOW_RESERVATION, { id }, options);
  }

  /**
   * For staff: move the deadline of a hold to a later time.
   * @param id The id of the order, such as `cart-7#1`.
   * @param deadlineMs When the hold expires at the earliest.
   */
  extend(id: string, deadlineMs: number, options?: CallOptions): Promise<Answer> {
    return this.call(routes.EXTEND, { id, deadlineMs }, options);
  }

  /**
   * For staff: end a hold, so that no payment can buy it.
   * @param id The id of the order, such as `cart-7#1`.
   */
  cancel(id: string, options?: CancelOptions): Promise<Answer> {
    return this.call(routes.CANCEL, { id }, options);
  }

  /**
   * For staff: take back sold units by the id of their order.
   * @param order The id of the sold order.
   */
  returnUnits(order: string, options?: ReturnUnitsOptions): Promise<Answer> {
    return this.call(routes.RETURN_UNITS, { order }, options);
  }

  /**
   * Take sold units back, and sell others to their buyer in the same step.
   * @param order The id of the sold order.
   * @param newItems What the buyer gets instead.
   */
  exchange(order: string, newItems: readonly Item[], options?: ExchangeOptions): Promise<Answer> {
    return this.call(routes.EXCHANGE, { order, newItems }, options);
  }

  /**
   * Sell units past the waiting room, the times, the quota and the limits.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param items What the customer gets.
   * @param staffReason Why staff pass the waiting room, the times, the quota and the limits, in up
   * to 200 bytes.
   */
  staffOrder(user: Name, items: readonly Item[], staffReason: string, options?: StaffOrderOptions): Promise<Answer> {
    return this.call(routes.STAFF_ORDER, { user, items, staffReason }, options);
  }

  /**
   * Give sold units to another user.
   * @param order The id of the sold order.
   * @param to The new owner.
   */
  transfer(order: string, to: string, options?: TransferOptions): Promise<Answer> {
    return this.call(routes.TRANSFER, { order, to }, options);
  }

  /**
   * List the ordered items of a user.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  listUserReservations(user: Name, options?: ListUserReservationsOptions): Listing<Reservation> {
    const paging = { type: "Reservation", entries: "reservations", cursor: "cursor" };
    return this.list(paging, routes.LIST_USER_RESERVATIONS, { user }, options);
  }

  /**
   * Say whether a user can buy a product now, and take nothing.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  explainPurchase(user: Name, product: Name, options?: ExplainPurchaseOptions): Promise<Answer> {
    return this.call(routes.EXPLAIN_PURCHASE, { user, product }, options);
  }

  /** List products. */
  listProducts(options?: ListProductsOptions): Listing<Product> {
    const paging = { type: "Product", entries: "products", cursor: "from" };
    return this.list(paging, routes.LIST_PRODUCTS, {}, options);
  }

  /**
   * Read a product. `undefined` if it does not exist.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  showProduct(product: Name, options?: CallOptions): Promise<Product | undefined> {
    return this.read("Product", routes.SHOW_PRODUCT, { product }, options);
  }

  /**
   * Create a product, or change its terms.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param stock The units of a new product.
   */
  putProduct(product: Name, stock: number | bigint, options?: PutProductOptions): Promise<Answer> {
    return this.call(routes.PUT_PRODUCT, { product, stock }, options);
  }

  /**
   * Change the terms of a product.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  changeTerms(product: Name, options?: ChangeTermsOptions): Promise<Answer> {
    return this.call(routes.CHANGE_TERMS, { product }, options);
  }

  /**
   * Read the available units for display, at most 1 s old. `undefined` if it does not exist.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  showAvailable(product: Name, options?: CallOptions): Promise<Availability | undefined> {
    return this.read("Availability", routes.SHOW_AVAILABLE, { product }, options);
  }

  /**
   * Add units.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param quantity A number of units.
   */
  restock(product: Name, quantity: number, options?: RestockOptions): Promise<Answer> {
    return this.call(routes.RESTOCK, { product, quantity }, options);
  }

  /**
   * Add the units of a delivery, unless the product has ever got them.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param delivery The id of the delivery, such as the number of its note.
   * @param quantity A number of units.
   */
  deliver(product: Name, delivery: string, quantity: number, options?: CallOptions): Promise<Answer> {
    return this.call(routes.DELIVER, { product, delivery, quantity }, options);
  }

  /**
   * Remove free units.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param quantity A number of units.
   */
  writeOff(product: Name, quantity: number, options?: WriteOffOptions): Promise<Answer> {
    return this.call(routes.WRITE_OFF, { product, quantity }, options);
  }

  /**
   * Set the unsold units.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param units The counted units, including the held ones.
   */
  setCount(product: Name, units: number, options?: SetCountOptions): Promise<Answer> {
    return this.call(routes.SET_COUNT, { product, units }, options);
  }

  /**
   * Return what a count would do, and change nothing.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param units The counted units, including the held ones.
   */
  previewCount(product: Name, units: number, options?: PreviewCountOptions): Promise<Answer> {
    return this.call(routes.PREVIEW_COUNT, { product, units }, options);
  }

  /**
   * Promise that a product is never restocked.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  seal(product: Name, options?: CallOptions): Promise<Answer> {
    return this.call(routes.SEAL, { product }, options);
  }

  /**
   * Stop selling a product permanently.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  retire(product: Name, options?: CallOptions): Promise<Answer> {
    return this.call(routes.RETIRE, { product }, options);
  }

  /**
   * Create a product with the name of a retired one.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param stock The units of a new product.
   */
  reuseName(product: Name, stock: number | bigint, options?: ReuseNameOptions): Promise<Answer> {
    return this.call(routes.REUSE_NAME, { product, stock }, options);
  }

  /**
   * Set the products on which a product draws.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  setDraws(product: Name, options?: SetDrawsOptions): Promise<Answer> {
    return this.call(routes.SET_DRAWS, { product }, options);
  }

  /**
   * List the products on which a product draws.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  listDraws(product: Name, options?: CallOptions): Listing<Draw> {
    const paging = { type: "Draw", entries: "draws", cursor: "" };
    return this.list(paging, routes.LIST_DRAWS, { product }, options);
  }

  /**
   * Change how long the returns of a product are checked.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  setReturnTerms(product: Name, options?: SetReturnTermsOptions): Promise<Answer> {
    return this.call(routes.SET_RETURN_TERMS, { product }, options);
  }

  /**
   * Read the return terms of a product. `undefined` if it does not exist.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  showReturnTerms(product: Name, options?: CallOptions): Promise<ReturnTerms | undefined> {
    return this.read("ReturnTerms", routes.SHOW_RETURN_TERMS, { product }, options);
  }

  /**
   * List the ordered items of a product.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   */
  listProductReservations(product: Name, options?: ListProductReservationsOptions): Listing<Reservation> {
    const paging = { type: "Reservation", entries: "reservations", cursor: "cursor" };
    return this.list(paging, routes.LIST_PRODUCT_RESERVATIONS, { product }, options);
  }

  /**
   * Read the state of a drop, with its current and next slot, from the node's cache. `undefined` if
   * it does not exist.
   * @param drop The name of the drop.
   */
  showDrop(drop: string, options?: CallOptions): Promise<DropState | undefined> {
    return this.read("DropState", routes.SHOW_DROP, { drop }, options);
  }

  /**
   * Read what a drop has sold. `undefined` if it does not exist.
   * @param drop The name of the drop.
   */
  showDropResults(drop: string, options?: ShowDropResultsOptions): Promise<DropResults | undefined> {
    return this.read("DropResults", routes.SHOW_DROP_RESULTS, { drop }, options);
  }

  /**
   * Read what has become of the last ticket that a waiting room has given to a user. `undefined` if
   * it does not exist.
   * @param drop The name of the drop.
   * @param user The user whom the ticket names. A cart can have another.
   */
  showTurn(drop: string, user: Name, options?: CallOptions): Promise<Turn | undefined> {
    return this.read("Turn", routes.SHOW_TURN, { drop, user }, options);
  }

  /**
   * Make the cluster match the file of a drop, or only return the plan.
   * @param file The file of a drop: a text of TOML or JSON, or an object with its keys.
   */
  applyDrop(file: string, options?: ApplyDropOptions): Promise<DropPlan> {
    return this.record("DropPlan", routes.APPLY_DROP, { file }, options);
  }

  /**
   * Stop the new orders of a drop.
   * @param drop The name of the drop.
   */
  pauseDrop(drop: string, options?: PauseDropOptions): Promise<Answer> {
    return this.call(routes.PAUSE_DROP, { drop }, options);
  }

  /**
   * End the pause of a drop.
   * @param drop The name of the drop.
   */
  resumeDrop(drop: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.RESUME_DROP, { drop }, options);
  }

  /**
   * End a drop for good, and cancel its holds.
   * @param drop The name of the drop.
   */
  callOffDrop(drop: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.CALL_OFF_DROP, { drop }, options);
  }

  /**
   * Read the times, the rates and the ticket keys of a drop or a stored sale. `undefined` if it
   * does not exist.
   * @param sale The name of the drop.
   */
  showSale(sale: string, options?: CallOptions): Promise<Sale | undefined> {
    return this.read("Sale", routes.SHOW_SALE, { sale }, options);
  }

  /**
   * Remove a drop or a stored sale with its keys.
   * @param sale The name of the drop.
   */
  removeSale(sale: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.REMOVE_SALE, { sale }, options);
  }

  /**
   * Add a ticket key.
   * @param sale The name of the drop.
   * @param key The id of a ticket key.
   * @param secret 32 random bytes.
   */
  addSaleKey(sale: string, key: number, secret: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.ADD_SALE_KEY, { sale, key, secret }, options);
  }

  /**
   * Remove a ticket key.
   * @param sale The name of the drop.
   * @param key The id of a ticket key.
   */
  removeSaleKey(sale: string, key: number, options?: CallOptions): Promise<Answer> {
    return this.call(routes.REMOVE_SALE_KEY, { sale, key }, options);
  }

  /**
   * Issue a ticket for a drop that has no waiting room.
   * @param sale The name of the drop.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  ticket(sale: string, user: Name, options?: TicketOptions): Promise<Answer> {
    return this.call(routes.TICKET, { sale, user }, options);
  }

  /** List the bans in force. */
  listBans(options?: ListBansOptions): Listing<Ban> {
    const paging = { type: "Ban", entries: "bans", cursor: "from" };
    return this.list(paging, routes.LIST_BANS, {}, options);
  }

  /**
   * Ban a user, or replace the terms of the ban.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  putBan(user: Name, options?: PutBanOptions): Promise<Answer> {
    return this.call(routes.PUT_BAN, { user }, options);
  }

  /**
   * Remove the ban of a user.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  removeBan(user: Name, options?: CallOptions): Promise<Answer> {
    return this.call(routes.REMOVE_BAN, { user }, options);
  }

  /**
   * Remove the name, the notes and the keys of a user, and tell the order systems.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  forgetUser(user: Name, options?: CallOptions): Promise<Answer> {
    return this.call(routes.FORGET_USER, { user }, options);
  }

  /**
   * Add a user to a waiting room.
   * @param sale The name of the drop.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  join(sale: string, user: Name, options?: JoinOptions): Promise<Answer> {
    return this.call(routes.JOIN, { sale, user }, options);
  }

  /**
   * Present a place: the status is admitted, or queueing while the user waits.
   * @param sale The name of the drop.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param place The signed proof of a join.
   */
  claim(sale: string, user: Name, place: string, options?: ClaimOptions): Promise<Answer> {
    return this.call(routes.CLAIM, { sale, user, place }, options);
  }

  /**
   * Move the unused ticket of a waiting room to a user, and return the ticket of this user.
   * @param ticket The ticket of a waiting room. It names the drop.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  bindTicket(ticket: string, user: Name, options?: CallOptions): Promise<Answer> {
    return this.call(routes.BIND_TICKET, { ticket, user }, options);
  }

  /**
   * Give a place to another user, such as a guest's to the account.
   * @param sale The name of the drop.
   * @param user The present holder, such as the session of a guest.
   * @param place The signed proof of a join.
   * @param to The new holder.
   */
  movePlace(sale: string, user: Name, place: string, to: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.MOVE_PLACE, { sale, user, place, to }, options);
  }

  /**
   * Give back the unused ticket of a place, or withdraw its claim.
   * @param sale The name of the drop.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param place The signed proof of a join.
   */
  leave(sale: string, user: Name, place: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.LEAVE, { sale, user, place }, options);
  }

  /**
   * Read the public state of a waiting room from the cache of the node. `undefined` if it does not
   * exist.
   * @param sale The name of the drop.
   */
  showLine(sale: string, options?: CallOptions): Promise<Line | undefined> {
    return this.read("Line", routes.SHOW_LINE, { sale }, options);
  }

  /**
   * Read the public state of one draw of a waiting room, also of a later one. `undefined` if it
   * does not exist.
   * @param sale The name of the drop.
   * @param lineId The id from the answer to a join.
   */
  showLineById(sale: string, lineId: number | bigint, options?: CallOptions): Promise<Line | undefined> {
    return this.read("Line", routes.SHOW_LINE_BY_ID, { sale, lineId }, options);
  }

  /**
   * Pass the value of the announced beacon to a waiting room.
   * @param sale The name of the drop.
   * @param value The value that the beacon's source has published.
   */
  putBeaconValue(sale: string, value: string, options?: CallOptions): Promise<Answer> {
    return this.call(routes.PUT_BEACON_VALUE, { sale, value }, options);
  }

  /**
   * Read a consumer group. `undefined` if it does not exist.
   * @param group The name of the consumer group.
   */
  showGroup(group: string, options?: CallOptions): Promise<Group | undefined> {
    return this.read("Group", routes.SHOW_GROUP, { group }, options);
  }

  /**
   * Create a consumer group, unless it exists.
   * @param group The name of the consumer group.
   */
  createGroup(group: string, options?: CreateGroupOptions): Promise<Group> {
    return this.record("Group", routes.CREATE_GROUP, { group }, options);
  }

  /**
   * Say that the consumers of a group understand exchanges and transfers.
   * @param group The name of the consumer group.
   */
  acceptExchanges(group: string, options?: AcceptExchangesOptions): Promise<Answer> {
    return this.call(routes.ACCEPT_EXCHANGES, { group }, options);
  }

  /**
   * Join a consumer group.
   * @param group The name of the consumer group.
   * @param member A number that only this process uses in the group.
   */
  joinGroup(group: string, member: number | bigint, options?: CallOptions): Promise<Answer> {
    return this.call(routes.JOIN_GROUP, { group, member }, options);
  }

  /**
   * Leave a consumer group.
   * @param group The name of the consumer group.
   * @param member A number that only this process uses in the group.
   */
  leaveGroup(group: string, member: number | bigint, options?: CallOptions): Promise<Answer> {
    return this.call(routes.LEAVE_GROUP, { group, member }, options);
  }

  /**
   * Wait for the first events that are not acknowledged.
   * @param group The name of the consumer group.
   * @param member A number that only this process uses in the group.
   */
  poll(group: string, member: number | bigint, options?: PollOptions): Promise<EventBatch> {
    return this.record("EventBatch", routes.POLL, { group, member }, options);
  }

  /**
   * Acknowledge a batch.
   * @param group The name of the consumer group.
   * @param receipt Identifies a batch.
   */
  ack(group: string, receipt: string, options?: AckOptions): Promise<Answer> {
    return this.call(routes.ACK, { group, receipt }, options);
  }

  /**
   * Report that an event could not be processed.
   * @param group The name of the consumer group.
   * @param receipt Identifies a batch.
   * @param sequence The sequence of the event.
   */
  nak(group: string, receipt: string, sequence: number | bigint, options?: NakOptions): Promise<Answer> {
    return this.call(routes.NAK, { group, receipt, sequence }, options);
  }

  /**
   * Create a pool, unless it exists.
   * @param group The name of the consumer group.
   */
  createPool(group: string, options?: CreatePoolOptions): Promise<Answer> {
    return this.call(routes.CREATE_POOL, { group }, options);
  }

  /**
   * Wait for the next events of a pool.
   * @param group The name of the consumer group.
   * @param worker The name of the worker, such as that of its host.
   */
  takeEvents(group: string, worker: string, options?: TakeEventsOptions): Promise<TakenEvents> {
    return this.record("TakenEvents", routes.TAKE_EVENTS, { group, worker }, options);
  }

  /**
   * Acknowledge single events of a pool.
   * @param group The name of the consumer group.
   * @param sequences The sequences of the events.
   */
  ackEvents(group: string, sequences: readonly (number | bigint)[], options?: CallOptions): Promise<Answer> {
    return this.call(routes.ACK_EVENTS, { group, sequences }, options);
  }
}
