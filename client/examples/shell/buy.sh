#!/bin/sh
# Buys one pair of SNK-AIR-42 for Ada with redis-cli. See docs/start/from-redis.md.
set -eu

url=${SLUICE_REDIS_URL:-redis://127.0.0.1:7379}
# redis-cli reads its password from this variable. Other users could see it in an argument.
[ -z "${SLUICE_TOKEN:-}" ] || export REDISCLI_AUTH="$SLUICE_TOKEN"

# Sends a command until it has an outcome, and prints the reply. A repeated hold or settle has no
# further effect.
call() {
    for attempt in 1 2 3 4 5; do
        # With -e, redis-cli fails if the reply is an error.
        if reply=$(timeout 5 redis-cli -e -u "$url" "$@" 2>&1); then
            printf '%s\n' "$reply"
            return
        fi
        case $reply in
            # The reply is empty after a timeout.
            "" | Error:* | "Could not connect"* | UNAVAILABLE* | OUTCOME_UNKNOWN*) ;;
            *) break ;;
        esac
        sleep "0.$attempt"
    done
    echo "$1 failed: ${reply:-timeout}" >&2
    return 1
}

# field NAME REPLY. A reply has the status, and then the name and the value of each field.
field() {
    printf 'status\n%s\n' "$2" | paste - - | awk -F '\t' -v name="$1" '$1 == name { print $2 }'
}

cart=$(cat /proc/sys/kernel/random/uuid)
hold=$(call SLUICE.CART "$cart" HOLD ada ITEM SNK-AIR-42 1 TAG 0)
status=$(field status "$hold")
case $status in
    reserved) ;;
    insufficient | sold_out) echo "no unit is free" >&2; exit 1 ;;
    *) echo "refused: $status" >&2; exit 1 ;;
esac

# Ada pays here, with the reference as the idempotency key. Your provider names the payment.
payment=pay-$cart
settlement=$(call SLUICE.PAYMENT "$(field reference "$hold")" SETTLE "$payment")
status=$(field status "$settlement")
case $status in
    sold) echo "bought the cart $cart" ;;
    refund) echo "refund the payment $payment" >&2; exit 1 ;;
    *) echo "staff must decide about $payment: $status" >&2; exit 1 ;;
esac
