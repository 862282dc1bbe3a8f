// Shows what saving a drop would change, and saves it.

import { call } from "./api.js";
import { ask } from "./dialog.js";
import { changeList, changesOf, overwrites, patchOf } from "./editor-steps.js";
import { count, some } from "./format.js";
import { problemList } from "./problems.js";
import { doubtBanners } from "./stock-words.js";
import { titled } from "./titles.js";
import { banner, choice, fill, h, name, note, toast } from "./view.js";

/**
 * An origin is the drop from which a form comes, with the form that it had then.
 * @typedef {{source: {sale: string, is_copy?: boolean}, form: import("./form.js").Form}} Origin
 * @typedef {{origin?: Origin, form: import("./form.js").Form, counts?: {product: string}[], deliveries?: {product: string}[]}} Edited
 * @typedef {import("./replies.js").ReviewBlock} Block
 * @typedef {import("./replies.js").ReviewedPlan} Plan
 */

/** Further blocks of a list are folded. */
const BLOCKS_SHOWN_MAX = 8;

/**
 * Throws if the form has a mistake. "undone" means that the person has undone a step.
 * @param {Edited} edited @param {import("./view.js").Part} [warning]
 * @param {{isEmpty: boolean, draw: (undone: () => unknown) => HTMLElement}} [steps]
 * @returns {Promise<"saved" | "back" | "undone">}
 */
export async function review({ origin, form, ...stock }, warning, steps) {
  const patch = patchOf(origin?.form ?? {}, form);
  const request = { source: origin?.source, form: patch, ...stock };
  let plan = await readPlan();
  let isUndone = false;
  /** @type {Promise<void> | undefined} */
  let saving;

  /** A product that she has worked on and a colleague has removed comes back whole, or not at all. */
  async function readPlan() {
    const first = await call("plan", request);
    const stocked = [...(stock.counts ?? []), ...(stock.deliveries ?? [])].map((it) => it.product);
    const touched = new Set([...stocked, ...Object.keys(patch.products ?? {})]);
    const [loaded, current] = [origin?.form, first.current].map((it) => it?.products ?? {});
    const isGone = (/** @type {string} */ sku) => touched.has(sku) && Object.hasOwn(loaded, sku) && !Object.hasOwn(current, sku);
    const gone = Object.entries(form.products ?? {}).filter(([sku]) => isGone(sku));
    if (gone.length === 0) return first;
    patch.products = Object.fromEntries([...Object.entries(patch.products ?? {}), ...gone]);
    return call("plan", request);
  }

  async function save() {
    try {
      await call("save", { ...request, planned: plan.planned, agreed: plan.doubts });
    } catch (error) {
      plan = await readPlan().catch(() => plan);
      // If nothing is left to do, only the answer to this attempt or an earlier one was lost.
      if (plan.changes.length > 0 || plan.obstacles.length > 0) {
        // The dialog restores its button first.
        setTimeout(draw);
        throw error;
      }
    }
    toast("The drop is saved.");
  }

  function undone() {
    isUndone = true;
    dialog.close();
  }

  function draw() {
    const own = steps?.isEmpty === false && h("details", { open: true }, h("summary", {}, "Your steps"), steps.draw(undone));
    fill(dialog.body, origin && meanwhile(origin, plan, patch), warning, planContent(plan, form.time_zone), own);
    fill(dialog.submit, plan.opens_now ? "Save and sell now" : "Save the drop");
    dialog.submit.classList.toggle("danger", plan.opens_now);
    dialog.submit.hidden = plan.obstacles.length > 0 || plan.changes.length === 0;
  }

  const act = () => (saving = save());
  const dialog = ask({ title: `Review ${form.drop}`, content: null, confirm: "", act, cancel: "Back", isWide: true });
  draw();
  await dialog.closed;
  // A save goes on although its dialog is closed.
  if (await saving?.then(() => true, () => false)) return "saved";
  return isUndone ? "undone" : "back";
}

/** What others have changed since the form was loaded. @param {Origin} origin @param {Plan} plan @param {Record<string, unknown>} patch */
function meanwhile({ source, form }, { current }, patch) {
  const theirs = changesOf(patchOf(form, current ?? form));
  const { kept = [], lost = [] } = Object.groupBy(theirs, (it) => (overwrites(patch, it) ? "lost" : "kept"));
  const fate = source.is_copy ? "The copy gets these changes too." : "These changes stay.";
  return [
    kept.length > 0 && banner("info", `${source.sale} has changed since you opened it`, h("p", {}, fate), changeList(form, kept)),
    lost.length > 0 &&
      banner(
        "warn",
        "Somebody has changed the same settings as you",
        changeList(form, lost),
        source.is_copy
          ? h("p", {}, `The copy gets your values, and ${source.sale} keeps these.`)
          : choice("Replace their values with mine", h("input", { type: "checkbox", required: true }), "To keep theirs, undo your step below."),
      ),
  ];
}

/** @param {Plan} plan @param {string} zone */
function planContent(plan, zone) {
  if (plan.obstacles.length > 0)
    return [banner("bad", "This cannot be saved", blocks(plan.obstacles))];
  const errors = plan.problems.filter((problem) => problem.is_error);
  const hints = plan.problems.filter((problem) => !problem.is_error);
  return [
    doubtBanners(plan.doubts),
    effects(plan),
    plan.opens_now &&
      banner(
        "warn",
        "The start is in the past",
        h("p", {}, "Customers can order as soon as you save."),
      ),
    plan.closes_now &&
      banner("warn", "The end is in the past", h("p", {}, "The drop ends as soon as you save.")),
    plan.warnings.length > 0 && banner("warn", "Check this first", blocks(plan.warnings)),
    errors.length > 0 &&
      banner("warn", "You can save, but correct this before the start", problemList(errors)),
    plan.changes.length === 0
      ? h("p", {}, "Nothing changes.")
      : note(`This is what changes. Times are in ${zone}.`),
    blocks(plan.changes),
    plan.notes.length > 0 && banner("quiet", "This stays as it is", blocks(plan.notes)),
    hints.length > 0 && banner("quiet", "Good to know", problemList(hints)),
  ];
}

/** @param {Plan} plan */
function effects({ effects, doubts }) {
  const sentences = effects.filter((text) => !doubts.some((doubt) => doubt.text === text));
  const texts = sentences.map((text) => h("p", {}, text));
  return sentences.length > 0 && banner("info", "What this does", texts);
}

/** @param {Block[]} list */
function blocks(list) {
  const item = (/** @type {Block} */ { subjects, texts }) =>
    h(
      "li",
      {},
      h(
        "h3",
        {},
        subjects.length > 1 && `${count(subjects.length)} products: `,
        subjects.length > 1 ? name(some(subjects)) : titled(subjects[0]),
      ),
      h(
        "ul",
        {},
        texts.map((text) => h("li", {}, text)),
      ),
    );
  const rest = list.slice(BLOCKS_SHOWN_MAX);
  const more = h("details", {}, h("summary", {}, `Show ${count(rest.length)} more`));
  more.addEventListener("toggle", () =>
    more.append(h("ul", { class: "list" }, rest.splice(0).map(item))),
  );
  return h(
    "div",
    { class: "stack" },
    h("ul", { class: "list" }, list.slice(0, BLOCKS_SHOWN_MAX).map(item)),
    rest.length > 0 && more,
  );
}
