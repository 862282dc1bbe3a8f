// The changes that were made to a drop: what, when, and by whom.

import { call } from "./api.js";
import { tabbedHeading } from "./drop-tabs.js";
import { moment, plural } from "./format.js";
import { pagedRows } from "./pager.js";
import { banner, card, fill, h, name, note } from "./view.js";

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function historyPage(root, { query }) {
  const sale = query.get("sale") ?? "";
  const { edits, forgotten, zone } = await call("edits", { sale });
  fill(
    root,
    tabbedHeading("history", sale),
    forgotten > 0 && banner("info", `Sluice has forgotten ${plural(forgotten, "earlier change")}`),
    card(
      "Changes",
      pagedRows("changes", edits, (some) => h("ul", { class: "list" }, some.map(entry))),
      note(
        `Times within a change are in the zone of the drop, ${zone || "UTC"}. Stock that was changed at a product, and not in the drop, is not listed.`,
      ),
    ),
  );
}

/** @param {import("./replies.js").EditRow} edit */
function entry({ time_ms, author, changes }) {
  const lines = changes.map(([subject, text]) =>
    h("li", {}, subject && h("b", {}, name(subject), ": "), name(text)),
  );
  const who = author === null ? note("No name was recorded") : note("by ", name(author));
  const head = h("div", { class: "line" }, h("h3", {}, moment(time_ms)), who);
  return h("li", {}, head, h("ul", {}, lines));
}
