// The form of a drop: its file as JSON, with a text for each value. The node checks it.

import { call } from "./api.js";

/**
 * @typedef {import("./replies.js").DropForm} Form
 * @typedef {NonNullable<Form["products"]>[string]} Product
 * @typedef {NonNullable<Product["tiers"]>[string]} Tier
 * @typedef {{product: string, units: number, taken_ms?: number, is_dated: boolean, is_net: boolean}} Count
 */

/** @type {Record<string, number>} */
const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

const WEEK_MS = 7 * UNIT_MS.d;

export const NAME_MAX = 32;

/** @param {{sale: string, is_copy?: boolean}} source */
export const loadDrop = (source) => call("drop-form", source);

/**
 * The value for a field of the type `datetime-local`.
 * @param {string | undefined} time @param {string} zone
 */
export const toInput = (time, zone) => onClock(time, zone).slice(0, "2027-01-15T20:00".length);

/** @param {string} value */
export const fromInput = (value) => value.replace("T", " ");

/**
 * Gives a drop the next name, and the same times in the first later week that is still to come.
 * @param {Form} form
 */
export function repeatLater(form) {
  const [, stem, number] = /^(.*?)(\d{1,9})$/.exec(form.drop) ?? [];
  const ending = number ? String(Number(number) + 1).padStart(number.length, "0") : "-2";
  form.drop = (stem ?? form.drop).slice(0, NAME_MAX - ending.length) + ending;
  const times = [form.opens, form.closes, new Date().toISOString()];
  const [opensMs, closesMs, nowMs] = times.map((time) => clockMs(time, form.time_zone));
  if (Number.isNaN(opensMs)) {
    form.opens = "never";
    form.closes = undefined;
    return;
  }
  const weeks = Math.max(1, Math.ceil((Math.max(nowMs, closesMs || 0) - opensMs) / WEEK_MS));
  moveStart(form, fromClock(opensMs + weeks * WEEK_MS), { movesEnd: true });
}

/**
 * Sets the start. The end can move by as much on the clock.
 * @param {Form} form
 * @param {string} opens
 * @param {{movesEnd: boolean}} how
 */
export function moveStart(form, opens, { movesEnd }) {
  const zone = form.time_zone;
  const byMs = clockMs(opens, zone) - clockMs(form.opens, zone);
  form.opens = opens;
  if (movesEnd && byMs && isTime(form.closes))
    form.closes = fromClock(clockMs(form.closes, zone) + byMs);
}

/** @param {string | undefined} time @param {string} zone */
export const isFuture = (time, zone) =>
  clockMs(time, zone) > clockMs(new Date().toISOString(), zone);

/** The minutes of a duration such as "1h". @param {string} span */
export function toMinutes(span) {
  const [, number, unit] = /^(\d+)(\w+)$/.exec(span) ?? [];
  return unit in UNIT_MS ? String((Number(number) * UNIT_MS[unit]) / UNIT_MS.m) : span;
}

/** Another text goes to the node as it is, which reads it or says why not. @param {string} text */
export function fromMinutes(text) {
  return /^\d+(\.\d+)?$/.test(text) ? `${Math.round(Number(text) * 60)}s` : text;
}

/** @param {string | undefined} text */
const isTime = (text) => /^\d{4}-/.test(text ?? "");

/** @param {number} ms A result of `clockMs`. */
const fromClock = (ms) => fromInput(new Date(ms).toISOString().slice(0, -1));

/**
 * The time on the clocks of a zone, or "" if the text is none.
 * @param {string | undefined} time A time of a form. It is in UTC if the clocks repeat its hour.
 * @param {string} zone
 */
function onClock(time, zone) {
  if (time === undefined || !isTime(time)) return "";
  const local = time.endsWith("Z")
    ? new Date(time).toLocaleString("sv-SE", { timeZone: zone })
    : time;
  return local.replace(" ", "T");
}

/** That time as a number, or NaN. @param {string | undefined} time @param {string} zone */
function clockMs(time, zone) {
  return isTime(time) ? Date.parse(`${onClock(time, zone)}Z`) : NaN;
}
