// A return that happens once for each key of an order.

import type { Calls, ReturnUnitsOptions } from "./calls.js";
import { RejectedError } from "./errors.js";
import type { CallOptions } from "./request.js";
import type { Answer } from "./types.js";

/** The options of `returnOnce`. */
export type ReturnOnceOptions = Omit<ReturnUnitsOptions, "id">;

/** The numbers under which an earlier return is found, even if its blocked ids are forgotten. */
const SEARCHED_ATTEMPTS = 8;

/** The id is `ORDER/KEY/1`. If the ledger has this id as blocked, it is `ORDER/KEY/2`. */
export async function returnOnce(client: Calls, order: string, key: string, options: ReturnOnceOptions): Promise<Answer> {
  const { timeoutMs, signal, traceparent } = options;
  for (let attempt = await firstAttempt(client, order, key, { timeoutMs, signal, traceparent }); ; attempt++) {
    const answer = await client.returnUnits(order, { ...options, id: `${order}/${key}/${attempt}` });
    if (answer.status !== "tombstone") return answer;
  }
}

async function firstAttempt(client: Calls, order: string, key: string, options: CallOptions): Promise<number> {
  const sold = await unlessForgotten(client.showOrder(order, options));
  if (sold?.items.every((item) => !item.returned)) return 1;
  for (let attempt = 1; attempt <= SEARCHED_ATTEMPTS; attempt++) {
    const found = await unlessForgotten(client.showReservation(`${order}/${key}/${attempt}`, options));
    if (found?.status === "done") return attempt;
  }
  return 1;
}

async function unlessForgotten<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof RejectedError && error.answer.status === "maybe_forgotten") return undefined;
    throw error;
  }
}
