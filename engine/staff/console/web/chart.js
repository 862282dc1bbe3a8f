// Draws values over time as SVG. The labels are HTML, so they keep their size on a phone.

import { count, moment } from "./format.js";
import { h, name } from "./view.js";

/**
 * A place is 0 at the left edge, and 1 at the right one. A line has a gap between two runs.
 * @typedef {[place: number, value: number]} Point
 * @typedef {{label?: string, runs: Point[][]}} Line
 */

const WIDTH = 600;
const HEIGHT = 100;
const DAY_MS = 86_400_000;

/**
 * Each curve has one value for each step. A single curve without a name gets no legend.
 * @param {{product?: string, sold: number[]}[]} curves
 * @param {{from_ms: number, step_ms: number}} times
 */
export function chart(curves, { from_ms, step_ms }) {
  const steps = curves[0].sold.length - 1;
  const spanMs = steps * step_ms;
  /** @type {Intl.DateTimeFormatOptions} */
  const style =
    spanMs > DAY_MS ? { dateStyle: "short", timeStyle: "short" } : { timeStyle: "medium" };
  const times = [0, 0.5, 1].map((part) => moment(from_ms + part * spanMs, style));
  const told = curves.map(
    ({ product = "All products", sold }) => `${product}: ${count(sold[steps])}`,
  );
  /** @type {Line[]} */
  const lines = curves.map(({ product, sold }) => ({
    label: product,
    runs: [sold.map((units, step) => [step / steps, units])],
  }));
  const description = `Sold from ${times[0]} to ${times[2]}. ${told.join(", ")}`;
  return plot(lines, { times, description });
}

/**
 * Draws any values. `marks` are the places of vertical lines.
 * @param {Line[]} lines
 * @param {{times: string[], description: string, format?: typeof count, marks?: number[]}} frame
 */
export function plot(lines, { times, description, format = count, marks = [] }) {
  const values = lines.flatMap((line) => line.runs.flat()).map(([, value]) => value);
  const top = roundUp(Math.max(2, ...values));
  const colour = (/** @type {number} */ nth) => `var(--curve-${nth})`;
  const position = (/** @type {Point} */ [place, value]) =>
    `${WIDTH * place},${HEIGHT * (1 - Math.max(0, value) / top)}`;
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("viewBox", `0 0 ${WIDTH} ${HEIGHT}`);
  svg.setAttribute("preserveAspectRatio", "none");
  svg.append(path("grid", [0, HEIGHT / 2, HEIGHT].map((y) => `M0,${y}H${WIDTH}`).join(""), ""));
  svg.append(...marks.map((place) => path("mark", `M${WIDTH * place},0V${HEIGHT}`, "")));
  lines.forEach(({ label, runs }, nth) => {
    // The step of no length makes a single point visible.
    const outline = runs.map((run) => `M${run.map(position).join("L")}h0`).join("");
    if (label === undefined) svg.append(path("area", `${outline}V${HEIGHT}H0`, colour(nth)));
    svg.append(path("curve", outline, colour(nth)));
  });
  const span = (/** @type {string} */ text) => h("span", {}, text);
  const legend = lines.map(({ label }, nth) => {
    const key = h("span", { class: "key" });
    key.style.color = colour(nth);
    return label !== undefined && h("span", {}, key, name(label));
  });
  return [
    h(
      "div",
      { class: "chart", role: "img", "aria-label": description },
      h("div", { class: "scale" }, [top, top / 2, 0].map(format).map(span)),
      svg,
      h("div", { class: "times" }, times.map(span)),
    ),
    h("div", { class: "line legend" }, legend),
  ];
}

/** @param {string} kind @param {string} outline @param {string} colour */
function path(kind, outline, colour) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", "path");
  element.setAttribute("class", kind);
  element.setAttribute("d", outline);
  element.style.color = colour;
  return element;
}

/** A round number that is not below `value`, and whose half is whole. @param {number} value */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  const steps = [1, 1.2, 1.6, 2, 3, 4, 6, 8, 10].map((step) => Math.round(step * power));
  return steps.find((top) => top >= value && top % 2 === 0) ?? value;
}
