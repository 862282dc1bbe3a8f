// The payments that Sluice could not decide.

import { call } from "./api.js";
import { moment, plural } from "./format.js";
import { address, badge, banner, card, fill, h, heading, link, name, note, table } from "./view.js";

/** @type {Record<string, string>} */
const CAUSES = {
  lost: "Its answer may have been lost in a disaster.",
  evicted: "Sluice no longer remembers its answer.",
  sold_without_id: "Its cart was sold without the id of a payment.",
};

/** @type {Record<string, [import("./view.js").Level, string]>} */
const ANSWERS = {
  sold: ["good", "Sold"],
  failed: ["quiet", "Failed"],
  refund: ["warn", "Refund"],
  unknown: ["bad", "Undecided"],
};

/** @param {import("./replies.js").ToldPayment[]} payments */
export function paymentsCard(payments) {
  const items = payments.map(({ answer, sentence, reference }) =>
    h("li", {}, h("p", {}, badge(...ANSWERS[answer]), " ", name(sentence)), note("Reference: ", name(reference))),
  );
  return items.length > 0 && card("Payments", h("ul", { class: "list" }, items));
}

/** Fills `root` with a notice if there are such payments. @param {HTMLElement} root */
export async function noticeOfPayments(root) {
  const { payments } = await call("unknown-payments", {});
  if (payments.length === 0) return;
  const title = `Staff must decide ${plural(payments.length, "payment")}`;
  fill(root, banner("warn", title, h("p", {}, link(address("payments", {}), "Show them"))));
}

/** @param {HTMLElement} root */
export async function paymentsPage(root) {
  const { payments, is_full } = await call("unknown-payments", {});
  const rows = payments.map(({ payment, reference, cause, since_ms }) => [
    name(payment),
    name(reference),
    moment(since_ms),
    CAUSES[cause] ?? cause,
  ]);
  const list = [
    table([["Payment"], ["Reference"], ["Since"], ["Why"]], rows),
    is_full && note("The list is full, so there may be more."),
    note(
      "Neither ship nor refund these. After a disaster, an operator decides them all with ",
      "sluice payment decide, from the list of your payment provider.",
    ),
  ];
  const none = h("p", {}, "Each payment has had its answer.");
  fill(root, heading({ title: "Payments" }), card("To decide", rows.length > 0 ? list : none));
}
