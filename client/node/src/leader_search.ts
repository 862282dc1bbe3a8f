// When to look for the leader. A follower forwards each call, so the search only saves time.

import type { Route } from "./request.js";

/** A client that makes fewer requests, such as that of a script, gains nothing from a search. */
const FORWARDED_MIN = 8;
/** The pause doubles while the leader stays the same, because no address may lead to it. */
const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 300_000;

export class LeaderSearch {
  #forwarded = 0;
  #leader = "";
  #pauseMs = PAUSE_MS;
  #nextAt = 0;

  /** `start` probes all nodes except one, in the background. */
  constructor(private readonly start: (follower: number) => void) {}

  /** Records that a follower of this leader has answered a request. */
  noteForwarded(route: Route, follower: number, leader: string): void {
    if (!isOfCheckout(route) || ++this.#forwarded < FORWARDED_MIN) return;
    const now = performance.now();
    const isSame = leader === this.#leader;
    if (isSame && now < this.#nextAt) return;
    this.#pauseMs = isSame ? Math.min(2 * this.#pauseMs, PAUSE_MS_MAX) : PAUSE_MS;
    this.#nextAt = now + this.#pauseMs;
    this.#leader = leader;
    this.start(follower);
  }
}

/** With other calls, a follower relieves the leader. Their account may not be allowed to probe. */
function isOfCheckout({ lane, path }: Route): boolean {
  return lane === "hold" || lane === "pay" || lane === "take" || (lane === "settle" && !path.includes("{group}"));
}
