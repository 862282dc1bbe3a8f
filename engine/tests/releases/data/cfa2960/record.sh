#!/bin/bash
# Shows how the archives in this folder were recorded. They never change, so do not run it again.
#
#     record.sh CHECKOUT_OF_cfa2960 OUTPUT_DIRECTORY
#
# The checkout must have a debug build. Each line of a file `*.jsonl` in an archive has the arguments
# of a command, and the exit code and the output that the first release has given for it.
set -euo pipefail

checkout=$(realpath "$1")
output=$(realpath "$2")
sluice=$checkout/target/debug/sluice
work=$(mktemp -d)
declare -A pids
trap 'kill -KILL "${pids[@]}" 2>/dev/null || true; rm -r "$work"' EXIT
cd "$work"

# start NUMBER DIRECTORY [FLAGS…] starts a node. Its ports end with the number.
start() {
    "$sluice" serve --data "$2" --listen "127.0.0.1:1460$1" --ops "127.0.0.1:1468$1" \
        --outcome-retention 1m "${@:3}" >"ready$1" 2>>"log$1" &
    pids[$1]=$!
    sleep 0.2
    until [ -s "ready$1" ]; do sleep 0.1; done
}

# stop SIGNAL NUMBER… sends the signal to all these nodes at once.
stop() {
    local number
    for number in "${@:2}"; do kill "-$1" "${pids[$number]}"; done
    for number in "${@:2}"; do
        wait "${pids[$number]}" || [ "$1" = KILL ]
        unset "pids[$number]"
    done
}

export SLUICE_SERVER=sluice://127.0.0.1:14601 SLUICE_OPS=127.0.0.1:14681
export SLUICE_CLUSTER=127.0.0.1:14611

# A refusal has the exit code 1.
ask() { "$sluice" "$@" >/dev/null 2>&1 || [ $? = 1 ]; }

report() {
    local code=0 lines
    lines=$("$sluice" "$@" --json) || code=$?
    printf '{"args":"%s","code":%s,"lines":[%s]}\n' "$*" "$code" "$(paste -sd, <<<"$lines")"
}

id() { printf '%032x' "$1"; }

# Random ids that look like a UUID of version 7, with a time in the years 9000, 1990 and 6000.
future=c9d2f41a77e07c3b9a51d0e6f8b24c17
past=0093b1c7e5a27d40b3e19f6c5a07d2e8
future_cancelled=73b8a90c41de7f62a4c07e19d35b86f0

# Makes a dead letter, and a failing delivery. The command line has no consumer that fails.
fail_deliveries() {
    PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$checkout/engine/tests python3 - <<'PYTHON'
from python_client import *

server = Connection("127.0.0.1", 14601)
for group, name in [(1, b"orders"), (2, b"audit")]:
    epoch = server.ask("join", NAME_AND_NUMBER.pack(name, 77))[0]["b"]
    server.send("fetch", FETCH.pack(group, 77, 0, 0, 100, 0, epoch))
    event = read_frame(server.receive)[3][HEAD_LEN : HEAD_LEN + EVENT.size]
    print(server.ask("nak", NAK.pack(group, 77, epoch, 500, 7, 0, event)))
    server.ask("leave", SEAT.pack(group, 77))
PYTHON
}

sell() {
    ask product put 1 --stock 20 --per-user-limit 3 --hold 7d
    ask product put 2 --unlimited --hold 7d --closes 2200-01-01T00:00Z
    ask product put 3 --stock 1 --hold 50ms
    ask product put 4 --stock 5 --opens 2200-01-01T00:00Z
    ask product put 5 --stock 4 --hold 50s
    ask group create orders --start beginning --kinds confirmed,cancelled --attempts 1 --cancel-dead 9
    ask group create audit --start beginning --product 1 --attempts 7 --retry 2s --retry-max 90s \
        --session 20s --required-lag 5000 --backlog 9000
    ask group create removed
    ask group remove removed --yes
    for reservation in "${reservations[@]}"; do
        read -r product user quantity reservation <<<"$reservation"
        ask reserve "$product" --user "$user" --quantity "$quantity" --id "$reservation"
        sleep 0.1
    done
    for reservation in "$future" "$(id 3)" "$(id 1)"; do ask confirm "$reservation"; done
    ask cancel "$(id 4)" --reason 17
    ask cancel "$future_cancelled"
    ask cancel "$(id 7)"
    ask cancel "$(id 20)"
    ask product restock 1 6 --id "$(id 30)"
    ask product write-off 1 2 --id "$(id 31)"
    ask product write-off 1 99 --id "$(id 32)"
    ask product seal 3
    ask product restock 3 1 --id "$(id 33)"
    ask product put 1 --keep-stock --hold 6d
    ask reserve 1 --user 15 --id "$(id 11)"
    ask group seek audit --to 3 --yes
    fail_deliveries >&2
    # The gate admits both requests, so the ledger refuses the second one and remembers this.
    PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$checkout/engine/tests python3 - >&2 <<'PYTHON'
from python_client import *

server = Connection("127.0.0.1", 14601)
print(server.ask("reserve", *(RESERVE.pack(id_bytes(id_), 1, 16, 2, 0) for id_ in (21, 22))))
PYTHON
}

# The product, the user, the quantity and the id.
reservations=(
    "1 7 2 $(id 1)" "1 7 1 $(id 2)" "2 8 9 $(id 3)" "1 8 3 $(id 4)" "2 9 4 $(id 5)"
    "3 9 1 $(id 6)" "3 10 1 $(id 7)" "5 11 2 $(id 8)"
    "1 12 1 $future" "1 13 1 $past" "1 14 1 $future_cancelled"
)

# None of these commands changes anything.
report_all() {
    report product list
    for product in {1..5}; do report product show "$product"; done
    report group list
    report group show orders
    report group show audit
    report dead list orders
    report tail --from beginning --no-follow
    report digest
    report digest --at 12
    for reservation in "${reservations[@]}" "1 7 1 $(id 20)" "1 16 2 $(id 21)" "1 16 2 $(id 22)"; do
        read -r product user quantity reservation <<<"$reservation"
        report show "$reservation"
        report reserve "$product" --user "$user" --quantity "$quantity" --id "$reservation"
    done
    report reserve 1 --user 8 --id "$(id 1)"
    report confirm "$(id 7)"
    report product restock 1 6 --id "$(id 30)"
    report product write-off 1 2 --id "$(id 31)"
    report product write-off 1 99 --id "$(id 32)"
    report product restock 3 1 --id "$(id 33)"
    report product put 1 --stock 21
}

pack() {
    find "$1" -name LOCK -exec truncate -s 0 {} +
    tar -C "$1" --owner=0 --group=0 --numeric-owner --sort=name -c . | gzip -9n >"$output/$1.tar.gz"
}

for backend in segments sled; do
    mkdir "$backend"
    "$sluice" init --data "$backend/unused" --log-backend "$backend" --outcome-retention 1m >&2
    start 1 "$backend/stopped" --log-backend "$backend"
    # The ledger forgets these ids, so that it has free rows.
    for number in {100..140}; do ask cancel "$(id "$number")"; done
    sleep 62
    sell
    report_all >"$backend/reports.jsonl"
    stop KILL 1
    cp -r "$backend/stopped" "$backend/killed"
    start 1 "$backend/stopped"
    stop TERM 1
    pack "$backend"
done

# Nodes 2 and 3 join after the log was compacted, so they receive a snapshot. Node 3 uses sled, and
# stops before the last sale. Node 2 is also copied after a kill.
mkdir cluster
member() { start "$1" "cluster/node$1" --peer-listen "127.0.0.1:1461$1"; }
"$sluice" init --data cluster/node1 --peer-listen 127.0.0.1:14611 --outcome-retention 1m >&2
for _ in 1 2; do member 1 && stop TERM 1; done
member 1
for node in "2 segments" "3 sled"; do
    read -r number backend <<<"$node"
    "$sluice" join --data "cluster/node$number" --peer-listen "127.0.0.1:1461$number" \
        --log-backend "$backend" >&2
    member "$number"
    ask node promote "$number"
done
sell
sleep 0.3
stop TERM 3
ask confirm "$(id 11)"
stop KILL 2
cp -r cluster/node2 cluster/killed
member 2
ask node transfer 1
report_all >cluster/reports.jsonl
stop TERM 1 2
pack cluster
