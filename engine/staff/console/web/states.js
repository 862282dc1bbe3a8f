// The words for the state of a drop, a slot or a product.

import { badge } from "./view.js";

/** @type {Record<import("./replies.js").ShownState, [import("./view.js").Level, string]>} */
const STATES = {
  unscheduled: ["quiet", "Not scheduled"],
  scheduled: ["info", "Scheduled"],
  presale: ["good", "Presale"],
  open: ["good", "On sale"],
  paused: ["warn", "Paused"],
  ended: ["quiet", "Ended"],
  called_off: ["bad", "Called off"],
  off_sale: ["quiet", "Not on sale"],
  in_carts: ["warn", "All held"],
  quota_taken: ["info", "Quota taken"],
  kept: ["info", "Kept for a drop"],
  sold_out: ["info", "Sold out"],
  no_stock: ["quiet", "No stock"],
  capacity: ["quiet", "Capacity"],
  retired: ["quiet", "Retired"],
};

/** @param {keyof typeof STATES} state */
export const badgeOf = (state, prefix = "") => badge(STATES[state][0], prefix + STATES[state][1]);
