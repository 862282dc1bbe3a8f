// The holds and settles of a `Shop`, which are arrays in a batch. docs/reference/http.md has their form.

import type { Reply } from "./reply.js";
import { type Fields, isPlain, type Item, json, type Name, optionsJson, type Outgoing, Request, type Route, textJson } from "./request.js";
import { HOLD_CART, SETTLE } from "./routes.js";

type Round = [drop: string, slotMs: number] | null;

const NO_ITEMS: readonly Item[] = [];
/** The tag of a cart that has had no request. An array has it unless it names another one. */
const NEW_CART = "0";

export class ShortCall implements Outgoing {
  id = "";
  trace = "";
  readonly waitMs = 0;
  readonly isOfShop = true;
  /** The number of the request that has a hold, and those that this request gives up. */
  attempt = "";
  givenUp: string[] | undefined = undefined;
  /** The state of the cart that a hold without a revision expects. See `followTags`. */
  tag: string | undefined = undefined;

  constructor(
    readonly route: Route,
    /** The cart or the reference. */
    readonly subject: string,
    /** The array without its options and its end. */
    private readonly start: string,
    /** Members of a JSON object, each with a comma before it. */
    private readonly options: string,
    /** An answer does not repeat them. */
    private readonly items: readonly Item[],
  ) {}

  asCall(): string {
    let options = this.trace ? `${this.options},"traceparent":"${this.trace}"` : this.options;
    if (this.tag !== undefined && this.tag !== NEW_CART) options += `,"tag":${JSON.stringify(this.tag)}`;
    return options ? `${this.start},{${options.slice(1)}}]` : `${this.start}]`;
  }

  alone(): Request {
    const [, first, second] = JSON.parse(`${this.start}]`) as unknown[];
    const options = JSON.parse(`{${this.options.slice(1)}}`) as Fields;
    if (this.tag !== undefined) options.tag = this.tag;
    const request =
      this.route === SETTLE ? new Request(SETTLE, { reference: first, payment: second }, options) : longHold(first, second, this.items, options);
    request.trace = this.trace;
    return request;
  }

  /** Returns the usual document for an answer that is an array, or null if it does not fit this call. */
  expand(answer: readonly unknown[]): Fields | null {
    if (answer.length < 4 || typeof answer[1] !== "string") return null;
    if (this.route === SETTLE) {
      return answer[0] === "sold" ? { status: "sold", order: answer[1], repeated: answer[2], message: answer[3] } : null;
    }
    const rounds = answer[4] as Round[];
    if (answer[0] !== "held" || !Array.isArray(rounds) || rounds.length !== this.items.length) return null;
    const items = this.items.map(({ product, quantity }, index) => {
      const round = rounds[index];
      return { product: String(product), quantity, drop: round?.[0], slot_ms: round?.[1] };
    });
    return { status: "reserved", reference: answer[1], order: answer[2], deadline_ms: answer[3], turn_ends_ms: answer[5], items };
  }
}

export function shortHold(cart: string, user: Name, wanted: readonly Item[], options: object | undefined): ShortCall {
  // The caller may change its items while the call waits.
  let items = wanted.map(copyOf);
  if (!items.every(hasUnits)) items = items.filter(hasUnits);
  let start = isPlain(cart) && isPlain(user) ? `["hold","${cart}","${user}",[` : `["hold",${textJson("cart", cart)},${textJson("user", user)},[`;
  for (let index = 0; index < items.length; index++) {
    const { product, quantity } = items[index]!;
    start += `${index > 0 ? "," : ""}${json("product", product)},${json("quantity", quantity)}`;
  }
  const call = new ShortCall(HOLD_CART, cart, `${start}]`, options ? holdOptionsJson(items, options as Fields) : "", items);
  if ((options as Fields | undefined)?.revision === undefined) call.tag = NEW_CART;
  return call;
}

/** Whether a hold has done nothing because its cart has another tag. */
export function refusesTag({ answer, document }: Reply, request: Outgoing): request is ShortCall {
  if (answer.ok || !(request instanceof ShortCall) || request.tag === undefined) return false;
  return answer.status === "changed" && typeof document.tag === "string";
}

export function shortSettle(reference: string, payment: string, options: object | undefined): ShortCall {
  const start = `["settle",${textJson("reference", reference)},${textJson("payment", payment)}`;
  return new ShortCall(SETTLE, reference, start, options ? optionsJson(options as Fields) : "", NO_ITEMS);
}

/** A form can give the quantity as a text. */
export function hasUnits({ quantity }: Item): boolean {
  return typeof quantity === "number" ? quantity !== 0 : !/^0+$/.test(String(quantity));
}

function copyOf({ product, quantity }: Item): Item {
  return { product, quantity };
}

function holdOptionsJson(items: readonly Item[], options: Fields): string {
  const { deals, ticket } = options;
  if (deals !== undefined) {
    if (!Array.isArray(deals)) throw new TypeError("deals must be a list of products");
    // After a mistyped name, an item would get the usual terms.
    const stray = deals.map(String).find((name) => !items.some((it) => String(it.product) === name));
    if (stray !== undefined) throw new TypeError(`deals has ${stray}, but items has no units of it`);
  }
  return optionsJson(ticket === null || ticket === "" ? { ...options, ticket: undefined } : options);
}

function longHold(cart: unknown, user: unknown, items: readonly Item[], { deals = [], ...options }: Fields): Request {
  const asked = (deals as Name[]).map(String);
  const members = items.map((it) => json("item", asked.includes(String(it.product)) ? { ...it, deal: true } : it));
  const request = new Request(HOLD_CART, { cart, user }, options);
  request.body += `,"items":[${members.join(",")}]`;
  return request;
}
