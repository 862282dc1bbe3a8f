// The cards of the editor with the schedule, the limits and the waiting room.

import { NAME_MAX, fromInput, fromMinutes, toInput, toMinutes } from "./form.js";
import { zoneChoices } from "./format.js";
import { banner, card, choice, field, h, select, textInput } from "./view.js";

/**
 * @typedef {import("./form.js").Form} Form
 * @typedef {import("./form.js").Product} Product
 * @typedef {import("./editor-products.js").ProductEditor} ProductEditor
 */

export const USER_RATE = "5/s";
const ROOM_RATE = "6000/min";
/** What a new room of a drop gets. */
const NEW_ROOM = { turn: "10m", lots_per_address: "3" };
const DEFAULT_HOLD = "15m";
const NUMBER = { inputmode: "numeric", placeholder: "No limit" };

/**
 * A field that passes each change to `store`. An empty field gives `undefined`.
 * @param {string[]} path
 * @param {import("./view.js").Attributes} attributes
 * @param {(text: string | undefined) => void} store
 */
export function bound(path, attributes, store) {
  const input = textInput({ "data-field": JSON.stringify(path), ...attributes });
  input.addEventListener("input", () => store(input.value.trim() || undefined));
  return input;
}

/** @template {string} Key @param {{[key in NoInfer<Key>]?: string}} table @param {Key} key */
export function flagBox(table, key) {
  const box = h("input", { type: "checkbox", checked: table[key] === "true" });
  box.addEventListener("change", () => (table[key] = box.checked ? "true" : undefined));
  return box;
}

/**
 * A field for one term of all products, also of those that are added later. If it was empty, and is
 * cleared again, each product gets its own value back.
 * @param {import("./editor-products.js").ProductScope} products
 * @param {string[]} path @param {string} placeholder
 * @param {(product: Product) => string | undefined} read
 * @param {(product: Product, text: string | undefined) => void} write
 */
export function forAll(products, path, placeholder, read, write) {
  const values = new Set(products.all().map(read));
  const value = values.size === 0 ? read(products.template) : [...values][0];
  if (values.size === 1) write(products.template, value);
  const shown = values.size > 1 ? { placeholder: "Differs by product" } : { value, placeholder };
  /** @type {Map<Product, string | undefined> | undefined} */
  let earlier = shown.value === undefined ? undefined : new Map();
  return bound(["each_product", ...path], shown, (text) => {
    const own = (earlier ??= new Map(products.all().map((product) => [product, read(product)])));
    products.changeAll((product) => write(product, text ?? own.get(product)));
    if (text === undefined) earlier = undefined;
  });
}

/** With the products, it has all that a plain deal needs. @param {Form} form @param {boolean} isNew */
export function scheduleCard(form, isNew) {
  const name = bound(
    ["drop"],
    { value: form.drop, required: true, maxlength: NAME_MAX, placeholder: "summer-sneakers" },
    (text) => (form.drop = (text ?? "").toLowerCase().replaceAll(/\s+/g, "-")),
  );
  name.addEventListener("change", () => (name.value = form.drop));
  /** @param {"opens" | "closes"} key */
  function time(key) {
    // Without a value, the node keeps the time that the drop has.
    const cleared = form[key] === undefined ? undefined : "never";
    const attributes = {
      type: "datetime-local",
      value: toInput(form[key], form.time_zone),
      max: "9999-12-31T23:59",
    };
    return bound(
      [key],
      attributes,
      (text) => (form[key] = text === undefined ? cleared : fromInput(text)),
    );
  }
  const limit = bound(["limit"], { ...NUMBER, value: form.limit }, (text) => (form.limit = text));
  return card(
    isNew ? "Name and schedule" : "Schedule",
    h(
      "div",
      { class: "fields" },
      isNew && field("Name", name, "Letters, digits and hyphens. It cannot change later."),
      field("Start", time("opens"), `In ${form.time_zone}.${isNew ? " Leave it empty to decide later." : ""}`),
      field("End", time("closes"), "Without one, no later drop can have its products."),
      field("Most units", limit, "For each customer. All products count together."),
    ),
  );
}

/** @param {Form} form @param {boolean} isNew @param {HTMLElement} schedule The card that names the zone. */
export function slotsCard(form, isNew, schedule) {
  const title = bound(["title"], { value: form.title }, (text) => (form.title = text));
  const zones = select(zoneChoices(form.time_zone), form.time_zone);
  zones.addEventListener("change", () => {
    for (const hint of schedule.querySelectorAll(".note"))
      hint.textContent = hint.textContent?.replace(form.time_zone, zones.value) ?? "";
    form.time_zone = zones.value;
  });
  return card(
    "Title and slots",
    h(
      "div",
      { class: "fields" },
      field("Title for customers", title, "The waiting page shows it."),
      isNew && field("Time zone", zones, "The start, the end and the slots follow its clocks."),
      keepField(form),
    ),
    slotFields(form),
  );
}

/** @param {Form} form */
function slotFields(form) {
  const list = (/** @type {"slots" | "skip"} */ key) =>
    bound([key], { value: form[key]?.join("; "), placeholder: "None" }, (text) => {
      // A comma can also join the days of one slot.
      form[key] = text?.split(/;|(?<=\d),/).flatMap((entry) => entry.trim() || []);
    });
  return [
    field(
      "Time slots",
      list("slots"),
      "Such as 10:00-12:00; 14:00-16:00; Fri 20:00-21:00. They repeat from the start to the end, each with the whole quota and with new limits.",
    ),
    field(
      "Dates or slots to leave out",
      list("skip"),
      "Such as 2037-11-27; 2037-11-28 10:00. Another drop can then have the products.",
    ),
  ];
}

/** @param {Form} form */
function keepField(form) {
  const value = form.keep_results?.replace(/^(\d+)d$/, "$1");
  const attributes = { value, placeholder: "90", inputmode: "numeric" };
  const days = bound(["keep_results"], attributes, (text) => {
    form.keep_results = text?.replace(/^\d+$/, "$&d");
  });
  return field("Days to keep the results", days, "They stay at least for the return period.");
}

/**
 * The other terms of such a limit stay as a file has set them.
 * @param {Form} form @param {string} kind @param {string} label @param {string} hint
 */
function keyLimitFields(form, kind, label, hint) {
  const usual = kind === "user" ? "day" : undefined;
  const terms = form.key_limits?.[kind] ?? { renews: usual };
  const input = bound(["key_limits", kind, "limit"], { ...NUMBER, value: terms.limit }, (limit) => {
    terms.limit = limit;
    form.key_limits = { ...form.key_limits, [kind]: terms };
    if (limit === undefined) delete form.key_limits[kind];
  });
  const hour = bound(
    ["key_limits", kind, "renews_at"],
    { type: "time", value: terms.renews_at ?? "00:00" },
    (text) => (terms.renews_at = text),
  );
  const needsKey = h("input", { type: "checkbox", checked: terms.required !== "false" });
  needsKey.addEventListener("change", () => (terms.required = String(needsKey.checked)));
  return [
    field(label, input, terms.renews === usual ? hint : `This limit renews each ${terms.renews}.`),
    kind !== "user" && choice(`Sell no order without its ${kind}`, needsKey),
    !terms.renews && choice(`Count each ${kind} over all slots`, flagBox(terms, "all_slots")),
    terms.renews === "day" &&
      field(kind === "user" ? "A day begins at" : `A day of each ${kind} begins at`, hour),
  ];
}

/** @param {Form} form */
function paymentFields(form) {
  const minutes = bound(
    ["payment_hold"],
    { value: toMinutes(form.payment_hold ?? ""), inputmode: "numeric" },
    (text) => (form.payment_hold = text && fromMinutes(text)),
  );
  const days = bound(
    ["slow_payment_hold"],
    { value: form.slow_payment_hold?.replace(/^(\d+)d$/, "$1"), inputmode: "numeric" },
    (text) => (form.slow_payment_hold = text?.replace(/^\d+$/, "$&d")),
  );
  return [
    field("Minutes to finish a payment", minutes, "They count from the start of the payment."),
    field(
      "Days for a bank transfer",
      days,
      "Nobody else can buy the units in this time. If it is empty, a transfer gets no extra time.",
    ),
  ];
}

/** @param {Form} form @param {ProductEditor} products */
export function limitsCard(form, products) {
  const number = (/** @type {"limit_in_all_slots" | "unpaid_holds"} */ key) =>
    bound([key], { ...NUMBER, value: form[key] }, (text) => (form[key] = text));
  const hold = forAll(
    products,
    ["hold"],
    toMinutes(DEFAULT_HOLD),
    (product) => toMinutes(product.hold ?? DEFAULT_HOLD),
    (product, text) => (product.hold = text && fromMinutes(text)),
  );
  const firstRate = form.user_rate ?? USER_RATE;
  const slows = h("input", { type: "checkbox", checked: form.user_rate !== undefined });
  slows.addEventListener("change", () => (form.user_rate = slows.checked ? firstRate : undefined));
  return card(
    "For each customer",
    field("Most units in all slots", number("limit_in_all_slots"), "No new slot renews this limit."),
    keyLimitFields(form, "user", "Most units a day", "Days follow the clocks of the drop's zone."),
    keyLimitFields(form, "card", "Most units for each card", "Your shop must send the card."),
    keyLimitFields(form, "address", "Most units for each address", "Your shop must send it."),
    field(
      "Minutes to pay",
      hold,
      "After this time, the units of an unpaid cart go to somebody else.",
    ),
    paymentFields(form),
    field(
      "Most unpaid carts",
      number("unpaid_holds"),
      "How often a customer can hold units without paying.",
    ),
    choice(
      "Slow scripts down",
      slows,
      `A customer with more requests than ${firstRate} must wait.`,
    ),
  );
}

/** @param {NonNullable<Form["waiting_room"]>} room */
function doorFields(room) {
  /** @param {"turn" | "list_opens"} key @param {string} placeholder */
  const minutes = (key, placeholder) =>
    bound(
      ["waiting_room", key],
      { value: toMinutes(room[key] ?? ""), inputmode: "numeric", placeholder },
      (text) => (room[key] = text && fromMinutes(text)),
    );
  const lots = bound(
    ["waiting_room", "lots_per_address"],
    { ...NUMBER, value: room.lots_per_address },
    (text) => (room.lots_per_address = text),
  );
  return [
    field(
      "Minutes to shop",
      minutes("turn", "None"),
      "From the first item on, a customer can add to the cart for this long.",
    ),
    field("Minutes to join before the start", minutes("list_opens", "At any time")),
    field(
      "Places for each internet address",
      lots,
      "Further visitors from there must log in or pass a captcha. If your shop offers neither, they cannot join.",
    ),
    choice("Everybody must log in", flagBox(room, "login"), "Each account has one chance."),
    choice("Everybody must pass a captcha", flagBox(room, "captcha"), "Each place costs a person's time."),
  ];
}

/** @param {Form} form */
export function roomCard(form) {
  const room = form.waiting_room ?? { rate: ROOM_RATE, ...NEW_ROOM };
  const firstNeed = form.waiting_room ? "false" : form.needs_ticket;
  const attributes = { value: room.rate?.replace("/min", ""), inputmode: "numeric" };
  const rate = bound(
    ["waiting_room", "rate"],
    attributes,
    (text) => (room.rate = `${text ?? ""}/min`),
  );
  const details = h(
    "div",
    { class: "stack", hidden: !form.waiting_room },
    field("Customers admitted each minute", rate, "Choose what your checkout can handle."),
    doorFields(room),
    banner(
      "info",
      "The shop must send its customers through it",
      h(
        "p",
        {},
        "Otherwise nobody can order. Ask your engineers whether the shop is connected to the waiting room of this drop.",
      ),
    ),
  );
  const isOn = h("input", { type: "checkbox", checked: form.waiting_room !== undefined });
  isOn.addEventListener("change", () => {
    form.waiting_room = isOn.checked ? room : undefined;
    // Without the room, nobody would issue the tickets that it has required.
    form.needs_ticket = isOn.checked ? undefined : firstNeed;
    details.hidden = !isOn.checked;
  });
  const effect =
    "Everybody who comes before the start gets a random place, so speed does not help.";
  return card("Waiting room", choice("Let customers wait in a fair order", isOn, effect), details);
}
