// The fields that say how a stock file is read. They are the options of `sluice product import`.

import { zone } from "./api.js";
import { some } from "./format.js";
import { choice, field, h, select, textInput } from "./view.js";

/**
 * @typedef {import("./upload.js").Preview} Preview
 * @typedef {Record<string, string | string[] | boolean | undefined>} Choices
 * @typedef {(key: string, value: Choices[string]) => void} Chooser
 */

/** @type {[string, string][]} */
const ENCODINGS = [
  ["", "Automatic"],
  ["windows-1252", "Western European"],
  ["windows-1250", "Central European"],
  ["windows-1251", "Cyrillic"],
  ["gbk", "Chinese, simplified"],
  ["big5", "Chinese, traditional"],
  ["shift_jis", "Japanese"],
  ["euc-kr", "Korean"],
];

/** The choice for each meaning of a column, with its label and its hint. */
const MEANINGS = [
  ["quota_column", "Column with the quotas", "The most units that this drop sells. The stock stays."],
  ["limit_column", "Column with the limits", "The most units for one customer."],
  ["delivery_column", "Column with a delivery", "Units that have arrived. They are added."],
  ["count_column", "Column with a count", "All unsold units. They replace the stock."],
];

/** @param {Choices} choices */
export const hasMeaning = (choices) => MEANINGS.some(([key]) => choices[key]);

/** @param {Preview} preview @param {Choices} choices @param {Chooser} choose */
export function usualChoices(preview, choices, choose) {
  const { sheets, stock } = preview;
  const { list, box } = controls(choices, choose);
  const columns = same(headerOf(preview));
  /** @param {string} key @param {string[] | undefined} found @param {string} blank @returns {[string, string][]} */
  const options = (key, found, blank) => [
    ["", found && !choices[key] ? `Automatic: ${found.join(" + ")}` : blank],
    ...columns,
  ];
  const meanings = MEANINGS.filter(([key]) => choices.is_for_drop || ["count_column", "delivery_column"].includes(key));
  const found = (/** @type {string} */ key) => (stock?.meaning === key ? stock.count_columns : undefined);
  return [
    h(
      "div",
      { class: "fields" },
      sheets.length > 1 && list("Sheet", "sheet", [["", "Automatic"], ...same(sheets)]),
      list("Column with the SKUs", "key_column", options("key_column", stock?.key_columns, "Choose a column")),
      meanings.map(([key, label, hint]) => list(label, key, options(key, found(key), "None"), hint)),
      stock?.meaning === "count_column" && [
        countedAt(choices, choose),
        list("Column with sold, unshipped units", "unshipped_column", [["", "None"], ...columns], "They come off the count."),
      ],
    ),
    Boolean(preview.has_repeats || choices.adds_rows) &&
      box("Add up the rows of one SKU", "adds_rows"),
  ];
}

/** @param {Preview} preview @param {Choices} choices @param {Chooser} choose */
export function rareChoices(preview, choices, choose) {
  const { list, box, names } = controls(choices, choose);
  const columns = same(headerOf(preview));
  const title = choices.title_column ? "Automatic" : `Automatic: ${preview.stock?.title_column ?? "none"}`;
  return [
    h(
      "div",
      { class: "fields" },
      list("Column with the titles", "title_column", [["", title], ...columns]),
      preview.sheets.length === 0 && list("Text encoding", "encoding", ENCODINGS),
      list("Column with the locations", "location_column", [["", "Automatic"], ...columns]),
      names("Only these locations", "locations", some(preview.stock?.locations ?? []) || "All"),
      names("Columns to ignore", "ignored_columns", "None"),
      list("Decimal mark", "decimal_mark", [["", "Automatic"], ...same(["point", "comma"])]),
      Boolean(choices.key_column) &&
        list("Second part of the SKUs", "second_key_column", [["", "None"], ...columns]),
    ),
    !preview.has_repeats && !choices.adds_rows && box("Add up the rows of one SKU", "adds_rows"),
    box("Name the products that have no SKU", "makes_names"),
  ];
}

/** @param {Choices} choices @param {Chooser} choose */
function countedAt(choices, choose) {
  const time = h("input", { type: "datetime-local", value: String(choices.taken_at ?? "") });
  // Each digit of the year is a change.
  time.addEventListener("blur", () => choose("taken_at", time.value || undefined));
  time.addEventListener("keydown", (event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    time.blur();
  });
  return field("Counted at", time, `In ${zone()}. Later sales come off the units. Empty means now.`);
}

/** @param {Choices} choices @param {Chooser} choose */
function controls(choices, choose) {
  return {
    /** @param {string} label @param {string} key @param {[string, string][]} options @param {string} [hint] */
    list(label, key, options, hint) {
      const control = select(options, String(choices[key] ?? ""));
      control.addEventListener("change", () => choose(key, control.value || undefined));
      return field(label, control, hint);
    },
    /** @param {string} label @param {string} key */
    box(label, key) {
      const control = h("input", { type: "checkbox", checked: choices[key] === true });
      control.addEventListener("change", () => choose(key, control.checked));
      return choice(label, control);
    },
    /** @param {string} label @param {string} key @param {string} placeholder */
    names(label, key, placeholder) {
      const control = textInput({ value: [choices[key] ?? []].flat().join("; "), placeholder });
      const typed = () => control.value.split(";").flatMap((name) => name.trim() || []);
      control.addEventListener("change", () => choose(key, typed()));
      return field(label, control, "Separate them with semicolons.");
    },
  };
}

/** @param {string[]} texts @returns {[string, string][]} */
const same = (texts) => texts.map((text) => [text, text]);

/** The names of the columns: the row with a column that was found, or else the fullest one. @param {Preview} preview */
function headerOf({ column_choices, stock }) {
  const rows = column_choices.map((cells) => cells.filter((cell) => cell !== ""));
  const fullest = rows.reduce((best, cells) => (cells.length > best.length ? cells : best), []);
  return [...new Set(rows.find((cells) => cells.includes(stock?.key_columns[0] ?? "")) ?? fullest)];
}
