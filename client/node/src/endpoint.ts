import * as http from "node:http";
import * as https from "node:https";

import { decode, type Reply } from "./reply.js";
import { idempotencyKey, type Request } from "./request.js";

/** Shorter than the idle timeouts of a node and of usual load balancers. */
const IDLE_MS = 30_000;
/** Far more than a batch of events. */
const BODY_LENGTH_MAX = 16 << 20;

/** An attempt without an answer. */
export interface Failure {
  readonly cause: string;
  /** False only if the node cannot have received the request. */
  readonly wasSent: boolean;
  readonly retryAfterMs?: number;
}

/** The HTTP port of one node. It does not use `fetch`, which hides whether a request was sent. */
export class Endpoint {
  readonly #url: URL;
  readonly #transport: typeof http | typeof https;
  readonly #agent: http.Agent;
  readonly #token: string | undefined;

  constructor(address: string, token: string | undefined, ca: string | undefined) {
    // The message omits the address, which may contain a secret.
    if (!/^https?:\/\/[^@?#]+$/.test(address) || !URL.canParse(address)) {
      throw new TypeError("each node needs the URL of its HTTP port, such as http://127.0.0.1:7380");
    }
    this.#url = new URL(address);
    this.#transport = this.#url.protocol === "https:" ? https : http;
    const options = { keepAlive: true, timeout: IDLE_MS, ca };
    this.#agent = new this.#transport.Agent(options);
    this.#token = token;
  }

  send(request: Request, timeoutMs: number): Promise<Reply | Failure> {
    return new Promise((resolve) => {
      const outgoing = this.#open(request);
      let wasSent = false;
      const fail = (cause: string, retryAfterMs?: number) => {
        clearTimeout(timer);
        outgoing.destroy();
        resolve({ cause: `${this.#url.origin}: ${cause}`, wasSent, retryAfterMs });
      };
      const timer = setTimeout(() => fail("no answer in time"), Math.max(timeoutMs, 1));
      outgoing.on("error", (error: NodeJS.ErrnoException) => fail(error.message || `${error.code}`));
      outgoing.on("socket", (socket) => {
        const connected = this.#transport === https ? "secureConnect" : "connect";
        if (socket.connecting) socket.once(connected, () => (wasSent = true));
        else wasSent = true;
      });
      outgoing.on("response", (incoming) => {
        let body = "";
        incoming.on("error", (error) => fail(error.message));
        incoming.setEncoding("utf8").on("data", (part: string) => {
          body += part;
          if (body.length > BODY_LENGTH_MAX) fail("the response is too long");
        });
        incoming.on("end", () => {
          const reply = decode(incoming.statusCode ?? 0, body, request.id);
          if (!reply) return fail(`HTTP ${incoming.statusCode} without an answer of Sluice`);
          if (reply.code >= 500) return fail(`${reply.answer.detail}`, reply.answer.retryAfterMs);
          clearTimeout(timer);
          resolve(reply);
        });
      });
      outgoing.end(request.body);
    });
  }

  /** Closes each connection as soon as it is idle. */
  close(): void {
    this.#agent.maxFreeSockets = 0;
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  #open({ method, path, body, id, takesId }: Request): http.ClientRequest {
    return this.#transport.request(this.#url, {
      agent: this.#agent,
      method,
      path: this.#url.pathname.replace(/(\/v1)?\/?$/, "") + path,
      headers: {
        "content-type": "application/json",
        "content-length": Buffer.byteLength(body),
        ...(this.#token && { authorization: `Bearer ${this.#token}` }),
        ...(takesId && { "idempotency-key": idempotencyKey(id) }),
      },
    });
  }
}
