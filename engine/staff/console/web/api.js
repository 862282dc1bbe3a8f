// Sends calls to the node that has served the page. It keeps the token and the time zone.

const TOKEN_KEY = "sluice-token";
const ZONE_KEY = "sluice-zone";

/** A read of the figures gives up after this time, so that the next one can reach a new process. */
const READ_TIMEOUT_MS = 8000;

/**
 * @import {ConsoleError, FiguresReply, Replies, StoredReports} from "./replies.js"
 * @typedef {{"/dashboard/figures": FiguresReply, "/reports": StoredReports}} Reads
 * @typedef {Replies["session"]} Session
 * @typedef {{session: Session, query: URLSearchParams, left: AbortSignal}} Visit
 */

/** A call has failed. With the status 0 or 503, a change may have been made. */
export class CallError extends Error {
  /** @param {number} status @param {string} message @param {string[]} field */
  constructor(status, message, field = []) {
    super(message);
    this.status = status;
    /** The keys that lead to the wrong value in the form of a drop. */
    this.field = field;
  }
}

/** @param {Session} session */
export const mayWatchStock = (session) => session.may_observe && session.may_read;

/** @param {Session} session */
export const maySeeCustomers = (session) => session.may_support || mayWatchStock(session);

export const hasToken = () => sessionStorage.getItem(TOKEN_KEY) !== null;

/** @param {string | null} token */
export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

/** The zone that the person has chosen, or else that of the browser. */
export function zone() {
  const name = localStorage.getItem(ZONE_KEY) ?? Intl.DateTimeFormat().resolvedOptions().timeZone;
  return name.includes("/") && !name.startsWith("Etc/") ? name : "UTC";
}

/** @param {string} name */
export const setZone = (name) => localStorage.setItem(ZONE_KEY, name);

/**
 * @template {keyof Replies} Name
 * @param {Name} name
 * @param {object} input
 * @returns {Promise<Replies[Name]>}
 */
export function call(name, input = {}) {
  const body = JSON.stringify({ zone: zone(), ...input });
  return send(`/console/api/${name}`, { method: "POST", body });
}

/**
 * Reads the figures of the servers. Unlike a call, this needs no leader, and waits for no upload.
 * @template {keyof Reads} Path
 * @param {Path} path
 * @returns {Promise<Reads[Path]>}
 */
export const read = (path) => send(path, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });

/** @param {string} path @param {RequestInit} request */
async function send(path, request) {
  const headers = new Headers({ "Content-Type": "application/json" });
  if (hasToken()) headers.set("Authorization", `Bearer ${sessionStorage.getItem(TOKEN_KEY)}`);
  let response;
  let answer;
  try {
    response = await fetch(path, { ...request, headers });
    answer = await response.json();
  } catch {
    // A proxy whose session has ended answers with its own page.
    throw new CallError(0, "Sluice has not answered. If this lasts, reload the page.");
  }
  if (response.ok) return answer;
  const { error, field } = /** @type {ConsoleError} */ (answer);
  throw new CallError(response.status, error, field);
}
