// @ts-check
// The page's worker. It solves puzzles, and it is the page's timer: a browser slows the timers of a
// hidden page to one a minute, which would miss a wave.
//
// SHA-256 (FIPS 180-4) is written out, because the browser's own needs HTTPS, and is slow for many
// short messages.

/** @param {number} count @returns {number[]} */
function primes(count) {
  /** @type {number[]} */
  const found = [];
  for (let next = 2; found.length < count; next++) {
    if (found.every((prime) => next % prime)) found.push(next);
  }
  return found;
}

/** @param {number} root @returns {number} The first 32 bits of its fraction. */
const fractionBits = (root) => ((root % 1) * 2 ** 32) | 0;
const START = Int32Array.from(primes(8), (prime) => fractionBits(Math.sqrt(prime)));
const ROUNDS = Int32Array.from(primes(64), (prime) => fractionBits(Math.cbrt(prime)));
const words = new Int32Array(64);

/** @param {number} word @param {number} bits @returns {number} */
const turn = (word, bits) => (word >>> bits) | (word << (32 - bits));

/** @param {string} text At most 55 ASCII characters. @returns {number} The first 32 bits. */
function hashStart(text) {
  words.fill(0, 0, 16);
  for (let at = 0; at <= text.length; at++) {
    words[at >> 2] |= (at < text.length ? text.charCodeAt(at) : 0x80) << (24 - 8 * (at & 3));
  }
  words[15] = 8 * text.length;
  for (let at = 16; at < 64; at++) {
    const far = words[at - 15];
    const near = words[at - 2];
    words[at] = words[at - 16] + (turn(far, 7) ^ turn(far, 18) ^ (far >>> 3)) +
      words[at - 7] + (turn(near, 17) ^ turn(near, 19) ^ (near >>> 10));
  }
  let a = START[0], b = START[1], c = START[2], d = START[3];
  let e = START[4], f = START[5], g = START[6], h = START[7];
  for (let at = 0; at < 64; at++) {
    const chosen = (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + ((e & f) ^ (~e & g));
    const first = (h + chosen + ROUNDS[at] + words[at]) | 0;
    const second = (turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    h = g; g = f; f = e; e = (d + first) | 0;
    d = c; c = b; b = a; a = (first + second) | 0;
  }
  return (a + START[0]) >>> 0;
}

/** @param {MessageEvent<{seed: string, work: number}>} message */
onmessage = ({ data: { seed, work } }) => {
  let answer = 0;
  while (hashStart(seed + answer) * work >= 2 ** 32) {
    if (++answer % 50_000 === 0) postMessage({ progress: 1 - Math.exp(-answer / work) });
  }
  postMessage({ answer });
};

setInterval(() => postMessage({}), 250);
