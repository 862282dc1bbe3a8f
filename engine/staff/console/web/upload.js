// Uploads a stock file, and shows how the node has read it. The person can choose other columns.

import { call } from "./api.js";
import { ask, tell } from "./dialog.js";
import { count, plural, sentence, some } from "./format.js";
import { DELIVERY_HINT, doubtBanners } from "./stock-words.js";
import { hasMeaning, rareChoices, usualChoices } from "./upload-choices.js";
import { banner, button, choice, field, fill, h, name, note, textInput } from "./view.js";

/**
 * @typedef {import("./replies.js").UploadRemarks} Remarks
 * @typedef {import("./replies.js").UploadPreview} Preview
 * @typedef {{takenMs: number, isDated: boolean, deliveryId: string, replaces: boolean, fileName: string}} Terms
 * @typedef {(stock: import("./replies.js").UploadedStock, terms: Terms) => unknown} Taker
 */

/**
 * @param {import("./api.js").Session} session
 * @param {() => number} present The number of products that the editor has.
 * @param {{is_for_drop?: boolean}} reads
 * @param {Taker} take
 */
export function uploadButton({ file_bytes_max }, present, reads, take) {
  const picker = h("input", { type: "file", accept: ".csv,.tsv,.txt,.xlsx", hidden: true });
  const opener = button("Upload a stock file", () => picker.click());
  picker.addEventListener("change", async () => {
    const file = picker.files?.[0];
    if (!file) return;
    opener.disabled = true;
    fill(opener, "Reading the file…");
    try {
      if (file.size > file_bytes_max)
        throw new Error(
          `It has more than ${file_bytes_max >> 20} MiB. Export only the products that you need`,
        );
      await showPreview(file, present(), { ...reads }, take);
    } catch (error) {
      tell(`${file.name} cannot be read`, error);
    }
    picker.value = "";
    opener.disabled = false;
    fill(opener, "Upload a stock file");
  });
  return h("span", {}, opener, picker);
}

/**
 * @param {File} file @param {number} present
 * @param {import("./upload-choices.js").Choices} choices @param {Taker} take
 */
async function showPreview(file, present, choices, take) {
  const base64 = await toBase64(file);
  let preview = await call("upload", { base64, ...choices });
  const uploadedMs = preview.taken_ms;
  if (preview.proposed.length > 0) {
    Object.assign(choices, Object.fromEntries(preview.proposed));
    preview = await call("upload", { base64, ...choices });
  }
  let asked = 0;
  const replaces = h("input", { type: "checkbox" });
  const deliveryId = textInput({ required: true, pattern: ".*\\S.*" });
  const terms = () => ({
    takenMs: choices.taken_at ? preview.taken_ms : uploadedMs,
    isDated: Boolean(choices.taken_at),
    deliveryId: deliveryId.value.trim(),
    replaces: replaces.checked,
    fileName: file.name,
  });
  const act = () => preview.stock && take(preview.stock, terms());
  const more = h("details", {});
  const dialog = ask({
    title: `Products from ${file.name}`,
    content: null,
    confirm: "",
    act,
    isWide: true,
  });

  /** @type {import("./upload-choices.js").Chooser} */
  async function choose(key, value) {
    if (choices[key] === value) return;
    // A column has one meaning, and another sheet has other columns.
    const isOtherTable = key === "sheet" || key === "encoding";
    for (const other of Object.keys(choices).filter((it) => it.endsWith("_column")))
      if (isOtherTable || (key.endsWith("_column") && choices[other] === value)) delete choices[other];
    choices[key] = value;
    if (hasMeaning(choices) && !choices.count_column) delete choices.unshipped_column;
    if (!choices.key_column) choices.second_key_column = undefined;
    dialog.submit.disabled = true;
    const nth = ++asked;
    const failed = (/** @type {unknown} */ error) => ({
      ...preview,
      stock: undefined,
      fault: sentence(error),
    });
    const next = await call("upload", { base64, ...choices }).catch(failed);
    if (nth !== asked) return;
    preview = next;
    const label = document.activeElement?.ariaLabel;
    draw();
    const controls = [
      ...dialog.body.querySelectorAll("select"),
      ...dialog.body.querySelectorAll("input"),
    ];
    controls.find((control) => control.ariaLabel === label)?.focus();
  }

  function draw() {
    const { stock } = preview;
    // The product of a row that cannot be read would be removed too.
    const mayReplace = present > 0 && stock?.skipped_rows === 0;
    replaces.checked &&= mayReplace;
    fill(
      more,
      h("summary", {}, "More options"),
      h("div", { class: "stack" }, rareChoices(preview, choices, choose)),
    );
    fill(
      dialog.body,
      firstRows(preview),
      question(preview),
      usualChoices(preview, choices, choose),
      stock?.meaning === "delivery_column" &&
        field("Number of the delivery note", deliveryId, DELIVERY_HINT),
      more,
      findings(preview),
      mayReplace &&
        choice(
          "Remove the products that the file lacks",
          replaces,
          `The drop has ${plural(present, "product")}. Those in the file get its numbers in any case.`,
        ),
    );
    const skipping = stock?.skipped_rows ? ", and skip the rest" : "";
    fill(
      dialog.submit,
      stock ? `Take ${plural(stock.products.length, "product")}${skipping}` : "Take the products",
    );
    dialog.submit.disabled = !stock;
  }
  draw();
}

/** @param {Preview} preview */
function firstRows({ first_rows, stock }) {
  const used = [...(stock?.key_columns ?? []), ...(stock?.count_columns ?? []), stock?.title_column];
  const header =
    first_rows.find(([, cells]) => cells.some((cell) => used.includes(cell)))?.[1] ?? [];
  const rows = first_rows.map(([number, cells]) => {
    const cell = (/** @type {string} */ text, /** @type {number} */ column) =>
      h("td", { class: used.includes(header[column]) ? "cell chosen" : "cell" }, text);
    return h("tr", {}, h("td", { class: "note" }, number), cells.map(cell));
  });
  const frame = {
    class: "scroll short",
    tabindex: 0,
    role: "group",
    "aria-label": "The first rows of the file",
  };
  return rows.length > 0 && h("div", frame, h("table", {}, h("tbody", {}, rows)));
}

/** @param {Preview} preview */
function question({ fault, open_column }) {
  const harm = "The same number can be a quota, a delivery or a count, and a count replaces the stock.";
  if (open_column)
    return banner("info", `What are the numbers in “${open_column}”?`, h("p", {}, `Choose this column below. ${harm}`));
  return (
    lacksColumns(fault) &&
    banner("info", "Choose the columns", h("p", {}, `Say below which column has the SKUs, and what the numbers are. ${harm}`))
  );
}

/** @param {string | null | undefined} fault */
const lacksColumns = (fault) => Boolean(fault?.startsWith("no header has"));

/** @param {import("./replies.js").UploadedStock} stock */
export function numbersOf({ meaning, products }) {
  const units = products.reduce((sum, [, number]) => sum + (Number(number) || 0), 0);
  const numbers = {
    count_column: `with ${plural(units, "unsold unit")}`,
    delivery_column: `with ${plural(units, "delivered unit")}`,
    quota_column: `with quotas of ${plural(units, "unit")}`,
  }[meaning];
  return numbers ?? "with limits";
}

/** @param {Preview} preview */
function findings({ fault, bad_rows, stock }) {
  const skus = stock?.products.map(([sku]) => sku) ?? [];
  const byLetters = Map.groupBy(skus, (sku) => sku.toLowerCase());
  const twins = [...byLetters.values()].filter((group) => group.length > 1).flat();
  return [
    stock && doubtBanners(stock.doubts),
    fault &&
      !lacksColumns(fault) &&
      banner("bad", "The file cannot be used like this", h("p", {}, sentence(fault))),
    stock &&
      banner(
        "good",
        `${plural(skus.length, "product")} ${numbersOf(stock)}`,
        stock.notes.map((text) => h("p", {}, text)),
      ),
    twins.length > 0 &&
      banner(
        "warn",
        "These SKUs differ only in capitals, and count as different products",
        h("p", {}, name(some(twins))),
      ),
    bad_rows &&
      banner(
        "warn",
        `${plural(bad_rows.count, "row")} cannot be read`,
        note(
          "Their products are left out. Correct the file and upload it again, or add them by hand.",
        ),
        remarks(bad_rows),
      ),
    stock &&
      stock.row_notes.count > 0 &&
      banner("quiet", "Rows that do not count as they are written", remarks(stock.row_notes)),
  ];
}

/** @param {Remarks} remarks */
function remarks({ count: all, first }) {
  const rows = first.map(([row, text]) =>
    h("tr", {}, h("td", { class: "number" }, `Row ${row}`), h("td", {}, name(text))),
  );
  const list = h(
    "div",
    { class: "scroll short", tabindex: 0 },
    h("table", {}, h("tbody", {}, rows)),
  );
  return [list, all > first.length && note(`${count(all - first.length)} more are not listed.`)];
}

/** @param {File} file @returns {Promise<string>} */
function toBase64(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.addEventListener("load", () => resolve(String(reader.result).split("base64,")[1] ?? ""));
    reader.addEventListener("error", () => reject(reader.error));
    reader.readAsDataURL(file);
  });
}
