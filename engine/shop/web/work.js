// The Web Worker that solves a proof of work in the format of ALTCHA 2.
//
// It tries each counter until PBKDF2(nonce ‖ counter, salt) starts with the given prefix.
// It posts {attempts} while it works, and then {solution} or {error}.

const BATCH = 32;
const fromHex = (hex) => Uint8Array.from(hex.match(/../g), (pair) => parseInt(pair, 16));
const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

async function attempt({ nonce, salt, cost, keyLength }, counter) {
  // The counter has four bytes, big-endian.
  const password = fromHex(nonce + counter.toString(16).padStart(8, "0"));
  const key = await crypto.subtle.importKey("raw", password, "PBKDF2", false, ["deriveBits"]);
  const pbkdf2 = { name: "PBKDF2", hash: "SHA-256", salt: fromHex(salt), iterations: cost };
  const bits = await crypto.subtle.deriveBits(pbkdf2, key, keyLength * 8);
  return { counter, derivedKey: toHex(new Uint8Array(bits)) };
}

async function solve(parameters) {
  if (parameters.algorithm !== "PBKDF2/SHA-256") throw new Error("unknown algorithm");
  for (let first = 0; ; first += BATCH) {
    const batch = Array.from({ length: BATCH }, (_, index) => attempt(parameters, first + index));
    const keys = await Promise.all(batch);
    const solution = keys.find(({ derivedKey }) => derivedKey.startsWith(parameters.keyPrefix));
    if (solution) return solution;
    postMessage({ attempts: first + BATCH });
  }
}

onmessage = ({ data }) =>
  solve(data).then(
    (solution) => postMessage({ solution }),
    (error) => postMessage({ error: error.message }),
  );
