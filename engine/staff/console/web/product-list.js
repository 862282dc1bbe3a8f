// The list of all products, and the words for the state of one.

import { call } from "./api.js";
import { count, plural } from "./format.js";
import { keepCurrent, update } from "./live.js";
import { pager } from "./pager.js";
import { sheetButton } from "./product-sheet.js";
import { badgeOf } from "./states.js";
import { address, badge, bar, fill, h, heading, link, name, note, table, textInput } from "./view.js";

/** @import {ProductCursor, StockedProduct} from "./replies.js" */

const ORDER =
  "Up to 30 busy products come first: those with a shortfall, then by their held units, then by their sold units.";

/** @param {StockedProduct} product */
export function productBadge({ state, shortfall, deal, sale }) {
  if (shortfall > 0) return badge("bad", `Shortfall of ${count(shortfall)}`);
  if (!deal || deal.drop === sale) return badgeOf(state);
  // Its own terms are beside the point if only the deal can be bought.
  const isOnlyDeal = state === "off_sale" && !["scheduled", "unscheduled"].includes(deal.state);
  return h("span", { class: "line" }, !isOnlyDeal && badgeOf(state), badgeOf(deal.state, "Deal: "));
}

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function productListPage(root, { query, left, session }) {
  const text = query.get("text") ?? "";
  async function load(/** @type {ProductCursor | undefined} */ from) {
    const { products, next, is_partial, totals } = await call("products", { text, from });
    const none = text
      ? "No SKU begins like this, and no title has these words."
      : "There is no product yet. A new drop creates its products, and the role stock can upload those that sell all year.";
    const all = `${count(totals.free)} free, ${count(totals.held)} held and ${count(totals.sold)} sold`;
    const content = [
      !text && products.length > 0 && h("p", {}, `${plural(totals.products, "product")}, with ${all}.`),
      products.length > 0 ? productTable(products) : h("p", {}, none),
      !text && products.length > 0 && note(ORDER),
      is_partial && note("There may be more. A whole SKU is always found."),
    ];
    return { content, next };
  }

  const list = pager("products", load, update);
  await list.reload();
  if (left.aborted) return;
  const warning = h("div", { role: "alert" });
  const body = h("div", { class: "card" }, list.element);
  const upload = session.may_stock && sheetButton(session, list.reload);
  fill(root, heading({ title: "Products" }, [upload, filter(text)]), warning, body);
  await keepCurrent(left, warning, list.reload);
}

/** @param {string} value */
function filter(value) {
  const label = "SKU or title";
  const input = textInput({ type: "search", value, placeholder: label, "aria-label": label });
  const form = h("form", { role: "search", class: "buttons" }, input, h("button", {}, "Find"));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    location.hash = address("products", { text: input.value.trim() });
  });
  return form;
}

/** @param {StockedProduct[]} products */
function productTable(products) {
  const rows = products.map((row) => {
    const { product, free, held, sold } = row;
    const sku = link(address("product", { sku: product }), product);
    const title = h("div", { class: "titled" }, sku, row.title !== null && note(name(row.title)));
    return [
      h("div", { class: "line spread" }, title, productBadge(row)),
      free !== null && bar(Object.entries({ sold, held }), free + held + sold),
      count(sold),
      count(held),
      free === null ? "no limit" : count(free),
    ];
  });
  return table(
    [
      ["Product", "main"],
      ["Taken", "optional"],
      ["Sold", "number"],
      ["Held", "number"],
      ["Free", "number"],
    ],
    rows,
  );
}
