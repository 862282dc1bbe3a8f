// The page of a product: its units in all drops together, and the terms of a new order.

import { call, maySeeCustomers } from "./api.js";
import { bindingBanners } from "./bindings.js";
import { count, duration, moment, plural } from "./format.js";
import { keepCurrent, update } from "./live.js";
import { productActions, unfinishedEdit } from "./product-actions.js";
import { productBadge } from "./product-list.js";
import {
  address,
  banner,
  buttonLink,
  buttons,
  card,
  fill,
  h,
  heading,
  link,
  note,
  tiles,
} from "./view.js";

/** @import {StaffSession, StockedProduct} from "./replies.js" */

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function productPage(root, { session, query, left }) {
  const read = () => call("stock", { product: query.get("sku") });
  const maySeeOrders = session.may_merchandise || maySeeCustomers(session);
  const top = h("div", { class: "stack" });
  const warning = h("div", { role: "alert" });
  const body = h("div", { class: "stack" });
  const shelf = { product: await read(), reload };

  async function reload() {
    try {
      shelf.product = await read();
    } finally {
      draw();
    }
  }

  function draw() {
    if (left.aborted) return;
    const { product } = shelf;
    const below = product.title !== null && note(product.title);
    const words = { title: product.product, state: productBadge(product), below };
    const actions = session.may_stock && productActions(shelf, session.may_operate);
    update(
      top,
      heading({ ...words, back: ["Products", "#products"] }, actions),
      session.may_stock && unfinishedEdit(shelf),
      product.shortfall > 0 && shortfall(product),
    );
    const cards = h("div", { class: "columns" }, terms(product, session), maySeeOrders && orders(product));
    update(body, units(product), limits(product), cards);
  }

  draw();
  fill(root, top, warning, body);
  await keepCurrent(left, warning, reload);
}

/** @param {StockedProduct} product */
function shortfall(product) {
  const title = `Carts hold ${plural(product.shortfall, "unit")} more than were counted`;
  const advice = "The last payments will be refused, unless units are added or carts expire.";
  return banner("bad", title, h("p", {}, advice));
}

/** @param {StockedProduct} product */
function limits({ state, binds, available }) {
  if (["retired", "off_sale"].includes(state)) return null;
  return bindingBanners(binds, `New orders can have ${plural(available ?? 0, "unit")}.`);
}

/** @param {StockedProduct} product */
function units({ state, free, held, sold, limit, sale_limit, is_bundle, sale, deal }) {
  const words = (/** @type {number | null} */ units) => (units === null ? "No limit" : count(units));
  const ofDeal = deal && deal.drop !== sale && state !== "off_sale" && `in the deal: ${words(deal.limit).toLowerCase()}`;
  const ofParts = is_bundle ? "its parts can have limits too" : undefined;
  const uncounted = is_bundle ? "As its parts" : "Unlimited";
  return tiles([
    free === null ? ["Free", uncounted] : ["Free", count(free), `of ${count(free + held + sold)}`],
    ["Held", count(held), "waiting for payment"],
    ["Sold", count(sold), "in and outside drops"],
    [
      "Most for each customer",
      words(state === "off_sale" && deal ? deal.limit : limit),
      ofDeal || (sale_limit > 0 ? `the whole drop allows ${count(sale_limit)}` : ofParts),
    ],
  ]);
}

/** @param {StockedProduct} product @param {StaffSession} session */
function terms(product, session) {
  const { sale, state, opens_ms, closes_ms, counted_ms, deal } = product;
  const drop = (/** @type {string} */ name) =>
    session.may_merchandise ? link(address("drop", { sale: name }), name) : name;
  const sentences = [
    !["retired", "capacity"].includes(state) &&
      (product.sells_outside_drops ? "It sells outside drops." : "It sells only in drops."),
    sale && ["The times and the limits are those of the drop ", drop(sale), "."],
    !sale && !deal && "It is in no drop now.",
    deal && deal.drop !== sale && ["Its deal in the drop ", drop(deal.drop), dealWords(deal)],
    state === "scheduled" && opens_ms && `It goes on sale on ${moment(opens_ms)}.`,
    state !== "off_sale" && closes_ms && `Its sale ends on ${moment(closes_ms)}.`,
    !product.is_in_drop && `Customers have ${duration(product.own_hold_ms)} to pay.`,
    product.is_sealed && "It is sealed, so its stock can never grow.",
    counted_ms && `It was last counted on ${moment(counted_ms)}.`,
  ];
  return card(
    "Terms",
    sentences.filter(Boolean).map((text) => h("p", {}, text)),
  );
}

/** @param {NonNullable<StockedProduct["deal"]>} deal */
function dealWords({ left, has_usual_orders }) {
  const rest = left === null ? " has no limit." : ` has ${plural(left, "unit")} left.`;
  return has_usual_orders ? `${rest} Only items that ask for it get it.` : rest;
}

/** @param {StockedProduct} product */
function orders({ product }) {
  return card(
    "Who has its units",
    buttons(
      buttonLink("Held orders", address("orders", { product, state: "held" })),
      buttonLink("Paid orders", address("orders", { product, state: "confirmed" })),
    ),
  );
}
