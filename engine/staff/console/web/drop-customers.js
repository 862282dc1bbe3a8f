// What the customers of a drop have met: its funnel, its waiting room and its tiers.

import { count, duration, moment, plural } from "./format.js";
import { titled } from "./titles.js";
import { bars, card, h, note, stackedTable } from "./view.js";

/** @typedef {import("./replies.js").ShownResults} Results */

/** @type {Record<string, string>} */
const PHASES = {
  gathering: "Customers can join. Those who come before the start get a random place.",
  awaiting_draw: "The early list is closed, and the order is drawn at the start.",
  admitting: "Customers are being admitted.",
  paused: "Nobody is admitted at the moment, and everybody keeps their place.",
  all_taken: "All units are held. Customers keep their places, because some can come back.",
  no_stock: "All units are sold.",
  closed: "It has closed.",
};

/** @type {Record<string, string>} */
const CAUSES = {
  sold_out: "Too few units left",
  limit_reached: "At a limit",
  not_open: "Too early, or paused",
  closed: "Too late",
  banned: "Banned",
  bad_ticket: "No valid ticket",
  limited: "Slowed down",
};

/** Whether the sold units are those of all slots. @param {Results} results */
export const spansSlots = ({ drop, round }) => drop.has_slots && !round;

/** @param {Results} results */
export function funnel(results) {
  const { drop, line, course } = results;
  const paid = drop.sold + drop.returned;
  const carted = Math.max(course?.carted ?? 0, paid + drop.held);
  /** @type {[string, number][]} */
  const people =
    line && !spansSlots(results)
      ? [
          ["Joined the waiting room", line.joined],
          ["Were admitted", line.admitted],
          ["Ordered", line.ordered],
        ]
      : [];
  /** @type {[string, number][]} */
  const units = [
    ["Units put in carts", carted],
    ["Units ever sold", paid],
    ["Units kept", drop.sold],
  ];
  return card(
    "Funnel",
    bars("people", people),
    bars("sold", units),
    drop.returned > 0 && note("An exchanged or transferred unit is sold twice, and kept once."),
    h("h3", {}, "Customers who were refused"),
    refusals(results),
  );
}

/** @param {Results} results */
function refusals({ refused, line }) {
  if (!refused) return note("The servers do not count them.");
  const { all, by_status, since_ms } = refused;
  const causes = Object.entries(by_status).filter(([, customers]) => customers > 0);
  /** @type {[string, number][]} */
  const rows = causes.map(([status, customers]) => [CAUSES[status] ?? status, customers]);
  const remarks = [
    all > 0 ? "These are estimates. Some of them may have bought too." : "None was counted.",
    since_ms !== null &&
      `Refusals before ${moment(since_ms)} can be missing: a server keeps them only in its memory.`,
    line && "Those who got no turn in the waiting room do not count here.",
  ];
  return [
    all > 0 && bars("refused", [["For any cause", all], ...rows.sort((a, b) => b[1] - a[1])]),
    note(remarks.filter(Boolean).join(" ")),
  ];
}

/** @param {Results} results */
export function room({ line, drop, waiting }) {
  if (!line && drop.is_over) return card("Waiting room", note("Nobody has waited in one."));
  if (!line && waiting) return card("Waiting room", note("This drop has none. Waiting carts get its units first."));
  if (!line) return card("Waiting room", note("This drop has none, so the fastest customers win."));
  const facts = [
    ["Not yet called, about", line.waiting],
    ["Ordering now", line.ordering],
    ["Admitted so far", line.admitted],
    ["Admitted each minute, at most", line.rate_per_minute],
  ].map(([title, value]) => h("div", {}, h("dt", {}, title), h("dd", {}, count(Number(value)))));
  return card(
    "Waiting room",
    h("p", {}, PHASES[line.phase] ?? line.phase),
    h("dl", { class: "facts" }, facts),
  );
}

/** @param {Results} results */
export function tierCard({ tiers, has_more_tiers, drop }) {
  if (tiers.length === 0) return null;
  const rows = tiers.map((terms) => {
    const { products, set_aside, set_aside_ms } = terms;
    const others = products > 1 && note(`and ${plural(products - 1, "other")}`);
    const after = set_aside_ms ? `${duration(set_aside_ms)} after ` : "";
    return [
      `Tier ${terms.tier}`,
      products === drop.products ? "All" : [titled(terms.first_product), others],
      terms.early_ms > 0 ? duration(terms.early_ms) : "–",
      terms.limit > 0 ? count(terms.limit) : "–",
      set_aside > 0
        ? [count(set_aside), set_aside_ms !== null && note(`until ${after}the start`)]
        : "–",
    ];
  });
  return card(
    "Tiers",
    stackedTable([["Tier"], ["Products", "whole"], ["Presale"], ["Own limit"], ["Set aside"]], rows),
    has_more_tiers && note("Further products have other terms. The editor shows them."),
  );
}
