// The holds of a rush, in which nearly each answer is the refusal that others get too.
//
// The holds of one turn of the event loop form a group, which has one deadline and one attempt. A hold that gets a
// shared refusal then costs little more than its promise. Any other answer or failure makes it a usual call.

import { type Cluster, termsOf } from "./cluster.js";
import { decodeAnswer } from "./endpoint.js";
import { hasGivenUp } from "./given_up.js";
import { HoldGroup } from "./hold_group.js";
import { slotOf } from "./key_set.js";
import { Attempt, BATCH_LENGTH_MAX, type Lane } from "./lane.js";
import { resume } from "./outcome.js";
import type { Failure, Reply } from "./reply.js";
import type { Item, Name } from "./request.js";
import { copyOf, readHold } from "./shop_replies.js";
import type { Terms } from "./waiting.js";

type HoldResult = ReturnType<typeof readHold>;
type Caller = (result: HoldResult | Promise<HoldResult>) => void;

/** A group of this size leaves at once. The node works on it while the other callers run. */
const GROUP_MAX = 170;
/** What a call has besides its three texts, at most. */
const CALL_LENGTH = 30;
const UNREADABLE: Failure = { cause: "the response has no answer to this call", wasSent: true };

/** A group with its callers. */
class Crowd {
  readonly group = new HoldGroup();
  readonly callers: Caller[] = [];
  /** Those of the carts among the running ids. */
  readonly slots: number[] = [];
  readonly terms: Terms;
  length = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly lane: Lane,
  ) {
    this.terms = termsOf(cluster.timeoutMs);
  }

  receive(result: Reply | Failure): void {
    const { callers, group, lane } = this;
    const answers = "answer" in result && result.code === 200 ? result.document.answers : undefined;
    if (!Array.isArray(answers) || answers.length !== callers.length) {
      lane.isInRush = false;
      const forAll = "answer" in result && result.code === 200 ? UNREADABLE : result;
      return callers.forEach((_, index) => this.#resume(index, () => forAll));
    }
    const results: (Reply | Failure)[] = [];
    let refusals = 0;
    for (let index = 0; index < callers.length; index++) {
      const answer: unknown = answers[index];
      const refusal = typeof answer === "number" ? (results[answer] as Reply | undefined)?.refusal : undefined;
      if (refusal) {
        lane.calls--;
        this.cluster.idOrder.leaveOne(group.cartOf(index), undefined, this.slots[index]);
        callers[index]!(copyOf(refusal));
      } else {
        this.#resume(index, (call) => (results[index] = decodeAnswer(answers, index, results, call) ?? UNREADABLE));
      }
      if (refusal ?? (results[index] as Reply | undefined)?.refusal) refusals++;
    }
    lane.noteRefusals(refusals, callers.length);
  }

  #resume(index: number, resultOf: Parameters<typeof resume>[4]): void {
    const keys = [this.group.cartOf(index)];
    resume(this.cluster, () => this.group.member(index), keys, this.terms, resultOf, readHold, this.callers[index]!);
  }
}

export class Rush {
  readonly #lane: Lane;
  #gathering: Crowd | undefined;
  #isPlanned = false;
  #caller!: Caller;
  /** One function for all promises saves a closure for each. */
  readonly #keepCaller = (caller: Caller) => void (this.#caller = caller);

  constructor(private readonly cluster: Cluster) {
    this.#lane = cluster.lanes.take;
  }

  /** Returns nothing if the hold must be a usual call. */
  hold(cart: string, user: Name, items: readonly Item[]): Promise<HoldResult> | undefined {
    const lane = this.#lane;
    const { cluster } = this;
    if (!lane.isInRush || !Array.isArray(items) || items.length !== 1) return undefined;
    const product: unknown = (items[0] as Item | undefined)?.product;
    const quantity = (items[0] as Item | undefined)?.quantity ?? 0;
    if (!isText(cart) || !isText(user) || !isText(product) || !Number.isSafeInteger(quantity) || quantity < 1) return undefined;
    if (!cluster.isWell || lane.calls >= cluster.callsMax || hasGivenUp(cart)) return undefined;
    const slot = slotOf(cart);
    if (hasTrace(cluster) || !cluster.idOrder.enterIfFree(cart, slot)) return undefined;
    lane.calls++;
    const length = CALL_LENGTH + cart.length + user.length + product.length;
    if (this.#gathering && this.#gathering.length + length > BATCH_LENGTH_MAX) this.#send();
    const crowd = this.#gathering ?? this.#gather();
    const promise = new Promise<HoldResult>(this.#keepCaller);
    crowd.group.add(cart, user, product, quantity);
    crowd.slots.push(slot);
    crowd.length += length;
    if (crowd.callers.push(this.#caller) >= GROUP_MAX) this.#send();
    return promise;
  }

  #gather(): Crowd {
    if (!this.#isPlanned) {
      this.#isPlanned = true;
      setImmediate(() => {
        this.#isPlanned = false;
        this.#send();
      });
    }
    return (this.#gathering = new Crowd(this.cluster, this.#lane));
  }

  #send(): void {
    const crowd = this.#gathering;
    this.#gathering = undefined;
    if (crowd) this.#lane.sendGroup(new Attempt(crowd.group, crowd.terms, true, crowd));
  }
}

/** A usual call passes the error of the shop's function on. */
function hasTrace(cluster: Cluster): boolean {
  try {
    return cluster.trace() !== undefined;
  } catch {
    return true;
  }
}

/** A longer name is a mistake, which must not end the request of the others. */
function isText(value: unknown): value is string {
  return typeof value === "string" && value.length > 0 && value.length <= 128;
}
