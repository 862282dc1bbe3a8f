// Shows the title of a product below its SKU. It asks the node for all titles of a page together.

import { call } from "./api.js";
import { fill, h, link, name } from "./view.js";

/** So many SKUs of the greatest length fit into the body of a call. */
const BATCH_LEN = 25;

/** @type {Map<string, string | null>} */
const known = new Map();

/** @type {HTMLElement[]} */
const waiting = [];

addEventListener("hashchange", () => known.clear());

/** @param {string} sku @param {string} [href] */
export function titled(sku, href) {
  const title = h("span", { class: "name note title", "data-sku": sku }, known.get(sku));
  if (!known.has(sku) && waiting.push(title) === 1) setTimeout(loadWaiting);
  return h("span", { class: "titled" }, href ? link(href, sku) : name(sku), " ", title);
}

async function loadWaiting() {
  const elements = waiting.splice(0);
  const skuOf = (/** @type {Element} */ element) => element.getAttribute("data-sku") ?? "";
  const skus = [...new Set(elements.map(skuOf))];
  while (skus.length > 0) {
    const products = skus.splice(0, BATCH_LEN);
    // The SKU alone names the product too.
    const { titles } = await call("titles", { products }).catch(() => ({ titles: [] }));
    titles.forEach((title, nth) => known.set(products[nth], title));
  }
  // A page that updates itself may have kept an earlier element.
  for (const element of new Set([...elements, ...document.querySelectorAll("[data-sku]:empty")])) {
    fill(element, known.get(skuOf(element)));
  }
}
