// The problems of a drop, for its review and for its page. The node leaves out the advice that names
// a command or a file, and this adds what to do in the console.

import { some } from "./format.js";
import { h, name } from "./view.js";

/** @import {ReviewProblem} from "./replies.js" */

/** @type {Record<string, string>} The hints that a merchandiser needs in other words. */
const HINTS = {
  tickets_optional: "There is no waiting room, so the fastest customers win.",
  no_user_rate: "A script can send any number of requests.",
  no_consumer_group: "No order system receives the orders yet. Ask your engineers to connect one.",
  offers_unread: "Your shop does not learn of the offers to waiting carts yet. Ask your engineers.",
  no_turn: "Customers cannot add a second unit to their carts. Set the minutes to shop.",
  no_beacon: "The order in the waiting room is random, but outsiders cannot verify it.",
};

const SWITCH = "An operator can switch that on the product's page.";
const KEY = "Switch the waiting room on, or let an operator add a ticket key on the drop's page.";

/** @type {Record<string, string>} */
const ADVICE = {
  no_key: KEY,
  tiers_without_key: KEY,
  no_stock: "Enter a delivery in the editor.",
  shelf_off_sale: "To sell them too, choose “Go on selling on the usual terms” in the editor.",
  quota_not_kept: "To prevent this, choose “Keep the quota back from now on” in the editor.",
  capacity_as_quota: "To limit only this drop, set a quota of all products together instead.",
  open_before_drop: SWITCH,
  sells_during_pause: SWITCH,
  no_usual_orders: SWITCH,
};

/** @param {ReviewProblem[]} problems */
export function problemList(problems) {
  const items = problems.map(({ code, text, products }) => {
    const subject = products.length > 0 ? [name(some(products, 3)), ": "] : [];
    return h("li", {}, HINTS[code] ?? [...subject, text, " ", ADVICE[code]]);
  });
  return h("ul", {}, items);
}
