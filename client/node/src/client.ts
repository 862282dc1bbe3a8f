import { Calls } from "./calls.js";
import { type ClientOptions, Cluster } from "./cluster.js";
import { type ConsumeOptions, Consumer } from "./consumer.js";
import { RejectedError, UnavailableError } from "./errors.js";
import { type Listing, Pages, type Paging } from "./listing.js";
import { call } from "./outcome.js";
import { convert, type Reply } from "./reply.js";
import type { CallOptions, Fields, Name, Route } from "./request.js";
import { returnOnce, type ReturnOnceOptions } from "./return_once.js";
import { SET_STOCK } from "./routes.js";
import type { Answer, Event } from "./types.js";

/** Lets a `Shop` share the connections of a client. The package does not export it. */
export let clusterOf: (client: Client) => Cluster;

/**
 * The client of a cluster. Share one in your process; it connects at the first call.
 *
 * A refusal is an `Answer`, so always check `ok`. A call without an answer throws a `SluiceError`.
 * A call that returns a record or a list throws a `RejectedError` if it is refused.
 */
export class Client extends Calls {
  readonly #cluster: Cluster;

  static {
    clusterOf = (client) => client.#cluster;
  }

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
   * after a growing delay if the handler throws, and can come again after a crash. It becomes a dead
   * letter only in a group with a limit of attempts.
   */
  async consume(
    group: string,
    handler: (event: Event) => unknown,
    options: ConsumeOptions = {},
  ): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("the handler must be a function");
    await new Consumer(this.#cluster, group, handler, options).run();
  }

  /** Like `returnUnits`, but once for each `key` of an order. Repeat it after any error. */
  returnOnce(order: string, key: string, options?: ReturnOnceOptions): Promise<Answer> {
    return returnOnce(this, order, key, options ?? {});
  }

  /**
   * Makes the free, held and sold units of a product add up to `stock`, or creates it. It never
   * touches a hold or a sale. If these need more, the answer is `insufficient`.
   */
  async setStock(product: Name, stock: number, options?: CallOptions): Promise<Answer> {
    const answer = await this.call(SET_STOCK, { product, stock }, options);
    if (answer.status !== "unknown_product") return answer;
    await this.putProduct(product, stock, options);
    return this.call(SET_STOCK, { product, stock }, options);
  }

  /** Refuses new calls, and stops the consumers. Calls that have begun still get their outcome. */
  close(): void {
    this.#cluster.close();
  }

  protected override async call(route: Route, fields: Fields, options?: object): Promise<Answer> {
    return (await this.#call(route, fields, options)).answer;
  }

  protected override async record<T>(type: string, route: Route, fields: Fields, options?: object) {
    return convert(type, documentOf(await this.#call(route, fields, options))) as T;
  }

  protected override async read<T>(type: string, route: Route, fields: Fields, options?: object) {
    const reply = await this.#call(route, fields, options);
    return reply.code === 404 ? undefined : (convert(type, documentOf(reply)) as T);
  }

  protected override list<T>(paging: Paging, route: Route, fields: Fields, options?: object): Listing<T> {
    const { pageSize, ...others } = (options ?? {}) as Fields;
    return new Pages(paging, async (position) =>
      documentOf(await this.#call(route, fields, { ...others, limit: pageSize, ...position })),
    );
  }

  #call(route: Route, fields: Fields, options: object = {}): Promise<Reply> {
    if (typeof options !== "object") throw new TypeError("the options must be an object");
    if (this.#cluster.isClosed) throw new UnavailableError("the client is closed");
    return call(this.#cluster, route, fields, (options ?? {}) as Fields);
  }
}

function documentOf({ answer, document }: Reply): Fields {
  if (!answer.ok) throw new RejectedError(answer);
  return document;
}
