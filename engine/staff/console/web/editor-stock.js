// The stock in the editor. A new product gets its units. One that exists gets a delivery or a count,
// because a total would undo what others have sold, added or written off.

import { CallError, call, zone } from "./api.js";
import { bound } from "./editor-cards.js";
import { DELIVERY_HINT } from "./stock-words.js";
import { field, fill, h, note as small } from "./view.js";

/**
 * @import {ShelfFacts} from "./replies.js"
 */

/**
 * `delivery` is typed, and `notes` has the uploaded units by the number of their delivery note.
 * `sheet` is the moment of an uploaded count. `note` and `countedAt` apply to what is typed.
 * @typedef {{
 *   delivery?: string, notes?: [string, number][], count?: string, unshipped?: string,
 *   sheet?: {takenMs: number, isDated: boolean},
 * }} Entry
 * @typedef {{entries: Record<string, Entry>, note?: string, countedAt?: string}} StockDraft
 */

export class StockEditor {
  /** @type {Map<string, ShelfFacts>} The products that exist. */
  shelves = new Map();
  /** @type {Map<string, Entry>} */
  entries = new Map();
  element = h("div", { class: "fields" });

  /** @type {Omit<StockDraft, "entries">} */
  #terms = {};
  /** @type {Map<string, number | undefined>} When each count was typed. */
  #typedMs = new Map();
  /** @type {number | undefined} */
  #countedMs;
  /** @type {number | undefined} When the editor has first read the stock. */
  #seenMs;
  /** With this id, a delivery without a note counts once too. */
  #ownNote = `typed-${crypto.getRandomValues(new Uint8Array(8)).reduce((text, it) => text + it.toString(16), "")}`;

  /** @param {StockDraft} draft */
  show({ entries, ...terms }) {
    this.entries = new Map(Object.entries(entries));
    this.#terms = terms;
    const note = bound(["delivery_id"], { value: terms.note }, (text) => (terms.note = text));
    const time = { type: "datetime-local", value: terms.countedAt };
    const countedAt = bound(["taken_at"], time, (text) => (terms.countedAt = text));
    fill(
      this.element,
      field("Number of the delivery note", note, DELIVERY_HINT),
      field("Counted at", countedAt, `In ${zone()}. Empty means when you typed the count.`),
    );
    this.#revealFields();
  }

  /** @returns {StockDraft} */
  toDraft() {
    const used = [...this.entries].filter(([, entry]) => Object.values(entry).some(Boolean));
    return { ...this.#terms, entries: Object.fromEntries(used) };
  }

  /** Each of the two fields appears with the first number that needs it. */
  #revealFields() {
    const all = [...this.entries.values()];
    const [note, countedAt] = this.element.querySelectorAll("label");
    note.hidden = !all.some((it) => it.delivery);
    countedAt.hidden = !this.#terms.countedAt && !all.some((it) => it.count && !it.sheet);
  }

  /** Finds out which of these products exist, and dates the new counts. @param {string[]} products */
  async lookUp(products) {
    const taken_at = this.#terms.countedAt;
    const { shelves, taken_ms } = await call("shelves", { products, taken_at });
    for (const [sku, shelf] of shelves) this.shelves.set(sku, shelf);
    this.#seenMs ??= taken_ms ?? undefined;
    this.#countedMs = taken_at ? (taken_ms ?? undefined) : undefined;
    for (const [sku, ms] of this.#typedMs) if (!taken_at) this.#typedMs.set(sku, ms ?? taken_ms ?? undefined);
  }

  /** @param {string} sku */
  isLimited(sku) {
    return typeof this.shelves.get(sku)?.unsold === "number";
  }

  /** The units that a save would add to an existing product. @param {string} sku */
  added(sku) {
    const { delivery, notes = [], count } = this.entries.get(sku) ?? {};
    const delivered = notes.reduce((sum, [, units]) => sum + units, Number(delivery) || 0);
    return delivered || Math.max(0, Number(count) - (this.shelves.get(sku)?.unsold ?? Infinity) || 0);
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
    unshipped.placeholder = "Sold";
    unshipped.hidden = entry.count === undefined;
    counted.addEventListener("input", () => {
      delete entry.sheet;
      this.#typedMs.set(sku, undefined);
      unshipped.hidden = false;
    });
    const delivery = input("delivery", "Delivery");
    for (const it of [delivery, counted]) it.addEventListener("input", () => this.#revealFields());
    // The review asks again, and reports a failure.
    counted.addEventListener("change", () => this.lookUp([]).catch(() => {}));
    const notes = (entry.notes ?? []).map(([id, units]) => small(`+${units} in ${id}`));
    return { delivery, notes, counted, unshipped };
  }

  /** Throws if a field has a mistake. @param {string[]} products */
  changes(products) {
    const deliveries = [];
    const counts = [];
    for (const product of products) {
      const entry = this.entries.get(product) ?? {};
      const { delivery, notes = [], count, unshipped = "0", sheet } = entry;
      const refuse = (/** @type {string} */ key, /** @type {string} */ why) => {
        throw new CallError(400, why, ["products", product, key]);
      };
      if (count && (delivery || notes.length > 0)) refuse("count", "Save a delivery and a count one after the other. Undo one of them");
      for (const key of /** @type {const} */ (["delivery", "count", "unshipped"]))
        if (!/^\d{1,9}$/.test(entry[key] ?? "0")) refuse(key, "Enter only digits, such as 1200");
      if (count && Number(unshipped) > Number(count)) refuse("unshipped", "Enter how many of the counted units are sold");
      const typedId = this.#terms.note ?? this.#ownNote;
      if (delivery && notes.some(([id]) => id.toLowerCase() === typedId.toLowerCase())) refuse("delivery", "An upload has this delivery note too");
      for (const [id, units] of notes) deliveries.push({ product, units, id });
      if (Number(delivery) > 0) deliveries.push({ product, units: Number(delivery), id: typedId, seen_ms: this.#seenMs });
      if (!count) continue;
      counts.push({
        product,
        units: Number(count) - Number(unshipped),
        taken_ms: sheet?.takenMs ?? this.#countedMs ?? this.#typedMs.get(product),
        is_dated: sheet?.isDated ?? this.#countedMs !== undefined,
        is_net: sheet !== undefined || entry.unshipped !== undefined,
      });
    }
    return { deliveries, counts };
  }
}
