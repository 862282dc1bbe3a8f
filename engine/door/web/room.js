// @ts-check
// The waiting page. It polls the public state, which a cache can serve, and asks about its own
// place when that has changed. Cookies keep the place, so a reload or a second tab loses nothing.
//
// It never joins a draw a second time without a click, and it counts its returns to the shop. So no
// fault ends in a loop.
//
// The door serves this module and its imports as one file. So each import must be one line, and no
// two modules may declare the same name.

import { askDoor, readPublicState, sendJoin } from "./calls.js";
import { captchaView, clickView, describe, hasNoRoom, isSaleOver, mustChoose } from "./describe.js";
import { countReturn, goToShop } from "./leaving.js";
import { passCaptcha, solve } from "./proofs.js";
import { drawnPosition, quietAhead } from "./quiet.js";
import { sleep, startBeat } from "./timer.js";
import { part, render, say, setText } from "./view.js";

/** @typedef {import("./calls.js").VisitorState} VisitorState */

/** The page waits for a click after this many returns to the shop within a short time. */
const RETURNS_MAX = 3;

/** It gives up after this many answers that the door has not accepted. */
const PUZZLES_MAX = 8;

/** So many new badges in a row mean that the browser does not keep them. */
const BADGES_MAX = 3;

const SHORT_PAUSE_MS = 2000;
const IDLE_PAUSE_MS = 15_000;
const QUIET_PAUSE_MS = 60_000;

/** An older public state comes from a cache that keeps it too long. */
const STATE_AGE_MS_MAX = 5000;

/** @type {import("./calls.js").PublicState} */
let shared = { phase: "not_ready", no_answer: true };
/** @type {VisitorState} */
let me = { state: "loading", now_ms: 0 };
/** @type {import("./view.js").View | null} What the page shows while it works, or has stopped. */
let detour = null;
/** @type {"loop" | "refused" | "admitted" | null} Why an admitted visitor must click to go on. */
let clickReason = null;
/** The door's time minus `performance.now()`. The clock of the device is never used. */
let clockOffset = 0;
let askedAt = -Infinity;
let askedPhase = "";
let askedDraws = "";
let polledAt = -Infinity;
let isPolling = false;
let isAsking = false;
/** Whether the last poll has brought no current state. */
let isBlind = false;
/** Whether the door has no answer of the cluster, so that the page shows the last known place. */
let isCutOff = false;
/** Whether the last answer was that to a join, which sets a cookie. */
let hasJustJoined = false;
let hasWaited = false;
/** Whether the visitor has asked for the form of the waiting list, which can need a place. */
let wantsForm = false;
let badgesInRow = 0;
let mostAhead = 0;
/** Whether the ticket may be of no use. A link `/_sluice/wait#ADDRESS` only asks for a badge. */
let isAgain = location.pathname !== "/_sluice/wait" || location.search !== "" || location.hash === "";
/** Whether the shop says that it has refused the ticket which the visitor still has. */
let wasRefused = new URLSearchParams(location.search).has("again");

const doorTime = () => performance.now() + clockOffset;
/** @param {VisitorState} state */
const lineOf = (state) => ("line_id" in state ? state.line_id : 0);
const ownDraw = () => shared.draws?.[lineOf(me)] ?? shared;
const drawNumbers = () => Object.keys(shared.draws ?? {}).join();
/** @param {import("./calls.js").PublicState} state */
const isStale = (state) => (state.now_ms ?? Infinity) < doorTime() - STATE_AGE_MS_MAX;

function askAboutMe() {
  if (me.state === "waiting" && mustChoose(ownDraw())) return askDoor("undecided");
  return askDoor(isAgain ? "again" : "");
}

function goToForm() {
  wantsForm = !["waiting", "admitted", "over", "missed"].includes(me.state);
  askedAt = -Infinity;
  if (!wantsForm && shared.waiting_list_form) location.assign(new URL(shared.waiting_list_form, location.href));
}

/** @param {string} name */
function stop(name) {
  detour = { name, action: ["try_again", () => location.reload()] };
}

/** @param {VisitorState} next */
function takeState(next) {
  isCutOff = next.state === "not_ready" && me.state === "waiting" && !hasNoRoom(shared);
  if (isCutOff) return;
  // The line would have forgiven so short a silence. So another device has used the turn.
  const wasAwake = me.state === "waiting" && next.now_ms - me.now_ms < (shared.absence_ms ?? 0);
  if (next.state === "missed" && (wasAwake || me.state === "over")) next.state = "over";
  if (lineOf(next) !== lineOf(me)) mostAhead = 0;
  me = next;
  clockOffset = me.now_ms - performance.now();
  badgesInRow = me.state === "admitted" && me.is_new ? badgesInRow + 1 : 0;
  if (badgesInRow) isAgain = false;
  if (me.state !== "admitted" || me.paused) clickReason = null;
  if (me.state !== "admitted" || me.paused || me.is_new) wasRefused = false;
  if (me.state !== "admitted") hasWaited = true;
  if (me.state === "waiting") mostAhead = Math.max(mostAhead, me.ahead ?? 0);
}

/** Returns to the shop, unless it has just sent the visitor back several times. */
async function enter() {
  const returns = countReturn(me.now_ms);
  // Without a storage, only a click can tell a visit from a loop.
  if (returns === null && !hasWaited) clickReason = "admitted";
  if (returns !== null && returns >= RETURNS_MAX) clickReason = "loop";
  if (wasRefused && me.turn) clickReason = "refused";
  if (clickReason) return;
  detour = { name: "admitted", waits: true, other: ["to_shop", goToShop] };
  // Another door may need a moment to learn what this one knows.
  await sleep(500 * (returns ?? 0));
  goToShop();
}

async function join() {
  for (let puzzles = 0; "puzzle" in me; puzzles++) {
    if (puzzles === PUZZLES_MAX) return stop("failed");
    const offer = me;
    const checking = { name: "checking", waits: true, progress: 0 };
    detour = checking;
    const answer = await solve(offer, (share) => (checking.progress = share));
    if (offer.captcha) detour = captchaView(offer);
    const captcha = offer.captcha && (await passCaptcha(offer.captcha));
    // Another tab may have joined meanwhile.
    const isFirst = offer.may_join_first === true;
    if (!isFirst) takeState(await askAboutMe());
    if (!("puzzle" in me)) break;
    const result = await sendJoin({ puzzle: offer.puzzle, answer, captcha, is_first: isFirst });
    hasJustJoined = result?.state === "waiting" || result?.state === "admitted";
    takeState(result ?? (await askAboutMe()));
  }
  isAgain = false;
  detour = null;
  // Only a join finds this out for sure, and the page must not try again by itself.
  if ("reason" in me && me.reason) detour = currentView();
}

/** @param {boolean} mayJoinAgain */
async function advance(mayJoinAgain) {
  const lastLine = lineOf(me);
  takeState(await askAboutMe());
  // The next time slot of a drop does not accept the cookie of the last one.
  const hasLostCookie = hasJustJoined && me.state === "new" && (!lastLine || lastLine === me.line_id);
  hasJustJoined = false;
  if (hasLostCookie || badgesInRow >= BADGES_MAX) return stop("no_cookies");
  if (mayJoinAgain || (me.state === "new" && (isBlind || wantsForm || !isSaleOver(ownDraw())))) await join();
  if (wantsForm && me.state === "waiting") return goToForm();
  if (me.state === "admitted" && !me.is_new && !me.paused && !clickReason) await enter();
}

async function ask(mayJoinAgain = false) {
  while (isAsking) await sleep(1);
  isAsking = true;
  askedPhase = ownDraw().phase;
  askedDraws = drawNumbers();
  await advance(mayJoinAgain).catch(() => stop("failed"));
  await drawQuietPlace(shared);
  askedAt = performance.now();
  isAsking = false;
  tick();
}

/** @param {import("./calls.js").PublicState} state */
async function drawQuietPlace(state) {
  const place = me;
  if (place.state !== "waiting" || place.position !== null || !place.lot) return;
  const { line_id: line, quiet } = state.draws?.[place.line_id] ?? state;
  if (quiet && line === place.line_id) place.position = await drawnPosition(quiet.seed, place.lot).catch(() => null);
}

/** @returns {boolean} Whether the public state has all that the visitor must know. */
function followQuietPlace() {
  if (me.state !== "waiting" || !me.is_quiet || isBlind || askedDraws !== drawNumbers()) return false;
  const ahead = quietAhead(me, ownDraw());
  if (ahead === undefined) return false;
  me.ahead = ahead;
  mostAhead = Math.max(mostAhead, ahead ?? 0);
  return true;
}

/** @returns {number} How long the visitor's state stays valid, in milliseconds. */
function pause() {
  if (isCutOff) return 1000;
  const isQuiet = me.state === "waiting" && me.is_quiet;
  if ((hasJustJoined && !isQuiet) || badgesInRow) return 0;
  if (followQuietPlace()) return QUIET_PAUSE_MS;
  // Its turn has come near, or this cache is older than the last answer.
  if (me.state === "waiting" && me.is_quiet) return Math.min(me.retry_after_ms, SHORT_PAUSE_MS);
  const draw = ownDraw();
  // The draw has ended, and the door may have a place in the next one.
  if (shared.draws && (me.state === "not_ready" || (lineOf(me) && draw === shared))) return 500;
  // The phase can change with each wave, and a whole crowd would ask at once.
  const knowsPosition = me.state === "waiting" && me.position !== null;
  if (draw.phase !== askedPhase && (!knowsPosition || draw.phase === "off")) return 0;
  if (me.state === "not_ready" || me.state === "admitted") return SHORT_PAUSE_MS;
  const longest = isBlind ? SHORT_PAUSE_MS : IDLE_PAUSE_MS;
  if (me.state === "not_open") return Math.min(longest, Math.max(1000, (draw.list_opens_ms ?? Infinity) - me.now_ms));
  if (me.state !== "waiting") return longest;
  const calledBelow = draw.called_below?.[me.tier] ?? Infinity;
  const isCalled = me.position === null ? draw.phase !== "countdown" : me.position < calledBelow;
  const isNews = draw.phase === "off" || (isCalled && !me.called);
  return Math.max(250, Math.min(me.retry_after_ms, isNews ? 500 : longest));
}

async function poll() {
  isPolling = true;
  let state = await readPublicState(false);
  if (!state || state.no_answer || isStale(state)) state = (await readPublicState(true)) ?? state;
  if (state?.no_answer) state = null;
  isBlind = !state || isStale(state);
  await drawQuietPlace(state ?? shared);
  shared = state ?? shared;
  polledAt = performance.now();
  isPolling = false;
}

/** @returns {import("./view.js").View} */
function currentView() {
  if (detour) return detour;
  if (clickReason) return clickView(clickReason, me.turn);
  return describe(me, { shared, draw: ownDraw(), now: doorTime(), mostAhead, wantsForm, goToForm }, () => ask(true));
}

function show() {
  const view = currentView();
  render(isCutOff && isBlind ? { ...view, hint: say("no_answer.text") } : view);
  setText(part("drop"), shared.title ?? "");
  const isPaused = shared.paused || ownDraw().phase === "paused";
  const unsaid = isPaused && view.name !== "paused" ? say("paused.title") : "";
  setText(part("message"), shared.message || unsaid);
}

function tick() {
  const now = performance.now();
  if (!isPolling && now > polledAt + (ownDraw().poll_ms ?? SHORT_PAUSE_MS)) poll();
  if (!detour && !isAsking && now >= askedAt + pause()) ask();
  show();
}

/** @param {string} cookie @param {Event} event @returns {string} The chosen value. */
function choose(cookie, { target }) {
  const { value } = /** @type {HTMLInputElement} */ (target);
  const folder = new URL(".", location.href).pathname;
  // A shop with one room reads and sets this cookie too.
  const path = folder === "/_sluice/" ? "/" : folder;
  document.cookie = `${cookie}=${encodeURIComponent(value)}; Path=${path}; Max-Age=604800; SameSite=Lax`;
  askedAt = -Infinity;
  return value;
}

part("products").onchange = (event) => {
  choose("sluice_item", event);
  if (me.state === "waiting") me.obstacle = null;
};
part("units").onchange = (event) => {
  const units = Number(choose("sluice_units", event));
  if (me.state === "waiting") me.units = units;
};
// `performance.now()` can stand still while a device sleeps.
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) askedAt = polledAt = -Infinity;
});

document.getElementById("sluice-unloaded")?.remove();
if (!navigator.cookieEnabled) stop("no_cookies");
show();
poll().then(() => startBeat(tick));
