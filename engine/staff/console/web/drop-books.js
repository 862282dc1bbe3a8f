// Each movement of money of a drop or of the whole shop, with its sums, for an accountant.

import { CallError, call, maySeeCustomers, zone } from "./api.js";
import { tell } from "./dialog.js";
import { chosenRound, tabbedHeading } from "./drop-tabs.js";
import { fromInput } from "./form.js";
import { count, moment, plural, sentence } from "./format.js";
import { pager } from "./pager.js";
import { orderAddress } from "./search.js";
import {
  address, banner, button, buttonLink, card, choice, download, field, fill, h, heading, link, name, note,
  stackedTable, textInput, tiles, toast,
} from "./view.js";

/**
 * @import {BookSums, BooksPart} from "./replies.js"
 * @typedef {NonNullable<BooksPart["next"]>} Cursor
 * @typedef {{sale?: string, round?: import("./drop-tabs.js").RoundKey, since?: string, outside_drops: boolean}} Scope
 */

const MEANING =
  "A refund is a payment that has bought nothing. After a return, the money of its units is due. " +
  "An exchange and a transfer move no money. Your provider has the amounts.";

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function booksPage(root, { query, session }) {
  const [sale, since] = ["sale", "since"].map((key) => query.get(key) || undefined);
  const scope = { sale, round: chosenRound(query), since, outside_drops: query.has("outside") };
  const sums = h("div", { class: "stack" });
  let isDrop = true;
  const list = pager("payments", async (/** @type {Cursor | undefined} */ from) => {
    const part = await call("books", { ...scope, from });
    isDrop = part.is_drop;
    fill(sums, sumTiles(part.sums));
    return { content: bookTable(part, maySeeCustomers(session)), next: part.next };
  });
  const content = await list.reload().then(
    () => [sums, card("Sales, returns and refunds", note(MEANING), list.element)],
    (error) => failure(error, query),
  );
  const hasTabs = session.may_merchandise && sale !== undefined;
  const whose = sale ?? (scope.outside_drops ? "the goods outside drops" : "the whole shop");
  fill(
    root,
    hasTabs ? tabbedHeading("books", sale, scope.round, isDrop) : heading({ title: `Payments of ${whose}` }),
    scopeForm(query, hasTabs, Array.isArray(content) && downloadButton(scope)),
    content,
  );
}

/** @param {unknown} error @param {URLSearchParams} query */
function failure(error, query) {
  if (!(error instanceof CallError) || error.status === 401) throw error;
  const [key, since] = error.field;
  const later = key === "since" && buttonLink("List the later purchases", address("books", { ...Object.fromEntries(query), since }));
  return banner("bad", "This list cannot be made", h("p", {}, sentence(error)), later && h("p", {}, later));
}

/** @param {URLSearchParams} query @param {boolean} hasDrop @param {import("./view.js").Part} save */
function scopeForm(query, hasDrop, save) {
  const sale = textInput({ value: query.get("sale"), placeholder: "All" });
  const outside = h("input", { type: "checkbox", checked: query.has("outside") });
  const since = h("input", { type: "datetime-local", step: 1, value: query.get("since")?.replace(" ", "T") });
  const form = h(
    "form",
    { class: "stack" },
    h(
      "div",
      { class: "fields" },
      !hasDrop && field("Drop", sale),
      field("Purchases since", since, `In ${zone()}. Each comes with its later returns.`),
    ),
    !hasDrop && choice("Only the goods outside drops", outside),
    h("div", { class: "buttons" }, h("button", {}, "Show"), save),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    /** @type {Record<string, string>} */
    const place = outside.checked ? { outside: "" } : { sale: sale.value.trim() };
    location.hash = address("books", { ...(hasDrop ? Object.fromEntries(query) : place), since: fromInput(since.value) });
  });
  return form;
}

/** @param {BookSums} sums */
function sumTiles({ sales, returns, failed_payments: failed, refunds, in_results }) {
  const kept = sales.units - returns.units - failed.units;
  const moved = in_results !== null && in_results !== kept;
  return [
    tiles([
      ["Units sold", count(sales.units), `in ${plural(sales.rows, "sale")}`],
      ["Units returned", count(returns.units), `in ${plural(returns.rows, "return")}`],
      ["Units not paid", count(failed.units), `in ${plural(failed.rows, "failed payment")}`],
      ["Balance", count(kept), "sold, less those two"],
      ["Refunds", count(refunds), "payments without a sale"],
    ]),
    moved && note(`The results have ${plural(in_results, "unit")}, because an exchange can give more or fewer units, or those of another list. The money stays with the purchase.`),
  ];
}

/** @param {BooksPart} part @param {boolean} hasLinks */
function bookTable({ rows }, hasLinks) {
  const cells = rows.map(({ kind, remark, payment, order, customer, goods, time_ms }) => [
    [kind, remark !== "" && note(name(remark))],
    name(payment),
    [hasLinks && kind !== "refund" ? link(orderAddress(order), order) : name(order), note(name(customer))],
    name(goods),
    time_ms === null ? "–" : moment(time_ms, { dateStyle: "medium", timeStyle: "medium" }),
  ]);
  /** @type {[string, string?][]} */
  const columns = [["Kind"], ["Payment", "long"], ["Order", "long"], ["Goods", "long"], ["Time", "long"]];
  return rows.length === 0 ? note("There is no sale and no refund.") : stackedTable(columns, cells);
}

/** @param {Scope} scope */
function downloadButton(scope) {
  const title = "Download the spreadsheet";
  const progress = (/** @type {number} */ rows) => fill(save, `Reading… ${plural(rows, "row")}`);
  const save = button(title, async () => {
    save.disabled = true;
    await downloadBooks(scope, progress).catch((error) => tell("Nothing was downloaded", error));
    save.disabled = false;
    fill(save, title);
  });
  return save;
}

/** @param {Scope} scope @param {(rows: number) => void} progress */
async function downloadBooks(scope, progress) {
  const parts = [];
  let rows = 0;
  /** @type {Cursor | undefined} */
  let from;
  do {
    /** @type {BooksPart} */
    const part = await call("books", { ...scope, from, as_csv: true });
    parts.push(part.csv);
    progress((rows += part.row_count));
    from = part.next ?? undefined;
  } while (from);
  download(`${scope.sale ?? (scope.outside_drops ? "outside-drops" : "shop")}-payments.csv`, "text/csv", parts);
  toast(`The spreadsheet has ${plural(rows, "row")}.`);
}
