// The buttons that steer a drop.

import { call, zone } from "./api.js";
import { ask, tell } from "./dialog.js";
import { hasEnded } from "./drop-list.js";
import { fromInput, isFuture, loadDrop, moveStart, toInput } from "./form.js";
import { moment, plural } from "./format.js";
import { review } from "./plan.js";
import { address, banner, button, buttonLink, choice, field, fill, h, textInput, toast } from "./view.js";

/**
 * `input` reads the fields of `content`. `facts` says what the drop has when the dialog opens.
 * @typedef {{
 *   action: string, verb: string, confirm?: string, effect: string, done: string,
 *   title?: string, facts?: (drop: Drop) => string,
 *   content?: import("./view.js").Part[], input?: () => object, isDangerous?: boolean,
 * }} Steering
 * @typedef {import("./drop-list.js").Drop} Drop
 * @typedef {() => Promise<void>} Refresh
 */

const MESSAGE_MAX = 200;

/** @type {Steering} */
const RESUME = {
  action: "resume",
  verb: "Resume",
  effect: "Customers can order again, as far as the schedule allows it.",
  done: "The pause has ended.",
};

const OWN_TERMS = "Products that sell outside drops stay on sale, without the limits of the drop.";

/** @type {Steering} */
const END = {
  action: "end",
  verb: "End",
  effect: `The drop takes no more orders, and the waiting room closes. Customers can still pay for their carts. ${OWN_TERMS}`,
  facts: ({ left, held }) =>
    `${left === null ? "The rest of its stock goes" : `Up to ${plural(left, "unit")} go`} back for later sales, and so does whatever is not paid of the ${plural(held, "held unit")}.`,
  done: "The drop has ended.",
  isDangerous: true,
};

/** @type {Steering} */
const CALL_OFF = {
  action: "call_off",
  verb: "Call off",
  effect:
    "The drop ends for good, and all its unpaid carts are cancelled, also those that wait. Paid orders stay. You cannot undo this.",
  done: "The drop is called off.",
  isDangerous: true,
};

/** @param {Drop} drop @param {Refresh} refresh */
export function actionsOf(drop, refresh) {
  const { sale, state, is_drop, has_slots, opens_ms } = drop;
  const steer = (/** @type {Steering} */ steering) => steeringButton(drop, steering, refresh);
  const isWaiting = ["unscheduled", "scheduled", "presale"].includes(state);
  const mayPostpone = is_drop && opens_ms !== null && (isWaiting || state === "paused");
  const postponeAll = () =>
    postponeByForm(drop, refresh).catch((error) => tell("The drop cannot be postponed", error));
  const startAll = () => startByForm(drop, refresh).catch((error) => tell("The drop cannot be started", error));
  return [
    is_drop && state !== "called_off" && (state !== "ended" || drop.held > 0) && steer(CALL_OFF),
    !hasEnded(drop) && steer(END),
    state === "paused" ? steer(RESUME) : !hasEnded(drop) && steer(pause(drop)),
    is_drop && isWaiting && !drop.trial && steer(trial()),
    // Without a start, no slot is the next one.
    isWaiting && (has_slots && opens_ms === null ? button("Start now", startAll) : steer(earlyStart(drop))),
    mayPostpone && steer(postponement(drop, opens_ms)),
    mayPostpone && has_slots && button("Postpone", postponeAll),
    is_drop && buttonLink("Repeat", address("copy", { sale })),
    is_drop && state !== "called_off" && buttonLink("Edit", address("edit", { sale }), "primary"),
  ];
}

/**
 * Says that a trial runs, or that its orders still have units.
 * @param {Drop} drop @param {number} soldInTrials @param {Refresh} refresh
 */
export function trialBanner(drop, soldInTrials, refresh) {
  if (!drop.trial && soldInTrials === 0) return null;
  const returns = h("input", { type: "checkbox", checked: true });
  const verb = drop.trial ? "End the trial" : "Return the units";
  const steering = {
    action: "end_trial",
    verb,
    title: drop.trial ? "End the trial, and return its units" : verb,
    confirm: verb,
    effect:
      "Unpaid carts of testers are cancelled. Your order system gets each return as an event, and Sluice refunds nothing.",
    done: "The trial is over.",
    content: [drop.trial && choice("Return what the testers have paid for", returns)],
    input: () => ({ returns_orders: returns.checked }),
  };
  return banner(
    drop.trial ? "info" : "warn",
    drop.trial ? `A trial runs until ${moment(drop.trial.closes_ms ?? 0)}` : "A trial has ended",
    h("p", {}, `Testers have paid for ${plural(soldInTrials, "unit")} of the real stock.`),
    h("p", {}, steeringButton(drop, steering, refresh)),
  );
}

/** @param {Drop} drop @param {Steering} steering @param {Refresh} refresh */
function steeringButton({ sale, revision, slot_ms }, steering, refresh) {
  const { action, verb, confirm = `${verb} the drop`, isDangerous } = steering;
  async function act() {
    const { returned, kept } = await call("steer", {
      sale,
      revision,
      slot_ms,
      action,
      ...steering.input?.(),
    });
    await refresh();
    if (kept)
      tell(
        `${plural(kept, "unit")} cannot come back`,
        "The products may be sealed, or their return period may have passed",
      );
    else toast(steering.done + (returned ? ` ${plural(returned, "unit")} came back.` : ""));
  }
  async function open() {
    const facts = h("p", {});
    const content = [h("p", {}, steering.effect), facts, ...(steering.content ?? [])];
    ask({ title: `${sale}: ${(steering.title ?? verb).toLowerCase()}?`, content, confirm, act, isDangerous });
    // A failure shows when the dialog is sent.
    const results = steering.facts && (await call("results", { sale, limit: 0 }).catch(() => null));
    if (results) fill(facts, steering.facts?.(results.drop));
  }
  return button(verb, open, isDangerous ? "danger" : "");
}

/** Whether its present round, or the presale of it, has begun. @param {Drop} drop */
export const hasBegun = ({ presale_ms, opens_ms, now_ms }) =>
  (presale_ms ?? opens_ms ?? Infinity) <= now_ms;

/** @param {Drop} drop */
function begunWarning(drop) {
  const effect = `It takes no order until its new start. All places in a waiting room end, and there is a new draw. ${OWN_TERMS} A pause does not stop that.`;
  return hasBegun(drop) && banner("warn", "The drop has begun", h("p", {}, effect));
}

/** @param {Drop} drop @returns {Steering} */
function earlyStart({ closes_ms }) {
  const end = closes_ms === null ? "It has no end." : `It sells until ${moment(closes_ms)}.`;
  return {
    action: "start",
    verb: "Start now",
    confirm: "Start now",
    effect: `Customers can order at once, instead of at the next planned start. ${end}`,
    done: "The drop is on sale.",
  };
}

/** @param {Drop} drop @returns {Steering} */
function pause(drop) {
  const message = h("input", { maxlength: MESSAGE_MAX, placeholder: "We are back in a moment." });
  return {
    action: "pause",
    verb: "Pause",
    effect:
      "The drop takes no orders until you resume it. The schedule stays. Customers can still pay for their carts, and keep their places in the waiting room and the waiting list.",
    done: "The drop is paused.",
    content: [
      drop.is_drop && (drop.has_usual_orders || !hasBegun(drop)) && h("p", {}, OWN_TERMS),
      field("Message for customers", message, "The waiting room shows it, and your shop can."),
    ],
    input: () => ({ message: message.value }),
  };
}

/** @returns {Steering} */
function trial() {
  const testers = textInput({ required: true, placeholder: "mia@example.com, sam@example.com" });
  const wait = h("input", { type: "number", value: 0, min: 0, max: 1440, required: true });
  const length = h("input", { type: "number", value: 30, min: 1, max: 1440, required: true });
  return {
    action: "try",
    verb: "Try",
    effect:
      "Only your testers can buy. The trial has a quota, limits and a draw of its own, so it spends nothing of the drop. Its orders take real units until you return them.",
    done: "The trial has begun.",
    content: [
      field("Testers", testers, "Their names as your shop sends them, separated by commas."),
      field("Minutes until it opens", wait, "In this time, testers can join the waiting room."),
      field("Minutes that it stays open", length),
    ],
    input: () => ({
      testers: testers.value.split(",").flatMap((name) => name.trim() || []),
      wait_minutes: wait.valueAsNumber,
      minutes: length.valueAsNumber,
    }),
  };
}

/** @param {Drop} drop @param {number} opensMs @returns {Steering} */
function postponement(drop, opensMs) {
  const isSlot = drop.has_slots;
  const value = toInput(new Date(opensMs).toJSON() ?? undefined, zone());
  const start = h("input", { type: "datetime-local", required: true, value });
  const entries =
    drop.has_early_entries &&
    banner(
      "warn",
      "Entries move with the start",
      h("p", {}, "If customers can enter or join now, they cannot until the same time before the new start."),
    );
  return {
    action: "postpone",
    verb: isSlot ? "Postpone the slot" : "Postpone",
    confirm: isSlot ? "Postpone the slot" : undefined,
    effect: `It keeps its planned length, and its presale moves with it.${isSlot ? " All other slots stay." : ""}`,
    done: "The start has moved.",
    content: [begunWarning(drop), entries, field("New start", start, `In ${zone()}.`)],
    input: () => ({ start: fromInput(start.value) }),
  };
}

/** Postpones all slots of a drop. @param {Drop} drop @param {Refresh} refresh */
async function postponeByForm(drop, refresh) {
  const { sale } = drop;
  const { form } = await loadDrop({ sale });
  const origin = { source: { sale }, form: structuredClone(form) };
  const value = toInput(form.opens, form.time_zone);
  const start = h("input", { type: "datetime-local", required: true, value });
  const movesEnd = isFuture(form.opens, form.time_zone);
  const effect = `The slots keep their hours, and those before this time are left out. The end ${movesEnd ? "moves by as much" : "stays"}.`;
  const content = field("New start", start, `In ${form.time_zone}. ${effect}`);
  const dialog = ask({
    title: `Postpone ${sale}`,
    content: [begunWarning(drop), content],
    confirm: "Review the changes",
    act: () => {},
  });
  if (!(await dialog.closed)) return;
  moveStart(form, fromInput(start.value), { movesEnd });
  if ((await review({ origin, form })) === "saved") await refresh();
}

/** Lets the slots of a drop without a start begin. @param {Drop} drop @param {Refresh} refresh */
async function startByForm({ sale, now_ms }, refresh) {
  const { form } = await loadDrop({ sale });
  const opens = fromInput(toInput(new Date(now_ms).toISOString(), form.time_zone));
  if ((await review({ origin: { source: { sale }, form }, form: { ...form, opens } })) === "saved") await refresh();
}
