// Failures that a proxy causes.
//
// A proxy can replace the response to a request that a node has executed: nginx answers 404 if it lacks
// its page for a timeout. So even its refusal leaves the outcome unknown.

import type { Response } from "./http.js";
import type { Failure } from "./reply.js";

/** These ask for a retry. */
const TEMPORARY = [408, 425, 429];
/** The rest of a page may repeat a secret header. */
const TITLE = /<title>([ -;=-~]{1,100})<\/title>/i;
const TLS_REFUSAL = /alert.*(certificate|unknown.ca|handshake.failure)/i;

/** For a response that is not from Sluice. */
export function failureOfResponse({ code, body }: Response): Failure {
  const title = TITLE.exec(body.toString())?.[1];
  const status = title ? `HTTP ${code} (${title})` : `HTTP ${code}`;
  if (code >= 300 && code < 500 && !TEMPORARY.includes(code)) {
    return { cause: `a proxy has refused the request with ${status}`, wasSent: true, isRefusal: true };
  }
  return { cause: `${status} without an answer of Sluice`, wasSent: true };
}

export function failureOfError({ message }: Error, wasSent: boolean): Failure {
  if (!TLS_REFUSAL.test(message)) return { cause: message, wasSent };
  const cause = `the TLS handshake was refused, check the client certificate: ${message.trim()}`;
  return { cause, wasSent, isRefusal: true };
}
