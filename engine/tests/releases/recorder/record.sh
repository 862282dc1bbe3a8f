#!/usr/bin/env bash
# Records the data directories, backups, drop files, the prepared folder, the sinks' tables and the
# NATS stream of a release:
#
#     cd engine/tests/releases
#     recorder/record.sh BINARY data/LAST_COMMIT data/COMMIT
#
# Each node starts from the recorded data of the last release, which has all older kinds of data, and
# scenario.sh adds those of today. data/README.md describes the result.
#
# It needs the programs of `.ci/run only machine`, mariadb-client, and jq 1.7 or later, which keeps
# large numbers exact. The binary needs the feature `mysql`. It never replaces a recording.
#
# The clock of the binary is in the year 2200. Ledger time never goes back, so a node that opens the
# data on an earlier date continues at the recorded time: no hold, ticket or ban has ended. Only the
# directory `aged` is from the past, so that everything in it has ended when a node opens it.
#
# NAME.jsonl has the commands that the release has answered on a copy of NAME.tar.gz.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
# shellcheck source-path=SCRIPTDIR source=common.sh
source "$here/common.sh"
# shellcheck source-path=SCRIPTDIR source=scenario.sh
source "$here/scenario.sh"
# shellcheck source-path=SCRIPTDIR source=drops.sh
source "$here/drops.sh"

export SLUICE_TOKEN_FILE=admin.token SLUICE_SERVER SLUICE_OPS SLUICE_CLUSTER

# node_flags NODE: sets `flags`. The node with id N has the data directory nN, and in a cluster the
# address $network.N.
node_flags() {
    flags=(--data "$1" --accounts accounts.toml --log-backend "$backend" --listen 127.0.0.1:0
        --ops-listen 127.0.0.1:0 --disk-free-min 0 --records-expected 1000 --stream-retention 365d
        --outage-grace 0s --clock-sync-wait 0s --time-jump-max 36500d --backup-key-file backup.key)
    [ -z "$network" ] || flags+=(--peer-listen "$network.${1#n}:14401")
}

start_node() {
    node_flags "$1"
    start "$1" env "${clock[@]}" "$binary" serve --json "${flags[@]}"
}

# Starts a node for each data directory, and lets the commands use these nodes.
start_nodes() {
    local node
    for node in n?; do start_node "$node"; done
    use_nodes
}

use_nodes() {
    local node urls=()
    for node in n?; do urls+=("$(ready "$node" 'url[9:]')"); done
    SLUICE_SERVER=$(IFS=,; echo "${urls[*]}") SLUICE_OPS=$(ready n1 ops) http=$(ready n1 http)
    SLUICE_CLUSTER=$network.1:14401
}

stop_nodes() {
    local node
    for node in n?; do [ -z "${pids[$node]:-}" ] || stop "$node" "$1"; done
}

# unpack KIND SOURCE [FILE…]: enters a new directory with these files of an archive of the last release.
unpack() {
    kind=$1 backend=segments network=
    mkdir "$scratch/$kind"
    cd "$scratch/$kind"
    tar --no-same-owner -xzf "$last/$2.tar.gz" "${@:3}"
    [ "$2" != sled ] || backend=sled
    [ "$2" != cluster ] || network=$(grep -oP '^node=1 \d+ \K127(\.\d+){2}' n1/PEERS)
}

# Records the folder of `backup --follow`, and the answers that a catch-up from it must lead to.
follow_later_sales() {
    local backups=$scratch/followed/backups
    mkdir -p "$backups"
    start follower env "${clock[@]}" "$binary" backup "$backups" --follow --json
    wait_until compgen -G "$backups/*.jsonl"
    write_after_backup
    wait_until grep -r "\"sequence\":$(last_event)\b" "$backups"
    stop follower TERM
    (cd "$backups"/.. && pack followed)
    kind=followed only='{products: [.products[] | {product, free, held, sold}]}' step - product list
    kind=followed only='{user}' step - ban show "zed-$tag"
    kind=followed only='{held, sold, returned}' step - drop results "store-$tag"
    kind=followed report_carts
}

# Loses the node after a backup and some more sales. A new one catches up from the order table.
lose_and_restore() {
    start_postgres
    start sink env "${clock[@]}" "$binary" postgres-sink --postgres "$database" --json
    wait_until is_consumed postgres-sink
    change backup "$out/whole.backup" --all-events
    kind=whole report_stock
    # A restored cluster that has not caught up shows carts only after it has resumed.
    kind=resumed report_carts
    follow_later_sales
    wait_until is_consumed postgres-sink
    stop sink TERM
    stop_nodes KILL
    rm -r n1
    change restore "$out/whole.backup" "${flags[@]}"
    start_nodes
    change reconcile --catch-up --postgres "$database"
    resume
}

# Records the folder of `backup --follow --log`, and the answers that its restore must lead to. Then loses
# the node. A new one replays the log, and takes the last instant from the provider's list.
lose_and_replay() {
    local backups=$scratch/logged/backups
    mkdir -p "$backups"
    start_postgres
    start sink env "${clock[@]}" "$binary" postgres-sink --postgres "$database" --json
    start follower env "${clock[@]}" "$binary" backup "$backups" --follow --log --all-events --json
    wait_until compgen -G "$backups/*.log"
    write_after_backup
    wait_until is_consumed postgres-sink
    stop sink TERM
    wait_until shows '.ledger.backup_lag_entries == 0' status
    stop follower TERM
    (cd "$backups"/.. && pack logged)
    kind=logged report_stock
    kind=logged-resumed report_carts
    sell_in_last_instant >"$scratch/payments.csv"
    stop_nodes KILL
    rm -r n1
    change restore "$backups" "${flags[@]}"
    start_nodes
    change reconcile --catch-up --postgres "$database" --payments "$scratch/payments.csv"
    resume
}

resume() {
    # The first attempt prints the command that declares the old node gone.
    answer=$(sluice resume --accept-risk --grace 1h) ||
        change resume --accept-risk --grace 1h --gone "$(field next_command | grep -oP -- '--gone[ =]\K\S+')"
    change "${read_offers[@]}"
    stop postgres INT
}

last_event() { sluice tail --from beginning --no-follow | jq -s '.[-1].sequence'; }

# Replaces the node with the highest id by the next one, which is then `newest`.
replace_node() {
    local nodes=(n?) old
    old=${nodes[-1]#n} newest=$((old + 1))
    wait_until sluice node transfer 1
    change node invite
    node_flags "n$newest"
    SLUICE_JOIN_TOKEN=$(field token) change join "${flags[@]}"
    start_node "n$newest"
    use_nodes
    change node replace "$old" --by "$newest"
    wait_until shows '.ok' digest --ops "$(ready "n$newest" ops)" --at "$(last_event)"
    wait_until compgen -G "n$newest/events/*.events"
    stop "n$old" KILL
    rm -r "n$old"
    use_nodes
}

# Removes the fields that depend on the moment of a command, and the texts for people.
steady='if has("kind") and has("sequence") then . else del(.index, .time, .time_ms) end
    | if .repeated == false then del(.deadline, .deadline_ms) else . end
    | del(.ledger_time_ms, .server_time_ms, .sales[]?.time_ms, .opens_in_ms, .retry_after_ms)
    | del(.wait_ms_min, .wait_ms_likely, .wait_ms_max, .reservations)
    | del(.acknowledged_per_second, .rate, .oldest_unacknowledged_ms, .oldest_ms)
    | del(.message, .detail, .problems)'

# step OUTCOME ARGUMENTS…: runs a command and records its answer. The outcome - stands for any.
# The variable `only` is a further filter of jq. With `wait=true`, the test repeats the command
# until it gives this answer.
step() {
    local code=0
    answer=$(sluice "${@:2}") || code=$?
    [ "$1" = - ] || [ "$(field 'outcome // .error')" = "$1" ] || fail "${*:2}: not $1: $answer"
    [ "$code" -ne 2 ] || [ "$(field error)" != usage ] || fail "${*:2}: $answer"
    jq -cs --arg command "${*:2}" --argjson code "$code" --argjson wait "${wait:-false}" \
        "{\$command, \$wait, \$code, lines: map($steady | ${only:-.})}" <<<"$answer" >>"$out/$kind.jsonl"
}

restart() {
    stop_nodes "$1"
    start_nodes
    jq -cn --arg restart "$1" '{$restart}' >>"$out/$kind.jsonl"
}

# record KIND SOURCE YEAR SIGNAL: a snapshot has the older data. The log after it has all commands of
# `write_state` if the signal is KILL.
record() {
    unpack "$1" "$2"
    set_clock "$3-01-03 00:10"
    start_nodes
    change "${read_offers[@]}"
    stop_nodes TERM
    # A backup stores the name of its host.
    # shellcheck disable=SC2016 # The inner shell expands its arguments.
    [[ $kind != @(restored|replayed) ]] || clock+=(unshare --map-root-user --uts sh -c 'hostname localhost && exec "$@"' sh)
    start_nodes
    write_state "$3"
    case $kind in
        stopped)
            record_mysql_sink
            change group create postgres-sink --max-attempts 1
            record_sink
            record_relay ;;
        cluster)
            replace_node
            stop n2 TERM ;;
        restored) lose_and_restore ;;
        replayed) lose_and_replay ;;
    esac
    stop_nodes "$4"
    pack "$kind"
    clock=()
    start_nodes
    case $kind in
        aged)
            wait_until shows 'all(.products[]; .held == 0)' product list
            wait=true step - product list
            only='{outcome}' step reserved cart hold new 1 --user 50 ;;
        cluster)
            wait_until sluice node transfer "$newest"
            only='{ok}' wait=true step - node transfer "$newest"
            wait_until shows ".leader == $newest" node list
            only='{cluster, members: [.members[] | {node, role}]}' wait=true step - node list
            report ;;
        restored) report_restored ;;
        replayed)
            report_restored
            step_settle sold unseen ;;
        *) report ;;
    esac
    stop_nodes KILL
}

record_drops() {
    unpack drops killed accounts.toml admin.token backup.key
    set_clock 2200-01-03
    mkdir n1
    start_nodes
    write_drops
    stop_nodes TERM
    pack "$kind"
    clock=()
    start_nodes
    report_drops
    stop_nodes KILL
}

# The operator has added a relay and a host for the backups.
record_prepared_folder() {
    mkdir "$scratch/prepared"
    cd "$scratch/prepared"
    set_clock 2200-01-01
    # The folder stores its own path and the name of the user.
    # shellcheck disable=SC2016 # The inner shell expands its arguments.
    clock+=(USER=operator unshare --map-root-user --mount sh -c 'mount --bind . /srv && cd /srv && exec "$@"' sh)
    change prepare production --host db1,db2,db3 --upstream http://shop:8000 --drop air --protect /checkout \
        --postgres 'postgres://shop@orders/shop?sslrootcert=system'
    echo 'backup = ["vault"]' >>production/shared/hosts.toml
    echo 'ARGUMENTS=relay --nats nats://broker:4222' >production/shared/connector/nats.env
    change prepare production
    pack prepared
}

record_prepared_folder
record_drops
record aged aged 2023 TERM
record stopped killed 2200 TERM
record killed killed 2200 KILL
record sled sled 2200 KILL
record cluster cluster 2200 KILL
record restored killed 2200 KILL
record replayed killed 2200 KILL
finish
