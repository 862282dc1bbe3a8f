// @ts-check
// A place that is far from its turn is quiet: the page follows it in the public state, which a cache
// can serve. So a crowd does not ask the door at the draw.

/** @typedef {import("./calls.js").WaitingPlace} QuietPlace */

/** The positions of late visitors begin here. */
const EARLY_END = 2 ** 52;

/** Browsers offer hashes only to secure pages. */
export const canFollowState = Boolean(globalThis.crypto?.subtle);

/** The first 52 bits of an HMAC, as the manual of the line specifies.
 * @param {string} seed @param {number[]} lot */
export async function drawnPosition(seed, lot) {
  const secret = Uint8Array.from(seed.match(/../g) ?? [], (digits) => parseInt(digits, 16));
  const key = await crypto.subtle.importKey("raw", secret, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  const tag = new DataView(await crypto.subtle.sign("HMAC", key, Uint8Array.from(lot)));
  return tag.getUint32(0) * 2 ** 20 + (tag.getUint32(4) >>> 12);
}

/** @param {QuietPlace} me @param {import("./calls.js").DrawState} draw
 * @returns {number | null | undefined} The places ahead: `null` before the draw, and nothing if the page must ask. */
export function quietAhead({ line_id: line, position, tier }, { line_id: drawn, phase, quiet }) {
  if (line !== drawn) return undefined;
  if (position === null) return phase === "countdown" ? null : undefined;
  const own = quiet?.tiers[tier];
  if (!quiet || !own || position < own.from) return undefined;
  const early = Math.max(0, Math.min(position, EARLY_END) - own.front);
  return Math.floor((early / EARLY_END) * quiet.crowd) + Math.max(0, position - Math.max(own.front, EARLY_END));
}
