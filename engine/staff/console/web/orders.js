// The orders of a drop, of one of its slots or trials, or of a product.

import { call, maySeeCustomers } from "./api.js";
import { chosenRound, tabbedHeading } from "./drop-tabs.js";
import { count, moment } from "./format.js";
import { pager } from "./pager.js";
import { customerAddress, orderAddress, productAddress } from "./search.js";
import { titled } from "./titles.js";
import { address, buttons, card, fill, h, heading, link, name, note, stackedTable } from "./view.js";

/** @import {OrderListCursor, OrderListPart} from "./replies.js" */

/** Each state with its name, and that of its time. */
const STATES = [
  ["confirmed", "Paid", "Paid at"],
  ["held", "Held", "To pay until"],
  ["returned", "Taken back", "Paid at"],
  ["expired", "Not paid in time", "Expired at"],
  ["cancelled", "Cancelled", "Cancelled at"],
];

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function ordersPage(root, { query, session, left }) {
  const [sale, product] = [query.get("sale"), query.get("product")];
  const round = chosenRound(query);
  const [state, title, time] = STATES.find(([key]) => key === query.get("state")) ?? STATES[0];
  let isDrop = false;
  const list = pager("orders", async (/** @type {OrderListCursor | undefined} */ from) => {
    const page = await readPage({ sale, round, product, state }, from, left);
    isDrop = page.is_drop;
    return { content: orderTable(page, time, maySeeCustomers(session)), next: page.next };
  });
  await list.reload();
  const choices = STATES.map(([key, text]) => {
    const href = address("orders", { ...Object.fromEntries(query), state: key });
    const look = key === state ? { class: "button primary", "aria-current": "true" } : {};
    return h("a", { href, class: "button", ...look }, text);
  });
  fill(
    root,
    sale !== null && session.may_merchandise
      ? tabbedHeading("orders", sale, round, isDrop)
      : heading({
          title: `Orders of ${sale ?? product}`,
          back: product === null ? undefined : [product, productAddress(product)],
        }),
    buttons(choices),
    card(product === null ? title : `${title}: only ${product}`, list.element),
  );
}

/**
 * The node sends a page in parts if its search takes long.
 * @param {object} query @param {OrderListCursor | undefined} from @param {AbortSignal} left
 */
async function readPage(query, from, left) {
  let page = await call("orders", { ...query, from });
  while (!page.is_complete && !left.aborted) {
    const part = await call("orders", { ...query, from: page.next, has_rows: page.rows.length });
    page = { ...part, rows: [...page.rows, ...part.rows] };
  }
  return page;
}

/** @param {OrderListPart} page @param {string} time @param {boolean} hasLinks */
function orderTable({ rows, forgotten_before_ms }, time, hasLinks) {
  const cells = rows.map(({ order, customer, payment, ...row }) => [
    hasLinks ? link(customerAddress(customer), customer) : name(customer),
    [titled(row.product), row.is_in_bundle && note("in a bundle")],
    [count(row.units), ...row.remarks.map((text) => note(text))],
    [
      hasLinks ? link(orderAddress(order), order) : name(order),
      payment !== null && note(`payment ${payment}`),
    ],
    moment(row.time_ms, { dateStyle: "medium", timeStyle: "medium" }),
  ]);
  /** @type {[string, string?][]} */
  const columns = [["Customer"], ["Product", "long"], ["Units"], ["Order", "long"], [time]];
  return [
    rows.length === 0
      ? note("Sluice lists no such order.")
      : [note("The orders are grouped by product."), stackedTable(columns, cells)],
    forgotten_before_ms > 0 &&
      note(`Orders from before ${moment(forgotten_before_ms)} can be missing from this list.`),
  ];
}
