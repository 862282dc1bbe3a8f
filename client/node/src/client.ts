import { Calls } from "./calls.js";
import { type ClientOptions, Cluster } from "./cluster.js";
import { type ConsumeOptions, Consumer } from "./consumer.js";
import { UnavailableError } from "./errors.js";
import { call } from "./outcome.js";
import type { Fields, Route } from "./request.js";
import type { Answer, Event } from "./types.js";

/**
 * The client of a cluster. Share one in your process; it connects at the first call.
 *
 * A refusal is an `Answer`, so always check `ok`. A call without an answer throws a `SluiceError`.
 */
export class Client extends Calls {
  readonly #cluster: Cluster;

  /** @param nodes The URLs of the HTTP ports, as a list or with commas. */
  constructor(nodes: string | readonly string[], options: ClientOptions = {}) {
    super();
    this.#cluster = new Cluster(String(nodes).split(","), options);
  }

  /** Returns an id that you can store before the call that uses it. */
  newId(): string {
    return this.#cluster.ids.next();
  }

  /**
   * Passes the events of an existing group to `handler`, one after the other, until the signal or
   * `close`. An event is acknowledged once the promise of its handler is fulfilled. It comes again
   * if the handler throws, and can come again after a crash.
   */
  async consume(
    group: string,
    handler: (event: Event) => unknown,
    options: ConsumeOptions = {},
  ): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("the handler must be a function");
    await new Consumer(this.#cluster, group, handler, options).run();
  }

  /** Refuses new calls, and stops the consumers. Calls that have begun still get their outcome. */
  close(): void {
    this.#cluster.close();
  }

  protected override async call(route: Route, fields: Fields, options: object = {}): Promise<Answer> {
    if (typeof options !== "object") throw new TypeError("the options must be an object");
    if (this.#cluster.isClosed) throw new UnavailableError("the client is closed");
    return call(this.#cluster, route, { ...options, ...fields });
  }
}
