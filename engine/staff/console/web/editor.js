// The page on which a merchandiser creates, copies or edits a drop. It changes only its draft.

import { CallError, zone } from "./api.js";
import { tell } from "./dialog.js";
import { capacityEditor } from "./editor-capacities.js";
import { USER_RATE, limitsCard, roomCard, scheduleCard, slotsCard } from "./editor-cards.js";
import { earlySales, quotaCard } from "./editor-deal.js";
import { listCard } from "./editor-list.js";
import { ProductEditor, withSheet } from "./editor-products.js";
import { StepList } from "./editor-steps.js";
import { StockEditor } from "./editor-stock.js";
import { tierEditor } from "./editor-tiers.js";
import { loadDrop, repeatLater } from "./form.js";
import { plural, sentence, words } from "./format.js";
import { review } from "./plan.js";
import { numbersOf, uploadButton } from "./upload.js";
import { address, banner, buttonLink, card, fill, h, heading, note } from "./view.js";

/**
 * `template` has the terms of a product that is added, and `chosen` the boxes that no longer follow
 * the products.
 * @typedef {import("./api.js").Visit} Visit
 * @typedef {import("./form.js").Form} Form
 * @typedef {{
 *   form: Form, stock: import("./editor-stock.js").StockDraft, template: import("./form.js").Product,
 *   chosen: {usual_orders?: boolean, keep_back?: boolean},
 * }} Draft
 * @typedef {{
 *   title: string, back: [string, string], form: Form, origin?: import("./plan.js").Origin,
 *   notice?: import("./view.js").Part, hasEnded?: boolean,
 * }} Start
 */

/** @type {StepList<Draft> | undefined} */
let unsaved;

export const hasUnsavedChanges = () => unsaved?.isEmpty === false;

/** @param {HTMLElement} root @param {Visit} visit */
export function newPage(root, visit) {
  const form = { drop: "", opens: "never", time_zone: zone(), user_rate: USER_RATE };
  return edit(root, visit, { title: "New drop", back: ["Drops", "#drops"], form });
}

/** @param {HTMLElement} root @param {Visit} visit */
export async function editPage(root, visit) {
  const sale = visit.query.get("sale") ?? "";
  const { form, has_ended } = await loadDrop({ sale });
  await edit(root, visit, {
    title: `Edit ${sale}`,
    back: [sale, address("drop", { sale })],
    form,
    origin: { source: { sale }, form },
    hasEnded: has_ended,
  });
}

/** @param {HTMLElement} root @param {Visit} visit */
export async function copyPage(root, visit) {
  const sale = visit.query.get("sale") ?? "";
  const source = { sale, is_copy: true };
  const { form } = await loadDrop(source);
  const origin = { source, form: structuredClone(form) };
  repeatLater(form);
  const effect = `It has quotas, limits and results of its own, and ${sale} stays as it is. Check its times. Both share the stock, so enter a delivery if units have arrived.`;
  const notice = banner("info", "The same drop in a later week", h("p", {}, effect));
  await edit(root, visit, { title: `Repeat ${sale}`, back: [sale, address("drop", { sale })], form, origin, notice });
}

/** @param {HTMLElement} root @param {Visit} visit @param {Start} start */
async function edit(root, visit, start) {
  const { form } = start;
  const firstSkus = new Set(Object.keys(form.products ?? {}));
  const stock = new StockEditor();
  await stock.lookUp([...firstSkus]);
  if (visit.left.aborted) return;
  const chosen = { usual_orders: form.usual_orders === "true" || undefined, keep_back: form.keep_back === "true" || undefined };
  /** @type {Draft} */
  const first = { form, stock: { entries: {} }, template: {}, chosen };
  const steps = new StepList(first);
  unsaved = steps;
  visit.left.addEventListener("abort", () => (unsaved = undefined));
  const isNew = start.origin === undefined || Boolean(start.origin.source.is_copy);
  const list = h("div", { class: "stack" });
  const hasMore = form.slots ?? form.quota ?? form.waiting_room ?? form.waiting_list ?? form.capacities;
  const more = h("details", { open: hasMore !== undefined });
  // A browser cannot show its own complaint about a field that is folded away.
  more.addEventListener("invalid", () => (more.open = true), { capture: true });
  const submit = h("button", { class: "primary" }, "Review and save");
  const page = h("form", { class: "stack" });
  const upload = uploadButton(visit.session, () => shown.products.all().length, { is_for_drop: true }, take);
  let shown = draw();

  function draw() {
    const draft = steps.replay();
    stock.show(draft.stock);
    const products = new ProductEditor(draft, stock, { firstSkus, upload, record });
    const capacities = capacityEditor(draft.form, products);
    const schedule = scheduleCard(draft.form, isNew);
    fill(more, moreSettings(draft, products, capacities.element, schedule, isNew));
    const bar = [note("Nothing changes before you have reviewed it."), buttonLink("Cancel", start.back[1]), submit];
    fill(page, heading(start), start.notice, schedule, products.element, more, list, h("div", { class: "buttons savebar" }, bar));
    const read = () => ({ ...draft, form: { ...draft.form, products: products.toForm() }, stock: stock.toDraft() });
    steps.begin(read());
    drawSteps();
    return { products, capacities, read };
  }

  function drawSteps() {
    fill(list, !steps.isEmpty && card("Your changes", steps.draw(() => (shown = draw()))));
  }

  /** @param {unknown} source @param {string} label */
  function record(source, label) {
    // A button that is drawn again loses a click that has begun.
    if (steps.record(source, label, shown.read())) drawSteps();
  }

  /** @param {import("./replies.js").UploadedStock} file @param {import("./upload.js").Terms} terms */
  async function take(file, terms) {
    await stock.lookUp(file.products.map(([sku]) => sku));
    const { template } = structuredClone(shown.read());
    const label = `${terms.fileName}: ${plural(file.products.length, "product")} ${numbersOf(file)}`;
    steps.add(label, (draft) => withSheet(draft, template, stock.shelves, file, terms));
    shown = draw();
  }

  /** @returns {Promise<boolean>} Whether it is saved. */
  async function reviewAndSave() {
    if (!(await shown.products.addTyped()) || !shown.capacities.addTyped()) return false;
    record(page, "Add the capacity");
    await stock.lookUp([]);
    const draft = shown.read().form;
    // A drop that has ended before its start has no end in its form. A new start revives it.
    if (start.hasEnded && draft.opens !== form.opens) draft.closes ??= "never";
    const changes = stock.changes(Object.keys(draft.products));
    const result = await review({ origin: start.origin, form: draft, ...changes }, earlySales(draft, shown.products), steps);
    if (result === "undone") shown = draw();
    return result === "undone" ? reviewAndSave() : result === "saved";
  }

  page.addEventListener("input", ({ target }) => record(target, labelOf(target)));
  page.addEventListener("change", ({ target }) => record(target, labelOf(target)));
  page.addEventListener("click", ({ target }) => target instanceof HTMLButtonElement && record(target, labelOf(target)));
  page.addEventListener("submit", async (event) => {
    event.preventDefault();
    for (const old of page.querySelectorAll(".mistake")) old.remove();
    for (const old of page.querySelectorAll("[aria-invalid]")) old.removeAttribute("aria-invalid");
    submit.disabled = true;
    const isSaved = await reviewAndSave().catch((error) => showMistake(page, shown.products, error));
    submit.disabled = false;
    if (!isSaved) return;
    unsaved = undefined;
    location.hash = address("drop", { sale: shown.read().form.drop });
  });
  fill(root, page);
}

/**
 * @param {Draft} draft @param {ProductEditor} products @param {HTMLElement} capacities
 * @param {HTMLElement} schedule @param {boolean} isNew
 */
function moreSettings(draft, products, capacities, schedule, isNew) {
  const { form } = draft;
  const right = [quotaCard(draft, products, isNew), capacities, roomCard(form), listCard(form)];
  return [
    h("summary", {}, "More settings: daily slots, limits, quotas, waiting room, raffle and members"),
    h(
      "div",
      { class: "stack" },
      slotsCard(form, isNew, schedule),
      h("div", { class: "columns" }, limitsCard(form, products), h("div", { class: "stack" }, right)),
      tierEditor(form, products),
    ),
  ];
}

/** The words of a step: the name of its control, and what that says now. @param {EventTarget | null} control */
function labelOf(control) {
  if (!(control instanceof HTMLInputElement || control instanceof HTMLSelectElement))
    return control instanceof HTMLElement ? (control.ariaLabel ?? control.textContent) : "";
  const isBox = control instanceof HTMLInputElement && control.type === "checkbox";
  const value = control.type === "datetime-local" ? control.value.replace("T", " ") : control.value;
  return `${control.ariaLabel}: ${isBox ? (control.checked ? "yes" : "no") : value || "empty"}`;
}

/** @param {HTMLElement} page @param {ProductEditor} products @param {unknown} error */
function showMistake(page, products, error) {
  const path = error instanceof CallError ? error.field : [];
  if (path[0] === "products" && path.length > 1) products.show(path[1]);
  const inputAt = (/** @type {string[]} */ keys) =>
    [...page.querySelectorAll("input")].find(
      (input) =>
        keys.length > 0 && input.dataset.field?.startsWith(JSON.stringify(keys).slice(0, -1)),
    );
  // One field can set a term of all products.
  const input =
    inputAt(path) ??
    (path[0] === "products" && inputAt(["each_product", ...path.slice(2)]));
  if (!input) {
    const place = path[0] === "products" ? path.slice(1, 2) : path.map(words);
    return tell("The drop cannot be saved yet", place.length > 0 ? `${place.join(" › ")}: ${sentence(error)}` : error);
  }
  input.closest("details")?.setAttribute("open", "");
  input.setAttribute("aria-invalid", "true");
  const mistake = h("p", { class: "mistake", role: "alert" }, sentence(error));
  if (input.type === "checkbox") input.parentElement?.append(mistake);
  else input.after(mistake);
  input.focus();
  input.scrollIntoView({ block: "center" });
}
