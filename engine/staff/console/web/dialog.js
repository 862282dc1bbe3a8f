// A dialog that names a change, asks for it to be confirmed, and shows why it has failed.

import { CallError } from "./api.js";
import { sentence } from "./format.js";
import { banner, button, buttons, fill, h, toast } from "./view.js";

/**
 * `act` makes the change. The dialog closes when it succeeds, unless it returns `false`.
 * @typedef {{
 *   title: string, content: import("./view.js").Content, confirm: string, act: () => unknown,
 *   cancel?: string, isDangerous?: boolean, isWide?: boolean,
 * }} Question
 */

/** Opens a dialog. `closed` says whether its change was made. @param {Question} question */
export function ask({ title, content, confirm, act, cancel = "Cancel", isDangerous, isWide }) {
  const body = h("div", { class: "content stack" }, content);
  const failure = h("div", { role: "alert" });
  const submit = h("button", { class: isDangerous ? "primary danger" : "primary" }, confirm);
  const back = button(cancel, () => dialog.close());
  const footer = h("footer", {}, failure, buttons(back, submit));
  const form = h("form", {}, h("h2", {}, title), body, footer);
  const dialog = h("dialog", { class: isWide && "wide", "aria-label": title }, form);

  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    const label = submit.textContent;
    fill(failure);
    fill(submit, "Working…");
    submit.disabled = true;
    try {
      if ((await act()) !== false) {
        if (dialog.open) dialog.close("done");
        else toast(`Done: ${title}`);
      }
    } catch (error) {
      const isUnknown = error instanceof CallError && [0, 503].includes(error.status);
      const verdict = isUnknown ? "The result is unknown. It is safe to try again." : "Not done";
      // The person must see the result of a change, also after closing its dialog.
      if (!dialog.open) tell(`${title} ${verdict}`, error);
      fill(failure, banner(isUnknown ? "warn" : "bad", verdict, h("p", {}, sentence(error))));
    }
    fill(submit, label);
    submit.disabled = false;
  });
  /** @type {Promise<boolean>} */
  const closed = new Promise((resolve) => {
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === "done");
    });
  });
  document.body.append(dialog);
  dialog.showModal();
  // A long text without a control must be scrollable by keyboard too.
  const allowFocus = () => {
    if (body.scrollHeight > body.clientHeight) body.tabIndex = 0;
  };
  allowFocus();
  new ResizeObserver(allowFocus).observe(body);
  return { body, submit, closed, close: () => dialog.close() };
}

/** Shows an error that belongs to no dialog. @param {string} title @param {unknown} error */
export function tell(title, error) {
  const content = h("p", {}, sentence(error));
  ask({ title, content, confirm: "", act: () => {}, cancel: "Close" }).submit.hidden = true;
}
