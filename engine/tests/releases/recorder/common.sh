# shellcheck shell=bash
# Functions that run a released binary and record what it writes. They use the caller's
# arguments: the binary, the recording of the last release, and the folder to which `finish` moves the
# recorded files. The name of this folder is the `tag` of the release.
#
# All servers listen on loopback, keep their files in a temporary directory, and end with the script.

[ $# -eq 3 ] || { echo "usage: $0 BINARY LAST_FOLDER NEW_FOLDER" >&2; exit 2; }
[ ! -e "$3/sink.sql" ] || { echo "$3 already has a recording, which must never change" >&2; exit 2; }
[ "$(jq -n 9007199254740993)" = 9007199254740993 ] || { echo "this jq rounds large numbers: use 1.7 or later" >&2; exit 2; }
# shellcheck disable=SC2034 # `unpack` reads `last`.
binary=$(realpath "$1") last=$(realpath "$2") folder=$(realpath -m "$3")
# shellcheck disable=SC2034 # The scenario reads it.
tag=$(basename "$folder")
scratch=$(mktemp -d)
chmod 755 "$scratch"
out=$scratch/out
mkdir "$out"
faketime_library=$(faketime -m now printenv LD_PRELOAD)
postgres_programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
# The variables with which `binary` runs, and the process ids of the servers by their names.
clock=()
declare -A pids

clean_up() {
    local name
    for name in "${!pids[@]}"; do stop "$name" TERM; done
    rm -rf "$scratch"
}
trap clean_up EXIT

finish() {
    mkdir -p "$folder"
    mv --no-clobber "$out"/* "$folder"
}

fail() {
    echo "$*" >&2
    tail -n 2 "$scratch"/*.log >&2
    exit 1
}

# set_clock DATE: the clock of each later `binary` continues from this date.
set_clock() {
    local offset
    offset=$(printf '%+d' $(($(date -ud "$1" +%s) - $(date +%s))))
    clock=(LD_PRELOAD="$faketime_library" FAKETIME="$offset" DONT_FAKE_MONOTONIC=1)
}

sluice() { env "${clock[@]}" "$binary" "$@" --json 2>>"$scratch/commands.log"; }

# expect OUTCOME ARGUMENTS…: runs a command, checks its outcome or error, and sets `answer`.
expect() {
    answer=$(sluice "${@:2}") || true
    [ "$(jq -r '.outcome // .error' <<<"$answer")" = "$1" ] || fail "${*:2}: not $1: $answer"
}

# change ARGUMENTS…: runs a command that must succeed, and sets `answer`.
change() { answer=$(sluice "$@") || fail "$*: $answer"; }

# field NAME: a field of `answer`.
field() { jq -er ".$1" <<<"$answer"; }

# wait_until COMMAND…: repeats a command until it succeeds.
wait_until() {
    local deadline=$((SECONDS + 30))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || fail "timed out: $*"
        sleep 0.05
    done
}

# shows FILTER ARGUMENTS…: whether the output of a command passes a filter of jq.
shows() { { sluice "${@:2}" || true; } | jq -e "$1"; }

# start NAME COMMAND…: runs a command in the background. Its standard output is in NAME.out.
start() {
    : >"$scratch/$1.out"
    "${@:2}" >>"$scratch/$1.out" 2>>"$scratch/$1.log" &
    pids[$1]=$!
}

# stop NAME SIGNAL
stop() {
    kill "-$2" "${pids[$1]}" 2>/dev/null || true
    wait "${pids[$1]}" 2>/dev/null || true
    unset "pids[$1]"
}

# ready NODE FIELD: waits until a node is ready, and prints one of its addresses.
ready() {
    wait_until test -s "$scratch/$1.out"
    jq -er ".$2" "$scratch/$1.out"
}

# pack NAME: archives the current directory, without the names of its owners.
pack() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c -- * | gzip -9n >"$out/$1.tar.gz"; }

start_postgres() {
    local dir user=() port=$((RANDOM % 10000 + 10000))
    dir=$(mktemp -d -p "$scratch")
    if [ "$(id -u)" -eq 0 ]; then
        chown postgres "$dir"
        user=(setpriv --reuid=postgres --regid=postgres --clear-groups)
    fi
    env -C "$dir" "${user[@]}" "$postgres_programs/initdb" --no-sync --auth=trust -U postgres -E UTF8 \
        --locale=C -D data >/dev/null
    start postgres env -C "$dir" "${user[@]}" "$postgres_programs/postgres" -h 127.0.0.1 -p "$port" -k "$dir" -D data
    # The ledger stores this address, so it has no path of this machine.
    database=postgres://postgres@127.0.0.1:$port/postgres
    wait_until sql 'SELECT 1'
}

sql() { psql -qAt -v ON_ERROR_STOP=1 -c "$1" "$database"; }

is_consumed() { shows '.lag == 0' group show "$1"; }

# Records sink.sql. The sink has refused the only event of user 666, and
# it has stored two later events that the group has not acknowledged. Product 1 must be on sale.
record_sink() {
    local sink=(env "${clock[@]}" "$binary" postgres-sink --json) refused
    start_postgres
    start sink "${sink[@]}" --postgres "$database"
    wait_until is_consumed postgres-sink
    stop sink TERM
    # The second start of a sink finds a group that has made progress.
    sql 'ALTER TABLE sluice_orders ADD CONSTRAINT refuse CHECK (user_id <> 666)'
    start sink "${sink[@]}" --postgres "$database"
    expect reserved cart hold refused 1 --user 666
    refused=$(field sequence)
    expect reserved cart hold stored 1 --user 667
    expect sold payment settle "$(field reference)" pay-stored
    wait_until is_consumed postgres-sink
    stop sink TERM
    change group seek postgres-sink --to "$refused" --yes
    sql 'ALTER TABLE sluice_orders DROP CONSTRAINT refuse'
    # Lines with a backslash are commands of psql.
    pg_dump --no-owner --no-privileges --rows-per-insert 100 "$database" | grep -v '^\(--\|\\\|SET \|$\)' >"$out/sink.sql"
    stop postgres INT
}

# Records mysql-sink.sql, with MariaDB. The sink has stored all events so far.
record_mysql_sink() {
    local dir=$scratch/mariadb
    local server=(--no-defaults --datadir="$dir") client=(--no-defaults --user=root --socket="$dir/socket")
    mariadb-install-db "${server[@]}" --auth-root-authentication-method=normal --skip-test-db >/dev/null
    start mariadb /usr/sbin/mariadbd "${server[@]}" --user="$(id -un)" --skip-networking --socket="$dir/socket"
    wait_until mariadb "${client[@]}" --execute 'CREATE DATABASE shop'
    start sink env "${clock[@]}" "$binary" mysql-sink --mysql "mysql://root@localhost/shop?socket=$dir/socket" --json
    wait_until is_consumed mysql-sink
    stop sink TERM
    mariadb-dump "${client[@]}" --hex-blob --skip-comments shop | grep -v 'sandbox mode' >"$out/mysql-sink.sql"
    stop mariadb TERM
}

# Records nats.tar.gz, and kills the relay while it has its lease. Three more events follow, which no
# consumer has stored.
record_relay() {
    local user
    mkdir "$scratch/nats"
    start nats env PATH="$PATH:/usr/sbin" nats-server -a 127.0.0.1 -p -1 -js -sd "$scratch/nats" --ports_file_dir "$scratch"
    wait_until compgen -G "$scratch/*.ports"
    start relay env "${clock[@]}" "$binary" relay --nats "$(jq -r '.nats[0]' "$scratch"/*.ports)" --group relay --json
    wait_until is_consumed relay
    stop relay KILL
    stop nats INT
    (cd "$scratch/nats" && pack nats)
    for user in 668 669 670; do expect reserved cart hold "unstored-$user" 1 --user "$user"; done
}
