// The ends of a wait: a deadline, and a signal.

/** A call outlasts its deadline by this time, so that a request with the same timeout ends first. */
export const GRACE_MS = 10;

/** The time that a call or a part of it has. */
export interface Terms {
  readonly deadline: number;
  /** The whole timeout, of which a part may have passed. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Its result is false if the wait was given up: at its deadline, at its signal, or by its owner. */
export class Turn {
  readonly result: Promise<boolean>;
  isDone = false;
  hasCome = false;
  readonly #timer: NodeJS.Timeout;
  #resolve!: (result: boolean) => void;

  constructor(private readonly terms: Terms) {
    this.result = new Promise((resolve) => (this.#resolve = resolve));
    this.#timer = setTimeout(expire, Math.ceil(terms.deadline - performance.now()) + GRACE_MS, this);
    if (terms.signal) waitsOf(terms.signal).add(this);
  }

  private finish(result: boolean): void {
    this.isDone = true;
    clearTimeout(this.#timer);
    if (this.terms.signal) waitsOf(this.terms.signal).delete(this);
    this.#resolve(result);
  }

  come(): void {
    this.hasCome = true;
    this.finish(true);
  }

  giveUp(): void {
    this.finish(false);
  }
}

interface Waiting {
  giveUp(): void;
}

/** After a blocked event loop, timers run before the responses that have arrived are read. */
export function expire(wait: Waiting): void {
  setImmediate(() => wait.giveUp());
}

const waits = new WeakMap<AbortSignal, Set<Waiting>>();

/** These give up at the signal. They share a listener, because each further one makes the next slower. */
export function waitsOf(signal: AbortSignal): Set<Waiting> {
  return waits.getOrInsertComputed(signal, () => {
    const created = new Set<Waiting>();
    signal.addEventListener("abort", () => created.forEach((wait) => wait.giveUp()), { once: true });
    return created;
  });
}
