// Enters the counts or the delivery of a stock file without a drop, after saying their effect.

import { call } from "./api.js";
import { ask, tell } from "./dialog.js";
import { plural } from "./format.js";
import { doubtBanners } from "./stock-words.js";
import { uploadButton } from "./upload.js";
import { h, toast } from "./view.js";

/** @param {import("./api.js").Session} session @param {() => unknown} reload */
export function sheetButton(session, reload) {
  /** @param {import("./replies.js").UploadedStock} stock @param {import("./upload.js").Terms} terms */
  async function review({ meaning, products, titles }, { takenMs, isDated, deliveryId }) {
    const delivery = meaning === "delivery_column" ? deliveryId : undefined;
    const sheet = { products, titles, delivery, taken_ms: takenMs, is_dated: isDated };
    const effect = await call("stock-sheet", { ...sheet, is_preview: true });
    if (effect.delivered_earlier > 0 && effect.added_units + effect.titled === 0)
      return tell("Entered before", `The delivery ${delivery} is in the stock already. No units change`);
    async function act() {
      await call("stock-sheet", { ...sheet, is_preview: false, agreed: effect.doubts });
      toast(`The ${delivery ? "delivery" : "count"} is entered.`);
      reload();
    }
    ask({ title: "Review the stock", content: describe(effect), confirm: "Save the stock", act });
  }
  return uploadButton(session, () => 0, {}, review);
}

/** @param {import("./replies.js").SheetEffect} effect */
function describe({ created, added_units, delivered_earlier, titled, loss, doubts }) {
  const sentences = [
    created > 0 && `Creates ${plural(created, "product")}, on sale at once and all year.`,
    added_units > 0 && `Adds ${plural(added_units, "unit")}.`,
    delivered_earlier > 0 && `Entered before for ${plural(delivered_earlier, "product")}, whose stock stays.`,
    titled > 0 && `Sets ${plural(titled, "title")}.`,
    !doubts.some((doubt) => doubt.text === loss) && loss,
  ].filter(Boolean);
  return [
    sentences.map((text) => h("p", {}, text)),
    added_units === 0 && !loss && h("p", {}, "No units change."),
    doubtBanners(doubts),
  ];
}
