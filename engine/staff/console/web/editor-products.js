// The table of products in the editor. It shows one page at a time, because a drop can have 16,000.

import { count, plural, sentence } from "./format.js";
import {
  badge,
  button,
  buttons,
  card,
  field,
  fill,
  h,
  name,
  note,
  stackedTable,
  textInput,
  toast,
} from "./view.js";

/**
 * @typedef {import("./editor.js").Draft} Draft
 * @typedef {import("./form.js").Product} Product
 * @typedef {Pick<ProductEditor, "template" | "all" | "changeAll">} ProductScope
 */

const PAGE_LEN = 10;

export class ProductEditor {
  /** @type {Product} The terms of a product that is added. */
  template;
  /** It is called when products or their units have changed. */
  onChange = () => {};

  #form;
  /** @type {string[]} */
  #capacities = [];
  #products;
  #stock;
  #firstSkus;
  #record;
  /** The products that are being added, one after the other. */
  #adding = Promise.resolve(true);
  #from = 0;
  #rows = h("div", { class: "stack" });
  #filter = textInput({
    type: "search",
    placeholder: "Filter by SKU or title",
    "aria-label": "Filter by SKU or title",
  });
  #sku = textInput({ maxlength: 128 });
  #units = textInput({});

  /**
   * @param {Draft} draft
   * @param {import("./editor-stock.js").StockEditor} stock It knows the products of the form.
   * @param {{firstSkus: Set<string>, upload: HTMLElement, record: (source: unknown, label: string) => void}} editor
   */
  constructor({ form, template }, stock, { firstSkus, upload, record }) {
    this.template = template;
    this.#products = new Map(Object.entries(form.products ?? {}));
    this.#form = form;
    this.#stock = stock;
    this.#firstSkus = firstSkus;
    this.#record = record;
    this.#filter.addEventListener("input", (event) => {
      event.stopPropagation();
      this.#turnTo(0);
    });
    for (const input of [this.#sku, this.#units, this.#filter]) {
      input.addEventListener("input", () => input.setCustomValidity(""));
      input.addEventListener("keydown", (event) => {
        if (event.key !== "Enter") return;
        event.preventDefault();
        if (input !== this.#filter) add.click();
      });
    }
    const add = button("Add the product", () => {
      this.#sku.focus();
      this.addTyped();
    });
    this.element = card(
      "Products",
      h("div", { class: "line spread" }, upload, this.#filter),
      this.#rows,
      stock.element,
      h(
        "div",
        { class: "inline" },
        field("SKU of another product", this.#sku),
        field("Units", this.#units),
        add,
      ),
      note(
        "The units are the stock of a new product, or “unlimited”. If Sluice has the product already, they are its quota.",
      ),
    );
    this.#draw();
  }

  all() {
    return [...this.#products.values()];
  }

  /** @param {(product: Product) => unknown} change */
  changeAll(change) {
    for (const product of [...this.all(), this.template]) change(product);
    this.#draw();
  }

  /** @param {string} sku @returns {ProductScope | undefined} */
  only(sku) {
    const product = this.#products.get(sku);
    if (!product) return undefined;
    /** @type {ProductScope["changeAll"]} */
    const changeAll = (change) => {
      change(product);
      this.#draw();
    };
    return { template: {}, all: () => [product], changeAll };
  }

  /** @param {string[]} names */
  offerCapacities(names) {
    this.#capacities = names;
    this.#draw();
  }

  toForm() {
    return Object.fromEntries(this.#products);
  }

  /** Whether the person has added a product that also sells outside drops. */
  addsEverydayGoods() {
    return [...this.#products.keys()].some(
      (sku) => !this.#firstSkus.has(sku) && this.#stock.shelves.get(sku)?.sells_outside_drops,
    );
  }

  /** The added units that an earlier drop could sell. */
  exposedUnits() {
    return [...this.#products].flatMap(([sku, { quota }]) => {
      const units = this.#stock.added(sku);
      const drop = this.#earlierDrop(sku);
      return units > 0 && drop ? [{ sku, units, drop, quota }] : [];
    });
  }

  /** @param {string} sku */
  #earlierDrop(sku) {
    const drop = this.#stock.shelves.get(sku)?.next_drop;
    return drop !== this.#form.drop && drop;
  }

  /** Adds the product that is typed, if there is one. Resolves to false if that has failed. */
  addTyped() {
    const [sku, units] = [this.#sku.value.trim(), this.#units.value.trim()];
    if (sku === "" && units === "") return this.#adding.then(() => true);
    if (sku === "") return refuse(this.#sku, "Enter the SKU, as your shop spells it.");
    this.#sku.value = this.#units.value = "";
    this.#adding = this.#adding.then(() => this.#add(sku, units || undefined)).then(
      () => true,
      (error) => {
        [this.#sku.value, this.#units.value] = [sku, units];
        return refuse(this.#sku, sentence(error));
      },
    );
    return this.#adding;
  }

  /** @param {string} sku @param {string | undefined} units */
  async #add(sku, units) {
    if (this.#products.has(sku)) throw new Error("The drop has this product already");
    await this.#stock.lookUp([sku]);
    const isQuota = this.#stock.shelves.has(sku) && units !== undefined && units !== "unlimited";
    if (isQuota) toast(`Sluice has ${sku} already, so ${units} is its quota. Its stock stays.`);
    this.#products.set(sku, { ...structuredClone(this.template), [isQuota ? "quota" : "stock"]: units });
    this.#stock.entries.delete(sku);
    this.show(sku);
    this.#record(sku, `Add ${sku}${units ? `: ${units}` : ""}`);
  }

  /** Turns to the page that has this product. @param {string} sku */
  show(sku) {
    this.#filter.value = "";
    this.#turnTo(Math.max(0, [...this.#products.keys()].indexOf(sku)));
  }

  /** @param {number} row */
  #turnTo(row) {
    this.#from = row - (row % PAGE_LEN);
    this.#draw();
  }

  #draw() {
    this.onChange();
    const size = this.#products.size;
    const wanted = this.#filter.value.trim().toLowerCase();
    const matching = [...this.#products].filter(([sku, { title = "" }]) =>
      wanted.split(/\s+/).every((word) => `${sku} ${title}`.toLowerCase().includes(word)),
    );
    this.#filter.hidden = size <= PAGE_LEN && wanted === "";
    if (size === 0) {
      return fill(
        this.#rows,
        note(
          "Upload a CSV or Excel file with SKUs and their quotas, limits, deliveries or counts. Or add products one by one.",
        ),
      );
    }
    if (this.#from >= matching.length && this.#from > 0) this.#from -= PAGE_LEN;
    const page = matching.slice(this.#from, this.#from + PAGE_LEN);
    const turn = (/** @type {string} */ text, /** @type {number} */ row) =>
      h(
        "button",
        {
          type: "button",
          disabled: row < 0 || row >= matching.length,
          onclick: () => this.#turnTo(row),
        },
        text,
      );
    const range = `${count(this.#from + 1)} to ${count(this.#from + page.length)} of ${count(matching.length)}`;
    const hasShelves = page.some(([sku]) => this.#stock.isLimited(sku));
    fill(
      this.#rows,
      hasShelves &&
        note(
          "A delivery adds units. A count replaces the unsold units, with the held ones. Below it, enter how many of the counted units are sold but not shipped. Leave all empty to keep the stock.",
        ),
      stackedTable(
        [
          ["SKU"],
          ["Title", "whole"],
          ["Unsold units"],
          [hasShelves ? "Delivery" : ""],
          [hasShelves ? "Count" : ""],
          ["Quota"],
          ["Most for each customer"],
          ...this.#capacities.map((capacity) => /** @type {[string]} */ ([`In ${capacity}`])),
          ["", "number"],
        ],
        page.map(([sku, product]) => this.#cells(sku, product)),
      ),
      h(
        "div",
        { class: "line spread" },
        note(plural(size, "product")),
        matching.length > PAGE_LEN &&
          buttons(
            note(range),
            turn("Previous", this.#from - PAGE_LEN),
            turn("Next", this.#from + PAGE_LEN),
          ),
      ),
    );
  }

  /** Undefined for a new product whose units are typed. @param {string} sku */
  #unsold(sku) {
    const shelf = this.#stock.shelves.get(sku);
    if (shelf) return shelf.unsold === null ? "unlimited" : count(shelf.unsold);
    const entry = this.#stock.entries.get(sku);
    return entry?.count || entry?.notes ? count(Number(entry.count ?? this.#stock.added(sku))) : undefined;
  }

  /**
   * Only a quota can be kept from an earlier drop. So a delivery proposes one.
   * @param {string} sku @param {Product} product @param {HTMLInputElement} quota
   */
  #stockInputs(sku, product, quota) {
    const { delivery, notes, counted, unshipped } = this.#stock.inputs(sku);
    let proposed = delivery.value;
    delivery.addEventListener("input", () => {
      const isChosen = this.#form.quota || !["", proposed].includes(quota.value);
      if (isChosen || !this.#earlierDrop(sku)) return;
      quota.value = proposed = delivery.value.trim();
      product.quota = proposed || undefined;
    });
    for (const input of [delivery, counted]) input.addEventListener("input", () => this.onChange());
    return [h("div", { class: "cells" }, delivery, notes), h("div", { class: "cells" }, counted, unshipped)];
  }

  /** @param {string} sku @param {Product} product */
  #cells(sku, product) {
    /** @param {"title" | "stock" | "quota" | "limit"} key @param {string} label @param {string} placeholder */
    const input = (key, label, placeholder) => {
      const attributes = {
        value: product[key],
        placeholder,
        ...(key === "title" ? { class: "wide" } : { inputmode: "numeric" }),
        "aria-label": `${label} of ${sku}`,
      };
      const element = textInput({
        ...attributes,
        "data-field": JSON.stringify(["products", sku, key]),
      });
      element.addEventListener("input", () => (product[key] = element.value.trim() || undefined));
      return element;
    };
    const quota = input("quota", "Quota", "All");
    const remove = () => {
      this.#products.delete(sku);
      this.#draw();
    };
    const terms = [
      Object.keys(product.contains ?? {}).some((it) => !this.#capacities.includes(it)) && "bundle",
      product.tiers && "tiers",
      this.#stock.shelves.get(sku)?.sells_outside_drops && "sells outside drops",
      (product.opens_after ?? product.closes_after) !== undefined && "own times",
    ];
    return [
      h(
        "div",
        { class: "line" },
        name(sku),
        terms.map((term) => term && badge("quiet", term)),
      ),
      input("title", "Title", ""),
      this.#unsold(sku) ?? input("stock", "Units", ""),
      ...(this.#stock.isLimited(sku) ? this.#stockInputs(sku, product, quota) : [null, null]),
      quota,
      input("limit", "Limit", "No limit"),
      ...this.#capacities.map((capacity) => capacityBox(sku, product, capacity)),
      h(
        "button",
        { type: "button", class: "plain", "aria-label": `Remove ${sku}`, onclick: remove },
        "Remove",
      ),
    ];
  }
}

/**
 * The draft after an upload. The deliveries of several notes add up, and all else is replaced.
 * @param {Draft} draft @param {Product} template @param {Map<string, unknown>} shelves
 * @param {import("./replies.js").UploadedStock} file @param {import("./upload.js").Terms} terms
 * @returns {Draft}
 */
export function withSheet(draft, template, shelves, file, { takenMs, isDated, deliveryId, replaces }) {
  const before = new Map(Object.entries(draft.form.products ?? {}));
  const entries = new Map(Object.entries(draft.stock.entries));
  // A stock file cannot name a bundle.
  const products = new Map([...before].filter(([, { contains }]) => !replaces || contains));
  file.products.forEach(([sku, number], nth) => {
    const product = structuredClone(before.get(sku) ?? template);
    const entry = { ...entries.get(sku) };
    product.title = file.titles[nth] ?? product.title;
    product.limit = file.limits[nth]?.toString() ?? product.limit;
    if (file.quotas[nth]) product.quota = file.quotas[nth] === "none" ? undefined : file.quotas[nth];
    if (file.meaning === "delivery_column") {
      const others = (entry.notes ?? []).filter(([id]) => id.toLowerCase() !== deliveryId.toLowerCase());
      entry.notes = [...others, [deliveryId, Number(number)]];
    } else if (file.meaning === "count_column") {
      const isUnlimited = number === "unlimited";
      product.stock = isUnlimited || !shelves.has(sku) ? number : undefined;
      Object.assign(entry, { count: isUnlimited ? undefined : number, unshipped: undefined, sheet: { takenMs, isDated } });
    }
    products.set(sku, product);
    entries.set(sku, entry);
  });
  const form = { ...draft.form, products: Object.fromEntries(products) };
  return { ...draft, form, stock: { ...draft.stock, entries: Object.fromEntries(entries) } };
}

/** @param {string} sku @param {Product} product @param {string} capacity */
function capacityBox(sku, product, capacity) {
  const places = product.contains?.[capacity];
  const label = `${sku} takes a place of ${capacity}`;
  const box = h("input", { type: "checkbox", checked: places !== undefined, "aria-label": label });
  box.addEventListener("change", () => {
    product.contains = { ...product.contains, [capacity]: places ?? "1" };
    if (!box.checked) delete product.contains[capacity];
  });
  return box;
}

/** @param {HTMLInputElement} input @param {string} why */
export function refuse(input, why) {
  input.setCustomValidity(why);
  input.reportValidity();
  // The other field can also correct the mistake, and a stale message would block the form.
  input.addEventListener("blur", () => input.setCustomValidity(""), { once: true });
  return false;
}
