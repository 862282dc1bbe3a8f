// A set of texts that come and go all the time. A `Set` would build its table anew every few hundred changes, and keep
// the old keys alive through the next garbage collection.

const SLOTS = 1 << 13;

export class KeySet {
  readonly #slots = Array.from<string | undefined>({ length: SLOTS });
  /** The keys whose slot was taken, and their number for each slot. */
  readonly #spilled = new Set<string>();
  readonly #spills = new Uint32Array(SLOTS);

  /** Returns false if it has the key already. */
  add(key: string): boolean {
    const slot = slotOf(key);
    const other = this.#slots[slot];
    if (other === key || (this.#spills[slot]! > 0 && this.#spilled.has(key))) return false;
    if (other === undefined) {
      this.#slots[slot] = key;
    } else {
      this.#spilled.add(key);
      this.#spills[slot]!++;
    }
    return true;
  }

  delete(key: string): void {
    const slot = slotOf(key);
    if (this.#slots[slot] === key) this.#slots[slot] = undefined;
    else if (this.#spilled.delete(key)) this.#spills[slot]!--;
  }
}

/** The names of a shop differ at their start or their end. Keys with one slot only cost what a `Set` costs. */
function slotOf(key: string): number {
  const { length } = key;
  let hash = length > 1 ? key.charCodeAt(0) + 31 * key.charCodeAt(1) : 0;
  for (let index = Math.max(0, length - 4); index < length; index++) hash = (Math.imul(hash, 31) + key.charCodeAt(index)) | 0;
  return Math.imul(hash, 0x9e3779b1) >>> 19;
}
