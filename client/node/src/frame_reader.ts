// Reads the answers to a frame. docs/reference/shop-frame.md has the format.

import { decodeAnswer, type Failure, type Reply, success } from "./reply.js";
import { HOLD, SETTLE, type ShopCall } from "./shop_call.js";
import type { CartItem } from "./shop_results.js";

/** The first number of an answer. Any higher one names a document among the shared texts. */
const HELD = 0;
const SOLD = 1;
const FIRST_DOCUMENT = 2;

/** Returns nothing unless the bytes are exactly one answer of Sluice for each call. */
export function readFrame(bytes: Buffer, calls: readonly ShopCall[]): (Reply | Failure)[] | undefined {
  const reader = new FrameReader(bytes);
  try {
    const results = calls.map((call) => reader.answer(call));
    return reader.hasEnded ? results : undefined;
  } catch {
    return undefined;
  }
}

class FrameReader {
  #at = 0;
  readonly #shared: string[] = [];
  /** What each of these means, if it is a document. */
  readonly #results: (Reply | Failure | undefined)[] = [];

  constructor(private readonly bytes: Buffer) {}

  get hasEnded(): boolean {
    return this.#at === this.bytes.length;
  }

  answer(call: ShopCall): Reply | Failure {
    const kind = this.#number();
    if (kind === HELD && call.route === HOLD) return this.#held(call);
    if (kind === SOLD && call.route === SETTLE) return this.#sold();
    const index = kind - FIRST_DOCUMENT;
    const result = (this.#results[index] ??= decodeAnswer(JSON.parse(this.#sharedText(index)), call));
    if (!result) throw new RangeError("the document is not from Sluice");
    return result;
  }

  #held({ subject, items: wanted }: ShopCall): Reply {
    const reference = this.#text();
    const order = `${subject}#${this.#number()}`;
    const deadlineMs = this.#number();
    const turnEndsMs = this.#number() || undefined;
    const items: CartItem[] = [];
    for (let index = 0; index < wanted.length; index += 2) {
      const drop = this.#sharedText(this.#number()) || undefined;
      items.push({ product: wanted[index]!, quantity: Number(wanted[index + 1]), drop, slotMs: this.#number() || undefined });
    }
    return success({ kind: "held", reference, order, deadlineMs, turnEndsMs, items });
  }

  #sold(): Reply {
    const order = this.#text();
    const repeated = this.#number() === 1;
    return success({ kind: "sold", order, repeated, returnedUnits: 0, message: this.#sharedText(this.#number()) });
  }

  #sharedText(index: number): string {
    if (index === this.#shared.length) this.#shared.push(this.#text());
    const text = this.#shared[index];
    if (text === undefined) throw new RangeError("a shared text is missing");
    return text;
  }

  #text(): string {
    const length = this.#number();
    this.#at += length;
    return this.bytes.toString("utf8", this.#at - length, this.#at);
  }

  #number(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 0x80) {
      const byte = this.bytes[this.#at++];
      if (byte === undefined) throw new RangeError("the frame ends too early");
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }
}
