// Writes the calls of a `Shop` as one frame. docs/reference/shop-frame.md has the format.
//
// The frame is a string with one character for each byte. Appending a text to it costs less than a copy of its bytes.

import { HOLD, PAYING, type ShopCall } from "./shop_call.js";

/** The first byte of a call. */
const KINDS = { hold: "\x01", paying: "\x02", settle: "\x03" };
/** The numbers that need one byte. */
const SMALL = Array.from({ length: 0x80 }, (_, number) => String.fromCharCode(number));
const NOT_UTF8 = "\xff";

export function writeFrame(calls: readonly ShopCall[]): string {
  const writer = new FrameWriter(false);
  const frame = writer.write(calls);
  // Only then is each character of its texts one byte.
  const isAscii = Buffer.byteLength(frame) === frame.length + writer.highBytes;
  return isAscii ? frame : new FrameWriter(true).write(calls);
}

class FrameWriter {
  /** How many bytes of its numbers are above 127. */
  highBytes = 0;
  #frame = "";
  readonly #products = new Map<string, number>();

  constructor(private readonly encodes: boolean) {}

  write(calls: readonly ShopCall[]): string {
    for (const call of calls) {
      const { route, items, options, trace, tag } = call;
      this.#frame += route === HOLD ? KINDS.hold : route === PAYING ? KINDS.paying : KINDS.settle;
      this.#text(call.subject);
      if (route !== PAYING) this.#text(call.party);
      if (route === HOLD) this.#number(items.length >> 1);
      for (let index = 0; index < items.length; index += 2) {
        this.#product(items[index]!);
        this.#text(items[index + 1]!);
      }
      this.#number((options.length >> 1) + (trace ? 1 : 0) + (tag ? 1 : 0));
      for (let index = 0; index < options.length; index++) this.#text(options[index]!);
      if (trace) this.#option("traceparent", trace);
      if (tag) this.#option("tag", tag);
    }
    return this.#frame;
  }

  #product(name: string): void {
    const known = this.#products.get(name);
    this.#number(known ?? this.#products.size);
    if (known !== undefined) return;
    this.#products.set(name, this.#products.size);
    this.#text(name);
  }

  #option(name: string, value: string): void {
    this.#text(name);
    this.#text(value);
  }

  #text(text: string): void {
    const bytes = this.encodes ? utf8Of(text) : text;
    this.#number(bytes.length);
    this.#frame += bytes;
  }

  #number(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest >>>= 7, this.highBytes++) this.#frame += String.fromCharCode((rest & 0x7f) | 0x80);
    this.#frame += SMALL[rest]!;
  }
}

/** Half of a surrogate pair would become a replacement character, and so give two users one name. */
function utf8Of(text: string): string {
  return text.isWellFormed() ? Buffer.from(text).toString("latin1") : NOT_UTF8;
}
