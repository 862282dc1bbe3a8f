// Finds a customer, an order, a payment or a product while the person types.

import { call } from "./api.js";
import { sentence } from "./format.js";
import { noticeOfPayments, paymentsCard } from "./payments.js";
import { titled } from "./titles.js";
import { address, banner, card, fill, h, heading, link, name, note, textInput } from "./view.js";

/** @import {FoundNames, SearchResults} from "./replies.js" */

/** The page searches after this pause between two keys. */
const TYPING_MS = 120;

/** @param {string} text */
export const find = (text) => call("search", { text });

/** @param {string} customer */
export const customerAddress = (customer) => address("customer", { name: customer });

/** @param {string} id */
export const orderAddress = (id) => address("order", { id });

/** @param {string} sku */
export const productAddress = (sku) => address("product", { sku });

/** The address of a customer whose name is erased. @param {string} number */
export const forgottenAddress = (number) => address("customer", { name: number, forgotten: "" });

let skuLists = 0;

/** A field for a SKU, and the list of those that begin like its text. */
export function skuInput() {
  const list = h("datalist", { id: `skus-${++skuLists}` });
  const input = textInput({ required: true, list: list.id, placeholder: "SKU", maxlength: 128 });
  input.addEventListener("input", async () => {
    const found = await find(input.value).catch(() => null);
    fill(list, found?.products.names.map((value) => h("option", { value })));
  });
  return { input, list };
}

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export function searchPage(root, { query, left }) {
  const label = "Customer, order number or SKU";
  const input = textInput({
    type: "search",
    class: "search",
    value: query.get("text"),
    placeholder: label,
    "aria-label": label,
    maxlength: 200,
  });
  const results = h("div", { class: "stack", "aria-live": "polite" });
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let ownAddress = location.hash;
  let drawn = "";

  /** A link that is drawn again loses the focus, and a click that has begun. */
  function draw(/** @type {SearchResults | null} */ found, /** @type {string} */ text) {
    const next = JSON.stringify([found, text]);
    if (next !== drawn) fill(results, found ? resultsOf(found, text) : welcome());
    drawn = next;
    results.ariaBusy = "false";
  }

  /** Returns the addresses of all results, unless the text has changed meanwhile. */
  async function search() {
    const text = input.value.trim();
    // A click on a link changes the address before the page is told that it is left.
    if (left.aborted || location.hash !== ownAddress) return [];
    history.replaceState(null, "", address("search", { text }));
    ownAddress = location.hash;
    try {
      const found = text === "" ? null : await find(text);
      if (text !== input.value.trim()) return [];
      draw(found, text);
      return found
        ? [
            ...found.customers.names.map(customerAddress),
            ...found.orders.names.map(orderAddress),
            ...found.products.names.map(productAddress),
          ]
        : [];
    } catch (error) {
      fill(results, banner("bad", "The search has failed", h("p", {}, sentence(error))));
      drawn = "";
      results.ariaBusy = "false";
      return [];
    }
  }

  input.addEventListener("input", () => {
    results.ariaBusy = "true";
    clearTimeout(timer);
    timer = setTimeout(search, TYPING_MS);
  });
  const form = h("form", { role: "search" }, input);
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    clearTimeout(timer);
    const addresses = await search();
    if (addresses.length === 1 && !left.aborted) location.hash = addresses[0];
  });
  const notice = h("div", {});
  fill(root, heading({ title: "Customers" }), notice, form, results);
  // The search reports it if the node does not answer.
  noticeOfPayments(notice).catch(() => {});
  input.focus();
  search();
}

function welcome() {
  const advice =
    "Type the beginning of an email address, a customer number, an order number or a SKU, or a word of a product's title. For all who have ordered, capitals do not matter. A cart, a reference and the id of a payment are found if you paste them whole.";
  return h(
    "div",
    { class: "card empty" },
    h("h2", {}, "Why could a customer not buy?"),
    h("p", {}, advice),
  );
}

/** @param {SearchResults} found @param {string} text */
function resultsOf({ customers, orders, products, payments, forgotten, has_index, is_current }, text) {
  /** @param {string} title @param {FoundNames} list @param {(name: string) => Node} linkTo */
  const list = (title, { names, has_more }, linkTo) =>
    names.length > 0 &&
    card(
      title,
      h(
        "ul",
        { class: "list" },
        names.map((found) => h("li", {}, linkTo(found))),
      ),
      has_more && note("There are more. Type more of the name."),
    );
  const lists = [
    list("Customers", customers, (found) => link(customerAddress(found), found)),
    list("Orders", orders, (found) => link(orderAddress(found), found)),
    list("Products", products, (found) => titled(found, productAddress(found))),
    paymentsCard(payments),
    forgotten !== null &&
      card("This customer is forgotten", h("p", {}, "The orders are under the number ", link(forgottenAddress(forgotten), forgotten), ".")),
  ];
  const exact = h(
    "a",
    { href: customerAddress(text) },
    "Open the customer ",
    h("b", {}, name(text)),
  );
  const unlisted =
    "A customer who has only waited or was refused may need the whole name, with the capitals that the shop has.";
  return [
    h("div", { class: "columns" }, lists),
    !customers.names.includes(text) &&
      forgotten === null &&
      h(
        "div",
        { class: "card" },
        !lists.some(Boolean) &&
          h("h2", {}, "No order, and no customer with an order, begins like this"),
        note(unlisted),
        h("p", {}, exact),
      ),
    !has_index &&
      note(
        "The search by the beginning is switched off on this node, so only whole names are found.",
      ),
    has_index &&
      !is_current &&
      note("The newest orders are not in the search yet. Their whole numbers are found."),
    [customers, orders, products].some((names) => names.has_forgotten) &&
      note("Older names are found only if you type them whole."),
  ];
}
