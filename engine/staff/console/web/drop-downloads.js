// Downloads the settings of a drop, and its winners.

import { call, zone } from "./api.js";
import { ask, tell } from "./dialog.js";
import { roundName } from "./drop-tabs.js";
import { moment, plural } from "./format.js";
import { button, buttons, download, field, fill, h, note, toast } from "./view.js";

/** @typedef {import("./drop-tabs.js").RoundKey} RoundKey */

/** @param {import("./drop-list.js").Drop} drop @param {RoundKey} [round] */
export function downloads({ sale, is_drop }, round) {
  const winners = button("Download the winners", () => {
    const since = h("input", { type: "datetime-local" });
    const hint = `In ${zone()}. A product that was in an earlier sale brings its orders along. Leave this empty to get all.`;
    const scope = round
      ? `${roundName(round)}: its paid orders.`
      : "All paid orders of this drop, without those of trials.";
    const progress = (/** @type {number} */ rows) =>
      fill(dialog.submit, `Reading… ${plural(rows, "row")}`);
    const dialog = ask({
      title: `The winners of ${sale}`,
      content: [
        is_drop ? h("p", {}, scope) : field("Only orders that were paid since", since, hint),
        note("The column “returned” also counts exchanged and transferred units, which need no refund."),
      ],
      confirm: "Download the spreadsheet",
      act: () => downloadWinners({ sale, round, since: since.value || undefined }, progress),
    });
  });
  const file = async () => {
    const exported = await call("drop-file", { sale });
    download(`${sale}.toml`, "application/toml", [exported.file]);
  };
  const asFile = button(
    "Download the settings",
    () => file().catch((error) => tell("Nothing was downloaded", error)),
    "plain",
  );
  return buttons(is_drop && asFile, winners);
}

/**
 * @param {{sale: string, round?: RoundKey, since?: string}} query
 * @param {(rows: number) => void} progress
 */
async function downloadWinners(query, progress) {
  const parts = [];
  let rows = 0;
  let forgottenBeforeMs = 0;
  /** @type {object | undefined} */
  let from;
  do {
    /** @type {import("./replies.js").WinnerRows} */
    const part = await call("winners", { ...query, from, has_titles: true });
    parts.push(part.csv);
    rows += part.rows;
    forgottenBeforeMs = Math.max(forgottenBeforeMs, part.forgotten_before_ms);
    from = part.next ?? undefined;
    progress(rows);
  } while (from);
  download(`${query.sale}-winners.csv`, "text/csv", parts);
  if (forgottenBeforeMs === 0) return toast(`The spreadsheet has ${plural(rows, "row")}.`);
  const gap = `Sluice no longer lists some orders from before ${moment(forgottenBeforeMs)}. Your order system has them`;
  tell(`The spreadsheet has ${plural(rows, "row")}, and may be incomplete`, gap);
}
