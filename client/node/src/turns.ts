import { UnavailableError } from "./errors.js";

/** More calls at once would spend their timeouts on opening connections. */
const CALLS_MAX = 256;

/** Lets the calls of a burst wait in order, before they have sent anything. */
export class Turns {
  #running = 0;
  readonly #waiting = new Set<() => void>();

  async run<T>(waitMs: number, work: () => Promise<T>): Promise<T> {
    if (this.#running < CALLS_MAX) this.#running++;
    else await this.#wait(waitMs);
    try {
      return await work();
    } finally {
      const [start] = this.#waiting;
      if (start) start();
      else this.#running--;
    }
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(start);
        reject(new UnavailableError(`nothing was sent: ${CALLS_MAX} earlier calls still run`));
      }, ms);
      const start = () => {
        this.#waiting.delete(start);
        clearTimeout(timer);
        resolve();
      };
      this.#waiting.add(start);
    });
  }
}
