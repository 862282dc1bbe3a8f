import type { Fields } from "./request.js";
import { type Answer, type Event, LONG_FIELDS } from "./types.js";

export interface Reply {
  /** The HTTP status. */
  readonly code: number;
  readonly answer: Answer;
}

/** The answer to a poll. */
export interface Batch extends Answer {
  readonly receipt: string;
  readonly events: readonly Event[];
  readonly gapFrom: string;
  readonly gapTo: string;
}

/** Returns nothing if the body is no document of Sluice, such as the error page of a proxy. */
export function decode(code: number, body: string, id: string): Reply | undefined {
  try {
    const { code: problem, type: _type, title: _title, ...rest } = JSON.parse(body) as Fields;
    const status = code === 200 ? rest.status : problem;
    if (typeof status !== "string") return undefined;
    const ok = code === 200 && status !== "queueing";
    const fields = { ...rest, status, ok, id: id || (rest.id ?? "") };
    return { code, answer: record(fields, LONG_FIELDS.answer) as Answer };
  } catch {
    return undefined;
  }
}

function record(fields: Fields, longFields: readonly string[]): object {
  const entries = Object.entries(fields).map(([name, value]): [string, unknown] => {
    if (name === "events" || name === "failed_items") {
      value = (value as Fields[]).map((element) => record(element, LONG_FIELDS[name]));
    } else if (longFields.includes(name)) {
      value = name.endsWith("_ms") ? Number(value) : BigInt(value as string);
    }
    return [name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()), value];
  });
  return Object.defineProperty(Object.fromEntries(entries), "toJSON", { value: toJSON });
}

/** Without this method, `JSON.stringify` throws at the first bigint. */
function toJSON(this: Fields): Fields {
  const plain = (value: unknown) => (typeof value === "bigint" ? value.toString() : value);
  return Object.fromEntries(Object.entries(this).map(([name, value]) => [name, plain(value)]));
}
