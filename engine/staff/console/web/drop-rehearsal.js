// Lets a simulated crowd buy a copy of a drop, and shows who got what.

import { call } from "./api.js";
import { tell } from "./dialog.js";
import { tabbedHeading } from "./drop-tabs.js";
import { count, duration, moment, plural, sentence } from "./format.js";
import { keepCurrent, update } from "./live.js";
import { pagedRows } from "./pager.js";
import { titled } from "./titles.js";
import { banner, bars, button, card, field, fill, h, note, stackedTable, table } from "./view.js";

/** @import {GroupResult, ProductResult, RehearsalDigest, RehearsalRun} from "./replies.js" */

/** The finding itself names a command. */
const NOT_READY = "The drop is not ready. Its review in the editor says what to correct.";

const ELSEWHERE =
  "The server that has answered does not know this rehearsal. If this lasts, reload the page";

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function rehearsalPage(root, { query, left }) {
  const sale = query.get("sale") ?? "";
  const last = await call("rehearsal", { sale });
  const status = h("div", { role: "status" });
  const warning = h("div", { role: "alert" });
  const result = h("div", { class: "stack" });
  const form = crowdForm(last.customers_max, async (crowd) =>
    show(await call("rehearse", { sale, ...crowd })),
  );
  /** @type {number | null} The start of the rehearsal that runs. */
  let runningMs = null;

  /** @param {RehearsalRun} run */
  function show({ progress, started_ms }, isOutdated = false) {
    runningMs = progress.state === "running" ? started_ms : null;
    form.hidden = runningMs !== null;
    const stop = () => load(true).catch((error) => tell("The rehearsal was not stopped", error));
    update(status, verdict(progress, stop));
    fill(
      result,
      isOutdated && banner("info", "The drop has changed since this rehearsal"),
      progress.state === "finished" && report(progress, started_ms),
    );
  }

  async function load(stops = false) {
    if (runningMs === null) return;
    const { run, is_outdated } = await call("rehearsal", { sale, stops });
    if (!run || run.started_ms < runningMs) throw new Error(ELSEWHERE);
    show(run, is_outdated);
  }

  if (last.run) show(last.run, last.is_outdated);
  fill(root, tabbedHeading("rehearsal", sale), form, warning, status, result);
  await keepCurrent(left, warning, load);
}

/** @param {number} max @param {(crowd: object) => Promise<void>} start */
function crowdForm(max, start) {
  const customers = h("input", { type: "number", min: 1, max, placeholder: "3 for each unit" });
  const paying = h("input", { type: "number", min: 0, max: 100, value: 85, required: true });
  const submit = h("button", { class: "primary" }, "Rehearse the drop");
  const form = h(
    "form",
    { class: "card" },
    h("h2", {}, "Who would get the units?"),
    note(
      "A simulated crowd buys a copy of the drop, and no real stock is touched. Each customer wants one unit. 2 % are resellers, who take all that they can get.",
    ),
    h(
      "div",
      { class: "fields" },
      field("Size of the crowd", customers),
      field("Percentage who pay", paying),
    ),
    h("p", {}, submit),
  );
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    submit.disabled = true;
    await start({
      customers: customers.valueAsNumber || undefined,
      paying_percent: paying.valueAsNumber,
    }).catch((error) => tell("The rehearsal has not begun", error));
    submit.disabled = false;
  });
  return form;
}

/** @param {RehearsalRun["progress"]} progress @param {() => unknown} stop */
function verdict(progress, stop) {
  if (progress.state === "stopped") {
    return banner("warn", "The rehearsal has no result", h("p", {}, sentence(progress.cause)));
  }
  if (progress.state === "running") {
    const { minutes, finished } = progress;
    return card(
      "The crowd is buying",
      h("progress", { "aria-label": "The rehearsal runs" }),
      h("p", {}, `Minute ${count(minutes)} of the drop: ${plural(finished, "customer")} finished.`),
      h("p", {}, button("Stop the rehearsal", stop)),
    );
  }
  const findings = progress.findings.map(([code, text]) =>
    h("li", {}, code === "not_ready" ? NOT_READY : text),
  );
  return findings.length > 0
    ? banner("warn", "Check this before the start", h("ul", {}, findings))
    : banner("good", "Nothing looks wrong");
}

/** @param {RehearsalDigest} digest @param {number} startedMs */
function report({ groups, without_purchase, rounds, products, notes }, startedMs) {
  const slots = rounds.map(({ opens_ms, sold, left }) => [moment(opens_ms), count(sold), count(left)]);
  return [
    note([`Rehearsed on ${moment(startedMs)}.`, ...notes].join(" ")),
    card("Who got what", groupTable(groups)),
    without_purchase.length > 0 &&
      card("Customers without a purchase", bars("refused", without_purchase)),
    slots.length > 1 &&
      card("Slots", table([["Start"], ["Sold", "number"], ["Left", "number"]], slots)),
    card("Products", pagedRows("products", products, productTable)),
  ];
}

/** @param {GroupResult[]} groups */
function groupTable(groups) {
  const rows = groups.map((group) => [
    (group.are_resellers ? "Resellers" : "Customers") + (group.tier ? ` of tier ${group.tier}` : ""),
    ...[group.customers, group.winners, group.units, group.most_units].map(count),
    ...[group.wait_median_ms, group.wait_longest_ms].map(time),
  ]);
  const figures = ["Came", "Won", "Units", "Most for one", "Usual wait", "Longest wait"];
  return stackedTable([["Who"], ...figures.map(numberColumn)], rows);
}

/** @param {ProductResult[]} products */
function productTable(products) {
  const rows = products.map(({ product, sold, left, sold_out_after_ms }) => [
    titled(product),
    count(sold),
    left === null ? "no limit" : count(left),
    time(sold_out_after_ms),
  ]);
  return table([["Product"], ...["Sold", "Left", "Sold out in"].map(numberColumn)], rows);
}

/** @param {string} title @returns {[string, string]} */
const numberColumn = (title) => [title, "number"];

/** @param {number | null} ms */
const time = (ms) => (ms === null ? "–" : duration(ms));
