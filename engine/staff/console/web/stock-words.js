// What the editor, an upload and the page of a product all say about deliveries and doubts.

import { banner, choice, h } from "./view.js";

export const DELIVERY_HINT = "Each product gets the units of one note only once, whoever enters it again.";

/** @type {Partial<Record<import("./replies.js").DoubtKind, string>>} */
const WAYS_OUT = {
  undated: "If they were counted earlier, go back and fill in “Counted at”.",
  sold: "Enter how many of them are sold but not shipped.",
  on_sale: "To prevent this, choose “Sell only in drops” on the page of each product.",
  offers: "Ask your engineers to connect one first.",
};

/**
 * The dialog around them cannot be sent until each box is ticked.
 * @param {import("./replies.js").Doubt[]} doubts
 */
export function doubtBanners(doubts) {
  return doubts.map(({ code, text, consent }) =>
    banner(
      code === "loss" ? "bad" : "warn",
      code === "loss" ? "This writes off a large part of the stock" : "Check this first",
      h("p", {}, [text, WAYS_OUT[code]].filter(Boolean).join(" ")),
      choice(consent, h("input", { type: "checkbox", required: true })),
    ),
  );
}
