// The few calls that a shop needs. docs/reference/shop.md describes them.

import { Client, clusterOf } from "./client.js";
import type { ClientOptions, Cluster } from "./cluster.js";
import type { ConsumeOptions } from "./consumer.js";
import { UnavailableError } from "./errors.js";
import { type Reader, send } from "./outcome.js";
import { type CallOptions, type Fields, type Item, type Name, Request, type Route, textOf } from "./request.js";
import { RETURN_PURCHASE, SHOW_AVAILABLE, SHOW_CART } from "./routes.js";
import { hasUnits, holdCall, type Outgoing, payingCall, releaseCall, settleCall } from "./shop_call.js";
import { readCart, readEvent, readHold, readNotice, readOffer, readRelease, readReturn, readSettlement } from "./shop_replies.js";
import type * as Result from "./shop_results.js";

export interface ReleaseOptions extends CallOptions {
  /** A number from 1 that you raise with each edit, so that a delayed request cannot undo a newer one. */
  revision?: number | bigint | undefined;
}

export interface HoldOptions extends ReleaseOptions, SettleOptions {
  /** The products whose items get their deal or a refusal, and never the usual terms. */
  deals?: readonly Name[] | undefined;
  /** The header `Sluice-Tickets`, which a door adds, or one ticket. Sluice picks those that the items need. */
  ticket?: string | null | undefined;
  /** Up to 256 bytes that each event of the hold has. */
  note?: string | undefined;
}

export interface WaitOptions extends HoldOptions {
  /** Enter the raffle or the waiting list, with one product. */
  wait?: boolean | undefined;
}

export interface PayingOptions extends CallOptions {
  /** The payment takes days, as a bank transfer does. */
  slow?: boolean | undefined;
}

export interface SettleOptions extends CallOptions {
  /** Hashes of a card or an address, from `buyerKey`, with one of each kind. */
  keys?: readonly string[] | undefined;
}

export interface TakeBackOptions extends CallOptions {
  /** They need an `id`. Default: all units that are left. */
  items?: readonly Item[] | undefined;
  /** Names this return among all others, so that a repeat counts once. */
  id?: string | undefined;
  /** The id of the payment that you have refunded. Unless it has bought the cart, nothing changes, and the result is `refused`. */
  payment?: string | undefined;
  /** The id of the payment, if it has failed after `sold`. It never sells again, and the buyer can hold the same cart anew. */
  failedPayment?: string | undefined;
  /** The units are not sold again. */
  writeOff?: boolean | undefined;
  /** The units still count towards the limits of their buyer. */
  keepLimit?: boolean | undefined;
}

const NO_FIELDS = {};
const NO_KEYS: readonly string[] = [];

/**
 * Holds carts and settles their payments. Share one in your process, and tell its results apart by `kind`.
 *
 * A call without an answer throws a `SluiceError`. Each call is safe to repeat.
 */
export class Shop {
  /** For all other calls. */
  readonly client: Client;
  readonly #ownsClient: boolean;
  readonly #cluster: Cluster;

  /** @param nodes The URLs of the HTTP ports, as a list or with commas. */
  constructor(nodes: string | readonly string[], options?: ClientOptions);
  /** Shares the connections and the options of a client. */
  constructor(client: Client);
  constructor(source: Client | string | readonly string[], options?: ClientOptions) {
    if (source instanceof Client && options) throw new TypeError("give the options to the client");
    this.client = source instanceof Client ? source : new Client(source, options);
    this.#ownsClient = this.client !== source;
    this.#cluster = clusterOf(this.client);
  }

  /** Says what a product's page shows. The figures can be a second old. */
  offer(product: Name, options?: CallOptions): Promise<Result.OnSale | Result.NotOnSale> {
    return this.#send(() => requestOf(SHOW_AVAILABLE, { product }, options), NO_KEYS, options, readOffer);
  }

  /**
   * Makes a cart hold exactly these items. A refusal leaves an earlier hold as it was.
   * @param cart Names one purchase.
   */
  hold(cart: string, user: Name, items: readonly Item[], options?: HoldOptions & { wait?: false }): Promise<Result.Held | Result.Paid | Result.Refused>;
  /** Lets a cart wait for its units. Start its payment only after the event `cart_offered`. */
  hold(cart: string, user: Name, items: readonly Item[], options?: WaitOptions): Promise<Result.Held | Result.Waiting | Result.Paid | Result.Refused>;
  hold(cart: string, user: Name, items: readonly Item[], options?: WaitOptions): Promise<Result.Held | Result.Waiting | Result.Paid | Result.Refused> {
    return this.#send(() => holdCall(cart, user, items, options), [cart], options, readHold);
  }

  /** Frees the units of a cart. A payment that has begun can still buy them while they are free. */
  release(cart: string, user: Name, options?: ReleaseOptions): Promise<Result.Released | Result.Paid | Result.Refused> {
    return this.#send(() => releaseCall(cart, user, options), [cart], options, readRelease);
  }

  /** Keeps the units while a payment is under way, for as long as their drop allows. */
  paying(reference: string, options?: PayingOptions): Promise<Result.Kept | Result.Paid | Result.NotHeld> {
    return this.#send(() => payingCall(reference, options), NO_KEYS, options, readNotice);
  }

  /**
   * Decides whether a payment has bought its cart. A repeat gets the same decision.
   * @param reference Take it from the provider's record of the payment, and never from the browser.
   * @param payment The provider's id of the payment.
   */
  settle(reference: string, payment: string, options?: SettleOptions): Promise<Result.Sold | Result.Returned | Result.Refund | Result.Unknown> {
    return this.#send(() => settleCall(reference, payment, options), NO_KEYS, options, readSettlement);
  }

  show(cart: string, options?: CallOptions): Promise<Result.HeldCart | Result.PaidCart | Result.WaitingCart | Result.EmptyCart> {
    return this.#send(() => requestOf(SHOW_CART, { cart }, options), [cart], options, readCart);
  }

  /** Returns units that this reference has bought. The account needs the role `returns`. */
  takeBack(reference: string, options?: TakeBackOptions): Promise<Result.TakenBack | Result.Refused> {
    const prepare = () => {
      if (options?.items !== undefined) {
        if (options.id === undefined) throw new TypeError("a return with items needs an id");
        // The server takes an empty list for the whole order.
        if (!hasAnyUnits(options.items)) throw new TypeError("items has no units: omit it to return all");
      }
      const request = requestOf(RETURN_PURCHASE, { reference: textOf("reference", reference) }, options);
      request.id ||= `return:${reference}`;
      return request;
    };
    return this.#send(prepare, NO_KEYS, options, readReturn);
  }

  /**
   * Passes the sales, returns and refunds of an existing group to `handler`, until the signal or the end of the client.
   * It leaves out the parts of bundles, trials and transfers. An event can come again after a crash.
   * If the handler throws, its event comes again after a growing delay, until it succeeds.
   * A group with the kind `joined` also gets the offer or the loss of each cart that has waited.
   */
  async consume(group: string, handler: (event: Result.ShopEvent) => unknown, options?: ConsumeOptions): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("the handler must be a function");
    await this.client.consume(
      group,
      (event) => {
        const forShop = readEvent(event);
        return forShop && handler(forShop);
      },
      { ...options, passRestores: options?.passRestores ?? true },
    );
  }

  /** Closes the client, unless it was passed in. Calls that have begun still get their results. */
  close(): void {
    if (this.#ownsClient) this.client.close();
  }

  /** A wrong argument rejects the promise. An `async` method would cost a further promise for each call. */
  #send<T>(prepare: () => Outgoing, keys: readonly string[], options: CallOptions | undefined, read: Reader<T>): Promise<T> {
    try {
      if (options !== undefined && typeof options !== "object") throw new TypeError("the options must be an object");
      if (this.#cluster.isClosed) throw new UnavailableError("the client is closed");
      return send(this.#cluster, prepare(), keys, options ?? NO_FIELDS, read);
    } catch (error) {
      return Promise.reject(error as Error);
    }
  }
}

function requestOf(route: Route, fields: Fields, options: object | undefined): Request {
  const request = new Request(route, fields, options as Fields | undefined);
  request.isOfShop = true;
  return request;
}

function hasAnyUnits(items: readonly Item[]): boolean {
  return Array.isArray(items) && items.some(hasUnits);
}
