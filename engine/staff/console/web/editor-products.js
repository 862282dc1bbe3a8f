// The table of products in the editor. It shows one page at a time, because a drop can have 16,000.

import { isDrop } from "./form.js";
import { count, plural } from "./format.js";
import { uploadButton } from "./upload.js";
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
} from "./view.js";

/**
 * @typedef {import("./form.js").Product} Product
 * @typedef {Pick<ProductEditor, "template" | "all" | "changeAll">} ProductScope
 */

const PAGE_LEN = 10;

export class ProductEditor {
  /** @type {Product} The terms of a product that is added. */
  template = {};

  #isDrop;
  /** @type {string[]} */
  #capacities = [];
  /** @type {Map<string, number>} The moment of each stock that is a count of unsold units. */
  #moments = new Map();
  #products;
  #firstStocks;
  #ordered;
  #touch;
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
   * @param {import("./form.js").Form} form
   * @param {Map<string, number>} ordered The units that are sold or in carts.
   * @param {import("./api.js").Session} session
   * @param {() => void} touch Records that the form has changed.
   */
  constructor(form, ordered, session, touch) {
    const products = form.products ?? {};
    this.#isDrop = isDrop(form);
    this.#products = new Map(Object.entries(products));
    this.#firstStocks = new Map(Object.entries(products).map(([sku, { stock }]) => [sku, stock]));
    this.#ordered = ordered;
    this.#touch = touch;
    this.#filter.addEventListener("input", (event) => {
      event.stopPropagation();
      this.#turnTo(0);
    });
    for (const input of [this.#sku, this.#units, this.#filter]) {
      input.addEventListener("input", () => input.setCustomValidity(""));
      input.addEventListener("keydown", (event) => {
        if (event.key !== "Enter") return;
        event.preventDefault();
        if (input !== this.#filter && this.addTyped()) this.#sku.focus();
      });
    }
    const add = button("Add the product", () => this.addTyped() && this.#sku.focus());
    const upload = uploadButton(
      session,
      () => this.#products.size,
      this.#isDrop,
      (stock, takenMs, replaces) => this.#take(stock, takenMs, replaces),
    );
    this.element = card(
      "Products",
      h("div", { class: "line spread" }, upload, this.#filter),
      this.#rows,
      h(
        "div",
        { class: "inline" },
        field("SKU of another product", this.#sku),
        field("Units", this.#units),
        add,
      ),
      this.#isDrop &&
        note(
          "Leave the units empty if Sluice has the product already. They can also be “unlimited”.",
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

  /** @returns {import("./form.js").Count[]} */
  counts() {
    return [...this.#moments].flatMap(([product, taken_ms]) => {
      const found = this.#products.get(product);
      return found ? [{ product, units: Number(found.stock), taken_ms }] : [];
    });
  }

  /** The products whose stock the person has typed. All others keep what they have. */
  restocked() {
    return [...this.#products]
      .filter(([sku, { stock }]) => !this.#moments.has(sku) && stock !== this.#firstStocks.get(sku))
      .map(([sku]) => sku);
  }

  /** Adds the product that is typed, if there is one. Returns false if it is incomplete. */
  addTyped() {
    const sku = this.#sku.value.trim();
    const stock = this.#units.value.trim();
    if (sku === "" && stock === "") return true;
    if (sku === "") return refuse(this.#sku, "Enter the SKU, as your shop spells it.");
    if (this.#products.has(sku)) return refuse(this.#sku, "The drop has this product already.");
    if (stock === "" && !this.#isDrop) return refuse(this.#units, "Enter the number of units.");
    this.#products.set(sku, { ...structuredClone(this.template), stock: stock || undefined });
    this.#moments.delete(sku);
    this.#sku.value = this.#units.value = "";
    this.show(sku);
    return true;
  }

  /** Turns to the page that has this product. @param {string} sku */
  show(sku) {
    this.#filter.value = "";
    this.#turnTo(Math.max(0, [...this.#products.keys()].indexOf(sku)));
  }

  /** @param {import("./replies.js").UploadedStock} file @param {number} takenMs @param {boolean} replaces */
  #take({ products: rows, titles }, takenMs, replaces) {
    for (const [sku, stock] of rows) {
      if (stock === "unlimited") this.#moments.delete(sku);
      else this.#moments.set(sku, takenMs);
    }
    const uploaded = new Map(
      rows.map(([sku, stock], nth) => {
        const product = this.#products.get(sku) ?? structuredClone(this.template);
        return [sku, Object.assign(product, { stock, title: titles[nth] ?? product.title })];
      }),
    );
    // A stock file cannot name a bundle.
    const kept = [...this.#products].filter(([, { contains }]) => !replaces || contains);
    this.#products = new Map([...kept, ...uploaded]);
    this.#touch();
    this.show("");
  }

  /** @param {number} row */
  #turnTo(row) {
    this.#from = row - (row % PAGE_LEN);
    this.#draw();
  }

  #draw() {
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
          "Upload a CSV or Excel file with a column of SKUs and one of units, or add products one by one.",
        ),
      );
    }
    if (this.#from >= matching.length && this.#from > 0) this.#from -= PAGE_LEN;
    const page = matching.slice(this.#from, this.#from + PAGE_LEN);
    const units = this.all().reduce((sum, { stock }) => sum + (Number(stock) || 0), 0);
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
    const hasOrders = this.#ordered.size > 0;
    fill(
      this.#rows,
      this.#opener(),
      this.#moments.size > 0 &&
        note(
          "An uploaded number counts the unsold units. What is sold after the upload comes off it.",
        ),
      hasOrders &&
        page.some(([sku]) => !this.#moments.has(sku)) &&
        note(
          "Typed units are all of the product, with the sold ones. If 20 more have arrived, add 20.",
        ),
      stackedTable(
        [
          ["SKU"],
          [this.#isDrop ? "Title" : "", "whole"],
          [hasOrders ? "Sold or in carts" : ""],
          ["Units"],
          [this.#isDrop ? "Quota" : ""],
          ["Most for each customer"],
          ...this.#capacities.map((capacity) => /** @type {[string]} */ ([`In ${capacity}`])),
          ["", "number"],
        ],
        page.map(([sku, product]) => this.#cells(sku, product)),
      ),
      h(
        "div",
        { class: "line spread" },
        note(`${plural(size, "product")} with ${plural(units, "unit")}`),
        matching.length > PAGE_LEN &&
          buttons(
            note(range),
            turn("Previous", this.#from - PAGE_LEN),
            turn("Next", this.#from + PAGE_LEN),
          ),
      ),
    );
  }

  /** An unlimited product that an interrupted save has left closed may be a bundle without parts. */
  #opener() {
    const closed = this.all().filter(
      ({ opens, stock, contains }) => opens === "never" && (stock !== "unlimited" || contains),
    );
    const open = () => {
      for (const product of closed) delete product.opens;
      this.#touch();
      this.#draw();
    };
    const text = `Let ${plural(closed.length, "closed product")} open with the drop`;
    return closed.length > 0 && h("p", {}, button(text, open));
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
    const units = this.#moments.has(sku)
      ? `${count(Number(product.stock))} unsold`
      : input("stock", "Units", "As it is");
    const remove = () => {
      this.#products.delete(sku);
      this.#touch();
      this.#draw();
    };
    const terms = [
      Object.keys(product.contains ?? {}).some((it) => !this.#capacities.includes(it)) && "bundle",
      product.tiers && "tiers",
      product.opens === "never"
        ? "closed"
        : (product.opens ?? product.closes ?? product.opens_after ?? product.closes_after) !==
            undefined && "own times",
    ];
    return [
      h(
        "div",
        { class: "line" },
        name(sku),
        terms.map((term) => term && badge("quiet", term)),
      ),
      this.#isDrop && input("title", "Title", ""),
      this.#ordered.size > 0 && count(this.#ordered.get(sku) ?? 0),
      units,
      this.#isDrop && input("quota", "Quota", "All"),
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
