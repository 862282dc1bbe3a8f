// Shows what saving a drop would change, and saves it.

import { CallError, call } from "./api.js";
import { ask } from "./dialog.js";
import { count, some } from "./format.js";
import { problemList } from "./problems.js";
import { doubtBanners } from "./stock-words.js";
import { titled } from "./titles.js";
import { banner, button, fill, h, name, note, toast } from "./view.js";

/**
 * `loaded` is the revision on which the form is based, and null for a new drop.
 * @typedef {{
 *   form: import("./form.js").Form, loaded: string | null, restocked: string[],
 *   counts?: import("./form.js").Count[], deliveries?: {product: string, units: number, id?: string}[],
 * }} Edited
 * @typedef {import("./replies.js").ReviewBlock} Block
 * @typedef {import("./replies.js").ReviewedPlan} Plan
 */

/** Further blocks of a list are folded. */
const BLOCKS_SHOWN_MAX = 8;

/**
 * Throws if the form has a mistake. "reload" means that the person wants the current version.
 * @param {Edited} edited @param {import("./view.js").Part} [warning]
 * @returns {Promise<"saved" | "back" | "reload">}
 */
export async function review(edited, warning) {
  let plan = await call("plan", edited);
  let wantsReload = false;
  let hasFailed = false;

  async function save() {
    try {
      await call("save", { ...edited, planned: plan.planned, agreed: plan.doubts });
      toast("The drop is saved.");
    } catch (error) {
      // It may be saved, so the drop may exist by now.
      if (error instanceof CallError && [0, 503].includes(error.status)) {
        edited.loaded ??= "";
        hasFailed = true;
      }
      plan = await call("plan", edited).catch(() => plan);
      // The dialog restores its button first.
      setTimeout(draw);
      throw error;
    }
  }

  function draw() {
    const isOthers = plan.is_outdated && !hasFailed;
    const reload = () => {
      wantsReload = true;
      dialog.close();
    };
    const mustReload = plan.is_outdated && plan.obstacles.length > 0;
    fill(
      dialog.body,
      !mustReload && [isOthers && conflict(reload), warning],
      planContent(plan, edited.form.time_zone),
      mustReload && h("p", {}, button("Load the drop again", reload)),
    );
    const label = plan.opens_now ? "Save and sell now" : "Save the drop";
    fill(dialog.submit, isOthers ? "Save my version anyway" : label);
    dialog.submit.classList.toggle("danger", isOthers || plan.opens_now);
    dialog.submit.hidden = plan.obstacles.length > 0 || plan.changes.length === 0;
  }

  const title = `Review ${edited.form.drop}`;
  const dialog = ask({
    title,
    content: null,
    confirm: "",
    act: save,
    cancel: "Back",
    isWide: true,
  });
  draw();
  if (await dialog.closed) return "saved";
  return wantsReload ? "reload" : "back";
}

/** @param {() => void} reload */
function conflict(reload) {
  const effect =
    "The list below compares your version with the drop as it is now. Saving yours can undo their changes.";
  return banner(
    "warn",
    "Somebody has changed this drop since you opened it",
    h("p", {}, effect),
    h("p", {}, button("Load their version", reload)),
  );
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
