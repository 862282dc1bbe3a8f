// The sales, returns and refunds of a drop with their payments, for an accountant.

import { call, maySeeCustomers } from "./api.js";
import { tell } from "./dialog.js";
import { chosenRound, tabbedHeading } from "./drop-tabs.js";
import { count, moment, plural } from "./format.js";
import { pager } from "./pager.js";
import { orderAddress } from "./search.js";
import { button, buttons, card, download, fill, heading, link, name, note, stackedTable, toast } from "./view.js";

/** @import {BooksCursor, BooksPart} from "./replies.js" */

const MEANING =
  "A refund is a payment that has bought nothing. After a return, the money of its units is due. " +
  "An exchange, a transfer and a failed payment move no money. Your provider has the amounts.";

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function booksPage(root, { query, session }) {
  const sale = query.get("sale") ?? "";
  const round = chosenRound(query);
  let isDrop = false;
  const list = pager("payments", async (/** @type {BooksCursor | undefined} */ from) => {
    const part = await call("books", { sale, round, from });
    isDrop = part.is_drop;
    return { content: bookTable(part, maySeeCustomers(session)), next: part.next };
  });
  await list.reload();
  const title = "Download the spreadsheet";
  const progress = (/** @type {number} */ rows) => fill(save, `Reading… ${plural(rows, "row")}`);
  const save = button(title, async () => {
    save.disabled = true;
    await downloadBooks({ sale, round }, progress).catch((error) => tell("Nothing was downloaded", error));
    save.disabled = false;
    fill(save, title);
  });
  fill(
    root,
    session.may_merchandise ? tabbedHeading("books", sale, round, isDrop) : heading({ title: `Payments of ${sale}` }),
    buttons(save),
    card("Sales and refunds", note(MEANING), list.element),
  );
}

/** @param {BooksPart} part @param {boolean} hasLinks */
function bookTable({ rows, gaps }, hasLinks) {
  const cells = rows.map(({ kind, remark, payment, order, customer, product, units, time_ms }) => [
    [kind, remark !== "" && note(name(remark))],
    name(payment),
    [hasLinks && customer !== "" ? link(orderAddress(order), order) : name(order), note(name(customer))],
    name(product),
    units === 0 ? "–" : count(units),
    time_ms === null ? "–" : moment(time_ms, { dateStyle: "medium", timeStyle: "medium" }),
  ]);
  /** @type {[string, string?][]} */
  const columns = [["Kind"], ["Payment", "long"], ["Order", "long"], ["Product", "long"], ["Units"], ["Time"]];
  return [
    rows.length === 0 ? note("Sluice lists no sale and no refund.") : stackedTable(columns, cells),
    ...gaps.map((gap) => note(gap)),
  ];
}

/** @param {{sale: string, round?: object}} query @param {(rows: number) => void} progress */
async function downloadBooks(query, progress) {
  const parts = [];
  const gaps = new Set();
  let rows = 0;
  /** @type {BooksCursor | undefined} */
  let from;
  do {
    /** @type {BooksPart} */
    const part = await call("books", { ...query, from, as_csv: true });
    parts.push(part.csv);
    part.gaps.forEach((gap) => gaps.add(gap));
    progress((rows += part.row_count));
    from = part.next ?? undefined;
  } while (from);
  download(`${query.sale}-payments.csv`, "text/csv", parts);
  if (gaps.size === 0) return toast(`The spreadsheet has ${plural(rows, "row")}.`);
  tell(`The spreadsheet has ${plural(rows, "row")}, and may be incomplete`, [...gaps].join(" "));
}
