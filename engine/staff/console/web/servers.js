// The page on which an operator watches the cluster. It asks its node once a second.
//
// It measures ages with its own monotonic clock, so they grow while the node does not answer.

import { mayWatchStock, read } from "./api.js";
import { duration } from "./format.js";
import { STALE_MS, isLockedOut, sleep, update } from "./live.js";
import { condition, groups, nodes, reconciliation, services, stockCheck } from "./server-health.js";
import { addSample } from "./server-samples.js";
import { answers, cartAges, charts, funnel } from "./server-traffic.js";
import { buttonLink, h, heading, note } from "./view.js";

/**
 * @import {FiguresReply, NodeFigures, Stats, StoredReports} from "./replies.js"
 * @typedef {{
 *   figures: NodeFigures, stats: Stats, reports: StoredReports, servingNode: number,
 *   leaderError: string | null, ageMs: number, isConnected: boolean, hasLeader: boolean,
 *   isLive: boolean,
 * }} Cluster
 */

const POLL_MS = 1000;

/** @param {HTMLElement} root @param {import("./api.js").Visit} visit */
export async function serversPage(root, { session, left }) {
  let last = await load();
  const draw = () => !left.aborted && update(root, ...content(clusterOf(last), session));
  const timer = setInterval(() => !clusterOf(last).isConnected && draw(), POLL_MS);
  try {
    while (!left.aborted) {
      draw();
      await sleep(POLL_MS);
      last = await load().catch((error) => (isLockedOut(error) ? Promise.reject(error) : last));
    }
  } finally {
    clearInterval(timer);
  }
}

async function load() {
  const [reply, reports] = await Promise.all([read("/dashboard/figures"), read("/reports")]);
  const at = performance.now();
  if (isFromLeader(reply)) addSample(reply.figures, at);
  return { reply, reports, at };
}

/** @param {FiguresReply} reply */
function isFromLeader({ leader_error, figures }) {
  return leader_error === null && figures.stats.node.role === "leader";
}

/** @param {Awaited<ReturnType<typeof load>>} received @returns {Cluster} */
function clusterOf({ reply, reports, at }) {
  const ageMs = performance.now() - at;
  const isConnected = ageMs < STALE_MS;
  /** @type {<Report extends {age_ms: number}>(report: Report) => Report} */
  const aged = (report) => ({ ...report, age_ms: report.age_ms + ageMs });
  return {
    figures: reply.figures,
    stats: reply.figures.stats,
    reports: { reconciliation: reports.reconciliation.map(aged), funnel: reports.funnel.map(aged) },
    servingNode: reply.node,
    leaderError: reply.leader_error,
    ageMs,
    isConnected,
    hasLeader: isFromLeader(reply),
    isLive: isConnected && isFromLeader(reply),
  };
}

/** @param {Cluster} cluster @param {import("./api.js").Session} session */
function content(cluster, session) {
  const { verdict, element } = condition(cluster);
  const top = heading(
    { title: "Servers", below: note(source(cluster)) },
    mayWatchStock(session) && buttonLink("Rate limits", "#rates"),
  );
  document.title = `${verdict} · Sluice`;
  const rows = [
    [stockCheck(cluster), reconciliation(cluster)],
    charts(cluster),
    [nodes(cluster), groups(cluster)],
    [services(cluster)],
    [funnel(cluster), cartAges(cluster)],
    [answers(cluster)],
  ];
  const kind = cluster.isConnected ? "columns" : "columns stale";
  return [top, element, rows.map((cards) => h("div", { class: kind }, cards))];
}

/** @param {Cluster} cluster */
function source({ stats, servingNode, hasLeader, isConnected, ageMs }) {
  if (!isConnected) return `Node ${servingNode} last answered ${duration(ageMs)} ago.`;
  const { node, cluster, term, version } = stats.node;
  const role = node === servingNode ? "the leader" : `with the figures of the leader, node ${node}`;
  const facts = `cluster ${cluster.slice(0, 8)} · term ${term} · version ${version}`;
  return `Node ${servingNode}, ${hasLeader ? role : "without a leader"} · ${facts}`;
}
