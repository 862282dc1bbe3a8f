// Many holds of one item as one request, so that the lane needs only one attempt for all.

import { isPlain, type Outgoing, Request } from "./request.js";
import { HOLD_CART } from "./routes.js";
import { type ShortCall, shortHold } from "./short_calls.js";

const START = '["hold","';
/** The end of a call with each usual quantity, and the start of the next call. */
const JOINTS = Array.from({ length: 10 }, (_, quantity) => jointOf(quantity));

export class HoldGroup implements Outgoing {
  readonly route = HOLD_CART;
  /** The cart, the user and the product of each hold. */
  readonly #texts: string[] = [];
  readonly #quantities: number[] = [];
  id = "";
  trace = "";
  readonly waitMs = 0;
  readonly isOfShop = true;
  /** The number of its request. */
  attempt = "";

  add(cart: string, user: string, product: string, quantity: number): void {
    this.#texts.push(cart, user, product);
    this.#quantities.push(quantity);
  }

  cartOf(index: number): string {
    return this.#texts[3 * index]!;
  }

  /** All calls, with commas between them. Joining and checking all texts at once costs much less than one by one. */
  asCall(): string {
    const texts = isPlain(this.#texts.join("")) ? this.#texts : this.#texts.map((text) => JSON.stringify(text).slice(1, -1));
    const parts = [START];
    this.#quantities.forEach((quantity, index) => {
      parts.push(texts[3 * index]!, '","', texts[3 * index + 1]!, '",["', texts[3 * index + 2]!, JOINTS[quantity] ?? jointOf(quantity));
    });
    parts.push(parts.pop()!.slice(0, -START.length - 1));
    return parts.join("");
  }

  alone(): Request {
    return new Request(HOLD_CART, {});
  }

  /** One of its holds as a usual call. It throws for a text that cannot be sent. */
  member(index: number): ShortCall {
    const [cart, user, product] = this.#texts.slice(3 * index, 3 * index + 3);
    const call = shortHold(cart!, user!, [{ product: product!, quantity: this.#quantities[index]! }], undefined);
    call.attempt = this.attempt;
    return call;
  }
}

function jointOf(quantity: number): string {
  return `",${quantity}]],${START}`;
}
