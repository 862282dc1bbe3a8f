#!/usr/bin/env bash
# Records the sink's tables and the NATS stream of the first release (cfa2960), and the data
# directory that belongs to them. It has the same arguments and the same clock as record.sh.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=common.sh
source "$(dirname "$0")/common.sh"

mkdir "$scratch/node"
cd "$scratch/node"
set_clock 2200-01-01
start n1 env "${clock[@]}" "$binary" serve --json --data n1 --listen 127.0.0.1:0 --ops 127.0.0.1:0 \
    --disk-free-min 0 --records-expected 1000
SLUICE_SERVER=$(ready n1 url)
export SLUICE_SERVER

for product in 1 2 3; do
    change product put "$product" --stock 100 --hold 7d
    change reserve "$product" --user 1
    change reserve "$product" --user 2 --quantity 2
    change confirm "$(field id)"
    change reserve "$product" --user 3
    change cancel "$(field id)" --reason 9
done
change group create orders --attempts 1
record_sink hand-off orders
record_relay --to
stop n1 TERM
pack sink
finish
