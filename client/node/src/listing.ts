import { convert } from "./reply.js";
import type { Fields } from "./request.js";

export interface Paging {
  /** The record of an entry. */
  readonly type: string;
  /** The field of a page with the entries. */
  readonly entries: string;
  /** The parameter that asks for the next page. */
  readonly cursor: string;
}

/** A list for `for await`. Each loop starts at its beginning, and fetches a page when it is needed. */
export interface Listing<T> extends AsyncIterable<T> {
  /** After a page of orders: those that ended before this time may be missing. */
  readonly remembersFromMs: number | undefined;
  /** Fetches all pages. */
  toArray(): Promise<T[]>;
}

export class Pages<T> implements Listing<T> {
  remembersFromMs: number | undefined;

  constructor(
    private readonly paging: Paging,
    private readonly read: (position: Fields) => Promise<Fields>,
  ) {}

  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    const { type, entries, cursor } = this.paging;
    let position: Fields | undefined = {};
    while (position) {
      const page = await this.read(position);
      if (page.remembers_from_ms !== undefined) this.remembersFromMs = Number(page.remembers_from_ms);
      for (const entry of page[entries] as Fields[]) yield convert(type, entry) as T;
      position = page.next === undefined ? undefined : { [cursor]: page.next };
    }
  }

  toArray(): Promise<T[]> {
    return Array.fromAsync(this);
  }
}
