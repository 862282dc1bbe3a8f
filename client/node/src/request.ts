/** A product or a user. `7` and `"7"` are the same one. */
export type Name = string | number | bigint;

/** Units of one product. */
export interface Item {
  readonly product: Name;
  readonly quantity: number;
}

/** The options that each call has. */
export interface CallOptions {
  /** How long this call is retried. Default: the timeout of the client. */
  timeoutMs?: number | undefined;
  /** Ends the call at once. Its error says whether it may have taken effect. */
  signal?: AbortSignal | undefined;
  /** The W3C trace context of this call. Default: that of the active span. */
  traceparent?: string | undefined;
}

export type Fields = Record<string, unknown>;

/** A call waits only behind those of its own lane. The first two send frames. */
export type LaneName = "hold" | "pay" | "take" | "settle" | "ask" | "alone" | "wait" | "probe";

export interface Route {
  readonly operation: string;
  readonly method: string;
  /** With placeholders such as `{id}`. */
  readonly path: string;
  readonly lane: LaneName;
  /** Whether the id is the header `Idempotency-Key`. */
  readonly takesId: boolean;
  readonly query: readonly string[];
  /** How long the server waits for events, unless the call has `waitMs`. */
  readonly waitMs: number;
  /** Whether a success has other fields than an answer. */
  readonly isView: boolean;
}

/** Many proxies decode and normalise a path. That changes none of these texts, and any other goes into the query. */
const SAFE_SEGMENT = /^(?!\.\.?$)[\w.:@-]+$/;
/** JSON escapes none of these characters. */
const PLAIN_TEXT = /^[ !#-[\]-~]*$/;

/** A call with named fields. A value that cannot be sent throws an error here. */
export class Request {
  id = "";
  /** With the query. */
  path: string;
  waitMs: number;
  trace = "";
  /** These two are members of a JSON object, each with a comma before it. */
  body = "";
  private inPath = "";
  /** A `Shop` reads the document of the reply itself. */
  isOfShop = false;

  constructor(
    readonly route: Route,
    fields: Fields,
    options?: Fields,
  ) {
    this.path = route.path;
    this.waitMs = route.waitMs;
    for (const name in fields) this.#add(name, fields[name]);
    for (const name in options) {
      const value = options[name];
      if (!isForClient(name) && value !== undefined && !(name in fields)) this.#add(name, value);
    }
  }

  /** The form in a batch. */
  asCall(): string {
    const id = this.route.takesId ? `,"id":${quoted(this.id)}` : "";
    const trace = this.trace && `,"traceparent":"${this.trace}"`;
    return `{"call":"${this.route.operation}"${id}${this.inPath}${this.body}${trace}}`;
  }

  #add(name: string, value: unknown): void {
    const { member, placeholder, parameter } = spellingOf(name);
    if (name === "id") this.id = textOf(name, value);
    if (this.route.path.includes(placeholder)) {
      const text = textOf(name, value);
      if (SAFE_SEGMENT.test(text)) this.path = this.path.replace(placeholder, text);
      else this.path = withQuery(this.path.replace(placeholder, ",query"), `path_${parameter}`, encodeURIComponent(text));
      this.inPath += member + quoted(text);
    } else if (this.route.query.includes(name)) {
      this.path = withQuery(this.path, parameter, encodeURIComponent(textOf(name, value)));
      if (name === "waitMs") this.waitMs = Math.min(Math.max(Number(value) || 0, 0), 86_400_000);
    } else if (name !== "id" && value !== undefined) {
      if (!hasBody(this.route)) throw new TypeError(`this call has no option ${name}`);
      this.body += member + json(name, value);
    }
  }
}

export function hasBody({ method }: Route): boolean {
  return method !== "GET" && method !== "DELETE";
}

/** Returns a display string of RFC 9651, which can hold any text. */
export function idempotencyKey(id: string): string {
  return `%"${id.replace(/[^ !#$&-~]+/g, (run) => encodeURIComponent(run).toLowerCase())}"`;
}

export function duration(name: string, ms: number): number {
  if (Number.isFinite(ms) && ms > 0 && ms <= 86_400_000) return ms;
  throw new RangeError(`${name} must be a positive number, and at most a day`);
}

/** Returns a value that is no list as a text. */
export function valueText(name: string, value: unknown): string {
  return value === "" || typeof value === "boolean" ? String(value) : textOf(name, value);
}

/** The name of an option as the server spells it. */
export function parameterOf(name: string): string {
  return spellingOf(name).parameter;
}

export function isForClient(option: string): boolean {
  return option === "timeoutMs" || option === "signal" || option === "traceparent";
}

function itemsJson(items: readonly Item[]): string {
  let members = "";
  for (const it of items) members += members ? `,${item(it)}` : item(it);
  return `[${members}]`;
}

function withQuery(target: string, name: string, escaped: string): string {
  return `${target}${target.includes("?") ? "&" : "?"}${name}=${escaped}`;
}

interface Spelling {
  readonly member: string;
  readonly placeholder: string;
  readonly parameter: string;
}

const spellings = new Map<string, Spelling>();
/** Far more than the routes have. Further names are mistakes. */
const SPELLINGS_MAX = 500;

function spellingOf(name: string): Spelling {
  let spelling = spellings.get(name);
  if (spelling === undefined) {
    const parameter = name.replace(/[A-Z]/g, "_$&").toLowerCase();
    spelling = { member: `,${JSON.stringify(parameter)}:`, placeholder: `{${parameter}}`, parameter };
    if (spellings.size < SPELLINGS_MAX) spellings.set(name, spelling);
  }
  return spelling;
}

function quoted(text: string): string {
  return PLAIN_TEXT.test(text) ? `"${text}"` : JSON.stringify(text);
}

function json(name: string, value: unknown): string {
  if (typeof value === "string" && PLAIN_TEXT.test(value)) return `"${value}"`;
  if (typeof value === "number" && Number.isSafeInteger(value)) return `${value}`;
  if (typeof value !== "object" || value === null) {
    const text = JSON.stringify(exact(name, value)) as string | undefined;
    if (text === undefined) throw new TypeError(`${name} is no value that JSON can have`);
    return text;
  }
  if (Array.isArray(value)) {
    if (["items", "newItems", "draws"].includes(name)) return itemsJson(value as Item[]);
    return `[${Array.from(value, (it) => json(name, it)).join(",")}]`;
  }
  // Such as a `Date`.
  if ("toJSON" in value && typeof value.toJSON === "function") {
    const replaced: unknown = value.toJSON();
    if (typeof replaced !== "object") return json(name, replaced);
  }
  const defined = Object.entries(value).filter(([, field]) => field !== undefined);
  const members = defined.map(([inner, field]) => spellingOf(inner).member + json(inner, field));
  return `{${members.join("").slice(1)}}`;
}

/** The type `Item` allows further properties, such as a price. */
function item({ product, quantity }: Item): string {
  if (product === undefined || quantity === undefined) return json("item", { product, quantity });
  return `{"product":${json("product", product)},"quantity":${json("quantity", quantity)}}`;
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

export function textOf(name: string, value: unknown): string {
  const text = exact(name, value);
  if (typeof text === "string" && text !== "") return text;
  if (typeof text === "number") return `${text}`;
  throw new TypeError(`${name} must be a text that is not empty`);
}
