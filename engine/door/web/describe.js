// @ts-check
// Chooses what the page says. The heading is what keeps this visitor from buying.

import { goToHomePage, goToLogin, goToShop } from "./leaving.js";
import { chosenProduct, hasChosenProduct, part, productName, say } from "./view.js";
import { allowedTime, countdown, dateAndTime, duration, people } from "./view.js";

/**
 * @typedef {import("./view.js").View} View
 * @typedef {import("./calls.js").WaitingPlace} WaitingPlace
 * @typedef {import("./calls.js").DrawState} DrawState
 *
 * @typedef {object} Situation
 * @property {import("./calls.js").PublicState} shared
 * @property {DrawState} draw The part of the public state about the draw of this visitor.
 * @property {number} now The door's time.
 * @property {number} mostAhead The most visitors who were ahead, for the bar.
 * @property {boolean} wantsForm Whether the visitor needs a place for the form of the waiting list.
 * @property {() => void} goToForm
 */

/** A later start has a date in place of a countdown. */
const COUNTDOWN_MS_MAX = 6 * 3600_000;

/** Nobody needs to keep the page open for a later start. */
const STAY_MS_MAX = 3600_000;

/** @param {DrawState} draw */
export const isSaleOver = ({ phase }) => phase === "sold_out" || phase === "closed";

/** Whether the cluster itself has said so. @param {import("./calls.js").PublicState} shared */
export const hasNoRoom = (shared) => shared.phase === "not_ready" && !shared.no_answer;

/** Such a visitor could get a ticket for a size that she does not want, and block it.
 * @param {DrawState} draw */
export function mustChoose({ phase, products = [] }) {
  const isGone = products.some(({ stock }) => ["sold_out", "in_carts", "closed"].includes(stock));
  const hasChoice = isGone && products.some(({ stock }) => stock === "available");
  return phase === "admitting" && hasChoice && !hasChosenProduct() && say("undecided.title") !== "";
}

/** The type checker reports a state without a case.
 * @param {import("./calls.js").VisitorState} me @param {Situation} situation
 * @param {() => void} joinAgain @returns {View} */
export function describe(me, situation, joinAgain) {
  const { shared, draw } = situation;
  /** @type {View["other"]} */
  const toShop = shared.shop_down ? undefined : ["to_shop", goToShop];
  /** @type {View["other"]} */
  const home = shared.shop_down ? undefined : ["to_shop", goToHomePage];
  const other = "has_badge" in me && me.has_badge ? toShop : home;
  // After the end, a protected page would send the visitor back here.
  const end = isSaleOver(draw) && !situation.wantsForm ? { ...endView(situation), other: home } : null;
  switch (me.state) {
    case "loading":
      return { name: me.state, waits: true };
    case "not_ready":
      if (hasNoRoom(shared)) return { name: me.state, waits: true };
      return { name: say("no_answer.title") ? "no_answer" : "loading", waits: true };
    case "admitted":
      return me.paused ? { ...pausedView(situation), other: toShop } : { name: "admitted", waits: true };
    case "waiting":
      return end ?? waitingView(me, situation);
    case "new":
      return end ?? { name: "loading", waits: true };
    case "login":
      if (end) return end;
      // The login is a page of the shop.
      if (shared.shop_down) return pausedView(situation);
      return { name: "login", figures: opening(situation), hint: sayReason(me), action: loginButton(me.login_page) };
    case "not_open":
      return end ?? laterListView(situation);
    case "blocked": {
      const hint = sayReason(me);
      const text = hint ? "blocked_network.text" : "blocked.text";
      return end ?? { name: "blocked", text, hint, action: ["try_again", () => location.reload()] };
    }
    case "missed":
    case "over":
      if (me.turn) return usedTurnView(me.turn, situation, joinAgain);
      return end ?? { name: me.state, action: ["join_again", joinAgain], other };
    case "banned":
      return end ?? { name: me.state, other };
    case "limit_reached":
    case "closed":
      if (me.turn?.stage === "holding" || (me.turn?.stage === "shopping" && me.state !== "closed")) {
        return usedTurnView(me.turn, situation, null);
      }
      return end ?? { name: me.state, other };
  }
}

/** @param {import("./calls.js").Invitation} offer @returns {View} */
export const captchaView = (offer) =>
  ({ name: "captcha", hint: sayReason(offer), other: loginButton(offer.login_page) });

/** For an admitted visitor who must click to go on.
 * @param {"loop" | "refused" | "admitted"} name @param {import("./calls.js").Turn} [turn] @returns {View} */
export function clickView(name, turn) {
  /** @type {View} */
  const view = { name, action: [name === "loop" ? "try_again" : "to_shop", goToShop] };
  if (name === "admitted") return view;
  if (turn?.stage === "shopping") view.hint = say("own_cart");
  if (turn?.units) view.hint = say("units_max", String(turn.units));
  // The return address itself can be the request that the shop refuses.
  if (name === "refused") view.action = ["to_shop", goToHomePage];
  return view;
}

/** @param {{reason?: import("./calls.js").Reason}} state */
function sayReason({ reason }) {
  if (reason === "address_banned") return say("address_excluded");
  return reason === "address_full" ? say(reason) : "";
}

/** @param {string | undefined} page @returns {View["action"]} */
const loginButton = (page) => (page ? ["log_in", () => goToLogin(page)] : undefined);

/** A cart and an order matter more to their buyer than the end of the sale.
 * @param {import("./calls.js").Turn} turn @param {Situation} situation
 * @param {(() => void) | null} joinAgain @returns {View} */
function usedTurnView({ stage, time_ms: time }, situation, joinAgain) {
  const hasEnded = isSaleOver(situation.draw);
  /** @type {View["action"]} */
  const again = hasEnded || !joinAgain ? undefined : ["join_again", joinAgain];
  /** @type {View["action"]} */
  const home = ["to_shop", goToHomePage];
  if (stage === "holding") {
    return { name: stage, figures: [["pay_by", dateAndTime(time)]], action: ["to_shop", goToShop], other: again };
  }
  if (stage === "paid") return { name: stage, action: home, other: again };
  if (hasEnded) return { ...endView(situation), other: home };
  if (stage === "over") return { name: stage, text: "expired.text", action: again, other: home };
  return { name: "shopping", action: home, other: again };
}

/** @param {Situation} situation @returns {View} */
function endView(situation) {
  const { shared, draw } = situation;
  if (draw.phase !== "sold_out") return { name: draw.phase };
  const view = { name: draw.phase, ...waitingListOffer(situation) };
  if (!shared.next_slot_ms || !say("next_slot")) return view;
  return { ...view, text: "next_slot.text", figures: [["next_slot", dateAndTime(shared.next_slot_ms)]] };
}

/** @param {Situation} situation @returns {Pick<View, "text" | "action">} */
function waitingListOffer({ shared, goToForm }) {
  if (!shared.waiting_list_form || shared.shop_down || !say("waiting_list")) return {};
  return { text: "waiting_list.text", action: ["waiting_list", goToForm] };
}

/** Before the start. @param {Situation} situation @returns {Pick<View, "hint" | "action">} */
function raffleOffer(situation, hasPlace = true) {
  const { shared, now, goToForm } = situation;
  if (!shared.raffle || !say("raffle")) return {};
  const { opens_ms: opens, closes_ms: closes } = shared.raffle;
  const isOpen = hasPlace && opens !== null && closes !== null && opens <= now && now < closes;
  const sentences = [presaleHint(situation).hint, say("raffle"), isOpen && say("raffle_closes", dateAndTime(closes))];
  const hint = sentences.filter(Boolean).join(" ");
  return isOpen && shared.waiting_list_form ? { hint, action: ["enter_raffle", goToForm] } : { hint };
}

/** @param {Situation} situation @returns {View} */
function laterListView(situation) {
  const time = situation.draw.list_opens_ms;
  const figures = opening(situation);
  if (time) figures.unshift(["list_opens_at", dateAndTime(time)]);
  return { name: "list_later", figures, ...presaleHint(situation), ...raffleOffer(situation, false) };
}

/** Only for those who wait for the public start.
 * @param {Situation} situation @returns {Pick<View, "hint" | "other">} */
function presaleHint({ shared, draw, now }) {
  const start = shared.presale_ms;
  if (!start || draw.opens_ms !== shared.opens_ms) return {};
  const hint = start > now ? say("presale", dateAndTime(start)) : say("presale_now");
  return hint ? { hint, other: loginButton(part("room").dataset.login) } : {};
}

/** @param {Situation} situation @returns {View} */
function pausedView({ shared }) {
  return { name: "paused", title: say(shared.shop_down ? "shop_down.title" : "paused.title"), waits: true };
}

/** An older translation has only the texts of a countdown.
 * @param {Situation} situation @param {number} ms */
const opensAfter = ({ draw, now }, ms) => (draw.opens_ms ?? 0) > now + ms && say("planned.title") !== "";

/** @param {Situation} situation @returns {[string, string][]} */
function opening(situation) {
  const { draw, now } = situation;
  const start = draw.opens_ms ?? 0;
  if (draw.phase !== "countdown" || start <= now || situation.shared.paused) return [];
  if (opensAfter(situation, COUNTDOWN_MS_MAX)) return [["opens_at", dateAndTime(start)]];
  return [["opens_in", countdown(start - now)]];
}

/** @param {Situation} situation */
function waitingAdvice(situation) {
  if (opensAfter(situation, STAY_MS_MAX)) return say("may_close");
  const absence = situation.shared.absence_ms ?? 0;
  return (absence >= 60_000 && say("may_lock", allowedTime(absence))) || say("keep_open");
}

/** @param {Situation} situation */
function deadlines({ shared: { ticket_ms: ticket, turn_ms: turn } }) {
  const sentences = [ticket && say("ticket_length", allowedTime(ticket)), turn && say("turn_length", allowedTime(turn))];
  return sentences.filter(Boolean).join(" ");
}

/** @param {WaitingPlace} me @param {Situation} situation @returns {View} */
function waitingView(me, situation) {
  const { phase, products } = situation.draw;
  // Nobody waits in a room that is off, so either the place or the cached state is out of date.
  if (phase === "off") return { name: "loading", waits: true };
  const { raffle, absence_ms: absence } = situation.shared;
  const units = me.units_max ? { chosen: me.units ?? 1, most: me.units_max } : undefined;
  const view = { waits: true, products, units, hint: deadlines(situation), advice: waitingAdvice(situation) };
  /** @type {[string, string][]} */
  const figures = me.ahead === null ? [] : [["ahead", people(me.ahead)]];

  const choice = products?.find(({ name }) => name === chosenProduct());
  const choiceName = productName(chosenProduct(), choice?.title);
  const stock = choice?.stock;
  const isGone = stock === "sold_out" || stock === "closed" || me.obstacle === "no_stock";
  if (phase === "paused" || situation.shared.paused) {
    return { ...view, ...pausedView(situation), ...(isGone ? { text: "choice_gone" } : { figures }) };
  }
  if (isGone) {
    const why = say(stock === "closed" ? "stock.closed" : "stock.sold_out");
    const title = `${choiceName} · ${why}`;
    const action = stock === "closed" ? undefined : waitingListOffer(situation).action;
    return { ...view, name: "choice_gone", title, text: "choice_gone", figures: opening(situation), action };
  }
  if (phase === "countdown") {
    const waits = !opensAfter(situation, COUNTDOWN_MS_MAX);
    const name = waits ? "countdown" : "planned";
    const text = me.ahead === null ? `${name}.text` : "countdown_late.text";
    // The styles of a template know both as a countdown.
    const heading = { name: "countdown", title: say(`${name}.title`) };
    const others = { ...presaleHint(situation), ...raffleOffer(situation) };
    const hint = [others.hint, view.hint].filter(Boolean).join(" ");
    return { ...view, ...heading, text, waits, figures: opening(situation), ...others, hint };
  }
  if (mustChoose(situation.draw)) {
    const hint = absence ? say("choose_within", allowedTime(absence)) : "";
    return { ...view, name: "undecided", waits: false, asksForProduct: true, hint, advice: "" };
  }
  if (me.obstacle === "outnumbered") return { ...view, name: "waiting", text: "outnumbered" };
  // Nobody counts the entrants of a raffle who are ahead.
  const list = { ...waitingListOffer(situation), ...(raffle && { figures: [], hint: say("raffle") }) };
  if (phase === "in_carts") return { ...view, name: phase, figures, ...list };
  if (phase === "not_open" || phase === "full") return { ...view, name: phase, figures };
  if (stock === "not_open") {
    return { ...view, name: "not_open", title: `${choiceName} · ${say("stock.not_open")}` };
  }
  if (stock === "in_carts" || me.obstacle === "all_taken") {
    return { ...view, name: "waiting", text: "choice_in_carts", figures: me.ahead ? figures : [], ...list };
  }
  if (me.wait_ms !== null) figures.push(["wait", duration(me.wait_ms)]);
  const { mostAhead } = situation;
  const progress = Math.max(0.03, 1 - (me.ahead ?? mostAhead) / Math.max(mostAhead, 1));
  return { ...view, name: me.called ? "called" : "waiting", figures, progress };
}
