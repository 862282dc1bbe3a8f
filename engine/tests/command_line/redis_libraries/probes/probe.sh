# Uses the features of redis-cli that operators use. `../thorough/features.rs` checks the output.
set -eu

set -- -p "$PORT"
[ "$PROTOCOL" = 2 ] || set -- "$@" -3
[ -z "$ACCOUNT" ] || set -- "$@" --user "$ACCOUNT"
[ -z "${CA:-}" ] || set -- "$@" --tls --cacert "$CA"

# redis-cli sends all commands over one connection. With --csv, it prints each reply on one line.
replies=$(REDISCLI_AUTH=$TOKEN redis-cli --csv "$@" <<END
CLIENT SETNAME checkout
CLIENT GETNAME
SELECT 0
SLUICE.CART $CART HOLD ada ITEM SNK-AIR-42 1
SLUICE.CART $CART SHOW
DECR stock
MULTI
SLUICE.CART $MULTI_CART HOLD bob ITEM SNK-AIR-42 1
EXEC
SLUICE.CART $CART SHOW JSON
END
)

# Prints the reply with this number. Removes the outer quotes, and the backslashes of inner ones.
reply() { printf '%s\n' "$replies" | sed -n "$1"'{s/^"//; s/"$//; s/\\"/"/g; p}'; }

echo "name: $(reply 2)"
echo "select: $(reply 3)"
echo "pipeline: $(reply 4 | cut -d '"' -f 1) $(reply 5 | cut -d '"' -f 1)"
echo "decr: $(reply 6)"
echo "multi: $(reply 9)"
echo "json: $(reply 10)"
