// The card of the editor for the raffle and the waiting list.

import { bound } from "./editor-cards.js";
import { fromMinutes, toMinutes } from "./form.js";
import { card, choice, field, h, note } from "./view.js";

/** @import {Form} from "./form.js" */

const ANSWER_TIME = "1h";

/** @param {Form} form */
export function listCard(form) {
  const list = form.waiting_list ?? { answer_time: ANSWER_TIME };
  const details = h("div", { class: "stack", hidden: !form.waiting_list }, listFields(list));
  const isOn = h("input", { type: "checkbox", checked: form.waiting_list !== undefined });
  isOn.addEventListener("change", () => {
    form.waiting_list = isOn.checked ? list : undefined;
    details.hidden = !isOn.checked;
  });
  const effect = "When a cart has its turn, Sluice holds its units. The customer need not be present.";
  return card("Raffle and waiting list", choice("Let carts wait for units", isOn, effect), details);
}

/** A beacon stays as a file has set it. @param {NonNullable<Form["waiting_list"]>} list */
function listFields(list) {
  /** @param {"answer_time" | "raffle_opens" | "raffle_closes"} key @param {string} placeholder @param {string} [usual] */
  const minutes = (key, placeholder, usual) =>
    bound(
      ["waiting_list", key],
      { value: toMinutes(list[key] ?? ""), inputmode: "numeric", placeholder },
      (text) => (list[key] = text ? fromMinutes(text) : usual),
    );
  /** @param {"size" | "form"} key @param {string} placeholder */
  const plain = (key, placeholder) =>
    bound(["waiting_list", key], { value: list[key], placeholder }, (text) => (list[key] = text));
  return [
    field(
      "Minutes to answer an offer",
      minutes("answer_time", toMinutes(ANSWER_TIME), ANSWER_TIME),
      "After this time, the units go to the next cart.",
    ),
    field(
      "Raffle opens, in minutes before the start",
      minutes("raffle_opens", "No raffle"),
      "Its carts get a random order, and later ones follow. A day has 1440 minutes.",
    ),
    field("Raffle closes, in minutes before the start", minutes("raffle_closes", "0")),
    field("Most waiting carts", plain("size", "100000")),
    field("Address of the shop's form", plain("form", "None"), "Such as /waitlist, for a link on the waiting page."),
    note("Your shop must take the entries, and tell customers about their offers."),
  ];
}
