// The page of one drop, or of one of its slots or trials: its figures during and after the sale.

import { call } from "./api.js";
import { bindingBanners, bindingNames } from "./bindings.js";
import { chart } from "./chart.js";
import { actionsOf, hasBegun, trialBanner } from "./drop-actions.js";
import { dropCheck } from "./drop-check.js";
import { funnel, room, spansSlots, tierCard } from "./drop-customers.js";
import { downloads } from "./drop-downloads.js";
import { isSoldOut, schedule, slotHours, stateBadge } from "./drop-list.js";
import { chosenRound, placeOf, tabbedHeading, tabs } from "./drop-tabs.js";
import { waitingList } from "./drop-waiting.js";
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
  name,
  note,
  table,
  tiles,
} from "./view.js";

/** @typedef {import("./replies.js").ShownResults} Results */

const PAGE_LEN = 20;

/** Each request reads all products, so the page waits longer if there are many. */
const POLL_MS_PER_PRODUCT = 1;

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function dropPage(root, { session, query, left }) {
  const sale = query.get("sale") ?? "";
  const round = chosenRound(query);
  const top = steady();
  const check = dropCheck(sale, session);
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
    if (nth === asked && !round) await check.follow(results.drop);
    const next = from + PAGE_LEN < results.matching ? from + PAGE_LEN : null;
    return { content: productTable(results), next };
  }

  /** @param {Results} results */
  function draw(results) {
    const { drop, sold_in_trials } = results;
    const state = [stateBadge(drop).textContent, schedule(drop), drop.revision, drop.pause_message];
    top.draw([state, hasBegun(drop), drop.held > 0, drop.trial?.slot_ms, sold_in_trials], () =>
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
  fill(root, top.element, warning, check.element, figures, card("Products", toolbar, rows));
  await keepCurrent(left, warning, async () => performance.now() >= dueMs && list.reload());
}

/** @param {Results} results */
function cards(results) {
  const { drop } = results;
  const advice = "An earlier release has not finished a save, so they stay closed. End this sale, and create a drop with them.";
  const incomplete = `The terms of ${plural(results.unfinished, "product")} are incomplete`;
  return [
    results.unfinished > 0 && banner("warn", incomplete, h("p", {}, advice)),
    summary(results),
    !drop.is_over &&
      bindingBanners(drop.binds, drop.products > 1 ? "The table below names the products." : ""),
    waitingList(results),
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
  const title = drop.title && h("p", {}, name(drop.title));
  const below = h("div", {}, title, note(schedule(drop)), slotHours(drop), sharing(drop));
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
        "This is a stored sale of an earlier release, which cannot be edited. Its figures are those of its products, with what they have sold elsewhere.",
      ),
  ];
}

/** @param {Results["drop"]} drop */
function sharing({ has_usual_orders, keeps_back, shared_quota, has_slots, is_over }) {
  const sentences = [
    shared_quota &&
      `Its products share a quota of ${count(shared_quota)}${has_slots ? " in each slot" : ""}.`,
    keeps_back && !is_over && "Its quota is kept back.",
    has_usual_orders && "Usual orders go on beside it, and do not count here.",
  ].filter(Boolean);
  return sentences.length > 0 && note(sentences.join(" "));
}

/** Whether it is an earlier slot or trial, whose quota may have been another. @param {Results} results */
const isEarlier = ({ drop, round }) => round !== null && drop.is_over && round.slot_ms !== drop.slot_ms;

/** @param {Results} results */
function freeTitle(results) {
  const { is_over, state } = results.drop;
  if (!spansSlots(results)) return is_over ? "Not sold, and free now" : "Free";
  if (is_over) return "Left in the last slot";
  return state === "scheduled" || state === "presale" ? "Free in the next slot" : "Free in this slot";
}

/** Whether this node has seen each payment of the drop. @param {Results} results */
const isWhole = ({ drop, course }) => (course?.paid ?? 0) >= drop.sold + drop.returned;

/** @param {Results} results */
function summary(results) {
  const { drop } = results;
  const limit = drop.limit > 0 ? `at most ${count(drop.limit)} for each customer` : undefined;
  const free = drop.left === null ? "Unlimited" : count(drop.left);
  const hasLeftUnits = drop.is_over && !hasSoldOut(results);
  return tiles([
    [
      spansSlots(results) ? "Units sold in all slots" : "Units sold",
      count(drop.sold),
      drop.returned > 0 ? `without ${plural(drop.returned, "unit")} taken back` : limit,
    ],
    ["Held", count(drop.held), "waiting for payment"],
    isEarlier(results)
      ? [freeTitle(results), "–", "it has ended with its slot or trial"]
      : [freeTitle(results), free, `in ${plural(drop.products, "product")}`],
    [hasLeftUnits ? "Time of selling" : "Time to sell out", ...sellOut(results)],
  ]);
}

/** @param {Results} results */
const hasSoldOut = ({ has_sold_out, drop }) => has_sold_out || isSoldOut(drop);

/** @param {Results} results @returns {[string, string]} */
function sellOut(results) {
  const { drop, course } = results;
  if (spansSlots(results)) return ["–", "each slot has its own"];
  if (drop.is_unlimited && !drop.is_over) return ["–", "it cannot sell out"];
  if (drop.sold + drop.held + drop.returned === 0) return ["–", "no order yet"];
  if (!course) return ["–", "not known on this node"];
  const knowsPace = isWhole(results) && !course.lacks_carts;
  if (drop.is_over && course.paid === 0) return ["–", "nothing is sold"];
  if (hasSoldOut(results) || drop.is_over) {
    if (!knowsPace) return ["–", "not known on this node"];
    return [
      duration(course.last_payment_ms - course.from_ms),
      "from the first order to the last payment",
    ];
  }
  if (drop.free === 0) return ["Nearly", "the last units are held"];
  if (drop.state !== "open" || drop.sold + drop.held === 0) return ["–", `${plural(drop.free, "unit")} left`];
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
  const later = drop.returned > 0 && note("It ends with the last order, and lacks later returns.");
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
    card("Units sold over time", chart([{ sold: course.sold }], course), gap, later),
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
  const cells = rows.map(({ product, free, held, sold, sold_out_after_ms, is_capacity, binds }) => [
    [
      titled(product, address("orders", { ...place, product })),
      " ",
      is_capacity && badge("quiet", "capacity"),
    ],
    free !== null &&
      !spansSlots(results) &&
      !isEarlier(results) &&
      bar(
        [
          ["sold", sold],
          ["held", held],
        ],
        free + held + sold,
      ),
    count(sold),
    count(held),
    [
      isEarlier(results) ? "–" : free === null ? "no limit" : count(free),
      !drop.is_over && binds.length > 0 && h("p", { class: "note binding" }, `by ${bindingNames(binds)}`),
    ],
    sold_out_after_ms === null || spansSlots(results) ? "" : duration(sold_out_after_ms),
  ]);
  return [
    table(
      [
        ["Product"],
        ["", "optional"],
        ["Sold", "number"],
        ["Held", "number"],
        [freeTitle(results), "number"],
        ["Sold out in", "number optional"],
      ],
      cells,
    ),
    note("The best sellers come first. Choose a product to see its orders."),
  ];
}
