"""Buyer keys: hashes of a card or an address, by which a drop can limit units."""

import hmac
import re

_SECRET_BYTES_MIN = 16


def buyer_key(secret: str | bytes, kind: str, value: str) -> str:
    """Hashes a value with the shop's secret, which Sluice never gets.

    Pass the result in `keys` of a hold or a settle. Bans and lookups take it in the place of a
    user. `value` is the fingerprint from your payment provider, or an address that you have
    normalised. It is never a card number.
    """
    key = secret.encode() if isinstance(secret, str) else secret
    if len(key) < _SECRET_BYTES_MIN:
        raise ValueError(f"the secret for keys needs at least {_SECRET_BYTES_MIN} bytes")
    if not re.fullmatch("[a-z0-9_]{1,8}", kind) or kind == "user":
        raise ValueError("the kind of a key has 1 to 8 small letters, digits or '_', and is not 'user'")
    # All buyers without a value would share the key of "None".
    if not isinstance(value, str) or not value:
        raise ValueError("the value of a key must be a text that is not empty")
    secret_id = hmac.digest(key, b"secret", "sha256")[:4]
    hashed = hmac.digest(key, f"{kind}:{value}".encode(), "sha256")[:8]
    return f"{kind}:{secret_id.hex()}-{hashed.hex()}"
