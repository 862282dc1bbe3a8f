// The headers that each request has.

import { VERSION } from "./types.js";

/** Without it, a node answers in the forms of release 0cc466a9, and guards no hold with a tag. */
const PROTOCOL = "7";

/** These describe one request, or would change how it or its response is read. */
const RESERVED = new Set([
  "accept-encoding", "connection", "content-encoding", "content-length", "content-type", "expect",
  "idempotency-key", "sluice-lane", "sluice-protocol", "te", "traceparent", "transfer-encoding", "upgrade",
]);

/** The names are in lower case. No error shows a value, which may be a secret. */
export function commonHeaders(token: string, extra: Readonly<Record<string, string>>): Map<string, string> {
  const headers = new Map<string, string>();
  if (/[^!-~]/.test(token)) throw new TypeError("the token has an invalid character");
  if (token) headers.set("authorization", `Bearer ${token}`);
  // A `Map` or a `Headers` would seem empty.
  if (typeof extra !== "object" || Symbol.iterator in extra) throw new TypeError("headers must be a plain object");
  for (const [name, value] of Object.entries(extra)) {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) {
      throw new TypeError("the name of a header is empty, or has an invalid character");
    }
    const key = name.toLowerCase();
    if (RESERVED.has(key)) throw new TypeError(`the header ${name} is reserved for the client`);
    if (headers.has(key)) throw new TypeError(`the header ${name} is set twice: check headers and token`);
    if (typeof value !== "string" || !/^[ -~]+$/.test(value.trim())) {
      throw new TypeError(`the header ${name} needs a text of printable ASCII characters`);
    }
    headers.set(key, value.trim());
  }
  headers.set("user-agent", `${headers.get("user-agent") ?? ""} sluice-node/${VERSION}`.trim());
  if (!headers.has("accept")) headers.set("accept", "*/*");
  headers.set("sluice-protocol", PROTOCOL);
  return headers;
}
