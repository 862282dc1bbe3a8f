// The cards that say whether the cluster is well: its stock, its nodes, its services and its groups.

import { count, duration, moment, plural } from "./format.js";
import { badge, banner, card, h, name, note, table } from "./view.js";

/**
 * @import {MemberStatus, ServiceStats, Stats, StoredReports} from "./replies.js"
 * @import {Cluster} from "./servers.js"
 * @typedef {[import("./view.js").Level, string]} Finding
 */

/** A result is stale after this time. A shop reconciles each minute. */
const RECONCILIATION_AGE_MAX_MS = 180_000;

/** A paused process keeps its connections, so a member is also unreachable after this silence. */
const SILENCE_MAX_MS = 5000;

export const NO_LEADER = "Only the leader knows this, and it has not answered.";

const SILENT =
  "This node does not answer. The page keeps trying. If the node stays down, open the console of another node.";

/** Its texts have no ages, so that a screen reader stays quiet. @param {Cluster} cluster */
export function condition(cluster) {
  const problems = problemsOf(cluster);
  const verdict = verdictOf(cluster, problems.length);
  const worst = problems.find(([level]) => level === "bad") ?? problems.at(0);
  const texts = problems.map(([, text]) => h("p", {}, text));
  const attributes = { role: "status", "aria-label": "Condition" };
  return { verdict, element: h("div", attributes, banner(worst?.[0] ?? "good", verdict, texts)) };
}

/** @param {Cluster} cluster */
export function stockCheck({ stats, isLive }) {
  const { ledger } = stats;
  const term = (/** @type {number} */ units, /** @type {string} */ words) =>
    h("span", { class: "number" }, h("b", {}, count(units)), ` ${words}`);
  const balanced = isLive ? badge("good", "Balanced") : badge("quiet", "Not current");
  return card(
    "Stock check",
    h(
      "p",
      { class: "line" },
      isBalanced(stats) ? balanced : badge("bad", "Not balanced"),
      ledger.shortfall > 0 && badge("warn", `Shortfall of ${count(ledger.shortfall)}`),
    ),
    h(
      "p",
      {},
      [term(ledger.stock, "units"), ledger.conservation_error === 0 ? " = " : " ≠ "],
      [term(ledger.free, "free"), " + "],
      [term(ledger.held, "held"), " + "],
      term(ledger.sold, "sold"),
    ),
    note(
      `Sluice has ${plural(ledger.products, "product")}, ${plural(ledger.sales, "drop")} `,
      `and ${plural(ledger.bans, "ban")}.`,
    ),
  );
}

/** @param {Cluster} cluster */
export function reconciliation({ reports }) {
  const results = reports.reconciliation.map((report) => [
    h(
      "div",
      { class: "line" },
      badge(...judgeReport(report)),
      note(
        name(report.source),
        ` · ${duration(report.age_ms)} ago`,
        report.sequence !== null && ` · up to event ${count(report.sequence)}`,
      ),
    ),
    report.detail ? note(name(report.detail)) : null,
  ]);
  const none = [
    h("p", {}, badge("quiet", "No report")),
    note(
      "This node does not know whether your order system agrees with Sluice. ",
      "No result of sluice reconcile has reached it since it started.",
    ),
  ];
  return card("Reconciliation", results.length > 0 ? results : none);
}

/** @param {Cluster} cluster */
export function nodes({ stats, isLive }) {
  const rows = stats.cluster.members.map((member) => [
    [`Node ${member.node}`, note(name(member.client_address ?? ""))],
    badge(...judgeMember(member, isLive)),
    member.progress ? count(member.progress.lag_entries) : "–",
  ]);
  if (rows.length === 0) return card("Nodes", note("The node has not loaded its state."));
  return card("Nodes", table([["Node"], ["State"], ["Entries behind", "number"]], rows));
}

/** @param {Cluster} cluster */
export function groups({ stats, hasLeader }) {
  const title = "Consumer groups";
  if (!hasLeader) return card(title, note(NO_LEADER));
  if (stats.groups.length === 0) return card(title, note("No group reads the events."));
  const rows = stats.groups.map((group) => {
    const { lag, dead_letters, oldest_unacknowledged_seconds: seconds } = group;
    const oldest = seconds > 0 ? duration(seconds * 1000) : "–";
    return [
      h("div", { class: "titled" }, name(group.group), note(plural(group.members, "member"))),
      group.stops_reservations ? badge("bad", count(lag)) : count(lag),
      group.is_late ? badge("warn", oldest) : oldest,
      dead_letters > 0 ? badge("warn", count(dead_letters)) : "0",
    ];
  });
  return card(
    title,
    table(
      [["Group"], ["Events behind", "number"], ["Oldest", "number"], ["Dead letters", "number"]],
      rows,
    ),
  );
}

/** @param {Cluster} cluster */
export function services({ stats, hasLeader, isLive }) {
  const title = "Services";
  if (!hasLeader) return card(title, note(NO_LEADER));
  if (!stats.services) return card(title, note("The leader takes no reports yet."));
  if (stats.services.length === 0) {
    return card(title, note("No door, sink, relay or backup has reported."));
  }
  const rows = stats.services.map((service) => [
    [name(`${service.kind} ${service.group}`), note(name(service.host))],
    [
      badge(isLive ? levelOf(service) : "quiet", service.state),
      detailsOf(service).map((text) => note(text)),
    ],
  ]);
  return card(title, table([["Service"], ["State"]], rows));
}

/** @param {ServiceStats} service */
function levelOf({ findings }) {
  if (findings.some((finding) => finding.is_problem)) return "warn";
  return findings.length > 0 ? "quiet" : "good";
}

/** @param {ServiceStats} service */
function detailsOf({ findings, certificate_until_ms: untilMs, backup_age_ms: ageMs }) {
  const texts = findings.map((finding) => finding.message);
  if (untilMs !== null) texts.push(`Certificate until ${moment(untilMs)}`);
  if (ageMs !== null) texts.push(`Last backup ${duration(ageMs)} ago`);
  return texts;
}

/** @param {Cluster} cluster @param {number} problems */
function verdictOf({ isConnected, hasLeader }, problems) {
  if (!isConnected) return "These figures are not current";
  if (!hasLeader) return "No leader answers";
  return problems > 0 ? plural(problems, "problem") : "All is well";
}

/** @param {Cluster} cluster @returns {Finding[]} */
function problemsOf({ stats, reports, isConnected, hasLeader, leaderError }) {
  if (!isConnected) return [["bad", SILENT]];
  const { node, ledger } = stats;
  /** @type {Finding[]} */
  const problems = [];
  const fail = (/** @type {string} */ text) => problems.push(["bad", text]);
  const warn = (/** @type {string} */ text) => problems.push(["warn", text]);
  if (!hasLeader) {
    const why = leaderError ?? "this node is no longer the leader";
    fail(`The page has only the figures of node ${node.node}: ${why}.`);
  }
  if (!["ready", "following"].includes(node.condition)) {
    fail(`Node ${node.node} is not ready: ${node.reason}.`);
  }
  if (!isBalanced(stats)) {
    const products = plural(stats.unbalanced_products, "product");
    fail(`The stock check fails for ${products}. Pause the drops, and run sluice digest.`);
  }
  if (stats.replication.digest_mismatches > 0) fail("The nodes have different states.");
  if (stats.events.lost_events > 0) fail(`${plural(stats.events.lost_events, "event")} lost.`);
  if (ledger.shortfall > 0) {
    const units = plural(ledger.shortfall, "unit");
    warn(`Carts hold ${units} more than were counted, so some cannot be paid. See Products.`);
  }
  if (ledger.unknown_payments > 0) {
    warn(`Staff must decide ${plural(ledger.unknown_payments, "payment")}. See Customers.`);
  }
  if (ledger.unread_offers > 0) {
    warn(`Your shop has not read ${plural(ledger.unread_offers, "offer")} to waiting carts. Ask your engineers.`);
  }
  if (ledger.undrawn_raffles > 0) {
    warn(`Nobody can buy in ${plural(ledger.undrawn_raffles, "drop")}, because the raffle is not drawn.`);
  }
  stats.warnings.forEach(warn);
  if (ledger.warning) warn(ledger.warning);
  if (node.reload_errors > 0) warn(`Node ${node.node} cannot reload its accounts or TLS files.`);
  for (const member of stats.cluster.members.filter(isUnreachable)) {
    warn(`Node ${member.node} is unreachable.`);
  }
  for (const { group, stops_reservations, is_late, dead_letters } of stats.groups) {
    if (stops_reservations) fail(`The lag of the group ${group} stops new orders.`);
    else if (is_late) warn(`The group ${group} lags.`);
    if (dead_letters > 0) warn(`The group ${group} has dead letters.`);
  }
  for (const finding of stats.services?.flatMap((service) => service.findings) ?? []) {
    if (finding.is_problem) warn(finding.message);
  }
  for (const report of reports.reconciliation) {
    const [level, result] = judgeReport(report);
    const text = `Reconciliation by ${report.source}: ${result.toLowerCase()}.`;
    if (level !== "good") problems.push([level, text]);
  }
  return problems;
}

/** @param {Stats} stats */
function isBalanced(stats) {
  return stats.ledger.conservation_error === 0 && stats.unbalanced_products === 0;
}

/** @param {MemberStatus} member */
function isUnreachable({ connected, progress }) {
  return !connected || (progress?.ms_since_contact ?? 0) > SILENCE_MAX_MS;
}

/** @param {MemberStatus} member @param {boolean} isLive @returns {Finding} */
function judgeMember(member, isLive) {
  if (isUnreachable(member)) return ["bad", "unreachable"];
  if (member.progress?.replication_state === "snapshot") return ["warn", "gets a snapshot"];
  const role = member.role === "voter" && isLive ? "follower" : member.role;
  return [isLive ? "good" : "quiet", member.is_leader ? "leader" : role];
}

/** @param {StoredReports["reconciliation"][number]} report @returns {Finding} */
function judgeReport({ result, differences, age_ms }) {
  /** @type {Record<typeof result, Finding>} */
  const findings = {
    equal: ["good", "Equal"],
    different: ["bad", plural(differences, "difference")],
    failed: ["warn", "Failed"],
  };
  const [level, text] = findings[result];
  if (age_ms <= RECONCILIATION_AGE_MAX_MS) return [level, text];
  return [level === "bad" ? "bad" : "warn", `Stale (was: ${text.toLowerCase()})`];
}
