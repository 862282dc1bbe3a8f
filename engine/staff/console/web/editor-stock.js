// The stock in the editor. A new product gets its units. One that exists gets a delivery or a count,
// because a total would undo what others have sold, added or written off.

import { CallError, call } from "./api.js";
import { bound } from "./editor-cards.js";

/**
 * @import {ShelfFacts} from "./replies.js"
 * @typedef {{delivery?: string, count?: string, takenMs?: number}} Entry
 */

export class StockEditor {
  /** @type {Map<string, ShelfFacts>} The products that exist. */
  shelves = new Map();
  /** @type {Map<string, Entry>} */
  entries = new Map();

  /** Finds out which of these products exist, and dates the new counts. @param {string[]} products */
  async lookUp(products) {
    const { shelves, taken_ms } = await call("shelves", { products });
    for (const [sku, shelf] of shelves) this.shelves.set(sku, shelf);
    for (const entry of this.entries.values()) {
      if (entry.count !== undefined) entry.takenMs ??= taken_ms ?? undefined;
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
    const input = (/** @type {"delivery" | "count"} */ key, /** @type {string} */ label) =>
      bound(
        ["products", sku, key],
        { value: entry[key], inputmode: "numeric", "aria-label": `${label} of ${sku}` },
        (text) => (entry[key] = text),
      );
    const counted = input("count", "Count");
    counted.addEventListener("input", () => delete entry.takenMs);
    // The review asks again, and reports a failure.
    counted.addEventListener("change", () => this.lookUp([]).catch(() => {}));
    return [input("delivery", "Delivery"), counted];
  }

  /** Throws if a field has a mistake. @param {string[]} products */
  changes(products) {
    const deliveries = [];
    const counts = [];
    for (const product of products) {
      const { delivery, count, takenMs } = this.entries.get(product) ?? {};
      const text = delivery ?? count;
      if (text === undefined) continue;
      const path = ["products", product, delivery ? "delivery" : "count"];
      if (delivery && count) throw new CallError(400, "Enter a delivery or a count, not both", path);
      if (!/^\d{1,9}$/.test(text)) throw new CallError(400, "Enter only digits, such as 1200", path);
      const units = Number(text);
      if (count) counts.push({ product, units, taken_ms: takenMs });
      else if (units > 0) deliveries.push({ product, units });
    }
    return { deliveries, counts };
  }
}
