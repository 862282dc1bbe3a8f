// The page of one drop, or of one of its slots or trials: its figures during and after the sale.

import { call } from "./api.js";
import { chart } from "./chart.js";
import { actionsOf, trialBanner } from "./drop-actions.js";
import { funnel, room, spansSlots, tierCard } from "./drop-customers.js";
import { downloads } from "./drop-downloads.js";
import { isSoldOut, schedule, slotHours, stateBadge } from "./drop-list.js";
import { chosenRound, placeOf, tabbedHeading, tabs } from "./drop-tabs.js";
import { count, duration, plural, sentence } from "./format.js";
import { keepCurrent, update } from "./live.js";
import { pager } from "./pager.js";
import { titled } from "./titles.js";
import {
  address,
  badge,
  banner,
  bar,
  card,
  fill,
  filterInput,
  h,
  heading,
  note,
  table,
  tiles,
} from "./view.js";

/** @typedef {import("./replies.js").ShownResults} Results */

const PAGE_LEN = 20;

/** Each request reads all products, so the page waits longer if there are many. */
const POLL_MS_PER_PRODUCT = 1;

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function dropPage(root, { query, left }) {
  const sale = query.get("sale") ?? "";
  const round = chosenRound(query);
  const top = steady();
  const warning = h("div", { role: "alert" });
  const figures = h("div", { class: "stack" });
  const rows = h("div", {});
  const toolbar = h("div", { class: "line spread" });
  const filter = filterInput("Filter by SKU or title", () => {
    list = pager("products", load, update);
    return refresh();
  });
  let list = pager("products", load, update);
  let asked = 0;
  let dueMs = 0;

  async function load(from = 0) {
    const nth = ++asked;
    const input = { sale, round, filter: filter.value, from, limit: PAGE_LEN };
    const results = await call("results", input);
    if (nth === asked && !left.aborted) draw(results);
    const next = from + PAGE_LEN < results.matching ? from + PAGE_LEN : null;
    return { content: productTable(results), next };
  }

  /** @param {Results} results */
  function draw(results) {
    const { drop, sold_in_trials } = results;
    const state = [stateBadge(drop).textContent, schedule(drop), drop.revision, drop.pause_message];
    top.draw([state, drop.held > 0, drop.trial?.slot_ms, sold_in_trials], () =>
      head(results, refresh),
    );
    update(figures, cards(results));
    if (!toolbar.hasChildNodes()) fill(toolbar, filter, downloads(drop, round));
    if (rows.firstChild !== list.element) fill(rows, list.element);
    dueMs = performance.now() + drop.products * POLL_MS_PER_PRODUCT;
  }

  async function refresh() {
    try {
      await list.reload();
    } catch (error) {
      fill(warning, banner("warn", "These figures are not current", h("p", {}, sentence(error))));
    }
  }

  await list.reload();
  fill(root, top.element, warning, figures, card("Products", toolbar, rows));
  await keepCurrent(left, warning, async () => performance.now() >= dueMs && list.reload());
}

/** @param {Results} results */
function cards(results) {
  const advice = "A save was interrupted, so they stay closed. Edit the drop, and save it again.";
  const incomplete = `The terms of ${plural(results.unfinished, "product")} are incomplete`;
  return [
    results.unfinished > 0 && banner("warn", incomplete, h("p", {}, advice)),
    summary(results),
    charts(results),
    h("div", { class: "columns" }, funnel(results), room(results)),
    tierCard(results),
  ];
}

/** A part that is drawn only when its facts change, because that takes the focus from it. */
function steady() {
  const element = h("div", { class: "stack" });
  let last = "";
  /** @param {unknown} facts @param {() => import("./view.js").Content} content */
  function draw(facts, content) {
    if (last === JSON.stringify(facts)) return;
    last = JSON.stringify(facts);
    fill(element, content());
    element.hidden = !element.hasChildNodes();
  }
  return { element, draw };
}

/** @param {Results} results @param {() => Promise<void>} refresh */
function head({ drop, round, sold_in_trials }, refresh) {
  const { sale, state, pause_message } = drop;
  if (round) return tabbedHeading("drop", sale, round);
  const below = h("div", {}, note(schedule(drop)), slotHours(drop));
  const words = { title: sale, state: stateBadge(drop), below };
  return [
    heading({ ...words, back: ["Drops", "#drops"] }, actionsOf(drop, refresh)),
    tabs("drop", sale, undefined, drop.is_drop),
    state === "paused" &&
      pause_message &&
      banner("warn", "The message for customers", h("p", {}, pause_message)),
    trialBanner(drop, sold_in_trials, refresh),
    !drop.is_drop &&
      note(
        "This is a sale of the older kind. Its figures are those of its products, with what they have sold elsewhere.",
      ),
  ];
}

/** @param {Results} results */
function freeTitle(results) {
  const { is_over, state } = results.drop;
  if (!spansSlots(results)) return is_over ? "Quota left" : "Free";
  if (is_over) return "Left in the last slot";
  return state === "scheduled" ? "Free in the next slot" : "Free in this slot";
}

/** Whether this node has seen each payment of the drop. @param {Results} results */
const isWhole = ({ drop, course }) => (course?.paid ?? 0) >= drop.sold + drop.returned;

/** @param {Results} results */
function summary(results) {
  const { drop } = results;
  const limit = drop.limit > 0 ? `at most ${count(drop.limit)} for each customer` : undefined;
  return tiles([
    [
      "Units sold",
      count(drop.sold),
      drop.returned > 0 ? `without ${plural(drop.returned, "unit")} taken back` : limit,
    ],
    ["In carts", count(drop.held), "waiting for payment"],
    [
      freeTitle(results),
      drop.is_unlimited ? (drop.is_over ? "No quota" : "Unlimited") : count(drop.free),
      `in ${plural(drop.products, "product")}`,
    ],
    [
      drop.is_over && drop.is_unlimited ? "Time of selling" : "Time to sell out",
      ...sellOut(results),
    ],
  ]);
}

/** @param {Results} results @returns {[string, string]} */
function sellOut(results) {
  const { drop, course } = results;
  if (spansSlots(results)) return ["–", "each slot has its own"];
  if (drop.is_unlimited && !drop.is_over) return ["–", "it cannot sell out"];
  if (drop.sold + drop.held === 0) return ["–", "no order yet"];
  if (!course) return ["–", "not known on this node"];
  const knowsPace = isWhole(results) && !course.lacks_carts;
  if (drop.is_unlimited && drop.sold === 0) return ["–", "nothing is sold"];
  if (isSoldOut(drop) || drop.is_unlimited) {
    if (!knowsPace) return ["–", "not known on this node"];
    return [
      duration(course.last_payment_ms - course.from_ms),
      "from the first order to the last payment",
    ];
  }
  if (drop.free === 0) return ["Nearly", "the last units are in carts"];
  if (drop.state !== "open" || drop.is_over) return ["–", `${plural(drop.free, "unit")} left`];
  const restMs = (drop.free * (drop.now_ms - course.from_ms)) / (drop.sold + drop.held);
  return knowsPace ? [`${duration(restMs)} more`, "at the pace so far"] : ["–", "not sold out"];
}

/** @param {Results} results */
function charts(results) {
  const { course, drop, has_index } = results;
  if (!has_index) return note("The charts are switched off on this node.");
  if (!course) {
    const isEmpty = drop.sold + drop.returned === 0;
    const why = isEmpty
      ? "The charts begin with the first order."
      : "This node does not know when the units were sold.";
    return card("Units sold over time", note(why));
  }
  const gap = !isWhole(results) && note("The newest or the oldest payments are missing here.");
  const curves = course.curves.map(({ product, title, sold }) => ({
    product: title ? `${product} (${title})` : product,
    sold,
  }));
  const byProduct =
    course.curves.length > 0
      ? chart(curves, course)
      : note("None of these products has an order.");
  return h(
    "div",
    { class: "columns" },
    card("Units sold over time", chart([{ sold: course.sold }], course), gap),
    card(
      "Units by product",
      byProduct,
      drop.products > course.curves.length &&
        note("These are the first products of the table below."),
    ),
  );
}

/** @param {Results} results */
function productTable(results) {
  const { rows, round, drop } = results;
  const place = placeOf(drop.sale, round ?? undefined);
  if (rows.length === 0)
    return note(
      drop.products === 0 ? "Edit the drop to add products." : "No product has this text.",
    );
  const cells = rows.map(({ product, free, held, sold, sold_out_after_ms, is_capacity }) => [
    [
      titled(product, address("orders", { ...place, product })),
      " ",
      is_capacity && badge("quiet", "capacity"),
    ],
    free !== null &&
      !spansSlots(results) &&
      bar(
        [
          ["sold", sold],
          ["held", held],
        ],
        free + held + sold,
      ),
    count(sold),
    count(held),
    free === null ? "no limit" : count(free),
    sold_out_after_ms === null || spansSlots(results) ? "" : duration(sold_out_after_ms),
  ]);
  return [
    table(
      [
        ["Product"],
        ["", "optional"],
        ["Sold", "number"],
        ["In carts", "number"],
        [freeTitle(results), "number"],
        ["Sold out in", "number optional"],
      ],
      cells,
    ),
    note("The best sellers come first. Choose a product to see its orders."),
  ];
}
