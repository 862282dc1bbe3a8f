// Keeps a page current while it is open.

import { CallError } from "./api.js";
import { sentence } from "./format.js";
import { banner, h } from "./view.js";

const POLL_MS = 2000;

/** Figures are stale if the node has not answered for this time. */
export const STALE_MS = 4000;

/** @param {number} ms */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Whether the account has lost its token or its role. @param {unknown} error */
export const isLockedOut = (error) =>
  error instanceof CallError && [401, 403].includes(error.status);

/**
 * Repeats `load` until the page is left. While it fails or hangs, `warning` says so.
 * @param {AbortSignal} left @param {Element} warning @param {() => Promise<unknown>} load
 */
export async function keepCurrent(left, warning, load) {
  const warn = (/** @type {unknown} */ error) =>
    update(warning, banner("warn", "These figures are not current", h("p", {}, sentence(error))));
  for (;;) {
    await sleep(POLL_MS);
    if (left.aborted) return;
    if (document.hidden) continue;
    const timer = setTimeout(warn, STALE_MS, "Sluice has not answered yet");
    try {
      await load();
      update(warning);
    } catch (error) {
      if (isLockedOut(error)) throw error;
      warn(error);
    } finally {
      clearTimeout(timer);
    }
  }
}

/**
 * Like `fill`, but keeps what has not changed, and with it the focus and selected text. A button
 * with the same label keeps its first function.
 * @param {Element} element @param {import("./view.js").Content[]} content
 */
export function update(element, ...content) {
  adopt(element, h("div", {}, ...content));
}

/** @param {Node} parent @param {Node} model */
function adopt(parent, model) {
  const wanted = [...model.childNodes];
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
  wanted.forEach((node, at) => {
    const present = parent.childNodes[at];
    const isWhole = node.nodeName === "BUTTON";
    if (!present) parent.appendChild(node);
    else if (present.cloneNode(isWhole).isEqualNode(node.cloneNode(isWhole))) adopt(present, node);
    else present.replaceWith(node);
  });
}
