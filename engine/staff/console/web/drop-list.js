// The list of all drops, and the words for the state of one.

import { call } from "./api.js";
import { count, duration, moment, sentence, some } from "./format.js";
import { pager } from "./pager.js";
import { badgeOf } from "./states.js";
import {
  address,
  badge,
  banner,
  bar,
  buttonLink,
  card,
  fill,
  filterInput,
  h,
  heading,
  link,
  name,
  note,
  stackedTable,
} from "./view.js";

/** @typedef {import("./replies.js").DropOverview} Drop */

/** The parts of the list, each with its title and its words for an empty list. */
const ERAS = [
  ["running", "Running", "No drop is running."],
  ["coming", "Coming", "No drop is planned."],
  ["past", "Past", "No drop has ended."],
];

/** @param {Drop} drop */
export const isSoldOut = (drop) =>
  drop.sold > 0 && drop.free + drop.held === 0 && !drop.is_unlimited;

/** @param {Drop} drop */
export const hasEnded = ({ state }) => state === "ended" || state === "called_off";

/** @param {Drop} drop */
export function stateBadge(drop) {
  return drop.state === "open" && isSoldOut(drop)
    ? badge("info", drop.binds.some((it) => it.endsWith("quota")) ? "Quota sold" : "Sold out")
    : badgeOf(drop.state);
}

/** @param {Drop} drop */
export function schedule({ state, has_slots, presale_ms, opens_ms, closes_ms, next_ms, now_ms }) {
  const end =
    closes_ms === null ? "" : ` ${has_slots ? "This slot ends" : "Ends"} on ${moment(closes_ms)}.`;
  const next = next_ms === null ? "" : ` The next one starts on ${moment(next_ms)}.`;
  const presale = presale_ms === null ? "" : ` Members can buy from ${moment(presale_ms)}.`;
  const start = opens_ms ?? 0;
  /** @type {Partial<Record<Drop["state"], string>>} */
  const sentences = {
    open: `${start > 0 ? `On sale since ${moment(start)}.` : ""}${end}${next}`,
    paused: `The drop takes no orders until you resume it.${start > now_ms ? ` Starts on ${moment(start)}.` : ""}${end}`,
    unscheduled: `The drop takes no orders until it has a start.${end}`,
    scheduled: `${has_slots ? "The next slot starts" : "Starts"} on ${moment(start)}, in ${duration(Math.max(60_000, start - now_ms - ((start - now_ms) % 60_000)))}.${presale}${end}`,
  };
  return sentences[state === "presale" ? "scheduled" : state] ?? `Ended on ${moment(closes_ms ?? 0)}.`;
}

/** @param {Drop} drop */
export const slotHours = ({ slots, zone }) =>
  slots.length > 0 && note(`Slots: ${some(slots)} (${zone})`);

/** @param {HTMLElement} root */
export async function dropListPage(root) {
  const create = buttonLink("Create a drop", "#new", "primary");
  const first = await readLists("");
  if (first.every((list) => list.isEmpty)) {
    const advice =
      "A drop is a sale of limited stock. Give it products and a start, and Sluice decides who gets one.";
    const parts = [h("h2", {}, "No drop yet"), h("p", {}, advice), create];
    return fill(root, heading({ title: "Drops" }), h("div", { class: "card empty" }, parts));
  }
  const cardsOf = (/** @type {typeof first} */ all) => all.map((list) => list.element);
  const lists = h("div", { class: "stack" }, cardsOf(first));
  const filter = filterInput("Filter by name", async () => {
    const text = filter.value;
    const cards = await readLists(text).then(cardsOf, (error) => banner("bad", sentence(error)));
    if (text === filter.value) fill(lists, cards);
  });
  const age = "A past drop stays for as long as it keeps its results: 90 days, unless you edit that.";
  fill(root, heading({ title: "Drops" }, filter, create), lists, note(age));
}

/** @param {string} filter */
function readLists(filter) {
  const lists = ERAS.map(async ([era, title, nothing]) => {
    let isEmpty = true;
    const list = pager(`${era} drops`, async (/** @type {number | undefined} */ from) => {
      const { drops, next } = await call("drops", { era, filter, from });
      isEmpty = drops.length === 0;
      const empty = note(filter ? "None has such a name." : nothing);
      return { content: isEmpty ? empty : dropTable(drops), next };
    });
    await list.reload();
    return { element: card(title, list.element), isEmpty };
  });
  return Promise.all(lists);
}

/** @param {Drop[]} drops */
function dropTable(drops) {
  const rows = drops.map((drop) => {
    const { sale, sold, held } = drop;
    const units = drop.free + held + sold;
    const hasTotal = !drop.is_unlimited && !drop.has_slots;
    const title = h("b", {}, link(address("drop", { sale }), sale));
    const line = h("div", { class: "line" }, title, drop.title && name(drop.title), stateBadge(drop));
    return [
      [line, note(schedule(drop)), slotHours(drop)],
      count(drop.products),
      hasTotal
        ? [`${count(sold)} of ${count(units)}`, bar(Object.entries({ sold, held }), units)]
        : count(sold),
    ];
  });
  return stackedTable([["Drop", "main"], ["Products", "number"], ["Units sold", "number long"]], rows);
}
