// The page on which an operator sees and changes how fast each drop lets customers in.

import { call } from "./api.js";
import { ask } from "./dialog.js";
import { count, moment, words } from "./format.js";
import { keepCurrent, update } from "./live.js";
import { pager } from "./pager.js";
import { button, buttons, card, field, fill, h, heading, note, textInput, toast } from "./view.js";

/**
 * @import {DropRates} from "./replies.js"
 * @typedef {{key: string, label: string, value: string, hint: string}} RateField
 */

const FORMS = "Such as 5/s, 100/min or none. The burst is how many may arrive at once.";

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function ratesPage(root, { session, left }) {
  /** @type {Map<string, DropRates>} A button outlives the rates with which it was drawn. */
  const latest = new Map();

  /** @param {DropRates} drop */
  function actions(drop) {
    /** @param {string} text @param {(drop: DropRates) => RateField[]} fieldsOf */
    const edit = (text, fieldsOf) =>
      button(text, () => editRates(drop.sale, fieldsOf(latest.get(drop.sale) ?? drop), list.reload));
    return buttons(
      edit("Limit the requests", requestFields),
      drop.room && edit("Change the admissions", roomFields),
    );
  }

  /** @param {number | undefined} from */
  async function load(from) {
    const { drops, next } = await call("rates", { from });
    for (const drop of drops) latest.set(drop.sale, drop);
    const cards = drops.map((it) => card(it.sale, facts(it), session.may_operate && actions(it)));
    const none = h("div", { class: "card empty" }, h("p", {}, "There is no drop yet."));
    return { content: cards.length > 0 ? cards : none, next };
  }

  /** @type {ReturnType<typeof pager>} */
  const list = pager("drops", load, update);
  await list.reload();
  if (left.aborted) return;
  const warning = h("div", { role: "alert" });
  const below = note(
    "Lower a rate if your shop is overloaded. A customer beyond a limit is told to try later.",
  );
  const top = heading({ title: "Rate limits", back: ["Servers", "#servers"], below });
  fill(root, top, warning, list.element);
  await keepCurrent(left, warning, list.reload);
}

/** @param {DropRates} drop */
function facts(drop) {
  const { has_ended, opens_ms, needs_ticket, room } = drop;
  const rows = [...requestFields(drop), ...roomFields(drop)].map((it) => [it.label, it.value]);
  if (room) {
    rows.push(
      ["Waiting room", words(room.phase)],
      ["Not yet called, about", count(room.waiting)],
      ["Admitted so far", `${count(room.admitted)}, of whom ${count(room.ordered)} ordered`],
    );
  }
  const start = opens_ms ? `Its start is ${moment(opens_ms)}.` : "It has no start time.";
  const items = rows.map(([title, value]) => h("div", {}, h("dt", {}, title), h("dd", {}, value)));
  return [
    note(has_ended ? "It has ended." : start, needs_ticket && !room && " Orders need a ticket."),
    h("dl", { class: "facts" }, items),
  ];
}

/** @param {DropRates} drop @returns {RateField[]} */
function requestFields({ user_rate, sale_rate }) {
  return [
    { key: "user_rate", label: "Requests of each customer", value: user_rate, hint: FORMS },
    { key: "sale_rate", label: "Requests of all customers", value: sale_rate, hint: "" },
  ];
}

/** @param {DropRates} drop @returns {RateField[]} */
function roomFields({ room }) {
  if (!room) return [];
  const value = `${room.rate_per_minute}/min`;
  const hint = "Such as 600/min. Nobody loses a place in the waiting room.";
  return [{ key: "room_rate", label: "Customers admitted", value, hint }];
}

/** @param {string} sale @param {RateField[]} fields @param {() => Promise<void>} reload */
function editRates(sale, fields, reload) {
  const inputs = fields.map(({ value }) => textInput({ value, required: true }));
  async function act() {
    const rates = fields.map(({ key }, nth) => [key, inputs[nth].value]);
    await call("change-rates", { sale, ...Object.fromEntries(rates) });
    await reload();
    toast("The new rates apply.");
  }
  const content = fields.map(({ label, hint }, nth) => field(label, inputs[nth], hint));
  ask({ title: `Change the rates of ${sale}?`, content, confirm: "Change the rates", act });
}
