// The card of the editor with the quotas, and with what happens to the rest of the stock.

import { bound, flagBox, forAll } from "./editor-cards.js";
import { count, plural, some } from "./format.js";
import { banner, card, choice, field, h } from "./view.js";

/**
 * @import {ProductEditor} from "./editor-products.js"
 * @import {Draft} from "./editor.js"
 * @import {Form} from "./form.js"
 */

/** @param {Draft} draft @param {ProductEditor} products @param {boolean} isNew */
export function quotaCard(draft, products, isNew) {
  const { form } = draft;
  /** @param {"quota" | "presale"} key @param {string} placeholder */
  const each = (key, placeholder) =>
    forAll(
      products,
      [key],
      placeholder,
      (product) => product[key],
      (product, text) => (product[key] = text),
    );
  /** @param {"quota" | "presale"} key @param {string} placeholder */
  const shared = (key, placeholder) =>
    bound([key], { value: form[key], placeholder }, (text) => (form[key] = text));
  const usual = proposedFlag(draft, "usual_orders");
  const keeps = proposedFlag(draft, "keep_back");
  products.onChange = () => {
    // The shop of an existing drop may not ask for the deal.
    const isEveryday = isNew && products.addsEverydayGoods();
    usual.propose(isEveryday);
    keeps.propose(isEveryday || products.exposedUnits().length > 0);
  };
  products.onChange();
  return card(
    "Quota",
    field(
      "Quota of each product",
      each("quota", "As in the table"),
      "The most units that the drop sells, or each of its slots.",
    ),
    field(
      "Share of the presale",
      each("presale", "The whole quota"),
      "The most that tiers get before the start, such as 30 or 30%. A share follows the quota.",
    ),
    field("Quota of all products together", shared("quota", "None"), "Such as 100 pairs in any size."),
    field("Presale of all products together", shared("presale", "The whole quota")),
    choice(
      "Go on selling on the usual terms",
      usual.box,
      "Your shop must ask for the deal. All other orders take the stock beyond the quota, which is otherwise off sale while the drop runs.",
    ),
    choice(
      "Keep the quota back from now on",
      keeps.box,
      "No other order takes these units. What the drop does not sell is free again afterwards.",
    ),
  );
}

/** Warns of added units that the drop does not keep. @param {Form} form @param {ProductEditor} products */
export function earlySales(form, products) {
  const exposed = products.exposedUnits();
  const added = exposed.reduce((sum, { units }) => sum + units, 0);
  const isShort = (/** @type {string | undefined} */ quota, /** @type {number} */ units) =>
    Number(quota) < units;
  const open = exposed.filter(
    ({ quota, units }) => !form.keep_back || isShort(quota, units) || isShort(form.quota, added),
  );
  if (open.length === 0) return null;
  const drops = [...new Set(open.map(({ drop }) => drop))];
  const units = some(open.map((it) => `${count(it.units)} × ${it.sku}`));
  const advice = `You add ${units}. To keep them all from ${some(drops)}, set a quota of at least as many, and keep it back.`;
  const title = `${plural(drops.length, "other drop")} can sell added units first`;
  return banner("warn", title, h("p", {}, advice));
}

/**
 * A box that follows the products, unless it was set from the start, or the person has chosen.
 * @param {Draft} draft @param {"usual_orders" | "keep_back"} key
 */
function proposedFlag({ form, chosen }, key) {
  const box = flagBox(form, key);
  box.dataset.field = JSON.stringify([key]);
  box.addEventListener("change", () => (chosen[key] = box.checked));
  function propose(/** @type {boolean} */ isOn) {
    box.checked = chosen[key] ?? isOn;
    form[key] = box.checked ? "true" : undefined;
  }
  return { box, propose };
}
