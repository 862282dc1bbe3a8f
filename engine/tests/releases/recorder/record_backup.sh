#!/usr/bin/env bash
# Records NAME.backup, and NAME.jsonl with the answers of its cluster. It needs jq.
#
#     engine/tests/releases/recorder/record_backup.sh BINARY engine/tests/releases/data/backups/NAME
set -euo pipefail
binary=$(realpath "$1") name=$(realpath "$2") work=$(mktemp -d)
cd "$work"
printf 'b1%.0s' {1..32} >backup.key
printf '5a%.0s' {1..32} >drop.key
coproc { exec "$binary" serve --listen 127.0.0.1:0 --ops-listen 127.0.0.1:0 --json \
    --backup-key-file backup.key --log-filter warn; }
node=$!
trap 'kill $node; wait; rm -r "$work"' EXIT
read -r ready <&"${COPROC[0]}"
SLUICE_SERVER=$(jq -r .url <<<"$ready") SLUICE_OPS=$(jq -r .ops <<<"$ready")
export SLUICE_SERVER SLUICE_OPS

while read -ra words; do "$binary" "${words[@]}" </dev/null; done <<END
group create orders
product put SHOE --stock 9
product put 1 --stock 7
product put 2 --stock 9
reserve SHOE --user ann --id order-1 --note gift
basket SHOE=2 1=1 --user bob --id order-2
confirm order-2
ban add mallory
sale put drop --tickets required
sale product add drop 2
sale key add drop 1 --key-file drop.key
sale open drop
sale put queue --opens +2d
product put 3 --stock 1
sale product add queue 3
line put queue
line join queue --user 3
END
"$binary" backup "$name.backup"

# report FIELDS COMMAND…
report() {
    "$binary" "${@:2}" --json | jq -cs --arg command "${*:2}" "{\$command, lines: map($1)}"
}
{
    report '{hash, products}' digest
    report . tail --from beginning --no-follow
    report '{keys}' sale show drop
    report '{commitment, early_joins}' line show queue
    report '{user}' ban show mallory
    report '{cursor, lag}' group show orders
} >"$name.jsonl"
