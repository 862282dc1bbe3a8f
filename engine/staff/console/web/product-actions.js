// The changes of one product.
//
// A second id would change the stock twice. So the tab keeps a change, even over a reload, until it
// has an outcome, and offers no other one meanwhile.

import { CallError, call, zone } from "./api.js";
import { ask, tell } from "./dialog.js";
import { count, plural } from "./format.js";
import { DELIVERY_HINT, doubtBanners } from "./stock-words.js";
import { banner, button, field, fill, h, textInput, toast } from "./view.js";

/**
 * @import {StockEdit, StockEditKind, StockedProduct} from "./replies.js"
 * @typedef {{product: StockedProduct, reload: () => Promise<void>}} Shelf
 */

/** @type {Record<StockEditKind, Record<"verb" | "noun" | "label" | "confirm" | "effect", string>>} */
const WORDS = {
  restock: {
    verb: "Restock",
    noun: "restock",
    label: "Units to add",
    confirm: "Add the units",
    effect: "The new units cover a shortfall first. The others are free at once.",
  },
  write_off: {
    verb: "Write off",
    noun: "write-off",
    label: "Units to remove",
    confirm: "Remove the units",
    effect: "Only free units can be removed.",
  },
  count: {
    verb: "Count",
    noun: "count",
    label: "Counted units",
    confirm: "Set the count",
    effect: "Count the held units too, or the last payments are refused.",
  },
};

/** Only these failures are an outcome. After any other, an earlier attempt may have succeeded. */
const REFUSED = [400, 409];
const FORGOTTEN = 410;

/** @param {Shelf} shelf @param {boolean} mayOperate */
export function productActions(shelf, mayOperate) {
  const { state, free, is_sealed, is_in_drop, number, sells_outside_drops } = shelf.product;
  if (state === "retired") return [];
  const edit = (/** @type {StockEditKind} */ kind) =>
    free !== null && !stored(number) && button(WORDS[kind].verb, () => editStock(shelf, kind));
  return [
    !is_sealed && edit("restock"),
    edit("write_off"),
    edit("count"),
    mayOperate && !is_in_drop && button("Change the limit", () => editLimit(shelf)),
    mayOperate &&
      state !== "capacity" &&
      button(switchName(!sells_outside_drops), () => switchOutside(shelf, !sells_outside_drops)),
  ];
}

/** Offers to repeat a change without an outcome. @param {Shelf} shelf */
export function unfinishedEdit(shelf) {
  const edit = stored(shelf.product.number);
  if (!edit || document.querySelector("dialog[open]")) return null;
  return banner(
    "warn",
    `The result of your ${nameOf(edit)} is unknown`,
    h("p", {}, "Send it again from this tab. It takes effect only once."),
    h(
      "p",
      {},
      button("Send again", () => editStock(shelf, edit.kind)),
    ),
  );
}

/** @param {Shelf} shelf @param {StockEditKind} wanted */
async function editStock(shelf, wanted) {
  const { product, number, free, held, sold } = shelf.product;
  const earlier = stored(number);
  const kind = earlier?.kind ?? wanted;
  const { verb, label, confirm, effect } = WORDS[kind];
  const units = numberInput({ required: true, value: earlier?.units });
  const unshipped = numberInput({ value: earlier?.unshipped });
  const takenAt = h("input", { type: "datetime-local" });
  const delivery = textInput({ value: earlier?.delivery ?? undefined });
  const inputs = [units, unshipped, takenAt, delivery];
  const warning = h("div", { role: "alert" });
  const lock = (isLocked = stored(number) !== null) => inputs.forEach((it) => (it.disabled = isLocked));
  /** @type {StockEdit | null} A count that has caused a warning keeps its moment. */
  let warned = null;

  async function prepare() {
    const typed = {
      units: units.value,
      unshipped: unshipped.value.trim() || undefined,
      taken_at: takenAt.value || undefined,
      delivery: delivery.value.trim() || undefined,
    };
    const { edit, doubts } = await call("prepare-stock", { kind, number, ...typed });
    if (doubts.length === 0) return edit;
    warned = edit;
    fill(warning, doubtBanners(doubts));
    return null;
  }

  function dropWarning() {
    warned = null;
    fill(warning);
  }

  async function act() {
    lock(true);
    try {
      const edit = stored(number) ?? warned ?? (await prepare());
      if (!edit) return false;
      dropWarning();
      await send(edit);
    } finally {
      lock();
    }
  }

  lock();
  const now = `Now ${count(free ?? 0)} are free, ${count(held)} held and ${count(sold)} sold.`;
  const content = [
    h("p", {}, `${effect} ${now}`),
    field(label, units),
    kind === "count" && [
      field("Of these, sold but not shipped", unshipped),
      field("Counted at", takenAt, `In ${zone()}. Later sales come off the units. Empty means now.`),
    ],
    kind === "restock" && field("Number of the delivery note", delivery, DELIVERY_HINT),
    warning,
  ];
  for (const input of inputs) input.addEventListener("input", dropWarning);
  await ask({ title: `${verb} ${product}`, content, confirm, act }).closed;
  await refresh(shelf);
}

/** @param {StockEdit} edit */
async function send(edit) {
  const key = storageKey(edit.number);
  sessionStorage.setItem(key, JSON.stringify(edit));
  try {
    const { free, was_delivered } = await call("change-stock", edit);
    sessionStorage.removeItem(key);
    const done = `The ${nameOf(edit)} is done.${free ? ` ${freeUnits(...free)}.` : ""}`;
    toast(was_delivered ? "The product has got this delivery already, so its stock stays." : done);
  } catch (error) {
    if (!(error instanceof CallError)) throw error;
    if (![...REFUSED, FORGOTTEN].includes(error.status)) throw new CallError(0, error.message);
    sessionStorage.removeItem(key);
    if (error.status !== FORGOTTEN) throw error;
    tell("The result is unknown", error);
  }
}

/** @param {Shelf} shelf */
async function editLimit(shelf) {
  const { product, number, own_limit, sale_limit } = shelf.product;
  const input = numberInput({ required: true, value: own_limit });
  const ofSale = sale_limit > 0 ? ` The whole drop allows ${count(sale_limit)}.` : "";
  const hint = `It applies to new orders. 0 means no limit.${ofSale}`;
  async function act() {
    const { limit } = await call("product-limit", { number, limit: input.value });
    const words = limit > 0 ? `a limit of ${count(limit)}` : "no limit of its own";
    toast(`The product has ${words}.${ofSale}`);
  }
  const content = field("Most for each customer", input, hint);
  await ask({ title: `The limit of ${product}`, content, confirm: "Change the limit", act }).closed;
  await refresh(shelf);
}

/** @param {boolean} sells */
const switchName = (sells) => (sells ? "Sell outside drops too" : "Sell only in drops");

/** @param {Shelf} shelf @param {boolean} sells */
async function switchOutside(shelf, sells) {
  const { product, number, deal, sale, is_in_drop } = shelf.product;
  const effect = sells
    ? "From now on, anybody can buy it on its own terms, without the limits and the waiting room of a drop."
    : "Nobody can buy it on its own terms any more. Customers can still pay for their carts.";
  const remarks = [
    deal && `The terms of the drop ${deal.drop} stay as they are. To stop it, pause the drop.`,
    sale && !is_in_drop && `This also applies to its orders in the stored sale ${sale}.`,
  ];
  const content = [effect, ...remarks].map((text) => text && h("p", {}, text));
  const act = () => call("outside-drops", { number, sells });
  await ask({ title: `Where ${product} sells`, content, confirm: switchName(sells), act }).closed;
  await refresh(shelf);
}

/** The next poll of the page reports a failure. @param {Shelf} shelf */
const refresh = (shelf) => shelf.reload().catch(() => {});

/**
 * The node reads the text. A field of the type `number` would turn 1.000 into 1, and 1,5 into 15.
 * @param {import("./view.js").Attributes} attributes
 */
const numberInput = (attributes) => textInput({ inputmode: "numeric", ...attributes });

/** @param {number} before @param {number} after */
const freeUnits = (before, after) => `Free units: ${count(before)} → ${count(after)}`;

/** @param {StockEdit} edit */
const nameOf = ({ kind, units }) => `${WORDS[kind].noun} of ${plural(units, "unit")}`;

/** @param {string} number */
const storageKey = (number) => `sluice-stock-${number}`;

/** @param {string} number @returns {StockEdit | null} */
const stored = (number) => JSON.parse(sessionStorage.getItem(storageKey(number)) ?? "null");
