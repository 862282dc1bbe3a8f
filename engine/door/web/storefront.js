// @ts-check
// A `fetch` for storefronts. If the door or the shop asks for a turn, the browser goes to the
// waiting page, which returns to the present address. No request is ever sent a second time.
//
// The browser goes to each room only once between two clicks, so no fault ends in a loop.

const STORAGE_KEY = "sluice_rooms_visited";

const MESSAGES = {
  waiting: "This needs a turn. The waiting room is opening.",
  still_refused: "This needs a turn in the waiting room.",
  other_site: "The storefront and its API must share a domain, or browsers withhold the cookies.",
};

let hasClicked = false;
let isLeaving = false;

/** A request that the door or the shop has refused, because the visitor has no turn. */
export class NotAdmittedError extends Error {
  /** @param {keyof typeof MESSAGES} reason @param {string} page The address of the waiting page. */
  constructor(reason, page) {
    super(MESSAGES[reason]);
    this.name = "NotAdmittedError";
    this.reason = reason;
    this.page = page;
  }
}

/** Like `fetch`, but it always sends cookies, and can fail with a `NotAdmittedError`.
 * @param {RequestInfo | URL} resource @param {RequestInit} [options] @returns {Promise<Response>} */
export async function doorFetch(resource, options) {
  const response = await fetch(resource, { ...options, credentials: "include" });
  const refusal = await refusalIn(response);
  if (!refusal) return response;
  const page = `${refusal.room}#${location.href}`;
  if (refusal.isCrossSite) throw new NotAdmittedError("other_site", page);
  if (!isLeaving) {
    if (!recordVisit(refusal.room)) throw new NotAdmittedError("still_refused", page);
    isLeaving = true;
    location.assign(page);
  }
  throw new NotAdmittedError("waiting", page);
}

/** @returns {boolean} Whether the visitor has been in a room, and has not clicked since. */
export function isBackFromRoom() {
  return !isLeaving && visitedRooms().length > 0;
}

/** @param {Response} response @returns {Promise<{room: string, isCrossSite: boolean} | null>} */
async function refusalIn(response) {
  const isRefused = response.status === 403 || response.status === 429;
  const body = isRefused ? await response.clone().json().catch(() => null) : null;
  // A visitor with a place has limits of its own, so the door also offers it to a crowded address.
  const address = response.headers.get("Sluice-Wait") ?? body?.page;
  if (typeof address !== "string") return null;
  const [path] = address.split(/[?#]/);
  const page = new URL(path, response.url);
  if (!page.href.startsWith(new URL("/_sluice/", response.url).href)) return null;
  return { room: page.href, isCrossSite: body?.other_site === true };
}

/** @param {string} room @returns {boolean} Whether the browser may go there. */
function recordVisit(room) {
  const rooms = visitedRooms();
  if (rooms.includes(room)) return false;
  // Without a storage, only a click can tell a visit from a loop.
  return storeRooms([...rooms, room]) || hasClicked;
}

/** @returns {string[]} */
function visitedRooms() {
  try {
    return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "[]");
  } catch {
    return [];
  }
}

/** @param {string[]} rooms @returns {boolean} Whether the browser has stored them. */
function storeRooms(rooms) {
  try {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(rooms));
    return true;
  } catch {
    return false;
  }
}

/** @param {Event} event */
function noteClick({ isTrusted }) {
  if (!isTrusted) return;
  hasClicked = true;
  isLeaving = false;
  storeRooms([]);
}

addEventListener("click", noteClick, { capture: true });
// The button "back" can revive this page.
addEventListener("pageshow", ({ persisted }) => {
  if (persisted) isLeaving = hasClicked = false;
});
