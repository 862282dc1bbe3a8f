// How an attempt ends, and what a document of the server means.

import type { Fields } from "./request.js";
import { SHAPES } from "./shapes.js";
import type { Outgoing } from "./shop_call.js";
import type { Held, Refused, Sold } from "./shop_results.js";
import type { Answer, Status } from "./types.js";

/** The frequent replies to a `Shop` share these answers. */
const HELD: Answer = { status: "reserved", ok: true, id: "" };
const SOLD: Answer = { status: "sold", ok: true, id: "" };
const FREQUENT_REFUSALS: Status[] = ["insufficient", "sold_out", "limit_reached", "not_open", "closed", "bad_ticket"];
const SHOP_REFUSALS = new Map<string, Answer>(FREQUENT_REFUSALS.map((status) => [status, { status, ok: false, id: "" }]));
const NO_DOCUMENT: Fields = {};

export interface Reply {
  /** The HTTP status. */
  readonly code: number;
  readonly answer: Answer;
  readonly document: Fields;
  /** Whether an earlier copy of the request may have arrived, or may still arrive. */
  inDoubt: boolean;
  /** The result for a `Shop`, if the answer is no document. */
  readonly success: Held | Sold | undefined;
  /** What a `Shop` has made of it, if it is a refusal. */
  refusal: RefusalPattern | undefined;
}

/** A refusal that many holds can get. Their product stands between the parts of its message. */
export interface RefusalPattern {
  readonly refused: Refused;
  readonly messageParts: readonly string[];
}

/** An attempt without an answer. */
export interface Failure {
  readonly cause: string;
  /** False only if no node can have received the request. */
  readonly wasSent: boolean;
  readonly retryAfterMs?: number | undefined;
  /** The attempt has ended in the client, and so says nothing about a node. */
  readonly isLocal?: boolean;
  /** A proxy has refused the request, and would do so again. */
  readonly isRefusal?: boolean;
}

/** Returns nothing if the document is not from Sluice. */
export function decode(code: number, json: unknown, request: Outgoing): Reply | Failure | undefined {
  const document = json as Fields;
  let answer: Answer;
  try {
    const status = code === 200 ? document.status : document.code;
    // The error of a gateway can also have a code, such as `expired`.
    if (typeof status !== "string" || (code !== 200 && typeof document.status !== "number")) return undefined;
    const bare = request.isOfShop && code === 409 && SHOP_REFUSALS.get(status);
    if (bare) return replyOf(code, bare, document);
    const fields = convert("Answer", code === 200 && request.route.isView ? {} : document);
    fields.status = status;
    fields.ok = code === 200 && status !== "queueing";
    fields.id = request.id || (document.id ?? "");
    answer = fields as unknown as Answer;
  } catch {
    return undefined;
  }
  if (code < 500) return replyOf(code, answer, document);
  return { cause: `${answer.detail}`, wasSent: true, retryAfterMs: answer.retryAfterMs };
}

/** The same for a document in a batch or a frame, where the `status` of a problem is its HTTP status. */
export function decodeAnswer(json: unknown, request: Outgoing): Reply | Failure | undefined {
  const status = (json as Fields | null)?.status;
  return decode(typeof status === "number" ? status : 200, json, request);
}

export function success(result: Held | Sold): Reply {
  return replyOf(200, result.kind === "held" ? HELD : SOLD, NO_DOCUMENT, result);
}

function replyOf(code: number, answer: Answer, document: Fields, result?: Held | Sold): Reply {
  return { code, answer, document, inDoubt: false, success: result, refusal: undefined };
}

/** Gives the fields of a document the names and the types of a record. Unknown ones stay. */
export function convert(type: string, document: Fields): Fields {
  const known = conversions.getOrInsertComputed(type, () => new Map());
  const record: Fields = {};
  for (const name in document) {
    const { property, change } = known.get(name) ?? learn(type, name, known);
    if (property) record[property] = change ? change(document[name]) : document[name];
  }
  return withToJson(record);
}

/** `JSON.stringify` would throw for a `bigint`. A copy of a result loses this method. */
export function withToJson<T extends object>(record: T): T {
  return Object.defineProperty(record, "toJSON", TO_JSON);
}

interface Conversion {
  /** Empty if the field is left out. */
  readonly property: string;
  readonly change: ((value: unknown) => unknown) | undefined;
}

const conversions = new Map<string, Map<string, Conversion>>();
/** Far more than any record has. */
const FIELDS_MAX = 500;
const ONLY_IN_PROBLEMS = ["code", "type", "title"];

function learn(type: string, name: string, known: Map<string, Conversion>): Conversion {
  const shape = Object.hasOwn(SHAPES[type]!, name) ? SHAPES[type]![name] : undefined;
  const isLeftOut = type === "Answer" && ONLY_IN_PROBLEMS.includes(name);
  const property = isLeftOut ? "" : name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  const nested = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(nested) : convert(shape as string, value as Fields);
  const change = typeof shape === "string" ? nested : (shape as Conversion["change"]);
  if (known.size < FIELDS_MAX) known.set(name, { property, change });
  return { property, change };
}

/** Without this method, `JSON.stringify` throws at the first bigint. */
const TO_JSON = {
  value(this: Fields): Fields {
    const plain = (value: unknown) => (typeof value === "bigint" ? value.toString() : value);
    return Object.fromEntries(Object.entries(this).map(([name, value]) => [name, plain(value)]));
  },
};
