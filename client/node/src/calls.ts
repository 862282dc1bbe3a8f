// Do not edit: engine/client-generator/main.py writes this file from /openapi.json.

import type { Fields, Item, Name, Route } from "./request.js";
import type { Answer } from "./types.js";

export interface ReserveOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
  /** An admission ticket. */
  ticket?: string | undefined;
  /** How long the hold lasts. Default: the hold time of the product. */
  holdMs?: number | undefined;
  /** Up to 256 bytes that each event of the reservation has. */
  note?: string | undefined;
  /** The note in base64, instead of `note`. */
  noteBase64?: string | undefined;
}

export interface BasketOptions {
  /** Your own id. Default: a new one. */
  id?: string | undefined;
  /** An admission ticket. */
  ticket?: string | undefined;
  /** How long the hold lasts. Default: the shortest hold time of the products. */
  holdMs?: number | undefined;
  /** Up to 256 bytes that each event of the reservation has. */
  note?: string | undefined;
  /** The note in base64, instead of `note`. */
  noteBase64?: string | undefined;
  /** Whether the units are sold at once. */
  confirm?: boolean | undefined;
}

export interface ChangeOptions {
  /** An admission ticket. */
  ticket?: string | undefined;
  /** Up to 256 bytes that each event of the reservation has. */
  note?: string | undefined;
  /** The note in base64, instead of `note`. */
  noteBase64?: string | undefined;
  /** Whether the units are sold at once. */
  confirm?: boolean | undefined;
}

export interface ConfirmOptions {
  /** The version that was paid. If the order has another one, nothing is sold. Default: any. */
  version?: number | undefined;
}

export interface CancelOptions {
  /** A code that your application defines. */
  reason?: number | undefined;
}

export interface ReturnUnitsOptions {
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

export interface TicketOptions {
  /** The tier of the user. 0 = none. */
  tier?: number | undefined;
  /** How long the ticket is valid. */
  validMs?: number | undefined;
  /** Whether the ticket names a new reservation id. */
  singleUse?: boolean | undefined;
  /** The id of the key that signs. Default: the highest id. */
  key?: number | undefined;
}

export interface JoinOptions {
  /** The tier of the user. 0 = none. */
  tier?: number | undefined;
}

export interface ClaimOptions {
  /** The wanted units of any products, if there are no items. */
  quantity?: number | undefined;
  /** The wanted products. The units of the ticket are the first ones of this list. */
  items?: readonly Item[] | undefined;
  /** Whether the user waits until the line has all items. */
  all?: boolean | undefined;
}

export abstract class Calls {
  protected abstract call(route: Route, fields: Fields, options?: object): Promise<Answer>;

  /**
   * Hold units of a product for a user.
   * @param product The number of the product, or its name of up to 128 bytes, such as a SKU.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param quantity A number of units.
   */
  reserve(product: Name, user: Name, quantity: number = 1, options?: ReserveOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/reservations", takesId: true };
    return this.call(route, { product, user, quantity }, options);
  }

  /**
   * Hold all items of a basket, or none.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param items All items of the order. Items of one product count together.
   */
  basket(user: Name, items: readonly Item[], options?: BasketOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/baskets", takesId: true };
    return this.call(route, { user, items }, options);
  }

  /**
   * Move the deadline of a hold to a later time.
   * @param deadlineMs When the hold expires at the earliest.
   */
  extend(id: string, deadlineMs: number): Promise<Answer> {
    const route = { method: "POST", path: "/v1/reservations/{id}/extend" };
    return this.call(route, { id, deadlineMs });
  }

  /**
   * Replace the items of a hold.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param items All items of the order. Items of one product count together.
   * @param version Higher than that of each earlier change, also a refused one. A new basket has
   * version 1.
   */
  change(id: string, user: Name, items: readonly Item[], version: number, options?: ChangeOptions): Promise<Answer> {
    const route = { method: "PUT", path: "/v1/reservations/{id}/items" };
    return this.call(route, { id, user, items, version }, options);
  }

  /** Sell the units of a reservation. */
  confirm(id: string, options?: ConfirmOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/reservations/{id}/confirm" };
    return this.call(route, { id }, options);
  }

  /** Free the units of a reservation. */
  cancel(id: string, options?: CancelOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/reservations/{id}/cancel" };
    return this.call(route, { id }, options);
  }

  /** Return the outcome of an id, or block an id that has none. */
  resolve(id: string): Promise<Answer> {
    const route = { method: "POST", path: "/v1/reservations/{id}/resolve" };
    return this.call(route, { id });
  }

  /**
   * Take sold units back.
   * @param order The id of the confirmed reservation or basket.
   */
  returnUnits(order: string, options?: ReturnUnitsOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/returns", takesId: true };
    return this.call(route, { order }, options);
  }

  /**
   * Issue a ticket for a sale that has no line.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  ticket(sale: string, user: Name, options?: TicketOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/sales/{sale}/tickets" };
    return this.call(route, { sale, user }, options);
  }

  /**
   * Add a user to the line of a sale.
   * @param user The number of the user, or a name of up to 128 bytes.
   */
  join(sale: string, user: Name, options?: JoinOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/sales/{sale}/line/join" };
    return this.call(route, { sale, user }, options);
  }

  /**
   * Present a place: the status is admitted, or queueing while the user waits.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param place The signed proof of a join.
   */
  claim(sale: string, user: Name, place: string, options?: ClaimOptions): Promise<Answer> {
    const route = { method: "POST", path: "/v1/sales/{sale}/line/claim" };
    return this.call(route, { sale, user, place }, options);
  }

  /**
   * Give back the unused ticket of a place, or withdraw its claim.
   * @param user The number of the user, or a name of up to 128 bytes.
   * @param place The signed proof of a join.
   */
  leave(sale: string, user: Name, place: string): Promise<Answer> {
    const route = { method: "POST", path: "/v1/sales/{sale}/line/leave" };
    return this.call(route, { sale, user, place });
  }
}
