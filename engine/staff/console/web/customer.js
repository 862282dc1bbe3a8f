// The page of a customer: their story in sentences, and whether they can buy a product now.

import { call } from "./api.js";
import { moment, plural, sentence } from "./format.js";
import { banButton, forgetButton, orderButtons, staffOrderButton } from "./help.js";
import { pagedRows, placeOf } from "./pager.js";
import { paymentsCard } from "./payments.js";
import { customerAddress, find, forgottenAddress, orderAddress, productAddress, skuInput } from "./search.js";
import { titled } from "./titles.js";
import {
  badge,
  banner,
  buttons,
  card,
  field,
  fill,
  h,
  heading,
  link,
  name,
  note,
  toast,
} from "./view.js";

/** @import {CustomerPage, PurchaseExplanation, RelatedOrder, ToldOrder} from "./replies.js" */
/** @import {Visit} from "./api.js" */
/** @import {Content, Level, Part} from "./view.js" */

/** @type {Record<string, Level>} The other labels are about exchanges and transfers. */
const LEVELS = {
  Held: "warn",
  Paid: "good",
  Cancelled: "quiet",
  "Not paid": "quiet",
  "Payment failed": "quiet",
  Returned: "quiet",
  "Partly returned": "quiet",
};

/** The hash of a card or an address. Its page lists all orders that share it. */
const BUYER_KEY = /^[a-z0-9_]{1,8}:[0-9a-f]{8}-[0-9a-f]{16}$/;

const SPELLING =
  "The customer may still have tried. Copy the name from your shop, because each capital counts here.";

/** @param {HTMLElement} root @param {Visit} visit */
export function customerPage(root, visit) {
  return showCustomer(root, visit, visit.query.get("name") ?? "");
}

/** @param {HTMLElement} root @param {Visit} visit */
export async function orderPage(root, visit) {
  const { customer, order, was_refused } = await call("order", { order: visit.query.get("id") });
  await showCustomer(root, visit, customer, order);
  if (was_refused)
    root.firstElementChild?.after(
      banner("info", `The order ${order} was refused, and has taken nothing.`),
    );
  root.querySelector(".marked")?.scrollIntoView({ block: "nearest" });
}

/** @param {HTMLElement} root @param {Visit} visit @param {string} customer @param {string} [marked] */
async function showCustomer(root, { session, query }, customer, marked) {
  const top = h("div", { class: "stack" });
  const past = h("div", { class: "stack" });
  const question = purchaseQuestion(customer);
  const isKey = BUYER_KEY.test(customer);
  const mayHelp = session.may_support && !isKey;
  /** @type {{page: number} | undefined} */
  let place;

  async function load() {
    const story = await call("customer", { customer });
    // The name must leave the heading, the address and the history of the browser.
    const leaveName = () => location.replace(forgottenAddress(story.number));
    if (story.is_forgotten) leaveName();
    const reload = async (isForgotten = false) => (isForgotten ? leaveName() : load().then(question.askAgain));
    const desk = { session, customer, story, reload };
    const isForgotten = query.has("forgotten");
    const lists = [story.orders, story.payments, story.moved_carts, story.waiting, story.waiting_carts, story.refusals];
    const isUnknown = !story.ban && lists.every((list) => list.length === 0);
    const state = story.ban !== null && badge("bad", "Banned");
    fill(
      top,
      heading(
        { title: customer, back: ["Customers", "#search"], state },
        session.may_support && [
          session.may_operate && !isKey && staffOrderButton(desk),
          banButton(desk),
          !isKey && !isForgotten && forgetButton(desk),
        ],
      ),
      !session.may_support && note("You need the role support to see a ban, or to make changes."),
      isForgotten && banner("info", "This customer is forgotten", h("p", {}, "Sluice keeps the orders under this number, without the name.")),
      story.ban && banner("bad", "Banned", h("p", {}, story.ban)),
      isUnknown && !isForgotten && banner("warn", "Nothing is known under exactly this name", h("p", {}, SPELLING)),
    );
    /** @param {ToldOrder} order */
    const item = (order) =>
      orderItem(order, mayHelp ? orderButtons(desk, order) : [], order.order === marked);
    place ??= placeOf(story.orders.findIndex(({ order }) => order === marked));
    const orders = card(
      "Orders",
      pagedRows("orders", story.orders, (some) => listOf(some.map(item)), place),
      story.moved_carts.map(relatedOrder),
      story.gaps.map((gap) => note(gap)),
    );
    const attempts = h("div", { class: "columns" }, refusalsCard(story), waitingCard(story));
    // A payment that has bought nothing is usually why the customer writes.
    const hasBoughtNothing = story.payments.some(({ answer }) => answer !== "sold");
    const payments = paymentsCard(story.payments);
    if (hasBoughtNothing && payments) top.append(payments);
    fill(past, orders, !hasBoughtNothing && payments, waitingCartsCard(story), !isKey && attempts);
    return story;
  }

  // The message about a change for one customer must not stand on the page of the next.
  toast("");
  const story = await load();
  if (!mayHelp) return fill(root, top, past);
  // An answer that came later would push the buttons of the orders away from under the pointer.
  await question.suggest(story.refusals[0]?.product ?? story.orders[0]?.items[0].product ?? "");
  fill(root, top, question.element, past);
}

/** @param {HTMLElement[]} items */
const listOf = (items) =>
  items.length > 0 ? h("ul", { class: "list" }, items) : h("p", {}, "None is known.");

/** @param {RelatedOrder} related */
const relatedOrder = ({ words, order }) =>
  h("p", {}, link(orderAddress(order), `${words} ${order}`));

/** @param {string[]} sentences @returns {Content} */
const paragraphs = (sentences) => sentences.map((text) => h("p", {}, name(text)));

/** @param {ToldOrder} order @param {Part[]} actions @param {boolean} isMarked */
function orderItem(order, actions, isMarked) {
  const title = h(
    "div",
    { class: "line" },
    h("h3", {}, "Order ", name(order.order)),
    order.labels.map((label) => badge(LEVELS[label] ?? "info", label)),
  );
  const products = order.items.map(({ product }) => titled(product, productAddress(product)));
  const keys = order.keys.map((key) =>
    link(customerAddress(key), `Orders with the same ${key.split(":")[0]}`),
  );
  return h(
    "li",
    { class: isMarked && "marked" },
    h("div", { class: "line spread" }, title, buttons(actions)),
    h("div", {}, paragraphs(order.sentences)),
    order.links.map(relatedOrder),
    order.note !== null && note("The shop's note: ", name(order.note)),
    order.payment !== null && note("Payment: ", name(order.payment)),
    order.reference !== null && note("Reference for the payment: ", name(order.reference)),
    order.owner !== null && note("Customer: ", link(customerAddress(order.owner), order.owner)),
    h("div", { class: "line note" }, products, keys),
  );
}

/** @param {CustomerPage} story */
function waitingCard({ waiting }) {
  const stays = waiting.map(({ sale, sentences }) =>
    h("li", {}, h("h3", {}, sale ?? "An earlier drop"), h("div", {}, paragraphs(sentences))),
  );
  return card(
    "Time in the waiting room",
    listOf(stays),
    note(
      "Sluice can lose these steps at a restart and in a very large crowd. It does not know who has waited as a guest, or how long a page stayed open.",
    ),
  );
}

/** @param {CustomerPage} story */
function waitingCartsCard({ waiting_carts }) {
  if (waiting_carts.length === 0) return false;
  return card(
    "Raffles and waiting lists",
    listOf(waiting_carts.map((text) => h("li", {}, name(text)))),
    note("An offer is among the orders. Sluice remembers only the newest waits that have ended."),
  );
}

/** @param {CustomerPage} story */
function refusalsCard({ refusals }) {
  return card(
    "Recent refusals",
    listOf(refusals.map((refusal) => h("li", {}, name(refusal.sentence)))),
    note(
      "Sluice keeps only the last few refusals, and loses some in a large crowd and at a restart.",
    ),
  );
}

/** @param {PurchaseExplanation} explanation @param {string} units @returns {[Level, string]} */
function verdictOf({ can_buy, unchecked_keys }, units) {
  if (!can_buy) return ["bad", `No, the customer cannot buy ${units} now`];
  if (unchecked_keys.length === 0) return ["good", `Yes, the customer can buy ${units} now`];
  const keys = unchecked_keys.join(" and the ");
  return ["warn", `It depends on the ${keys}: the account may buy ${units} now`];
}

/** @param {string} customer */
function purchaseQuestion(customer) {
  const { input: product, list: skus } = skuInput();
  const quantity = h("input", { type: "number", value: 1, min: 1, max: 1_000_000, required: true });
  const tier = h("input", { type: "number", min: 0, max: 255, placeholder: "None" });
  const answer = h("div", { role: "status" });
  let asked = 0;

  /** Support often has the SKU in another letter case. */
  async function spelling() {
    const text = product.value.trim();
    const { names } = (await find(text)).products;
    return (
      names.find((sku) => sku === text) ??
      names.find((sku) => sku.toLowerCase() === text.toLowerCase()) ??
      text
    );
  }

  async function askAgain() {
    const nth = ++asked;
    if (product.value.trim() === "") return;
    try {
      const question = {
        customer,
        product: await spelling(),
        quantity: quantity.valueAsNumber,
        tier: Number(tier.value),
      };
      const explanation = await call("explain", question);
      const { obstacles, remarks, time_ms } = explanation;
      const asOf = note(
        link(productAddress(question.product), question.product),
        `, checked at ${moment(time_ms, { timeStyle: "medium" })}. The check takes no unit.`,
      );
      if (nth === asked)
        fill(
          answer,
          banner(
            ...verdictOf(explanation, plural(question.quantity, "unit")),
            paragraphs([...obstacles, ...remarks]),
            asOf,
          ),
        );
    } catch (error) {
      if (nth === asked)
        fill(answer, banner("warn", "There is no answer", h("p", {}, sentence(error))));
    }
  }

  const check = h("button", { class: "primary" }, "Check");
  const form = h(
    "form",
    { class: "inline" },
    field("Product", product),
    field("Units", quantity),
    field("Tier, if any", tier),
    check,
    skus,
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    askAgain();
  });
  /** @param {string} sku */
  function suggest(sku) {
    product.value = sku;
    return askAgain();
  }
  return { element: card("Can this customer buy this now?", form, answer), askAgain, suggest };
}
