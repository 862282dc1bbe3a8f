// Reads a response of HTTP/1.1 without I/O. A request with `node:http` costs more than a whole batch.

/** Far more than a batch of events. */
const RESPONSE_BYTES_MAX = 16 << 20;
const LINE_BYTES_MAX = 64 << 10;
const NOT_HTTP = "the response is not HTTP: check port and scheme";
const USUAL_HEAD = new RegExp(
  "^HTTP/1\\.1 200 OK\r\ncontent-type: [\\w/.]+\r\ncache-control: no-store\r\n" +
    "(?:sluice-leader: (\\w+)\r\n)?content-length: (\\d+)\r\ndate: [ -~]*\r\n\r\n",
);
const USUAL_HEAD_BYTES_MAX = 256;

export interface Response {
  readonly code: number;
  readonly body: Buffer;
  readonly keepsAlive: boolean;
  /** `self`, or the id of another node. */
  readonly leader: string | undefined;
}

/** Reads a success that has come directly from a node, in one piece. It needs no `ResponseParser`. */
export function readUsual(buffer: Buffer, length: number): Response | undefined {
  const head = USUAL_HEAD.exec(buffer.toString("latin1", 0, Math.min(length, USUAL_HEAD_BYTES_MAX)));
  if (!head || head[0].length + Number(head[2]) !== length) return undefined;
  return { code: 200, body: Buffer.copyBytesFrom(buffer, head[0].length, length - head[0].length), keepsAlive: true, leader: head[1] };
}

type Reading<T> = Generator<undefined, T, undefined>;

/** Reads one response. It throws if that is malformed or incomplete. */
export class ResponseParser {
  #unread: Buffer | undefined;
  #at = 0;
  #received = 0;
  #isClosed = false;
  readonly #reading = this.#response();

  /** Takes the next bytes, or none if the connection has ended. */
  feed(bytes?: Buffer): Response | undefined {
    if (bytes) {
      this.#received += bytes.length;
      if (this.#received > RESPONSE_BYTES_MAX) throw new Error("the response is too long");
      const rest = this.#left() > 0 && this.#unread!.subarray(this.#at);
      this.#unread = rest ? join([rest, bytes]) : bytes;
      this.#at = 0;
    } else {
      this.#isClosed = true;
    }
    const { value } = this.#reading.next();
    if (!value && this.#isClosed) throw new Error("the connection was closed before the response");
    return value;
  }

  *#response(): Reading<Response> {
    if (this.#unread && !"HTTP/".startsWith(this.#unread.toString("latin1", 0, 5))) {
      throw new Error(NOT_HTTP);
    }
    let head: string;
    // An interim response, such as 103 Early Hints, has no body.
    do head = (yield* this.#until("\r\n\r\n")).toLowerCase();
    while (/^http\/1\.[01] 1\d\d/.test(head));
    const start = /^http\/1\.([01]) (\d{3})/.exec(head);
    if (!start) throw new Error(NOT_HTTP);
    const code = Number(start[2]);
    const parts: Buffer[] = [];
    if (code !== 204 && code !== 304) yield* this.#body(head, parts);
    const closes = start[1] === "0" || /\r\nconnection:[^\r]*close/.test(head);
    return {
      code,
      body: join(parts),
      keepsAlive: !closes && !this.#isClosed && this.#left() === 0,
      leader: /\r\nsluice-leader:[ \t]*(\w+)/.exec(head)?.[1],
    };
  }

  #body(head: string, parts: Buffer[]): Reading<void> {
    if (/\r\ntransfer-encoding:[ \t]*chunked/.test(head)) return this.#chunks(parts);
    const length = /\r\ncontent-length:[ \t]*(\d+)/.exec(head);
    return this.#take(length ? Number(length[1]) : Infinity, parts);
  }

  *#chunks(parts: Buffer[]): Reading<void> {
    for (;;) {
      const size = /^[\da-f]+/i.exec(yield* this.#until("\r\n"));
      if (!size) throw new Error(NOT_HTTP);
      const count = Number.parseInt(size[0], 16);
      if (count === 0) break;
      yield* this.#take(Math.min(count, RESPONSE_BYTES_MAX), parts);
      yield* this.#until("\r\n");
    }
    while (yield* this.#until("\r\n"));
  }

  *#until(mark: string): Reading<string> {
    let end: number;
    while ((end = this.#unread?.indexOf(mark, this.#at, "latin1") ?? -1) < 0) {
      if (this.#left() > LINE_BYTES_MAX) throw new Error(NOT_HTTP);
      yield;
    }
    const text = this.#unread!.toString("latin1", this.#at, end);
    this.#at = end + mark.length;
    return text;
  }

  /** An infinite count reads to the end of the connection. */
  *#take(count: number, parts: Buffer[]): Reading<void> {
    for (;;) {
      const taken = Math.min(count, this.#left());
      if (taken > 0) parts.push(this.#unread!.subarray(this.#at, (this.#at += taken)));
      count -= taken;
      if (count === 0 || (count === Infinity && this.#isClosed)) return;
      yield;
    }
  }

  #left(): number {
    return (this.#unread?.length ?? 0) - this.#at;
  }
}

function join(parts: Buffer[]): Buffer {
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts as Uint8Array[]);
}
