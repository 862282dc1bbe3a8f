// @ts-check
// The page's requests to the door, and the types of their answers. The addresses are relative,
// because each room has a folder.

import { canFollowState } from "./quiet.js";
import { sleep } from "./timer.js";
import { part, say, setText } from "./view.js";

/**
 * @typedef {{script: string, object: string, site_key: string}} Widget
 * @typedef {"address_full" | "address_banned" | "no_captcha" | "no_login"} Reason
 * @typedef {{stage: "ticket" | "shopping" | "holding" | "paid" | "over", time_ms: number, units?: number}} Turn
 *
 * @typedef {object} Invitation
 * @property {"new" | "missed" | "over"} state
 * @property {string} puzzle
 * @property {string} seed
 * @property {number} work
 * @property {Widget | null} captcha
 * @property {Reason} [reason] Why it has a captcha.
 * @property {string} [login_page] The other way past that.
 * @property {boolean} has_badge
 * @property {boolean} [may_join_first] Whether the door notices if another tab has joined.
 * @property {number} line_id
 *
 * @typedef {object} WaitingPlace
 * @property {"waiting"} state
 * @property {number} line_id
 * @property {number | null} position
 * @property {number} tier
 * @property {boolean} called
 * @property {number | null} ahead
 * @property {number | null} wait_ms
 * @property {"all_taken" | "no_stock" | "outnumbered" | "not_in_sale" | null} obstacle
 * @property {number} [units]
 * @property {number} [units_max]
 * @property {number} retry_after_ms
 * @property {boolean} [is_quiet]
 * @property {number[]} [lot]
 */

/** The door's `VisitorState`. Only the page has `loading`.
 * @typedef {{now_ms: number, turn?: Turn} & (
 *   | Invitation
 *   | WaitingPlace
 *   | {state: "admitted", is_new?: boolean, paused?: boolean}
 *   | {state: "login", login_page: string, reason?: Reason}
 *   | {state: "blocked", reason: Reason}
 *   | {state: "not_open", list_opens_ms: number | null, line_id: number}
 *   | {state: "loading" | "not_ready" | "banned" | "limit_reached" | "closed"}
 * )} VisitorState */

/**
 * @typedef {object} DrawState
 * @property {"not_ready" | "off" | "countdown" | "admitting" | "paused" | "in_carts" | "not_open"
 *   | "full" | "sold_out" | "closed"} phase
 * @property {number | null} [opens_ms]
 * @property {number | null} [list_opens_ms]
 * @property {Record<number, number>} [called_below]
 * @property {number} [line_id]
 * @property {{seed: string, crowd: number, tiers: Record<number, {front: number, from: number}>} | null} [quiet]
 * @property {number} [poll_ms]
 * @property {import("./view.js").Offer[]} [products]
 */

/** @typedef {DrawState & {
 *   now_ms?: number, absence_ms?: number, draws?: Record<number, DrawState>,
 *   paused?: boolean, message?: string, shop_down?: boolean, no_answer?: boolean,
 *   title?: string, turn_ms?: number, presale_ms?: number, next_slot_ms?: number, waiting_list_form?: string,
 *   ticket_ms?: number, raffle?: {opens_ms: number | null, closes_ms: number | null},
 * }} PublicState */

const REQUEST_TIMEOUT_MS = 15_000;

/** The status is 0 without a connection.
 * @param {string} path @param {object} [body] */
async function send(path, body) {
  const post = { method: "POST", headers: { "content-type": "application/json" } };
  const options = body ? { ...post, body: JSON.stringify(body) } : {};
  const signal = AbortSignal.timeout?.(REQUEST_TIMEOUT_MS);
  // A shop's template can have a <base>.
  const address = new URL(path, location.href);
  const response = await fetch(address, { ...options, signal }).catch(() => null);
  return {
    status: response?.status ?? 0,
    retryMs: 1000 * (Number(response?.headers.get("retry-after")) || 0),
    answer: await response?.json().catch(() => null),
  };
}

/** Repeats a call until the door answers it.
 * @param {string} path @param {object} body
 * @returns {Promise<VisitorState | null>} `null` if the door has refused the proof of a join. */
async function call(path, body) {
  for (let failures = 0; ; failures++) {
    const { status, retryMs, answer } = await send(path, { ...body, follows_state: canFollowState });
    if (answer?.error === "unknown_room") return { state: "closed", now_ms: 0 };
    if (answer?.state || answer?.error === "wrong_answer") {
      setText(part("warning"), "");
      return answer.state ? answer : null;
    }
    setText(part("warning"), say(status === 429 ? "crowded" : status ? "busy" : "offline"));
    await sleep(Math.max(retryMs, Math.min(500 * 2 ** failures, 3000)) * (1 + Math.random() / 2));
  }
}

/** @param {"" | "again" | "undecided"} query With `again`, the door finds out whether the ticket is
 * still good. With `undecided`, it gives none. */
export const askDoor = (query) =>
  /** @type {Promise<VisitorState>} */ (call(query ? `me?${query}` : "me", {}));

/** @param {{puzzle: string, answer: number, captcha: string | null, is_first: boolean}} proof */
export const sendJoin = (proof) => call("join", proof);

/** @param {boolean} skipsCaches No cache answers a POST.
 * @returns {Promise<PublicState | null>} */
export async function readPublicState(skipsCaches) {
  const { answer } = await send("state", skipsCaches ? {} : undefined);
  return answer?.phase ? answer : null;
}
