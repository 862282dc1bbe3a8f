/** A product or a user. `7` and `"7"` are the same one. */
export type Name = string | number | bigint;

/** Units of one product. */
export interface Item {
  readonly product: Name;
  readonly quantity: number;
}

export type Fields = Record<string, unknown>;

export interface Route {
  readonly method: string;
  /** With placeholders such as `{id}`. */
  readonly path: string;
  /** Whether the id is the header `Idempotency-Key`. */
  readonly takesId?: boolean;
  /** How long the server may wait for events. It adds to the timeouts. */
  readonly waitMs?: number;
}

/** What each attempt of a call sends. */
export interface Request extends Route {
  readonly id: string;
  readonly body: string;
}

/** Puts each field into the path, the id or the body. */
export function encode(route: Route, fields: Fields): Request {
  const body = new Map(Object.entries(fields));
  const path = route.path.replace(/\{(\w+)\}/g, (_, name: string) => {
    body.delete(name);
    const text = textOf(name, fields[name]);
    // Proxies would remove the segments `.` and `..`.
    return /^\.\.?$/.test(text) ? `,${text}` : encodeURIComponent(text);
  });
  body.delete("id");
  const id = fields.id === undefined ? "" : textOf("id", fields.id);
  const entries = [...body].map(([name, value]) => [
    name.replace(/[A-Z]/g, "_$&").toLowerCase(),
    // The type `Item` allows further properties, such as a price.
    Array.isArray(value) ? value.map(({ product, quantity }: Item) => ({ product, quantity })) : value,
  ]);
  return { ...route, path, id, body: JSON.stringify(Object.fromEntries(entries), exact) };
}

/** Returns a display string of RFC 9651, which can hold any text. */
export function idempotencyKey(id: string): string {
  return `%"${id.replace(/[^ !#$&-~]+/g, (run) => encodeURIComponent(run).toLowerCase())}"`;
}

/** Refuses what JSON would round, or send as `null`, which the server takes for "omitted". */
function exact(name: string, value: unknown): unknown {
  if (value === null) throw new TypeError(`${name} is null: pass a value, or omit it`);
  if (typeof value === "number" && !Number.isSafeInteger(value)) {
    throw new RangeError(`${name} is ${value}, which is no safe integer`);
  }
  if (typeof value === "string" && !value.isWellFormed()) {
    throw new RangeError(`${name} contains half of a surrogate pair`);
  }
  return typeof value === "bigint" ? value.toString() : value;
}

function textOf(name: string, value: unknown): string {
  const text = exact(name, value);
  if (typeof text === "number" || (typeof text === "string" && text !== "")) return String(text);
  throw new TypeError(`${name} must be a text that is not empty`);
}
