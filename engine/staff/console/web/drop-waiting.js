// The carts that wait for the units of a drop: a card with their sums, and a page for each product.

import { call } from "./api.js";
import { count } from "./format.js";
import { customerAddress } from "./search.js";
import { titled } from "./titles.js";
import { address, banner, card, fill, h, heading, link, name, note, stackedTable, tiles } from "./view.js";

/** @import {ShownResults, WaitingDemand} from "./replies.js" */

/** @param {ShownResults} results */
export function waitingList({ waiting, drop }) {
  if (!waiting) return null;
  const { carts, obstacle, products } = waiting;
  return card(
    "Waiting list",
    tiles([
      carts === null ? ["Carts that wait", "–", "the list has ended"] : ["Carts that wait", count(carts)],
      ["Entries in the raffle", count(waiting.raffle_entries)],
      ["Later entries", count(waiting.later_entries)],
      ["Offers made", count(waiting.offers)],
    ]),
    waiting.is_full &&
      banner("warn", "The list is full", h("p", {}, "It refuses new carts. Edit the drop to allow more.")),
    obstacle && banner("info", "Nothing is offered now", h("p", {}, obstacle)),
    products.length > 0 && demandTable(drop.sale, products),
  );
}

/** @param {string} sale @param {WaitingDemand[]} products */
function demandTable(sale, products) {
  const rows = products.map(({ product, carts, units, obstacle }) => [
    titled(product, address("waiting", { sale, product })),
    count(carts),
    count(units),
    obstacle ?? "–",
  ]);
  return [
    stackedTable([["Product"], ["Carts", "number"], ["Units wanted", "number"], ["Why no offer"]], rows),
    note("Choose a product to see who is next."),
  ];
}

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function waitingPage(root, { session, query }) {
  const sale = query.get("sale") ?? "";
  const product = query.get("product") ?? "";
  const { carts, is_trial } = await call("waiting-carts", { sale, product });
  const rows = carts.map(({ cart, customer, quantity, ahead }) => [
    session.may_support ? link(customerAddress(customer), customer) : name(customer),
    name(cart),
    count(quantity),
    ahead === null ? "not drawn yet" : count(ahead + 1),
  ]);
  fill(
    root,
    heading({ title: `Waiting for ${product}`, back: [sale, address("drop", { sale })] }),
    card(
      is_trial ? "The first carts of the trial" : "The first carts",
      rows.length > 0
        ? stackedTable([["Customer"], ["Cart"], ["Units", "number"], ["Place", "number"]], rows)
        : h("p", {}, "None was found."),
      note(
        "This page has up to 100 carts, and during a trial only those of its testers. Each customer's page shows their own place.",
      ),
    ),
  );
}
