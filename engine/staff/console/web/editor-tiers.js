// The tiers in the editor: what classes of customers get, at all products or at one.

import { forAll } from "./editor-cards.js";
import { fromMinutes, toMinutes } from "./form.js";
import { button, card, field, fill, h, note, textInput } from "./view.js";

/**
 * @import {ProductEditor, ProductScope} from "./editor-products.js"
 * @import {Form, Product, Tier} from "./form.js"
 * @typedef {{key: keyof Tier, label: string, empty: string, isTime?: boolean}} TierTerm
 */

/** @type {TierTerm[]} */
const TERMS = [
  { key: "early", label: "Minutes of presale", empty: "None", isTime: true },
  { key: "limit", label: "Most for each customer", empty: "As for all" },
  { key: "set_aside", label: "Units set aside", empty: "None" },
  { key: "set_aside_for", label: "Minutes that they stay aside", empty: "To the end", isTime: true },
];

/** @param {Form} form @param {ProductEditor} products */
export function tierEditor(form, products) {
  const numbers = new Set(products.all().flatMap((product) => Object.keys(product.tiers ?? {})));
  const rows = h("div", { class: "stack" });
  const sku = textInput({ placeholder: "All products", maxlength: 128, oninput: draw });
  const scopeField = field("Only for the SKU", sku);
  const number = h("input", { type: "number", min: 1, max: 255 });

  /** @param {string} tier @param {ProductScope} scope */
  function row(tier, scope) {
    const remove = () => {
      scope.changeAll((product) => setTier(product, tier, {}));
      if (scope === products) numbers.delete(tier);
      draw();
    };
    const title = [h("h3", {}, `Tier ${tier}`), button(`Remove tier ${tier}`, remove, "plain")];
    const fields = TERMS.map((term) => termField(scope, tier, term));
    return [h("div", { class: "line spread" }, title), h("div", { class: "fields narrow" }, fields)];
  }

  function draw() {
    const scope = sku.value.trim() === "" ? products : products.only(sku.value.trim());
    const sorted = [...numbers].sort((a, b) => Number(a) - Number(b));
    fill(rows, scope ? sorted.map((tier) => row(tier, scope)) : note("The drop has no such SKU."));
    scopeField.hidden = numbers.size === 0;
    number.value = String((Number(sorted.at(-1) ?? 0) % 255) + 1);
  }

  function add() {
    if (number.value !== "" && number.reportValidity()) numbers.add(String(number.valueAsNumber));
    draw();
  }

  draw();
  return card(
    "Tiers",
    note(
      "A tier is a class of customers, such as members. Your shop names its number in their ticket or login. Its limit and its units count for each product, and the limits of the whole drop still apply.",
    ),
    h("div", { class: "fields" }, scopeField),
    rows,
    h("div", { class: "inline" }, field("New tier", number), button("Add the tier", add)),
  );
}

/** @param {ProductScope} scope @param {string} tier @param {TierTerm} term */
function termField(scope, tier, { key, label, empty, isTime }) {
  const read = (/** @type {Product} */ product) => {
    const text = product.tiers?.[tier]?.[key];
    return text && isTime ? toMinutes(text) : text;
  };
  const input = forAll(scope, ["tiers", tier, key], empty, read, (product, text) => {
    const value = text && isTime ? fromMinutes(text) : text;
    setTier(product, tier, { ...product.tiers?.[tier], [key]: value });
  });
  const element = field(label, input);
  input.ariaLabel = `${label}, tier ${tier}`;
  return element;
}

/** A tier without terms is removed. @param {Product} product @param {string} tier @param {Tier} terms */
function setTier(product, tier, terms) {
  const all = Object.entries({ ...product.tiers, [tier]: terms });
  const used = all.filter(([, own]) => Object.values(own).some(Boolean));
  product.tiers = used.length > 0 ? Object.fromEntries(used) : undefined;
}
