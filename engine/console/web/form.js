// The form of a drop: its file as JSON, with a text for each value. The node checks it.

import { call, zone } from "./api.js";

/**
 * @typedef {{set_aside_until?: string}} Tier
 * @typedef {{
 *   stock?: string, limit?: string, hold?: string, opens?: string, closes?: string,
 *   contains?: Record<string, string>, tiers?: Record<string, Tier>,
 * }} Product
 * @typedef {{rate?: string, early_until?: string, beacon_round?: string, beacon_time?: string}} Room
 * @typedef {{
 *   sale: string, time_zone: string, opens?: string, closes?: string, limit?: string,
 *   user_rate?: string, needs_ticket?: string, each_product?: {hold?: string},
 *   products?: Record<string, Product>, waiting_room?: Room,
 * }} Form
 * @typedef {{
 *   form: Form, revision: string, unfinished: number, ordered: [string, number][],
 *   has_ended: boolean,
 * }} LoadedDrop
 */

/** @type {Record<string, number>} */
const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

/** @param {string} sale @returns {Promise<LoadedDrop>} */
export const loadDrop = (sale) => call("drop-form", { sale });

/**
 * The value for a field of the type `datetime-local`.
 * @param {string | undefined} time A time of a form. It is in UTC if the clocks repeat its hour.
 */
export function toInput(time) {
  if (time === undefined || !/^\d{4}-/.test(time)) return "";
  const local = time.endsWith("Z")
    ? new Date(time).toLocaleString("sv-SE", { timeZone: zone() })
    : time;
  return local.replace(" ", "T").slice(0, "2027-01-15T20:00".length);
}

/** @param {string} value */
export const fromInput = (value) => value.replace("T", " ");

/**
 * Sets the start, and moves the times that the editor does not show by as much on the clock.
 * @param {Form} form
 * @param {string} opens
 * @param {boolean} movesEnd
 */
export function moveStart(form, opens, movesEnd) {
  const byMs = clockMs(opens) - clockMs(form.opens);
  form.opens = opens;
  if (Number.isNaN(byMs) || byMs === 0) return;
  /** @template {string} Key @param {Partial<Record<Key, string>>} table @param {Key} key */
  function move(table, key) {
    const moved = new Date(clockMs(table[key]) + byMs);
    if (!Number.isNaN(moved.getTime())) table[key] = fromInput(moved.toISOString().slice(0, 16));
  }
  if (movesEnd) move(form, "closes");
  for (const product of Object.values(form.products ?? {})) {
    move(product, "opens");
    move(product, "closes");
    for (const tier of Object.values(product.tiers ?? {})) move(tier, "set_aside_until");
  }
  if (form.waiting_room) {
    move(form.waiting_room, "early_until");
    // The node chooses the round that fits the new time.
    delete form.waiting_room.beacon_round;
    delete form.waiting_room.beacon_time;
  }
}

/** The minutes of a duration such as "1h". @param {string} span */
export function toMinutes(span) {
  const [, number, unit] = /^(\d+)(\w+)$/.exec(span) ?? [];
  return unit in UNIT_MS ? String((Number(number) * UNIT_MS[unit]) / UNIT_MS.m) : span;
}

/** Another text goes to the node as it is, which reads it or says why not. @param {string} text */
export function fromMinutes(text) {
  return /^\d+(\.\d+)?$/.test(text) ? `${Math.round(Number(text) * 60)}s` : text;
}

/** The time on the clock as a number, or NaN. @param {string | undefined} time */
function clockMs(time) {
  return toInput(time) === "" ? NaN : Date.parse(`${toInput(time)}Z`);
}
