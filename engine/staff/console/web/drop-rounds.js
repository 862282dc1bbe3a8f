// The slots and the trials of a drop. Each that has begun has a page with its own figures.

import { call } from "./api.js";
import { placeOf, roundName, tabbedHeading } from "./drop-tabs.js";
import { count, duration, moment } from "./format.js";
import { pager } from "./pager.js";
import { badgeOf } from "./states.js";
import { address, card, fill, link, note, stackedTable, table } from "./view.js";

/** @import {RoundRow, SlotList} from "./replies.js" */

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function slotsPage(root, { query }) {
  const sale = query.get("sale") ?? "";
  const [begun, coming] = [false, true].map((is_coming) =>
    pager(is_coming ? "coming slots" : "slots", async (/** @type {number | undefined} */ from) => {
      const list = await call("slots", { sale, is_coming, from });
      return { content: is_coming ? comingSlots(list) : begunSlots(sale, list), next: list.next };
    }),
  );
  await Promise.all([begun.reload(), coming.reload()]);
  fill(
    root,
    tabbedHeading("slots", sale),
    card("Running and past", begun.element),
    card("Coming", coming.element),
  );
}

/** @param {string} sale @param {SlotList} list */
function begunSlots(sale, { rounds }) {
  if (rounds.length === 0) return note("No slot or trial has had customers yet.");
  const rows = rounds.map((round) => {
    const page = link(address("drop", placeOf(sale, round)), roundName(round));
    return [
      [page, " ", round.state !== "ended" && badgeOf(round.state), moved(round)],
      ...[round.sold, round.held, round.returned].map(count),
    ];
  });
  return [
    stackedTable(
      [["When"], ["Sold", "number"], ["Held", "number"], ["Taken back", "number"]],
      rows,
    ),
    note(
      "Trials do not count for the drop. A past slot is left out if it had no customers, or is older than the drop keeps its results.",
    ),
  ];
}

/** @param {SlotList} list */
function comingSlots({ rounds }) {
  if (rounds.length === 0) return note("No slot is planned. Edit the drop to add time slots.");
  const rows = rounds.map((round) => [
    [moment(round.slot_ms), moved(round)],
    duration((round.closes_ms ?? 0) - (round.opens_ms ?? 0)),
  ]);
  return table([["Start"], ["Length", "number"]], rows);
}

/** @param {RoundRow} round */
const moved = ({ is_trial, slot_ms, opens_ms }) =>
  !is_trial && opens_ms !== null && opens_ms !== slot_ms && note(`Moved to ${moment(opens_ms)}`);
