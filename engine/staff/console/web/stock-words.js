// What the editor, an upload and the page of a product all say about deliveries and losses.

import { banner, choice, h } from "./view.js";

export const DELIVERY_HINT = "Each product gets the units of one note only once, whoever enters it again.";

/**
 * The dialog around it cannot be sent until the box is ticked.
 * @param {string | string[]} effects @param {string} consent
 */
export function lossBanner(effects, consent) {
  const box = choice(consent, h("input", { type: "checkbox", required: true }));
  const sentences = [effects].flat().map((text) => h("p", {}, text));
  return banner("bad", "This writes off a large part of the stock", sentences, box);
}
