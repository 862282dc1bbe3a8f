// The changes that support can make to orders and bans. Each is safe to repeat.

import { call, CallError } from "./api.js";
import { ask, tell } from "./dialog.js";
import { duration, moment } from "./format.js";
import { skuInput } from "./search.js";
import { button, choice, field, h, note, select, textInput, toast } from "./view.js";

/**
 * @typedef {import("./replies.js").ToldOrder} Order
 * @typedef {{
 *   session: import("./api.js").Session, customer: string,
 *   story: import("./replies.js").CustomerPage, reload: (isForgotten?: boolean) => Promise<void>,
 * }} Desk
 * @typedef {Omit<import("./dialog.js").Question, "act"> & {change: () => object, done: string, forgets?: boolean}} Help
 */

const OUTDATED = 412;

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/** It leaves room for the rest of a new order's number, which can have 128 bytes. */
const OLD_NUMBER_BYTES_MAX = 90;
/** Of the 32 digits of an id, the last 8 tell the new orders of one old order apart. */
const OMITTED_ID_DIGITS = 24;

const EXCEPTION =
  "The order passes the waiting room, the times, the quota and the limits, and counts in no drop. The reason stays with it, so enter no personal data.";

/** @param {Desk} desk @param {Order} order */
export function orderButtons(desk, order) {
  const isHeld = order.state === "held";
  const canReturn =
    order.state === "confirmed" && order.items.some((item) => item.returned < item.quantity);
  return [
    isHeld && helpButton(desk, "Give more time", () => extension(order)),
    isHeld && helpButton(desk, "Cancel the order", () => cancellation(order)),
    canReturn && helpButton(desk, "Record a return", () => returning(desk, order)),
    canReturn && helpButton(desk, "Exchange", () => exchange(desk, order)),
    canReturn && helpButton(desk, "Transfer", () => transfer(desk, order)),
  ];
}

/** @param {Desk} desk */
export function banButton(desk) {
  return desk.story.ban === null
    ? helpButton(desk, "Ban", () => ban(desk))
    : helpButton(desk, "Lift the ban", () => unban(desk));
}

/** @param {Desk} desk */
export function staffOrderButton(desk) {
  return helpButton(desk, "Place an order", () => staffOrder(desk));
}

/** @param {Desk} desk */
export function forgetButton(desk) {
  return helpButton(desk, "Forget", () => forgetting(desk));
}

/** @param {Desk} desk @param {string} text @param {() => Help | Promise<Help>} prepare */
function helpButton(desk, text, prepare) {
  return button(text, async () => {
    const reload = (isForgotten = false) => desk.reload(isForgotten).catch((error) => tell("The page is not current", error));
    const help = await Promise.resolve(prepare()).catch((error) => tell(text, error));
    if (!help) return reload();
    // A second click can come while the first one waits for the node.
    if (document.querySelector("dialog[open]")) return;
    const { change, done, forgets, ...question } = help;
    const firstId = desk.story.return_id;
    let refusals = 0;
    let mayBeDone = false;
    const act = async () => {
      try {
        await call("help", change());
      } catch (error) {
        if (!(error instanceof CallError)) throw error;
        const isUnknown = [0, 503].includes(error.status);
        if (error.status === OUTDATED || (mayBeDone && !isUnknown)) {
          dialog.close();
          tell("Look at what has happened meanwhile", error);
          return false;
        }
        mayBeDone ||= isUnknown;
        // A refusal is the outcome of its id for ever, so a corrected request needs another one.
        if (!isUnknown) desk.story.return_id = `${firstId}-${++refusals}`;
        throw error;
      }
      // The dialog stays until the buttons behind it are the new ones.
      await reload(forgets);
    };
    const dialog = ask({ ...question, act });
    if (await dialog.closed) toast(done);
    else await reload();
  });
}

/** @param {Order} order @returns {Promise<Help>} */
async function extension({ order }) {
  const { deadline_ms, latest_ms } = await call("hold-limit", { order });
  const until = (/** @type {number} */ ms) => `until ${moment(ms, { timeStyle: "short" })}`;
  const mostMs = latest_ms - deadline_ms;
  if (mostMs <= 0) {
    throw new Error(`This cart has all the time that its products allow, ${until(latest_ms)}.`);
  }
  const steps = [5, 10, 15, 30, 60].map((minutes) => minutes * MINUTE_MS);
  const deadlines = select(
    [...steps.filter((ms) => ms < mostMs), mostMs].map((ms) => [
      String(deadline_ms + ms),
      `${duration(ms)} more, ${until(deadline_ms + ms)}`,
    ]),
  );
  return {
    title: `Give more time for the order ${order}?`,
    content: field("Time to pay", deadlines, `This cart can be kept ${until(latest_ms)} at most.`),
    confirm: "Give more time",
    change: () => ({ action: "extend", order, deadline_ms: Number(deadlines.value) }),
    done: "The customer has more time.",
  };
}

/** @param {Order} order @returns {Help} */
function cancellation({ order }) {
  return {
    title: `Cancel the order ${order}?`,
    content: h(
      "p",
      {},
      "Its units go to other customers at once, and it can no longer be paid. This cannot be undone.",
    ),
    confirm: "Cancel the order",
    cancel: "Keep it",
    isDangerous: true,
    change: () => ({ action: "cancel", order }),
    done: "The order is cancelled.",
  };
}

/**
 * Asks for units of an order. At first, it has one unit of an only product, and else none.
 * @param {Order} order @param {string} label It follows the SKU.
 */
function unitFields({ items }, label) {
  const open = items.filter((item) => item.returned < item.quantity);
  const inputs = open.map(({ quantity, returned }) => {
    const max = quantity - returned;
    return h("input", { type: "number", value: open.length === 1 ? 1 : 0, min: 0, max, required: true });
  });
  return {
    inputs,
    fields: open.map(({ product }, nth) => field(`Units of ${product} ${label}`, inputs[nth], `The order has ${inputs[nth].max}.`)),
    units: () => ({
      seen: items.reduce((sum, item) => sum + item.returned, 0),
      items: open.map(({ product }, nth) => [product, inputs[nth].valueAsNumber]).filter(([, number]) => number !== 0),
    }),
  };
}

/**
 * A number such as `A-1#1-exchange-3fa9c21b`. Its end is that of the page's id, so it stays for a
 * repeat, and differs on another page and after a refusal.
 * @param {Desk["story"]} story @param {Order} old @param {"exchange" | "transfer"} kind
 */
function defaultNumber(story, old, kind) {
  const first = old.order.replace(/-(exchange|transfer)-[0-9a-f]{8}(-\d+)*$/, "");
  const { read } = new TextEncoder().encodeInto(first, new Uint8Array(OLD_NUMBER_BYTES_MAX));
  return `${first.slice(0, read)}-${kind}-${story.return_id.slice(OMITTED_ID_DIGITS)}`;
}

/** The units follow the sum of `given` until the person types them. @param {HTMLInputElement[]} given */
function newItemFields(given = []) {
  const { input: product, list } = skuInput();
  const quantity = h("input", { type: "number", value: 1, min: 1, required: true });
  let isTyped = false;
  quantity.addEventListener("input", () => (isTyped = true));
  const follow = () => isTyped || (quantity.valueAsNumber = given.reduce((sum, it) => sum + (it.valueAsNumber || 0), 0));
  for (const input of given) input.addEventListener("input", follow);
  return {
    fields: [
      field("The product that the customer gets", product),
      list,
      field("Units that the customer gets", quantity),
    ],
    items: () => [[product.value.trim(), quantity.valueAsNumber]],
  };
}

/** Asks for the number of a new order. @param {() => string} byDefault */
function newOrderField(byDefault) {
  const number = textInput({ maxlength: 128 });
  return {
    field: field(
      "Number of the new order",
      number,
      "If you leave it empty, Sluice chooses one. After a refusal, enter another.",
    ),
    id: () => number.value.trim() || byDefault(),
  };
}

/** @param {Desk} desk @returns {Help} */
function staffOrder({ customer, story }) {
  const wanted = newItemFields();
  const reason = textInput({ required: true, maxlength: 200 });
  const newOrder = newOrderField(() => `staff-${story.return_id}`);
  return {
    title: `Place an order for ${customer}?`,
    content: [
      wanted.fields,
      field("Reason for an exception", reason, EXCEPTION),
      newOrder.field,
      note("The units are sold at once, and your order system ships them. Sluice takes no money."),
    ],
    confirm: "Place the order",
    change: () => ({
      action: "staff_order",
      id: newOrder.id(),
      customer,
      items: wanted.items(),
      reason: reason.value.trim(),
    }),
    done: "The order is placed.",
  };
}

/** @param {Desk} desk @param {Order} old @returns {Help} */
function exchange({ session, customer, story }, old) {
  const { inputs, fields, units } = unitFields(old, "that have come back");
  const wanted = newItemFields(inputs);
  const reason = textInput({ maxlength: 200 });
  const resells = h("input", { type: "checkbox", checked: true });
  const isLate = h("input", { type: "checkbox" });
  const newOrder = newOrderField(() => defaultNumber(story, old, "exchange"));
  return {
    title: `Exchange units of the order ${old.order}?`,
    content: [
      fields,
      wanted.fields,
      choice("Sell the old units again", resells, "Switch this off if they are damaged."),
      choice("Also if the drop has ended", isLate),
      session.may_operate && field("Reason for an exception", reason, `Optional. ${EXCEPTION}`),
      newOrder.field,
      note("The customer gets a new paid order. If that is not possible, nothing changes."),
    ],
    confirm: "Make the exchange",
    change: () => ({
      action: "exchange",
      id: newOrder.id(),
      order: old.order,
      customer,
      ...units(),
      new_items: wanted.items(),
      writes_off: !resells.checked,
      is_after_closing: isLate.checked,
      staff_reason: reason.value.trim() || null,
    }),
    done: "The exchange is made.",
  };
}

/** @param {Desk} desk @param {Order} old @returns {Help} */
function transfer({ customer, story }, old) {
  const { fields, units } = unitFields(old, "to transfer");
  const to = textInput({ required: true, maxlength: 128 });
  const mayBuy = h("input", { type: "checkbox" });
  const newOrder = newOrderField(() => defaultNumber(story, old, "transfer"));
  return {
    title: `Transfer units of the order ${old.order}?`,
    content: [
      fields,
      field("The new owner", to),
      choice("The giver may buy as many again", mayBuy),
      newOrder.field,
      note("The new owner gets a new paid order. Nobody else can buy the units meanwhile."),
    ],
    confirm: "Make the transfer",
    change: () => ({
      action: "transfer",
      id: newOrder.id(),
      order: old.order,
      customer,
      ...units(),
      to: to.value.trim(),
      keeps_limit: !mayBuy.checked,
    }),
    done: "The transfer is made.",
  };
}

/** @param {Desk} desk @param {Order} old @returns {Help} */
function returning({ customer }, old) {
  const { order } = old;
  const { fields, units } = unitFields(old, "that have come back");
  const resells = h("input", { type: "checkbox", checked: true });
  return {
    title: `Record a return of the order ${order}?`,
    content: [
      fields,
      choice("Sell these units again", resells, "Switch this off if they are damaged."),
      note(
        "Sluice refunds no money. It tells your order system about the return. This cannot be undone.",
      ),
    ],
    confirm: "Record the return",
    change: () => ({
      action: "return",
      order,
      customer,
      ...units(),
      writes_off: !resells.checked,
    }),
    done: "The return is recorded.",
  };
}

/**
 * @param {Pick<Desk, "session" | "customer"> & {story: {now_ms: number}}} desk
 * @returns {Help}
 */
export function ban({ session, customer, story }) {
  const reason = select(session.ban_reasons.map(({ code, words }) => [String(code), words]));
  const hours = select([
    ["1", "1 hour"],
    ["24", "1 day"],
    ["168", "7 days"],
    ["720", "30 days"],
    ["0", "Until staff lift it"],
  ]);
  hours.value = "24";
  const loaded = performance.now();
  const untilMs = () =>
    Math.round(story.now_ms + performance.now() - loaded) + Number(hours.value) * HOUR_MS;
  return {
    title: `Ban ${customer}?`,
    content: [
      h(
        "p",
        {},
        "The customer can then order nothing under exactly this name, in any drop. Unpaid carts are cancelled, and paid orders stay.",
      ),
      field("Reason", reason),
      field("Duration", hours),
    ],
    confirm: "Ban the customer",
    isDangerous: true,
    change: () => ({
      action: "ban",
      customer,
      reason: Number(reason.value),
      until_ms: hours.value === "0" ? 0 : untilMs(),
    }),
    done: "The customer is banned.",
  };
}

/** @param {Pick<Desk, "customer">} desk @returns {Help} */
export function unban({ customer }) {
  return {
    title: `Lift the ban of ${customer}?`,
    content: h(
      "p",
      {},
      "The customer can order again. Carts that the ban has cancelled stay cancelled.",
    ),
    confirm: "Lift the ban",
    change: () => ({ action: "unban", customer }),
    done: "The ban is lifted.",
  };
}

/** @param {Desk} desk @returns {Help} */
function forgetting({ customer }) {
  return {
    title: `Forget ${customer}?`,
    content: h(
      "p",
      {},
      "Sluice erases the name, the notes, and the cards and addresses of this customer, and tells the order systems. The orders and a ban stay without the name. Waiting carts lose their places. This cannot be undone.",
    ),
    confirm: "Forget the customer",
    isDangerous: true,
    change: () => ({ action: "forget", customer }),
    done: "The customer is forgotten.",
    forgets: true,
  };
}
