import dns from "node:dns";
import * as net from "node:net";
import * as tls from "node:tls";

import type { Addresses } from "./addresses.js";
import { Alarm } from "./alarm.js";
import { readUsual, type Response, ResponseParser } from "./http.js";

/** Shorter than the idle timeouts of a node and of usual load balancers. */
const IDLE_MS = 30_000;
/** How long a connect may take, if another address is left. */
const CONNECT_MS = 500;
/** A timer that is this late shows that the event loop was blocked. The request gets some more time. */
const LATE_MS = 50;
const EXTRA_MS = 500;
/** All sockets read into this, which saves the work of a stream. The next read overwrites it. */
const READ_BUFFER = Buffer.alloc(64 << 10);

/** A connection with one request at a time. It keeps the process alive only during a call. */
export class Connection {
  /** Is fulfilled once the connection is open, and then removed. */
  opening: Promise<void> | undefined;
  readonly #socket: net.Socket;
  readonly #addresses: Addresses;
  /** The addresses of the name, from the one that is in use or was tried first. */
  #order: string[] = [];
  #usableUntil = 0;
  readonly #alarm = new Alarm(() => this.#checkDeadline());
  #deadline = Infinity;
  #isExtended = false;
  #parser: ResponseParser | undefined;
  #onResponse: ((response: Response) => void) | undefined;
  #onError: ((error: Error) => void) | undefined;

  constructor(url: URL, trusted: tls.SecureContext | undefined, addresses: Addresses) {
    this.#addresses = addresses;
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const port = Number(url.port) || (trusted ? 443 : 80);
    const servername = net.isIP(host) ? undefined : host;
    // With these options, Node asks for all addresses, and tries one after the other.
    const lookup = this.#lookUp.bind(this) as unknown as net.LookupFunction;
    const callback = (length: number) => {
      this.#receive(READ_BUFFER, length);
      return true;
    };
    const onread = { buffer: READ_BUFFER as Uint8Array, callback };
    const target = { host, port, lookup, onread, autoSelectFamily: true, autoSelectFamilyAttemptTimeout: CONNECT_MS };
    const socket = (this.#socket = trusted
      ? tls.connect({ ...target, servername, secureContext: trusted })
      : net.connect(target));
    socket.once("connect", () => {
      const passed = this.#order.splice(0, this.#order.indexOf(socket.remoteAddress ?? ""));
      for (const address of passed) addresses.noteFailure(address);
    });
    socket.setNoDelay(true);
    // For a runtime or a mock that ignores `onread`.
    socket.on("data", (bytes: Buffer) => this.#receive(bytes, bytes.length));
    socket.on("end", () => this.#receive(READ_BUFFER, 0));
    socket.on("error", (error: NodeJS.ErrnoException) => this.fail(error.message || `${error.code}`));
    socket.on("close", () => this.fail("the connection was closed"));
    this.opening = new Promise((resolve, reject) => {
      this.#onError = reject;
      socket.once(trusted ? "secureConnect" : "connect", () => {
        this.opening = undefined;
        resolve();
      });
    });
  }

  isUsable(now: number): boolean {
    return now < this.#usableUntil && !this.#addresses.avoids(this.#order[0] ?? "");
  }

  /** Prepares a request. The connection fails if it has no response at the deadline. */
  begin(deadline: number, isAwaited: boolean): void {
    this.#deadline = deadline;
    this.#isExtended = false;
    this.#alarm.set(deadline);
    if (isAwaited) this.#socket.ref();
    else this.#socket.unref();
  }

  /** Ends a request. Returns whether the connection can take another one. */
  rest(): boolean {
    this.#deadline = Infinity;
    this.#socket.unref();
    return this.#usableUntil > 0;
  }

  /** Lets the next connection begin with another address. */
  noteFailure(): void {
    if (this.#order[0]) this.#addresses.noteFailure(this.#order[0]);
  }

  ask(request: string | Uint8Array): Promise<Response> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) return reject(new Error("the connection was closed"));
      this.#usableUntil = 0;
      this.#onError = reject;
      this.#onResponse = resolve;
      this.#socket.write(request);
    });
  }

  /** Closes the connection, and rejects what waits for it. */
  fail(cause: string): void {
    this.#usableUntil = 0;
    this.#alarm.clear();
    this.#socket.destroy();
    this.#onError?.(new Error(cause));
    this.#onResponse = this.#onError = undefined;
  }

  #lookUp(host: string, options: dns.LookupOptions, done: (error: Error | null, all?: object) => void): void {
    dns.lookup(host, { ...options, all: true }, (error, found) => {
      if (error) return done(error);
      const ordered = this.#addresses.order(found);
      this.#order = ordered.map(({ address }) => address);
      done(null, ordered);
    });
  }

  #checkDeadline(): void {
    const now = performance.now();
    if (now - this.#deadline > LATE_MS && !this.#isExtended) {
      this.#deadline = now + EXTRA_MS;
      this.#isExtended = true;
    }
    if (now < this.#deadline) this.#alarm.set(this.#deadline);
    else this.fail("no answer in time");
  }

  /** The length is 0 at the end of the connection. */
  #receive(buffer: Buffer, length: number): void {
    const onResponse = this.#onResponse;
    // If nothing was asked, the next request would get a wrong response or none.
    if (!onResponse) return this.fail("the connection was closed");
    try {
      const response = this.#parse(buffer, length);
      if (!response) return;
      this.#parser = this.#onResponse = this.#onError = undefined;
      if (response.code >= 500) this.noteFailure();
      if (response.keepsAlive) this.#usableUntil = performance.now() + IDLE_MS;
      onResponse(response);
    } catch (error) {
      this.fail((error as Error).message);
    }
  }

  #parse(buffer: Buffer, length: number): Response | undefined {
    const usual = this.#parser ? undefined : readUsual(buffer, length);
    if (usual) return usual;
    this.#parser ??= new ResponseParser();
    return this.#parser.feed(length > 0 ? Buffer.from(buffer.subarray(0, length) as Uint8Array) : undefined);
  }
}
