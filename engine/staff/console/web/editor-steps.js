// What a person has done in the editor, as a list of steps. Each step can be undone alone.

import { count, words } from "./format.js";
import { button, h, name, note } from "./view.js";

/**
 * A patch is a JSON merge patch: it has only what differs, and `null` for what is removed.
 * @typedef {Record<string, unknown>} Table
 * @typedef {[path: string[], value: unknown]} Change
 */

/** A list of changes names this many. */
const NAMED_MAX = 8;

/** @param {unknown} value @returns {value is Table} */
const isTable = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** A SKU can be any text, such as `constructor`. @param {unknown} table @param {string} key */
const own = (table, key) => (isTable(table) && Object.hasOwn(table, key) ? table[key] : undefined);

/** @param {unknown} one @param {unknown} other */
const isSame = (one, other) => one === other || JSON.stringify(one) === JSON.stringify(other);

/** The patch that makes `after` from `before`. @param {Table} before @param {Table} after @returns {Table} */
export function patchOf(before, after) {
  const changes = [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((key) => {
    const [old, value] = [own(before, key), own(after, key)];
    if (isSame(old, value)) return [];
    if (!isTable(old) || !isTable(value)) return [[key, structuredClone(value) ?? null]];
    const inner = patchOf(old, value);
    return Object.keys(inner).length > 0 ? [[key, inner]] : [];
  });
  return Object.fromEntries(changes);
}

/** @template {Table} State @param {State} state @param {Table} patch @returns {State} */
export function patched(state, patch) {
  const entries = new Map(Object.entries(state));
  for (const [key, value] of Object.entries(patch)) {
    const old = entries.get(key);
    if (value === null || value === undefined) entries.delete(key);
    else entries.set(key, isTable(value) ? patched(isTable(old) ? old : {}, value) : value);
  }
  return /** @type {State} */ (Object.fromEntries(entries));
}

/**
 * Leaves out the changes of a product, a capacity, a room or a list that an undone step had added.
 * @param {Table} patch @param {unknown} before The state that it was made for.
 * @param {unknown} state @param {string[]} path @returns {Table}
 */
function withoutOrphans(patch, before, state, path = []) {
  const entries = Object.entries(patch).flatMap(([key, value]) => {
    const [old, present] = [own(before, key), own(state, key)];
    if (!isTable(value) || !isTable(old)) return [[key, value]];
    const isWhole = ["form products", "form capacities"].includes(path.join(" ")) || (path.join() === "form" && key.startsWith("waiting_"));
    return isWhole && present === undefined ? [] : [[key, withoutOrphans(value, old, present, [...path, key])]];
  });
  return Object.fromEntries(entries);
}

/** Each single value of a patch. @param {Table} patch @returns {Change[]} */
export const changesOf = (patch) =>
  Object.entries(patch).flatMap(([key, value]) =>
    isTable(value) && Object.keys(value).length > 0
      ? changesOf(value).map(([path, inner]) => /** @type {Change} */ ([[key, ...path], inner]))
      : [/** @type {Change} */ ([[key], value])],
  );

/** Whether a patch gives the place of a change another value. @param {Table} patch @param {Change} change */
export function overwrites(patch, [path, value]) {
  /** @type {unknown} */
  let part = patch;
  for (const key of path) {
    if (!isTable(part)) return true;
    part = own(part, key);
    if (part === undefined) return false;
  }
  return !isSame(part, value) && !(isTable(part) && isTable(value));
}

/** Such as "SNK-42 › Quota: 10 → 20". @param {Table} before @param {Change[]} changes */
export function changeList(before, changes) {
  const text = (/** @type {unknown} */ value) => (isTable(value) ? "there" : String(value ?? "none"));
  const lines = changes.slice(0, NAMED_MAX).map(([path, value]) => {
    const isNamed = ["products", "capacities"].includes(path[0]) && path.length > 1;
    const keys = isNamed ? [path[1], ...path.slice(2).map(words)] : path.map(words);
    return h("li", {}, name(`${keys.join(" › ")}: ${text(path.reduce(own, before))} → ${text(value)}`));
  });
  return [h("ul", {}, lines), changes.length > NAMED_MAX && note(`And ${count(changes.length - NAMED_MAX)} more.`)];
}

/** @template {Table} State */
export class StepList {
  /** @type {{label: string, apply: (state: State) => State, source?: unknown}[]} */
  #steps = [];
  #first;
  /** The states before and after the last step. */
  #before;
  #after;

  /** @param {State} first */
  constructor(first) {
    this.#first = this.#before = this.#after = first;
  }

  get isEmpty() {
    return this.#steps.length === 0;
  }

  /** Makes all steps again. The caller may change the result. */
  replay() {
    return structuredClone(this.#steps.reduce((state, step) => step.apply(state), this.#first));
  }

  /** Call it with the state that the page shows after a replay. @param {State} state */
  begin(state) {
    this.#after = structuredClone(state);
    for (const step of this.#steps) step.source = undefined;
  }

  /**
   * Adds a step that depends on the state which it meets, such as an upload.
   * @param {string} label @param {(state: State) => State} apply
   */
  add(label, apply) {
    this.#steps.push({ label, apply });
  }

  /**
   * Adds what a control has changed. All keys in one field are one step. Returns whether it has changed anything.
   * @param {unknown} source @param {string} label @param {State} state
   */
  record(source, label, state) {
    if (Object.keys(patchOf(this.#after, state)).length === 0) return false;
    if (this.#steps.at(-1)?.source === source) this.#steps.pop();
    else this.#before = this.#after;
    const before = this.#before;
    const patch = patchOf(before, state);
    const apply = (/** @type {State} */ it) => patched(it, withoutOrphans(patch, before, it));
    this.#after = apply(before);
    if (Object.keys(patch).length > 0) this.#steps.push({ label, source, apply });
    return true;
  }

  /** The list with its buttons. @param {() => unknown} undone */
  draw(undone) {
    const rows = this.#steps.map((step) => {
      const undo = () => {
        this.#steps = this.#steps.filter((other) => other !== step);
        undone();
      };
      const control = button("Undo", undo, "plain");
      control.ariaLabel = `Undo: ${step.label}`;
      return h("li", {}, h("div", { class: "line spread" }, name(step.label), control));
    });
    return h("ol", { class: "list" }, rows);
  }
}
