#!/usr/bin/env bash
# Records the data directories, backups, drop files, the prepared folder, the sinks' tables and the
# NATS stream of a release:
#
#     engine/tests/releases/recorder/record.sh BINARY engine/tests/releases/data/COMMIT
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
# shellcheck source-path=SCRIPTDIR source=orders.sh
source "$here/orders.sh"
# shellcheck source-path=SCRIPTDIR source=customers.sh
source "$here/customers.sh"
# shellcheck source-path=SCRIPTDIR source=drops.sh
source "$here/drops.sh"
# shellcheck source-path=SCRIPTDIR source=rounds.sh
source "$here/rounds.sh"
# shellcheck source-path=SCRIPTDIR source=purchases.sh
source "$here/purchases.sh"
# shellcheck source-path=SCRIPTDIR source=waiting.sh
source "$here/waiting.sh"
# shellcheck source-path=SCRIPTDIR source=exceptions.sh
source "$here/exceptions.sh"

export SLUICE_TOKEN_FILE=admin.token SLUICE_SERVER SLUICE_OPS SLUICE_CLUSTER

# The node with id N has the data directory nN, and in a cluster the address $network.N.
network=127.$((RANDOM % 200 + 20)).$((RANDOM % 200 + 20))

# node_flags NODE: sets `flags`.
node_flags() {
    flags=(--data "$1" --accounts accounts.toml --log-backend "$backend" --listen 127.0.0.1:0
        --ops-listen 127.0.0.1:0 --disk-free-min 0 --records-expected 1000 --stream-retention 365d
        --outage-grace 0s --clock-sync-wait 0s --time-jump-max 36500d --backup-key-file backup.key)
    [ "$kind" != cluster ] || flags+=(--peer-listen "$network.${1#n}:14401")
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

# add_node ID: lets a node join the cluster as a learner.
add_node() {
    change node invite
    node_flags "n$1"
    SLUICE_JOIN_TOKEN=$(field token) change join "${flags[@]}"
    start_node "n$1"
    use_nodes
}

create() {
    change account add admin --role operate --file accounts.toml
    field token >admin.token
    change account add shop --role buy,issue --file accounts.toml
    field token >shop.token
    change account add desk --role returns,stock,sign,backup --file accounts.toml
    change account add mail --role consume,observe --group mail --file accounts.toml
    printf 'b1%.0s' {1..32} >backup.key
    chmod 600 backup.key
    node_flags n1
    if [ "$kind" = cluster ]; then change init "${flags[@]}"; else mkdir n1; fi
    start_nodes
    [ "$kind" = cluster ] || return 0
    add_node 2
    change node promote 2
    add_node 3
    change node promote 3
}

sell_after_backup() {
    write_after_backup
    write_catalogue_after_backup
    write_rounds_after_backup
    write_purchases_after_backup
    write_waiting_after_backup
}

# Records the folder of `backup --follow`, and the answers that a catch-up from it must lead to.
follow_later_sales() {
    local backups=$scratch/followed/backups
    mkdir -p "$backups"
    start follower env "${clock[@]}" "$binary" backup "$backups" --follow --json
    wait_until compgen -G "$backups/*.jsonl"
    sell_after_backup
    wait_until grep -r "\"sequence\":$(last_event)\b" "$backups"
    stop follower TERM
    (cd "$backups"/.. && pack followed)
    kind=followed only='{products: [.products[] | {product, free, held, sold}]}' step - product list
    kind=followed only='{user}' step - ban show zed
    kind=followed only='{held, sold, returned}' step - drop results daily
    kind=followed report_carts
    kind=followed only='{carts, first_carts}' step - drop waiting list --product BAG
}

# Loses the node after a backup and some more sales. A new one catches up from the order table.
lose_and_restore() {
    start_postgres
    start sink env "${clock[@]}" "$binary" postgres-sink --postgres "$database" --json
    wait_until is_consumed postgres-sink
    change backup "$out/whole.backup" --all-events
    kind=whole report_backup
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
    sell_after_backup
    wait_until is_consumed postgres-sink
    stop sink TERM
    wait_until shows '.ledger.backup_lag_entries == 0' status
    stop follower TERM
    (cd "$backups"/.. && pack logged)
    kind=logged report_backup
    kind=logged-resumed report_carts
    kind=logged-resumed report_exceptions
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

replace_node() {
    change node transfer 1
    add_node 4
    change node replace 3 --by 4
    wait_until shows '.ok' digest --ops "$(ready n4 ops)" --at "$(last_event)"
    wait_until compgen -G 'n4/events/*.events'
    stop n3 KILL
    rm -r n3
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

# record KIND BACKEND YEAR SIGNAL: the log after the last snapshot has all commands of `write_state`
# if the signal is KILL.
record() {
    kind=$1 backend=$2
    mkdir "$scratch/$kind"
    cd "$scratch/$kind"
    set_clock "$3-01-01"
    create
    write_history
    write_old_orders
    write_old_customers
    write_old_round "$3"
    write_old_purchases "$3"
    stop_nodes TERM
    set_clock "$3-01-03"
    # A backup stores the name of its host.
    # shellcheck disable=SC2016 # The inner shell expands its arguments.
    [[ $kind != @(restored|replayed) ]] || clock+=(unshare --map-root-user --uts sh -c 'hostname localhost && exec "$@"' sh)
    start_nodes
    write_state "$3"
    case $kind in
        stopped)
            record_mysql_sink
            change group create postgres-sink --max-attempts 1
            record_sink postgres-sink postgres-sink
            record_relay --nats ;;
        cluster)
            replace_node
            stop n2 TERM ;;
        restored) lose_and_restore ;;
        replayed) lose_and_replay ;;
    esac
    last_sequence=$(last_event)
    stop_nodes "$4"
    pack "$kind"
    clock=()
    start_nodes
    case $kind in
        aged)
            wait_until shows 'all(.products[]; .held == 0)' product list
            wait=true step - product list
            only='del(.id)' step reserved reserve 1 --user 50 ;;
        cluster)
            wait_until sluice node transfer 4
            only='{ok}' wait=true step - node transfer 4
            wait_until shows '.leader == 4' node list
            only='{cluster, members: [.members[] | {node, role}]}' wait=true step - node list
            report ;;
        restored) report_restored ;;
        replayed) report_replayed ;;
        *) report ;;
    esac
    stop_nodes KILL
}

record_drops() {
    kind=drops backend=segments
    mkdir "$scratch/$kind"
    cd "$scratch/$kind"
    set_clock 2200-01-03
    create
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
    change prepare production --host db1,db2,db3 --upstream http://shop:8000 --sale air --protect /checkout \
        --postgres 'postgres://shop@orders/shop?sslrootcert=system'
    echo 'backup = ["vault"]' >>production/shared/hosts.toml
    echo 'ARGUMENTS=relay --nats nats://broker:4222' >production/shared/connector/nats.env
    change prepare production
    pack prepared
}

record_prepared_folder
record_drops
record aged segments 2023 TERM
record stopped segments 2200 TERM
record killed segments 2200 KILL
record sled sled 2200 KILL
record cluster segments 2200 KILL
record restored segments 2200 KILL
record replayed segments 2200 KILL
finish
