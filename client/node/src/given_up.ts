// Keeps a delayed hold from undoing a later one: see docs/reference/http.md.
//
// Each request with holds has its own number. If a hold gets no answer, the next request for its cart lists
// this number, and the node gives that attempt up first.

import { randomBytes } from "node:crypto";

import { HOLD, type Outgoing, ShopCall } from "./shop_call.js";

const CARTS_MAX = 10_000;
const ATTEMPTS_MAX = 32;
/** The numbers share a random start, and end with a counter of four digits. */
const COUNTS = 0x1_0000;

/** For each cart, the attempts that no request is about to give up. */
const unanswered = new Map<string, string[]>();
let start = "";
let count = 0;

/** Call this when the calls leave together. */
export function attemptHeaders(holds: readonly ShopCall[]): string {
  if (holds[0]!.route !== HOLD) return "";
  const attempt = nextNumber();
  let givenUp: Set<string> | undefined;
  for (const hold of holds) {
    hold.attempt = attempt;
    if (unanswered.size > 0) {
      hold.givenUp ??= unanswered.get(hold.subject);
      unanswered.delete(hold.subject);
    }
    if (hold.givenUp) for (const number of hold.givenUp) (givenUp ??= new Set()).add(number);
  }
  const header = `sluice-attempt: ${attempt}\r\n`;
  return givenUp ? `${header}sluice-given-up: ${[...givenUp].join(",")}\r\n` : header;
}

export function noteFailure(hold: Outgoing, wasSent: boolean): void {
  if (!(hold instanceof ShopCall) || !hold.attempt) return;
  const attempts = [...(hold.givenUp ?? []), ...(wasSent ? [hold.attempt] : [])];
  hold.attempt = "";
  hold.givenUp = undefined;
  if (attempts.length > 0) unanswered.set(hold.subject, attempts.slice(-ATTEMPTS_MAX));
  if (unanswered.size > CARTS_MAX) unanswered.delete(unanswered.keys().next().value!);
}

function nextNumber(): string {
  if (count % COUNTS === 0) start = randomBytes(6).toString("hex");
  return start + (count++ % COUNTS).toString(16).padStart(4, "0");
}
