// The stock in the editor. A new product gets its units. One that exists gets a delivery or a count,
// because a total would undo what others have sold, added or written off.

import { CallError, call, zone } from "./api.js";
import { bound } from "./editor-cards.js";
import { DELIVERY_HINT } from "./stock-words.js";
import { field, h } from "./view.js";

/**
 * @import {ShelfFacts} from "./replies.js"
 * @typedef {{delivery?: string, deliveryId?: string, count?: string, unshipped?: string, takenMs?: number, isDated?: boolean, isTyped?: boolean}} Entry
 */

export class StockEditor {
  /** @type {Map<string, ShelfFacts>} The products that exist. */
  shelves = new Map();
  /** @type {Map<string, Entry>} */
  entries = new Map();

  /** These two apply to what is typed. An upload has its own. */
  #countedAt = bound(["taken_at"], { type: "datetime-local" }, () => {});
  #deliveryId = bound(["delivery_id"], {}, () => {});
  /** @type {number | undefined} */
  #countedMs;
  #countField = field("Counted at", this.#countedAt, `In ${zone()}. Empty means when you typed the count.`);
  #deliveryField = field("Number of the delivery note", this.#deliveryId, DELIVERY_HINT);
  /** Each of these fields appears with the first number that needs it. */
  element = h("div", { class: "fields" }, this.#deliveryField, this.#countField);

  constructor() {
    this.#countField.hidden = this.#deliveryField.hidden = true;
  }

  /** Finds out which of these products exist, and dates the new counts. @param {string[]} products */
  async lookUp(products) {
    const taken_at = this.#countedAt.value || undefined;
    const { shelves, taken_ms } = await call("shelves", { products, taken_at });
    for (const [sku, shelf] of shelves) this.shelves.set(sku, shelf);
    this.#countedMs = taken_at ? (taken_ms ?? undefined) : undefined;
    for (const entry of this.entries.values()) {
      if (entry.count !== undefined && !taken_at) entry.takenMs ??= taken_ms ?? undefined;
    }
  }

  /** @param {string} sku */
  isLimited(sku) {
    return typeof this.shelves.get(sku)?.unsold === "number";
  }

  /** The units that a save would add to an existing product. @param {string} sku */
  added(sku) {
    const { delivery, count } = this.entries.get(sku) ?? {};
    const unsold = this.shelves.get(sku)?.unsold ?? Infinity;
    return Math.max(0, Number(delivery ?? Number(count) - unsold) || 0);
  }

  /** The fields for a delivery and for a count. @param {string} sku */
  inputs(sku) {
    const entry = this.entries.get(sku) ?? {};
    this.entries.set(sku, entry);
    const input = (/** @type {"delivery" | "count" | "unshipped"} */ key, /** @type {string} */ label) =>
      bound(
        ["products", sku, key],
        { value: entry[key], inputmode: "numeric", "aria-label": `${label} of ${sku}` },
        (text) => (entry[key] = text),
      );
    const counted = input("count", "Count");
    const unshipped = input("unshipped", "Sold but unshipped units");
    unshipped.placeholder = "Unshipped";
    unshipped.hidden = entry.count === undefined;
    counted.addEventListener("input", () => {
      delete entry.takenMs;
      entry.isTyped = true;
      unshipped.hidden = this.#countField.hidden = false;
    });
    const delivery = input("delivery", "Delivery");
    delivery.addEventListener("input", () => (this.#deliveryField.hidden &&= entry.deliveryId !== undefined));
    // The review asks again, and reports a failure.
    counted.addEventListener("change", () => this.lookUp([]).catch(() => {}));
    return [delivery, counted, unshipped];
  }

  /** Throws if a field has a mistake. @param {string[]} products */
  changes(products) {
    const deliveries = [];
    const counts = [];
    for (const product of products) {
      const entry = this.entries.get(product) ?? {};
      const { delivery, deliveryId, count, unshipped = "0", takenMs, isTyped } = entry;
      const text = delivery ?? count;
      if (text === undefined) continue;
      const path = ["products", product, delivery ? "delivery" : "count"];
      if (delivery && count) throw new CallError(400, "Enter a delivery or a count, not both", path);
      if (!/^\d{1,9}$/.test(text)) throw new CallError(400, "Enter only digits, such as 1200", path);
      const units = Number(text);
      if (count && !(/^\d{1,9}$/.test(unshipped) && Number(unshipped) <= units))
        throw new CallError(400, "Enter how many of the counted units are sold", ["products", product, "unshipped"]);
      const taken_ms = (isTyped && this.#countedMs) || takenMs;
      const id = deliveryId ?? (this.#deliveryId.value.trim() || undefined);
      const claim = {
        is_dated: Boolean(isTyped ? this.#countedMs : entry.isDated),
        is_net: !isTyped || entry.unshipped !== undefined,
      };
      if (count) counts.push({ product, units: units - Number(unshipped), taken_ms, ...claim });
      else if (units > 0 || !this.shelves.has(product)) deliveries.push({ product, units, id });
    }
    return { deliveries, counts };
  }
}
