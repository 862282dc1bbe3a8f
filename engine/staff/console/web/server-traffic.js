// The cards that show what customers ask of the cluster, and how it answers.

import { plot } from "./chart.js";
import { count, duration, plural, words } from "./format.js";
import { NO_LEADER } from "./server-health.js";
import { GAP_MS, WINDOW_MS, answersOf, recentAnswers, samples, sum } from "./server-samples.js";
import { badge, bars, card, h, note, table } from "./view.js";

/**
 * @import {Answers, Kind, Sample} from "./server-samples.js"
 * @import {Cluster} from "./servers.js"
 * @typedef {[name: string, read: (sample: Sample) => number | undefined]} Series
 */

/** A page that has just opened shows this much time. Then the charts grow. */
const WINDOW_MS_MIN = 30_000;

/** A door reports each second. */
const FUNNEL_AGE_MAX_MS = 10_000;

/** @type {Record<string, string>} In the order of a purchase. */
const STEPS = { join: "Join", claim: "Ticket", reserve: "Cart", confirm: "Payment" };

/** @type {Record<Kind, import("./view.js").Level>} */
const LEVELS = { yes: "good", no: "quiet", later: "warn" };

/** @param {Cluster} cluster */
export function charts({ isLive }) {
  const requests = recentChart(isLive, rate, [
    ["Refused", (sample) => sample.rates?.no],
    ["Told to try later", (sample) => sample.rates?.later],
    ["Granted", (sample) => sample.rates?.yes],
  ]);
  const units = recentChart(isLive, count, [
    ["Free", (sample) => sample.figures.stats.ledger.free],
    ["Held", (sample) => sample.figures.stats.ledger.held],
    ["Sold", (sample) => sample.figures.stats.ledger.sold],
  ]);
  const times = recentChart(isLive, latency, [
    ["Median", (sample) => sample.latency?.p50],
    ["99 % within", (sample) => sample.latency?.p99],
  ]);
  return [
    card("Cart items per second", requests),
    card("Units", units),
    card("Time to answer", times, note("Measured in the leader, and up to 25 % too high.")),
  ];
}

/** @param {Cluster} cluster */
export function funnel({ figures, reports, hasLeader }) {
  /** @type {Map<string, number>} */
  const reported = new Map();
  for (const stage of reports.funnel.flatMap((report) => report.stages)) {
    const title = words(stage.name);
    reported.set(title, (reported.get(title) ?? 0) + stage.count);
  }
  const stale = reports.funnel.filter((report) => report.age_ms > FUNNEL_AGE_MAX_MS);
  /** @param {string} step @param {Kind} [kind] */
  const total = (step, kind) => {
    const rows = answersOf(figures).filter((it) => it.step === step && (!kind || it.kind === kind));
    return sum(rows.map((row) => row.total));
  };
  const decided = bars("people", [
    ["Asked", total("reserve")],
    ["Refused", total("reserve", "no")],
    ["Put in carts", total("reserve", "yes")],
    ["Paid", total("confirm", "yes")],
  ]);
  return card(
    "Funnel of all drops",
    h("h3", {}, "At the doors"),
    reported.size > 0 ? bars("people", [...reported]) : note("No door has reported to this node."),
    stale.map(({ source, age_ms }) =>
      note(badge("warn", "Stale"), ` ${source} last reported ${duration(age_ms)} ago.`),
    ),
    h("h3", {}, "At the leader"),
    hasLeader ? [decided, countingNote(figures)] : note(NO_LEADER),
  );
}

/** @param {string} status */
const statusWords = (status) => words({ reserved: "held", confirmed: "sold" }[status] ?? status);

/** @param {Cluster} cluster */
export function answers({ figures, hasLeader, isLive }) {
  if (!hasLeader) return card("Answers", note(NO_LEADER));
  const place = (/** @type {Answers} */ { step, kind, status }) =>
    [Object.keys(STEPS).indexOf(step), Object.keys(LEVELS).indexOf(kind), status].join();
  const sorted = recentAnswers(figures).sort((a, b) => place(a).localeCompare(place(b)));
  if (sorted.length === 0) return card("Answers", note("This leader has answered no customer."));
  const rows = sorted.map((row) => [
    h("div", { class: "line" }, STEPS[row.step], badge(LEVELS[row.kind], statusWords(row.status))),
    isLive && row.rate !== undefined ? rate(row.rate) : "–",
    count(row.total),
  ]);
  return card(
    "Answers",
    table([["Request and answer"], ["Per second", "number"], ["Total", "number"]], rows),
    countingNote(figures),
  );
}

/** @param {Cluster} cluster */
export function cartAges({ stats }) {
  /** @type {[string, number][]} */
  const rows = stats.holds_by_age.map(({ up_to_ms, holds }) => [
    up_to_ms === null ? "Older" : `Up to ${duration(up_to_ms)}`,
    holds,
  ]);
  const omitted = stats.held_units_not_counted;
  return card(
    "Unpaid items by age",
    bars("held", rows),
    note("Many old ones mean that customers do not pay, or that payments do not arrive."),
    omitted > 0 && note(`Items with ${plural(omitted, "unit")} are not counted here.`),
  );
}

/** @param {boolean} isLive @param {(value: number) => string} format @param {Series[]} series */
function recentChart(isLive, format, series) {
  const now = performance.now();
  const spanMs = Math.min(WINDOW_MS, Math.max(WINDOW_MS_MIN, now - (samples[0]?.at ?? now)));
  const visible = samples.filter((sample) => now - sample.at <= spanMs);
  const placeOf = (/** @type {Sample} */ sample) => 1 - (now - sample.at) / spanMs;
  const last = isLive ? visible.at(-1) : undefined;
  const lines = series.map(([title, read]) => {
    const value = last && read(last);
    const label = `${title}: ${value === undefined ? "–" : format(value)}`;
    return { label, runs: runsOf(visible, read, placeOf) };
  });
  const marks = visible.filter((sample) => sample.isNewLeader).map(placeOf);
  return plot(lines, {
    times: [`${duration(spanMs)} ago`, marks.length > 0 ? "┊ new leader" : "", "now"],
    description: `The last ${duration(spanMs)}. ${lines.map((line) => line.label).join(", ")}`,
    format,
    marks,
  });
}

/** @param {Sample[]} visible @param {Series[1]} read @param {(sample: Sample) => number} placeOf */
function runsOf(visible, read, placeOf) {
  /** @type {import("./chart.js").Point[][]} */
  const runs = [];
  visible.forEach((sample, nth) => {
    const value = read(sample);
    if (value === undefined) return;
    const before = visible[nth - 1];
    if (!before || read(before) === undefined || sample.at - before.at >= GAP_MS) runs.push([]);
    runs.at(-1)?.push([placeOf(sample), value]);
  });
  return runs;
}

/** @param {Cluster["figures"]} figures */
function countingNote({ stats, time_ms, started_seconds }) {
  const since = duration(time_ms - started_seconds * 1000);
  return note(
    `Node ${stats.node.node} has counted these since it started ${since} ago. `,
    "Each leader counts its own answers, without repeats of an order.",
  );
}

/** @param {number} value */
function rate(value) {
  return value < 10 ? String(Number(value.toFixed(1))) : count(value);
}

/** @param {number} micros */
function latency(micros) {
  const rounded = (/** @type {number} */ value) => Number(value.toPrecision(2));
  if (micros >= 1e6) return `${rounded(micros / 1e6)} s`;
  return micros >= 1e3 ? `${rounded(micros / 1e3)} ms` : `${rounded(micros)} µs`;
}
