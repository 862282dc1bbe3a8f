import type { SecureContext } from "node:tls";

import { Addresses } from "./addresses.js";
import { Connection } from "./connection.js";
import { readFrame } from "./frame_reader.js";
import { writeFrame } from "./frame_writer.js";
import { attemptHeaders } from "./given_up.js";
import type { Response } from "./http.js";
import { failureOfResponse } from "./proxy.js";
import { decode, decodeAnswer, type Failure, type Reply } from "./reply.js";
import { type Fields, hasBody, idempotencyKey, type LaneName, type Request } from "./request.js";
import { HOLD, type ShopCall } from "./shop_call.js";

const SHOP_FRAME = "application/vnd.sluice.shop";
/** After this time, an address that has refused a batch gets one again. */
const BATCH_PAUSE_MS = 60_000;
/** With these codes, a node refuses all calls of a batch, and not the batch. */
const REFUSALS_OF_CALLS: unknown[] = ["unauthenticated", "forbidden"];

/** The HTTP port of one node: its connections, the texts that carry calls to it, and their results. */
export class Endpoint {
  readonly #url: URL;
  readonly #trusted: SecureContext | undefined;
  readonly #prefix: string;
  readonly #head: string;
  readonly #idle: Connection[] = [];
  readonly #addresses = new Addresses();
  #batchesFrom = 0;
  #isClosed = false;

  constructor(address: string, headers: ReadonlyMap<string, string>, trusted: SecureContext | undefined) {
    // The message omits the address, which may contain a secret.
    if (!/^https?:\/\/[^@?#]+$/.test(address) || !URL.canParse(address)) {
      throw new TypeError("each node needs the URL of its HTTP port, such as http://127.0.0.1:7380");
    }
    this.#url = new URL(address);
    this.#trusted = trusted;
    this.#prefix = this.#url.pathname.replace(/(\/v1)?\/?$/, "");
    const all = new Map([["host", this.#url.host], ...headers]);
    this.#head = ` HTTP/1.1\r\n${Array.from(all, ([name, value]) => `${name}: ${value}\r\n`).join("")}`;
  }

  get name(): string {
    return this.#url.origin + this.#prefix;
  }

  takesBatches(): boolean {
    return this.#batchesFrom === 0 || this.#batchesFrom <= performance.now();
  }

  /** Returns an idle connection, or one that is still opening. Pass it to `giveBack`. */
  connection(now: number): Connection {
    for (let idle; (idle = this.#idle.pop()); ) {
      if (idle.isUsable(now)) return idle;
      idle.fail("it is idle");
    }
    return new Connection(this.#url, this.#trusted, this.#addresses);
  }

  giveBack(connection: Connection): void {
    if (connection.rest() && !this.#isClosed) this.#idle.push(connection);
    else connection.fail("it is not needed");
  }

  /** Closes each connection as soon as it is idle. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#idle.splice(0)) connection.fail("the client is closed");
  }

  encodeAlone(request: Request): string {
    const { route, path, body, id, trace } = request;
    const key = route.takesId ? `idempotency-key: ${idempotencyKey(id)}\r\n` : "";
    const headers = trace ? `${key}traceparent: ${trace}\r\n` : key;
    return this.#encode(route.method, path, headers, hasBody(route) ? `{${body.slice(1)}}` : "");
  }

  /** With the lane, a load balancer can spare payments from its rate limit. */
  encodeBatch(lane: LaneName, calls: readonly string[]): string {
    return this.#encode("POST", "/v1/batch", `sluice-lane: ${lane}\r\n`, `{"calls":[${calls.join(",")}]}`);
  }

  encodeFrame(calls: readonly ShopCall[]): Uint8Array {
    const frame = writeFrame(calls);
    const lane = `sluice-lane: ${calls[0]!.route === HOLD ? "take" : "settle"}\r\n`;
    const headers = `${lane}${attemptHeaders(calls)}content-type: ${SHOP_FRAME}\r\ncontent-length: ${frame.length}\r\n`;
    return Buffer.from(this.#encode("POST", "/v1/batch", headers, "") + frame, "latin1");
  }

  decodeFrame(response: Response, calls: readonly ShopCall[]): (Reply | Failure)[] {
    if (response.code === 200) return readFrame(response.body, calls) ?? calls.map(() => failureOfResponse(response));
    const document = parse(response.body);
    return calls.map((call) => decode(response.code, document, call) ?? failureOfResponse(response));
  }

  decode(response: Response, requests: readonly Request[]): (Reply | Failure)[] {
    const { code } = response;
    const document = parse(response.body);
    if (requests.length > 1 && code === 200) {
      const answers: unknown = document?.answers;
      const isWhole = Array.isArray(answers) && answers.length === requests.length;
      return requests.map((it, index) => (isWhole && decodeAnswer(answers[index], it)) || failureOfResponse(response));
    }
    const problem = typeof document?.status === "number" ? document.code : undefined;
    const isRefused = code >= 400 && code < 500 && code !== 429;
    if (requests.length > 1 && isRefused && !REFUSALS_OF_CALLS.includes(problem)) {
      this.#batchesFrom = performance.now() + BATCH_PAUSE_MS;
      return requests.map(() => ({ cause: `a proxy has answered a batch with HTTP ${code}`, wasSent: true }));
    }
    return requests.map((request) => decode(code, document, request) ?? failureOfResponse(response));
  }

  #encode(method: string, path: string, headers: string, body: string): string {
    if (body) headers += `content-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n`;
    return `${method} ${this.#prefix}${path}${this.#head}${headers}\r\n${body}`;
  }
}

function parse(body: Buffer): Fields | null {
  try {
    return JSON.parse(body.toString()) as Fields | null;
  } catch {
    return null;
  }
}
