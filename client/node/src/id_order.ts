import { KeySet } from "./key_set.js";
import { type Terms, Turn } from "./waiting.js";

/** What a call waits for, at the index of each key that has an earlier call. */
export type Turns = (Turn | undefined)[];

/** Lets the calls for one id run one after the other. */
export class IdOrder {
  readonly #running = new KeySet();
  /** For each running id, the later calls. Nearly always it is empty, and costs no lookup. */
  readonly #later = new Map<string, Turn[]>();

  /** Returns nothing if the call need not wait. Pass the result to `leave`. */
  enter(keys: readonly string[], terms: Terms): Turns | undefined {
    let turns: Turns | undefined;
    for (let index = 0; index < keys.length; index++) {
      const turn = this.#enter(keys[index]!, terms);
      if (turn) (turns ??= [])[index] = turn;
    }
    return turns;
  }

  leave(keys: readonly string[], turns: Turns | undefined): void {
    for (let index = 0; index < keys.length; index++) this.#leave(keys[index]!, turns?.[index]);
  }

  #enter(key: string, terms: Terms): Turn | undefined {
    if (this.#running.add(key)) return undefined;
    const turn = new Turn(terms);
    this.#later.getOrInsert(key, []).push(turn);
    return turn;
  }

  #leave(key: string, turn: Turn | undefined): void {
    if (turn && !turn.hasCome) return turn.giveUp();
    const later = this.#later.size > 0 ? this.#later.get(key) : undefined;
    let next = later?.shift();
    while (next?.isDone) next = later?.shift();
    if (next) return next.come();
    this.#running.delete(key);
    if (later) this.#later.delete(key);
  }
}

/** A UUID is the same id with and without its hyphens. */
export function keyOf(id: string): string {
  return id.length === 32 || id.length === 36 ? id.replaceAll("-", "").toLowerCase() : id;
}
