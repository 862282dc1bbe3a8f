// A hold, a release, a payment notice or a settle. These travel in frames.

import type { Reply } from "./reply.js";
import { type Fields, isForClient, type Item, type Name, parameterOf, type Request, type Route, textOf, valueText } from "./request.js";
import * as routes from "./routes.js";

export const HOLD: Route = { ...routes.HOLD_CART, lane: "hold" };
export const PAYING: Route = { ...routes.ANNOUNCE_PAYMENT, lane: "pay" };
export const SETTLE: Route = { ...routes.SETTLE, lane: "pay" };

/** What each attempt of a call sends. */
export type Outgoing = Request | ShopCall;

const NONE: readonly string[] = [];
/** What a text adds to a frame besides its characters. */
const TEXT_OVERHEAD = 2;

export class ShopCall {
  trace = "";
  /** The number of the request that has a hold, and those that this request gives up. */
  attempt = "";
  givenUp: string[] | undefined = undefined;
  /** The state of the cart that a hold expects, unless that is new. See `followTags`. */
  tag: string | undefined = undefined;
  readonly #length: number;

  constructor(
    readonly route: Route,
    /** The cart or the reference. */
    readonly subject: string,
    /** The user or the payment. */
    readonly party: string,
    /** Each product, and then its quantity. */
    readonly items: readonly string[],
    /** Each name, and then its value. */
    readonly options: readonly string[],
  ) {
    this.#length = 8 + subject.length + party.length + lengthOf(items) + lengthOf(options);
  }

  get id(): string {
    return "";
  }

  get waitMs(): number {
    return 0;
  }

  get isOfShop(): boolean {
    return true;
  }

  /** About its bytes in a frame. A character outside ASCII counts as one. */
  get length(): number {
    return this.#length + (this.trace ? 16 + this.trace.length : 0) + (this.tag ? 8 + this.tag.length : 0);
  }
}

export function holdCall(cart: string, user: Name, items: readonly Item[], options: object | undefined): ShopCall {
  const texts = Array.isArray(items) ? itemTexts(items) : NONE;
  if (texts.length === 0) throw new TypeError("a hold needs a list of items with units: call release to empty a cart");
  const deals = (options as Fields | undefined)?.deals;
  if (deals !== undefined) checkDeals(deals, texts);
  return new ShopCall(HOLD, nameOf("cart", cart), nameOf("user", user), texts, optionTexts(options));
}

export function releaseCall(cart: string, user: Name, options: object | undefined): ShopCall {
  return new ShopCall(HOLD, nameOf("cart", cart), nameOf("user", user), NONE, optionTexts(options));
}

export function payingCall(reference: string, options: object | undefined): ShopCall {
  return new ShopCall(PAYING, nameOf("reference", reference), "", NONE, optionTexts(options));
}

export function settleCall(reference: string, payment: string, options: object | undefined): ShopCall {
  return new ShopCall(SETTLE, nameOf("reference", reference), nameOf("payment", payment), NONE, optionTexts(options));
}

/** Whether a hold has done nothing because its cart has another tag. */
export function refusesTag({ answer, document }: Reply, request: Outgoing): request is ShopCall {
  return answer.status === "changed" && request.route === HOLD && typeof document.tag === "string";
}

/** A form can give the quantity as a text. */
export function hasUnits({ quantity }: Item): boolean {
  return typeof quantity === "number" ? quantity !== 0 : !/^0+$/.test(String(quantity));
}

function lengthOf(texts: readonly string[]): number {
  let length = 0;
  for (let index = 0; index < texts.length; index++) length += TEXT_OVERHEAD + texts[index]!.length;
  return length;
}

/** The node checks a text. */
function nameOf(field: string, value: unknown): string {
  return typeof value === "string" && value.length > 0 ? value : textOf(field, value);
}

/** The caller may change its items while the call waits. */
function itemTexts(items: readonly Item[]): readonly string[] {
  let texts: string[] | undefined;
  for (let index = 0; index < items.length; index++) {
    const item = items[index]!;
    if (!hasUnits(item)) continue;
    const product = nameOf("product", item.product);
    const quantity = item.quantity === 1 ? "1" : nameOf("quantity", item.quantity);
    // An empty list would grow to 17 places.
    if (texts) texts.push(product, quantity);
    else texts = [product, quantity];
  }
  return texts ?? NONE;
}

/** The node checks the names and the values. */
function optionTexts(options: object | undefined): readonly string[] {
  let texts: string[] | undefined;
  for (const name in options) {
    const value = (options as Fields)[name];
    if (value === undefined || isForClient(name) || (name === "ticket" && (value === null || value === ""))) continue;
    texts ??= [];
    if (!Array.isArray(value)) texts.push(parameterOf(name), valueText(name, value));
    else for (const element of value) texts.push(parameterOf(name), valueText(name, element));
  }
  return texts ?? NONE;
}

/** After a mistyped name, an item would get the usual terms. */
function checkDeals(deals: unknown, items: readonly string[]): void {
  if (!Array.isArray(deals)) throw new TypeError("deals must be a list of products");
  const stray = deals.map(String).find((name) => !items.some((text, index) => index % 2 === 0 && text === name));
  if (stray !== undefined) throw new TypeError(`deals has ${stray}, but items has no units of it`);
}
