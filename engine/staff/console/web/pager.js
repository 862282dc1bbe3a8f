// Shows a long list one page at a time.

import { count, sentence } from "./format.js";
import { banner, button, fill, h } from "./view.js";

/** @typedef {import("./view.js").Content} Content */

const PAGE_LEN = 25;

/** The place of `pagedRows` that shows a row. @param {number} nth */
export const placeOf = (nth) => ({ page: Math.floor(nth / PAGE_LEN) });

/**
 * A list whose pages the node sends. `load` gets `undefined` for the first page, and returns the
 * content of a page and the cursor of the next one, or `null` at the end. The list is empty until
 * `reload` is called, which reads the current page.
 * @template Cursor
 * @param {string} label What the list contains, such as "orders".
 * @param {(from: Cursor | undefined) => Promise<{content: Content, next: Cursor | null}>} load
 * @param {typeof fill} put A list that is reloaded often passes `update`.
 */
export function pager(label, load, put = fill) {
  /** @type {Cursor[]} Where each page after the first starts, up to the current one. */
  let starts = [];
  /** @type {Cursor | null} */
  let next = null;
  /** A reload must not undo a turn that is on its way. */
  let asked = starts;
  let requests = 0;

  async function show(/** @type {Cursor[]} */ wanted) {
    const request = ++requests;
    asked = wanted;
    const page = await load(wanted.at(-1));
    if (request !== requests) return;
    starts = wanted;
    next = page.next;
    draw(page.content, `Page ${starts.length + 1}`, starts.length > 0, next !== null);
  }

  const { element, draw } = frame(label, put, (step) =>
    show(step > 0 && next !== null ? [...starts, next] : starts.slice(0, -1)),
  );
  return { element, reload: () => show(asked) };
}

/**
 * A list that the page has whole. A page that draws it again keeps its place by passing the same
 * `place`.
 * @template Row
 * @param {string} label
 * @param {Row[]} rows
 * @param {(rows: Row[]) => Content} contentOf
 */
export function pagedRows(label, rows, contentOf, place = { page: 0 }) {
  function turn(/** @type {number} */ step) {
    place.page = Math.max(0, Math.min(place.page + step, Math.ceil(rows.length / PAGE_LEN) - 1));
    const from = place.page * PAGE_LEN;
    const to = Math.min(from + PAGE_LEN, rows.length);
    const words = `${count(from + 1)} to ${count(to)} of ${count(rows.length)}`;
    draw(contentOf(rows.slice(from, to)), words, from > 0, to < rows.length);
  }

  const { element, draw } = frame(label, fill, turn);
  turn(0);
  return element;
}

/** @param {string} label @param {typeof fill} put @param {(step: number) => unknown} turn */
function frame(label, put, turn) {
  const body = h("div", { class: "stack page", tabindex: -1 });
  const failure = h("div", { role: "alert" });
  const place = h("span", { class: "note", role: "status" });
  const previous = button("Previous", () => go(-1));
  const next = button("Next", () => go(1));
  const attributes = { class: "line spread", role: "group", "aria-label": `Pages of ${label}` };
  const controls = h("div", { ...attributes, hidden: true }, previous, place, next);

  async function go(/** @type {number} */ step) {
    try {
      await turn(step);
      body.focus({ preventScroll: true });
      if (body.getBoundingClientRect().top < 0) body.scrollIntoView();
    } catch (error) {
      fill(failure, banner("bad", "That page cannot be shown", h("p", {}, sentence(error))));
    }
  }

  /** @type {(content: Content, words: string, hasPrevious: boolean, hasNext: boolean) => void} */
  const draw = (content, words, hasPrevious, hasNext) => {
    put(body, content);
    fill(failure);
    put(place, words);
    previous.disabled = !hasPrevious;
    next.disabled = !hasNext;
    controls.hidden = !hasPrevious && !hasNext;
  };
  return { element: h("div", { class: "stack" }, body, failure, controls), draw };
}
