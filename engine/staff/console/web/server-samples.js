// Keeps the recent samples of the leader, and computes rates and latencies from their differences.

/**
 * @import {NodeFigures} from "./replies.js"
 * @typedef {"yes" | "no" | "later"} Kind
 * @typedef {{
 *   key: string, step: string, status: string, kind: Kind, total: number, rate?: number,
 * }} Answers
 * @typedef {{
 *   at: number, figures: NodeFigures, isNewLeader: boolean, rates?: Record<Kind, number>,
 *   latency?: {p50: number, p99: number},
 * }} Sample
 */

/** The charts show this much time. */
export const WINDOW_MS = 120_000;

/** Two samples that are further apart give no rates. The charts have a gap there. */
export const GAP_MS = 6000;

/** The rates by reason are the mean over this time. */
const MEAN_MS = 5000;

/** The requests whose answers the page counts. Each item of a cart has an answer. */
const STEPS = {
  reserve: "reserve",
  reserve_with_ticket: "reserve",
  reserve_for: "reserve",
  reserve_basket: "reserve",
  reserve_basket_with_ticket: "reserve",
  hold_cart: "reserve",
  hold_cart_with_ticket: "reserve",
  hold_purchase: "reserve",
  hold_purchase_with_ticket: "reserve",
  join_line: "join",
  join_line_once: "join",
  join_at_door: "join",
  claim_ticket: "claim",
  claim_items: "claim",
  confirm: "confirm",
  confirm_version: "confirm",
  confirm_cart: "confirm",
  settle: "confirm",
};

const YES = new Set(["reserved", "confirmed", "done"]);
const LATER = new Set(["busy", "queueing", "limited", "full", "outcome_unknown"]);

/** These answers decide nothing. The first is for a repeated request, the second is a redirect. */
const IGNORED = new Set(["already", "not_leader"]);

/** @type {Sample[]} */
export const samples = [];

/** @param {number[]} values */
export const sum = (values) => values.reduce((total, value) => total + value, 0);

/** @param {NodeFigures} figures @param {number} at The time on the clock of the page. */
export function addSample(figures, at) {
  const last = samples.at(-1);
  const isSameProcess = last !== undefined && processOf(last.figures) === processOf(figures);
  if (isSameProcess && last.figures.time_ms === figures.time_ms) return;
  /** @type {Sample} */
  const sample = { at, figures, isNewLeader: last !== undefined && !isSameProcess };
  // The counters of another process have another origin, so a difference would mean nothing.
  if (isSameProcess && at - last.at < GAP_MS && figures.time_ms > last.figures.time_ms) {
    const reserves = ratesBetween(last.figures, figures).filter((row) => row.step === "reserve");
    const total = (/** @type {Kind} */ kind) =>
      sum(reserves.filter((row) => row.kind === kind).map((row) => row.rate));
    sample.rates = { yes: total("yes"), no: total("no"), later: total("later") };
    sample.latency = latencyBetween(last.figures, figures);
  }
  samples.push(sample);
  while (at - samples[0].at > WINDOW_MS) samples.shift();
}

/** The answers since the start of the process. @param {NodeFigures} figures */
export function answersOf(figures) {
  /** @type {Map<string, Answers>} */
  const rows = new Map();
  for (const [request, step] of Object.entries(STEPS)) {
    for (const [status, total] of Object.entries(figures.stats.answers[request] ?? {})) {
      if (IGNORED.has(status)) continue;
      const key = `${step} ${status}`;
      // A cart that has entered a waiting list gets `done`, and no unit yet.
      const isLater = LATER.has(status) || key === "reserve done";
      const kind = isLater ? "later" : YES.has(status) ? "yes" : "no";
      rows.set(key, { key, step, status, kind, total: total + (rows.get(key)?.total ?? 0) });
    }
  }
  return [...rows.values()];
}

/**
 * The answers, each with its recent `rate`. The rate is missing if there is no earlier sample.
 * @param {NodeFigures} figures
 */
export function recentAnswers(figures) {
  const earlier = samples
    .map((sample) => sample.figures)
    .find((other) => {
      const ageMs = figures.time_ms - other.time_ms;
      return processOf(other) === processOf(figures) && ageMs > 0 && ageMs <= MEAN_MS;
    });
  return earlier ? ratesBetween(earlier, figures) : answersOf(figures);
}

/** @param {NodeFigures} figures */
function processOf(figures) {
  return `${figures.stats.node.node} ${figures.started_seconds}`;
}

/** @param {NodeFigures} before @param {NodeFigures} after */
function ratesBetween(before, after) {
  const totals = new Map(answersOf(before).map((row) => [row.key, row.total]));
  const seconds = (after.time_ms - before.time_ms) / 1000;
  const rateOf = (/** @type {Answers} */ row) => (row.total - (totals.get(row.key) ?? 0)) / seconds;
  return answersOf(after).map((row) => ({ ...row, rate: rateOf(row) }));
}

/**
 * The quantiles of the requests between two samples, in microseconds. Missing without requests.
 * @param {NodeFigures} before @param {NodeFigures} after
 */
function latencyBetween(before, after) {
  const earlier = new Map(before.latency_buckets);
  const buckets = after.latency_buckets.map(([bound, n]) => [bound, n - (earlier.get(bound) ?? 0)]);
  const total = sum(buckets.map(([, n]) => n));
  const quantile = (/** @type {number} */ share) => {
    let seen = 0;
    return buckets.find(([, n]) => (seen += n) >= share * total)?.[0] ?? 0;
  };
  return total > 0 ? { p50: quantile(0.5), p99: quantile(0.99) } : undefined;
}
