// The check of a drop on its page. It reads all drops, so it runs less often than the figures.

import { call } from "./api.js";
import { hasEnded } from "./drop-list.js";
import { ask } from "./dialog.js";
import { plural } from "./format.js";
import { problemList } from "./problems.js";
import { banner, button, choice, field, fill, h, textInput, toast } from "./view.js";

/** @import {DropOverview, ReviewProblem} from "./replies.js" */

const INTERVAL_MS = 20_000;
const SECRET_BYTES = 32;

/** The heading and the figures of the page say these. */
const SHOWN_ELSEWHERE = ["paused", "not_scheduled", "sold_out"];

/** @param {string} sale @param {import("./api.js").Session} session */
export function dropCheck(sale, session) {
  const element = h("div", { class: "stack", hidden: true });
  let checked = "";
  let drawn = "";
  let dueMs = 0;

  /** @param {DropOverview} drop */
  async function follow(drop) {
    const facts = JSON.stringify([drop.revision, drop.state, drop.binds]);
    if (facts === checked && performance.now() < dueMs) return;
    const isChecked = drop.is_drop && !hasEnded(drop);
    const { problems } = isChecked ? await call("check", { sale }) : { problems: [] };
    checked = facts;
    dueMs = performance.now() + INTERVAL_MS;
    // Drawing would fold the hints again.
    if (drawn === JSON.stringify([problems, drop.state])) return;
    drawn = JSON.stringify([problems, drop.state]);
    const open = () => addKey(sale).then(() => (dueMs = 0));
    const keyButton = session.may_operate && h("p", {}, button("Add a ticket key", open));
    fill(element, isChecked && verdict(problems, drop, keyButton));
    element.hidden = !element.hasChildNodes();
  }

  return { element, follow };
}

/** @param {ReviewProblem[]} all @param {DropOverview} drop @param {import("./view.js").Part} keyButton */
function verdict(all, { state }, keyButton) {
  const isSuccess = (/** @type {string} */ code) => state === "open" && code === "nothing_to_buy";
  const problems = all.filter(({ code }) => !SHOWN_ELSEWHERE.includes(code) && !isSuccess(code));
  const errors = problems.filter((it) => it.is_error);
  const onSale = problems.filter((it) => it.code === "sells_during_pause");
  const hints = problems.filter((it) => !it.is_error && !onSale.includes(it));
  const needsKey = errors.some(({ code }) => ["no_key", "tiers_without_key"].includes(code));
  const summary = h("summary", {}, `The check has ${plural(hints.length, "hint")}`);
  const folded = hints.length > 0 && h("details", {}, summary, problemList(hints));
  const isReady = state === "scheduled" && all.every((it) => !it.is_error);
  return [
    onSale.length > 0 && banner("warn", "Products are still on sale", problemList(onSale)),
    errors.length > 0 && banner("bad", "Not ready", problemList(errors), needsKey && keyButton),
    isReady ? banner("good", "Ready", folded) : folded,
  ];
}

/** The page makes the secret, so that a repeat sends the same one. @param {string} sale */
function addKey(sale) {
  const bytes = [...crypto.getRandomValues(new Uint8Array(SECRET_BYTES))];
  const value = bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const secret = textInput({ value, required: true });
  const id = h("input", { type: "number", value: 1, min: 1, max: 2 ** 32 - 1, required: true });
  const content = [
    h("p", {}, "Your shop signs a ticket for each member with this key. Sluice never shows it again."),
    field("Number of the key", id),
    field("Secret", secret, "Paste the one that your shop has, or give this new one to its engineers."),
    choice("The secret is stored in a safe place", h("input", { type: "checkbox", required: true })),
  ];
  async function act() {
    await call("ticket-key", { sale, id: id.valueAsNumber, secret: secret.value.trim() });
    toast("The drop has the key.");
  }
  return ask({ title: `A ticket key for ${sale}`, content, confirm: "Add the key", act }).closed;
}
