// The pages of a drop. A slot or a trial has results and orders of its own.

import { moment } from "./format.js";
import { address, h, heading } from "./view.js";

/** @typedef {Pick<import("./replies.js").RoundRow, "slot_ms" | "is_trial">} RoundKey */

/** A stored sale and a round have only the first three. */
const TABS = [
  ["drop", "Results"],
  ["orders", "Orders"],
  ["books", "Payments"],
  ["slots", "Slots"],
  ["history", "History"],
  ["rehearsal", "Rehearsal"],
];

/** @param {URLSearchParams} query @returns {RoundKey | undefined} */
export function chosenRound(query) {
  const time = query.get("trial") ?? query.get("slot");
  return time === null ? undefined : { slot_ms: Number(time), is_trial: query.has("trial") };
}

/** The part of an address that names a drop or its round. @param {string} sale @param {RoundKey} [round] */
export const placeOf = (sale, round) =>
  round ? { sale, [round.is_trial ? "trial" : "slot"]: String(round.slot_ms) } : { sale };

/** @param {RoundKey} round */
export const roundName = ({ slot_ms, is_trial }) =>
  `${is_trial ? "Trial" : "Slot"} of ${moment(slot_ms)}`;

/** @param {string} current @param {string} sale @param {RoundKey} [round] */
export function tabs(current, sale, round, isDrop = true) {
  const links = (isDrop && !round ? TABS : TABS.slice(0, 3)).map(([page, text]) => {
    const href = address(page, placeOf(sale, round));
    return h("a", { href, "aria-current": page === current && "page" }, text);
  });
  return h("div", { class: "tabs", role: "navigation", "aria-label": `Pages of ${sale}` }, links);
}

/** @param {string} current @param {string} sale @param {RoundKey} [round] */
export const tabbedHeading = (current, sale, round, isDrop = true) => [
  round
    ? heading({ title: roundName(round), back: [sale, address("slots", { sale })] })
    : heading({ title: sale, back: ["Drops", "#drops"] }),
  tabs(current, sale, round, isDrop),
];
