// The page on which a merchandiser creates, copies or edits a drop. It changes only its form.

import { CallError, zone } from "./api.js";
import { tell } from "./dialog.js";
import { capacityEditor } from "./editor-capacities.js";
import { USER_RATE, limitsCard, roomCard, scheduleCard, slotsCard } from "./editor-cards.js";
import { earlySales, quotaCard } from "./editor-deal.js";
import { listCard } from "./editor-list.js";
import { ProductEditor } from "./editor-products.js";
import { StockEditor } from "./editor-stock.js";
import { tierEditor } from "./editor-tiers.js";
import { loadDrop, repeatLater } from "./form.js";
import { sentence } from "./format.js";
import { review } from "./plan.js";
import { address, banner, buttonLink, fill, h, heading, note } from "./view.js";

/**
 * @typedef {import("./api.js").Visit} Visit
 * @typedef {import("./form.js").Form} Form
 * @typedef {{
 *   title: string, back: [string, string], form: Form, loaded: string | null,
 *   notice?: import("./view.js").Part, hasEnded?: boolean,
 * }} Draft
 */

let isChanged = false;

export const hasUnsavedChanges = () => isChanged;

/** @param {HTMLElement} root @param {Visit} visit */
export function newPage(root, visit) {
  const form = { drop: "", opens: "never", time_zone: zone(), user_rate: USER_RATE };
  return edit(root, visit, { title: "New drop", back: ["Drops", "#drops"], form, loaded: null });
}

/** @param {HTMLElement} root @param {Visit} visit */
export async function editPage(root, visit) {
  const sale = visit.query.get("sale") ?? "";
  const { form, revision, has_ended } = await loadDrop(sale);
  await edit(root, visit, {
    title: `Edit ${sale}`,
    back: [sale, address("drop", { sale })],
    form,
    loaded: revision,
    hasEnded: has_ended,
  });
}

/** @param {HTMLElement} root @param {Visit} visit */
export async function copyPage(root, visit) {
  const sale = visit.query.get("sale") ?? "";
  const { form } = await loadDrop(sale);
  repeatLater(form);
  const effect = `It has quotas, limits and results of its own, and ${sale} stays as it is. Check its times. Both share the stock, so enter a delivery if units have arrived.`;
  const notice = banner("info", "The same drop in a later week", h("p", {}, effect));
  await edit(root, visit, {
    title: `Repeat ${sale}`,
    back: [sale, address("drop", { sale })],
    form,
    loaded: null,
    notice,
  });
}

/** @param {HTMLElement} root @param {Visit} visit @param {Draft} draft */
async function edit(root, visit, draft) {
  const stock = new StockEditor();
  await stock.lookUp(Object.keys(draft.form.products ?? {}));
  if (visit.left.aborted) return;
  const { title, back, form } = draft;
  const isEdit = draft.loaded !== null;
  const touch = () => (isChanged = true);
  isChanged = false;
  visit.left.addEventListener("abort", () => (isChanged = false));
  const products = new ProductEditor(form, stock, visit.session, touch);
  const capacities = capacityEditor(form, products, touch);
  const submit = h("button", { class: "primary" }, "Review and save");
  const schedule = scheduleCard(form, !isEdit);
  const hasMore = form.slots ?? form.quota ?? form.waiting_room ?? form.waiting_list ?? form.capacities;
  const more = h(
    "details",
    { open: hasMore !== undefined },
    h("summary", {}, "More settings: daily slots, limits, quotas, waiting room, raffle and members"),
    h(
      "div",
      { class: "stack" },
      slotsCard(form, !isEdit, schedule),
      h(
        "div",
        { class: "columns" },
        limitsCard(form, products),
        h(
          "div",
          { class: "stack" },
          quotaCard(form, products, !isEdit),
          capacities.element,
          roomCard(form),
          listCard(form),
        ),
      ),
      tierEditor(form, products, touch),
    ),
  );
  // A browser cannot show its own complaint about a field that is folded away.
  more.addEventListener("invalid", () => (more.open = true), { capture: true });
  const page = h(
    "form",
    { class: "stack", oninput: touch },
    heading({ title, back }),
    draft.notice,
    schedule,
    products.element,
    more,
    h(
      "div",
      { class: "buttons savebar" },
      note("Nothing changes before you have reviewed it."),
      buttonLink("Cancel", back[1]),
      submit,
    ),
  );
  const firstStart = form.opens;
  page.addEventListener("submit", async (event) => {
    event.preventDefault();
    for (const old of page.querySelectorAll(".mistake")) old.remove();
    for (const old of page.querySelectorAll("[aria-invalid]")) old.removeAttribute("aria-invalid");
    if (!products.addTyped() || !capacities.addTyped()) return;
    submit.disabled = true;
    const result = await reviewDraft(draft, products, capacities.restocked(), firstStart).catch(
      (error) => showMistake(page, products, error),
    );
    submit.disabled = false;
    if (result !== "saved" && result !== "reload") return;
    isChanged = false;
    if (result === "saved") location.hash = address("drop", { sale: form.drop });
    else if (!isEdit) location.hash = address("edit", { sale: form.drop });
    else await editPage(root, visit).catch((error) => tell("The drop cannot be loaded", error));
  });
  fill(root, page);
}

/**
 * @param {Draft} draft @param {ProductEditor} products
 * @param {string[]} restocked @param {string | undefined} firstStart
 */
async function reviewDraft(draft, products, restocked, firstStart) {
  const changes = await products.stockChanges();
  const form = wholeForm(draft, products, firstStart);
  const edited = { form, loaded: draft.loaded, restocked, ...changes };
  const result = await review(edited, earlySales(form, products));
  draft.loaded = edited.loaded;
  return result;
}

/**
 * @param {Draft} draft @param {ProductEditor} products @param {string | undefined} firstStart
 */
function wholeForm({ form, hasEnded }, products, firstStart) {
  /** @type {Form} */
  const whole = structuredClone({ ...form, products: products.toForm() });
  // A drop that has ended before its start has no end in its form. A new start revives it.
  if (hasEnded && form.opens !== firstStart) whole.closes ??= "never";
  return whole;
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
  if (!input)
    return tell(
      "The drop cannot be saved yet",
      path.length > 0 ? `${path.join(" › ")}: ${sentence(error)}` : error,
    );
  input.closest("details")?.setAttribute("open", "");
  input.setAttribute("aria-invalid", "true");
  const mistake = h("p", { class: "mistake", role: "alert" }, sentence(error));
  if (input.type === "checkbox") input.parentElement?.append(mistake);
  else input.after(mistake);
  input.focus();
  input.scrollIntoView({ block: "center" });
}
