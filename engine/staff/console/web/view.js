// The parts that all pages are built from. Each string becomes a text node or the value of an
// attribute, so a name or a note cannot add HTML to a page.

import { count } from "./format.js";

/**
 * @typedef {Node | string | number | false | null | undefined} Part
 * @typedef {Part | Part[] | (Part | Part[])[]} Content
 * @typedef {Record<string, string | number | boolean | null | undefined | (() => unknown)>} Attributes
 * @typedef {"good" | "warn" | "bad" | "info" | "quiet"} Level
 */

/**
 * Creates an element. An attribute such as `onclick` gets a function.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {Content[]} content
 */
export function h(tag, attributes, ...content) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.slice(2), value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value !== null && value !== undefined) {
      element.setAttribute(name, String(value));
    }
  }
  fill(element, ...content);
  return element;
}

/** Replaces the content of an element. @param {Element} element @param {Content[]} content */
export function fill(element, ...content) {
  element.replaceChildren();
  for (const part of content.flat(2)) {
    if (part instanceof Node) element.append(part);
    else if (typeof part === "string" || typeof part === "number") element.append(shown(`${part}`));
  }
}

/** Escapes the characters that hide or reorder text. @param {string} text */
function shown(text) {
  const escape = (/** @type {string} */ letter) => `\\u{${letter.codePointAt(0)?.toString(16)}}`;
  return text.replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, escape);
}

/** The address of a page. @param {string} page @param {Record<string, string>} query */
export const address = (page, query) => `#${page}?${new URLSearchParams(query)}`;

/** A name that a shop or a customer has chosen. @param {string} text */
export const name = (text) => h("span", { class: "name" }, text);

/** @param {string} href @param {string} text */
export const link = (href, text) => h("a", { href, class: "name" }, text);

/** @param {Content[]} content */
export const note = (...content) => h("p", { class: "note" }, ...content);

/** @param {Level} level @param {string} text */
export const badge = (level, text) => h("span", { class: `badge ${level}` }, text);

/** @param {Level} level @param {string} title @param {Content[]} content */
export const banner = (level, title, ...content) =>
  h("div", { class: `banner ${level}` }, h("b", {}, title), ...content);

/** @param {string} title @param {Content[]} content */
export const card = (title, ...content) =>
  h("section", { class: "card", "aria-label": title }, h("h2", {}, title), ...content);

/** @param {string} text @param {() => unknown} onclick */
export const button = (text, onclick, kind = "") =>
  h("button", { type: "button", class: kind, onclick }, text);

/** @param {Content[]} content */
export const buttons = (...content) => h("div", { class: "buttons" }, ...content);

/** @param {string} text @param {string} href */
export const buttonLink = (text, href, kind = "") =>
  h("a", { href, class: `button ${kind}` }, text);

/**
 * The top of a page. It also names the tab.
 * @param {{title: string, back?: [string, string], state?: Part, below?: Part}} parts
 * @param {Content[]} actions
 */
export function heading({ title, back, state, below }, ...actions) {
  document.title = `${shown(title)} · Sluice`;
  const words = h(
    "div",
    {},
    back && h("a", { href: back[1], class: "note" }, `‹ ${back[0]}`),
    h("div", { class: "line" }, h("h1", {}, name(title)), state),
    below,
  );
  return h("div", { class: "heading" }, words, buttons(...actions));
}

/** @param {string} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  // The hint describes the control, and is no part of its name.
  control.setAttribute("aria-label", label);
  if (hint) control.setAttribute("aria-description", hint);
  return h("label", {}, label, control, hint && h("span", { class: "note" }, hint));
}

/** @param {string} label @param {HTMLInputElement} box @param {string} [hint] */
export function choice(label, box, hint) {
  box.setAttribute("aria-label", label);
  return h("label", { class: "choice" }, box, label, hint && h("span", { class: "note" }, hint));
}

/** @param {Attributes} attributes */
export const textInput = (attributes) =>
  h("input", { autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes });

/** @param {[string, string][]} options The value and the text of each. @param {string} [chosen] */
export function select(options, chosen) {
  const option = (/** @type {[string, string]} */ [value, text]) =>
    h("option", { value, selected: value === chosen }, text);
  return h("select", {}, options.map(option));
}

/** @param {[string, string?][]} columns The title and the class of each. @param {Content[][]} rows */
export function table(columns, rows) {
  const head = columns.map(([title, kind]) =>
    title ? h("th", { scope: "col", class: kind }, title) : h("td", { class: kind }),
  );
  const body = rows.map((cells) =>
    h(
      "tr",
      {},
      cells.map((cell, at) => h("td", { class: columns[at][1] }, cell)),
    ),
  );
  const whole = h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body));
  return h("div", { class: "scroll" }, whole);
}

/** @param {[string, string, string?][]} figures The title, the figure and a note of each. */
export function tiles(figures) {
  const tile = (/** @type {[string, string, string?]} */ [title, figure, remark]) =>
    h(
      "div",
      { class: "card" },
      h("dt", {}, title),
      h("dd", { class: "figure" }, figure),
      remark && h("dd", { class: "note" }, remark),
    );
  return h("dl", { class: "tiles" }, figures.map(tile));
}

/** The numbers must also be next to it. @param {[string, number][]} parts @param {number} whole */
export function bar(parts, whole) {
  const pieces = parts.map(([kind, value]) => {
    const piece = h("span", { class: kind });
    piece.style.width = `${whole > 0 ? (100 * value) / whole : 0}%`;
    return piece;
  });
  return h("div", { class: "bar", "aria-hidden": "true" }, pieces);
}

/** Named numbers, each with a bar. @param {string} kind @param {[string, number][]} rows */
export function bars(kind, rows) {
  const most = Math.max(0, ...rows.map(([, value]) => value));
  const cells = rows.map(([text, value]) => [
    h("span", {}, text),
    bar([[kind, value]], most),
    h("b", {}, count(value)),
  ]);
  return h("div", { class: "funnel" }, cells);
}

/** @type {ReturnType<typeof setTimeout> | undefined} */
let toastTimer;

/** Confirms a change for a few seconds. @param {string} text */
export function toast(text) {
  const element = /** @type {HTMLElement} */ (document.getElementById("toast"));
  fill(element, text);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => fill(element), 5000);
}

/** @param {string} file @param {string} type @param {string[]} parts */
export function download(file, type, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type }));
  h("a", { href, download: file }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** On a phone, each row becomes a block, and each cell gets its title. @type {typeof table} */
export const stackedTable = (columns, rows) => {
  const element = table(columns, rows);
  element.classList.add("stacked");
  for (const cell of element.querySelectorAll("td")) {
    cell.dataset.label = columns[cell.cellIndex][0];
  }
  return element;
};

/** A field that filters a list. @param {string} label @param {() => unknown} oninput */
export const filterInput = (label, oninput) =>
  textInput({ type: "search", placeholder: label, "aria-label": label, maxlength: 200, oninput });
