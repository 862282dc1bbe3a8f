#!/usr/bin/env bash
# Records overdue-drop.tar.gz: a node that release 93e47def cannot start, because a command in its
# log changes a drop that is overdue. It needs jq and faketime.
#
#     engine/tests/releases/recorder/record_abort.sh BINARY engine/tests/releases/data/aborted
set -euo pipefail
# shellcheck source-path=SCRIPTDIR source=common.sh
source "$(dirname "$0")/common.sh"
mkdir "$scratch/node"
cd "$scratch/node"
ulimit -c 0
flags=(--data n1 --listen 127.0.0.1:0 --ops-listen 127.0.0.1:0 --disk-free-min 0 --records-expected 1000
    --clock-sync-wait 0s --time-jump-max 36500d)

serve_at() {
    set_clock "$1"
    start node env "${clock[@]}" "$binary" serve --json "${flags[@]}"
    SLUICE_SERVER=$(ready node url)
    export SLUICE_SERVER
}

serve_at 2200-01-01
printf '%s\n' 'drop = "sneakers"' 'products.SHOE.stock = 5' >../drop.toml
change apply ../drop.toml
change product returns SHOE --period 365d
change drop start sneakers
change basket SHOE=2 --user ada --id order-1 --confirm
change line put sneakers --rate 60/min
change sale close sneakers
stop node TERM

serve_at 2200-05-01
change product returns SHOE --period 30d
if sluice line put sneakers --rate 120/min; then fail "the node has survived the command"; fi
stop node KILL
timeout 30 env "${clock[@]}" "$binary" serve "${flags[@]}" 2>../restart.log || true
grep 'the sale was found' ../restart.log || fail "the restart has not aborted"
pack overdue-drop
finish
