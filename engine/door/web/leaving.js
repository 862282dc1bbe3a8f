// @ts-check
// The ways out of the waiting page: to the shop, and to its login.

import { part } from "./view.js";

/** Only returns within this time count as a loop. */
const RETURNS_WINDOW_MS = 20_000;

/** @returns {URL} The address that the visitor has asked for, if it is a page of this shop. */
function returnAddress() {
  const home = new URL("/", location.href);
  const origins = [home.origin, ...(part("room").dataset.storefronts ?? "").split(" ")];
  // After a redirect without a fragment, the browser keeps that of the first address.
  const to = new URLSearchParams(location.search).get("to");
  try {
    const address = new URL(to === null ? location.hash.slice(1) : to + location.hash, home);
    const isOwn = origins.some((origin) => origin && address.href.startsWith(`${origin}/`));
    return isOwn && !address.pathname.startsWith("/_sluice") ? address : home;
  } catch {
    return home;
  }
}

export function goToShop() {
  location.replace(returnAddress().href);
}

/** For a visitor without a turn, whom the return address could send here again. */
export function goToHomePage() {
  location.replace(new URL("/", returnAddress()).href);
}

/** @param {string} address */
export function goToLogin(address) {
  const page = new URL(address, location.href);
  page.searchParams.set("next", location.pathname + location.search + location.hash);
  location.assign(page);
}

/** Notes that this tab returns to the shop.
 * @param {number} now @returns {number | null} Its recent returns, if it has a storage. */
export function countReturn(now) {
  const key = `sluice_returns ${location.pathname}`;
  try {
    /** @type {number[]} */
    const returns = JSON.parse(sessionStorage.getItem(key) ?? "[]");
    const recent = returns.filter((time) => now - time < RETURNS_WINDOW_MS);
    sessionStorage.setItem(key, JSON.stringify([...recent, now]));
    return recent.length;
  } catch {
    return null;
  }
}
