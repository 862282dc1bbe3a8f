// Signs the person in, and shows the page that the address names.

import { CallError, call, hasToken, maySeeCustomers, setToken, setZone, zone } from "./api.js";
import { bansPage } from "./bans.js";
import { customerPage, orderPage } from "./customer.js";
import { booksPage } from "./drop-books.js";
import { historyPage } from "./drop-history.js";
import { dropListPage } from "./drop-list.js";
import { dropPage } from "./drop-page.js";
import { rehearsalPage } from "./drop-rehearsal.js";
import { slotsPage } from "./drop-rounds.js";
import { waitingPage } from "./drop-waiting.js";
import { copyPage, editPage, hasUnsavedChanges, newPage } from "./editor.js";
import { sentence, zoneChoices } from "./format.js";
import { isLockedOut } from "./live.js";
import { ordersPage } from "./orders.js";
import { paymentsPage } from "./payments.js";
import { productPage } from "./product.js";
import { productListPage } from "./product-list.js";
import { ratesPage } from "./rates.js";
import { searchPage } from "./search.js";
import { serversPage } from "./servers.js";
import { banner, button, field, fill, h, note, select } from "./view.js";

/**
 * @typedef {import("./api.js").Session} Session
 * @typedef {(root: HTMLElement, visit: import("./api.js").Visit) => Promise<void> | void} Page
 */

/** @type {Map<string, [string, Page]>} Each page with its section. */
const PAGES = new Map([
  ["drops", ["drops", dropListPage]],
  ["drop", ["drops", dropPage]],
  ["orders", ["drops", ordersPage]],
  ["books", ["books", booksPage]],
  ["slots", ["drops", slotsPage]],
  ["waiting", ["drops", waitingPage]],
  ["history", ["drops", historyPage]],
  ["rehearsal", ["drops", rehearsalPage]],
  ["new", ["drops", newPage]],
  ["edit", ["drops", editPage]],
  ["copy", ["drops", copyPage]],
  ["search", ["search", searchPage]],
  ["customer", ["search", customerPage]],
  ["order", ["search", orderPage]],
  ["products", ["products", productListPage]],
  ["product", ["products", productPage]],
  ["bans", ["bans", bansPage]],
  ["payments", ["search", paymentsPage]],
  ["servers", ["servers", serversPage]],
  ["rates", ["servers", ratesPage]],
]);

/** How often a page asks whether its account may still see it. */
const SESSION_CHECK_MS = 5000;

const LEAVING = "Your changes to the drop are not saved. Leave the page anyway?";

const part = (/** @type {string} */ selector) =>
  /** @type {HTMLElement} */ (document.querySelector(selector));

let visit = new AbortController();

// Earlier releases had a page of its own for operators.
if (location.pathname === "/dashboard") history.replaceState(null, "", "/console#servers");

try {
  start(await call("session"));
} catch (error) {
  const isRefused = error instanceof CallError && error.status === 401;
  if (isRefused) signIn(hasToken() ? sentence(error) : "");
  else fill(part("main"), banner("bad", "The console cannot start", h("p", {}, sentence(error))));
}

/** @param {Session} session */
function start(session) {
  if (!session.may_merchandise && !session.may_support && !session.may_stock && !session.may_observe) {
    const roles = "needs the role merchandise, support, stock or observe";
    return signIn(hasToken() ? `The account ${session.name} ${roles}.` : "");
  }
  addEventListener("hashchange", ({ oldURL }) => {
    if (hasUnsavedChanges() && !confirm(LEAVING)) history.pushState(null, "", oldURL);
    else show(session);
  });
  addEventListener("beforeunload", (event) => hasUnsavedChanges() && event.preventDefault());
  show(session);
  const timer = setInterval(async () => {
    // The editor has nothing about customers, and its steps must not get lost.
    if (document.hidden || hasUnsavedChanges()) return;
    const current = await call("session").catch((error) => (isLockedOut(error) ? error : session));
    if (current instanceof Error) signIn(sentence(current));
    else if (maySeeCustomers(session) && !maySeeCustomers(current)) location.reload();
    if (visit.signal.aborted) clearInterval(timer);
  }, SESSION_CHECK_MS);
}

/** @param {Session} session */
async function show(session) {
  const [name, query = ""] = location.hash.slice(1).split("?");
  const home = homeOf(session);
  const [section, page] = PAGES.get(name) ?? /** @type {[string, Page]} */ (PAGES.get(home));
  visit.abort();
  visit = new AbortController();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  drawFrame(session, name === "books" && query.includes("sale=") && session.may_merchandise ? "drops" : section);
  const root = h("div", { class: "stack" }, note("Loading…"));
  fill(part("main"), root);
  part("main").focus();
  scrollTo(0, 0);
  try {
    await page(root, { session, query: new URLSearchParams(query), left: visit.signal });
  } catch (error) {
    if (error instanceof CallError && error.status === 401) return signIn(sentence(error));
    const retry = h(
      "p",
      {},
      button("Try again", () => show(session)),
    );
    fill(root, banner("bad", "This page cannot be shown", h("p", {}, sentence(error))), retry);
  }
}

/** @param {Session} session */
function homeOf({ may_merchandise, may_support, may_stock }) {
  if (may_merchandise) return "drops";
  if (may_support) return "search";
  return may_stock ? "products" : "servers";
}

/** @param {Session} session @param {string} section */
function drawFrame(session, section) {
  const entry = (/** @type {string} */ page, /** @type {string} */ text) =>
    h("a", { href: `#${page}`, "aria-current": page === section && "page" }, text);
  const maySeeProducts = session.may_merchandise || session.may_stock || maySeeCustomers(session);
  fill(
    part("nav"),
    session.may_merchandise && entry("drops", "Drops"),
    maySeeProducts && entry("products", "Products"),
    maySeeCustomers(session) && entry("search", "Customers"),
    session.may_support && entry("bans", "Bans"),
    (session.may_merchandise || maySeeCustomers(session)) && entry("books", "Books"),
    session.may_observe && entry("servers", "Servers"),
  );
  const zones = select(zoneChoices(), zone());
  zones.addEventListener("change", () => {
    if (hasUnsavedChanges() && !confirm(LEAVING)) return drawFrame(session, section);
    setZone(zones.value);
    show(session);
  });
  const signOut = () => {
    setToken(null);
    location.reload();
  };
  fill(
    part("#person"),
    field("Times are shown in", zones),
    session.name !== "anonymous" && note("Signed in as ", h("b", {}, session.name)),
    hasToken() && button("Sign out", signOut),
    session.name === "anonymous" && !session.may_operate && button("Sign in", () => signIn("")),
  );
}

/** @param {string} reason */
function signIn(reason) {
  visit.abort();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  setToken(null);
  const rules = {
    type: "password",
    autocomplete: "off",
    required: true,
    pattern: "\\s*[!-~]+\\s*",
  };
  const token = h("input", rules);
  const form = h(
    "form",
    { class: "card signin" },
    h("h1", {}, "Sign in"),
    reason && banner("bad", reason),
    field(
      "Token",
      token,
      "An operator gives you one. The browser keeps it until you close this tab.",
    ),
    h("button", { class: "primary" }, "Sign in"),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    setToken(token.value.trim());
    location.reload();
  });
  document.title = "Sign in · Sluice";
  fill(part("nav"));
  fill(part("#person"));
  fill(part("main"), form);
  token.focus();
}
