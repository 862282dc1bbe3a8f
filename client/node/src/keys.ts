// Buyer keys: hashes of a card or an address, by which a drop can limit units.

import { createHmac } from "node:crypto";

const SECRET_BYTES_MIN = 16;

/**
 * Hashes a value with the shop's secret, which Sluice never gets. Pass the result in `keys` of a
 * hold or a settle. Bans and lookups take it in the place of a user. `value` is the fingerprint from
 * your payment provider, or an address that you have normalised. It is never a card number.
 */
export function buyerKey(secret: string | Uint8Array, kind: string, value: string): string {
  if (Buffer.byteLength(secret) < SECRET_BYTES_MIN) {
    throw new RangeError(`the secret for keys needs at least ${SECRET_BYTES_MIN} bytes`);
  }
  if (!/^[a-z0-9_]{1,8}$/.test(kind) || kind === "user") {
    throw new RangeError("the kind of a key has 1 to 8 small letters, digits or '_', and is not 'user'");
  }
  // All buyers without a value would share the key of "undefined".
  if (typeof value !== "string" || value === "") {
    throw new RangeError("the value of a key must be a text that is not empty");
  }
  const hex = (message: string): string => createHmac("sha256", secret).update(message).digest("hex");
  return `${kind}:${hex("secret").slice(0, 8)}-${hex(`${kind}:${value}`).slice(0, 16)}`;
}
