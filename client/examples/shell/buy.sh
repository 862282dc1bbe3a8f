#!/bin/sh
# Buys one unit of product 42 for user 7 with redis-cli. See docs/start/from-redis.md.
set -eu

url=${SLUICE_REDIS_URL:-redis://127.0.0.1:7379}
# redis-cli reads its password from this variable. Other users could see it in an argument.
[ -z "${SLUICE_TOKEN:-}" ] || export REDISCLI_AUTH="$SLUICE_TOKEN"
product=42
user=7

# Prints a UUIDv7: the time in milliseconds, and then random bits.
new_id() {
    printf '%012x7%s\n' "$(date +%s%3N)" "$(tr -d - </proc/sys/kernel/random/uuid | cut -c 14-)"
}

# Sends a command until it has an outcome, and prints the status. Each attempt has the same id, so
# the command takes effect only once.
call() {
    for attempt in 1 2 3 4 5; do
        # With -e, redis-cli fails if the reply is an error.
        if reply=$(timeout 5 redis-cli -e -u "$url" "$@" 2>&1); then
            printf '%s\n' "$reply" | head -n 1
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

id=$(new_id)
status=$(call SLUICE.RESERVE "$product" "$id" "$user" 1)
case $status in
    reserved) ;;
    insufficient | sold_out) echo "no unit is free" >&2; exit 1 ;;
    *) echo "refused: $status" >&2; exit 1 ;;
esac

# The user pays here. If the payment fails, send SLUICE.CANCEL instead.
status=$(call SLUICE.CONFIRM "$product" "$id")
[ "$status" = confirmed ] || { echo "refund the payment: $status" >&2; exit 1; }
echo "bought with the id $id"
