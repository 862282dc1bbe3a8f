# shellcheck shell=bash
# What a page of the manual can call in `<!-- run: … -->`. examples.py reads this file into its shell.
: "${results:?}" "${repository:?}" "${libraries:?}"
ip link set lo up

# write FILE TEXT
write() { mkdir -p "$(dirname "$1")" && printf %s "$2" >"$1"; }

# await COMMAND…: repeats a command until it succeeds.
await() {
    local end=$((SECONDS + 90))
    until "$@" >"$results"/awaited 2>&1; do
        [ "$SECONDS" -lt "$end" ] || { cat "$results"/awaited && return 1; }
        sleep 0.1
    done
}

await_port() { await bash -c "exec 3<>/dev/tcp/127.0.0.1/$1"; }

# await_output TEXT COMMAND…: repeats a command until it prints this text.
await_output() { await prints "$@"; }

prints() { "${@:2}" | grep -F -e "$1"; }

# await_transcript SHOWN LINE: repeats a command line until its output matches, and prints this.
await_transcript() {
    local end=$((SECONDS + 90))
    while eval "$2" >"$results"/awaited 2>&1; [ "$SECONDS" -lt "$end" ]; do
        python3 "$repository"/engine/tests/manual/transcripts.py "$1" <"$results"/awaited && break
        sleep 1
    done
    cat "$results"/awaited
}

start_node() {
    sluice serve --data "$results"/node >"$results"/node.log 2>&1 &
    await sluice product list || exit
}

# PostgreSQL on 127.0.0.1:5432. It trusts the user `shop`, who owns the database `shop`.
start_postgres() {
    local programs data=$results/postgres owner=()
    programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | tail -n 1)
    mkdir "$data"
    if [ "$(id -u)" -eq 0 ]; then
        chown postgres "$data"
        owner=(setpriv --reuid=postgres --regid=postgres --clear-groups)
    fi
    env --chdir="$data" "${owner[@]}" "$programs"/initdb --username=shop --auth=trust --no-sync . &&
        env --chdir="$data" "${owner[@]}" "$programs"/pg_ctl --pgdata=. --log=log \
            --options=--unix_socket_directories= start &&
        createdb --host=127.0.0.1 --username=shop shop
}

start_redis() {
    redis-server --save "" --dir "$results" >"$results"/redis.log &
    await_port 6379
}

# MariaDB on 127.0.0.1:3306. The user `shop` has no password, and all rights on the database `shop`.
start_mariadb() {
    local folder=$results/mariadb
    local flags=(--no-defaults "--datadir=$folder/data" --skip-name-resolve
        --innodb-log-file-size=16M --innodb-use-native-aio=0)
    local as_root=(mariadb --no-defaults "--socket=$folder/socket" --user=root --execute)
    mkdir "$folder"
    # With --user, this script would change the owner of installed files.
    TMPDIR=$folder mariadb-install-db "${flags[@]}" --auth-root-authentication-method=normal \
        --skip-test-db || return
    # A server that starts deletes the temporary tables of all others in the same TMPDIR.
    TMPDIR=$folder mariadbd "${flags[@]}" "--user=$(id -un)" "--socket=$folder/socket" \
        --bind-address=127.0.0.1 >"$folder"/log 2>&1 &
    await "${as_root[@]}" "SELECT 1" &&
        "${as_root[@]}" "CREATE DATABASE shop; CREATE USER shop; GRANT ALL ON shop.* TO shop"
}

# A running drop of 1,000 pairs.
apply_sneakers() {
    printf '%s\n' 'drop = "sneakers"' 'opens = "2037-01-15T19:00Z"' 'limit = 1' 'user_rate = "5/s"' \
        'products.SNK-AIR-43 = { stock = 1000 }' >drop.toml
    await sluice apply drop.toml --deadline 60s && sluice drop start sneakers --yes --deadline 60s
}

# hold USER: holds a pair of that drop. In production, the user first waits for a turn.
hold() {
    local place ticket flags=(--user "$1" --deadline 60s)
    if [ -d production ]; then
        place=$(sluice room join sneakers "${flags[@]}") &&
            ticket=$(sluice room claim sneakers --place "$place" --wait "${flags[@]}") || return
        flags+=(--ticket "$ticket")
    fi
    sluice cart hold "cart-of-$1" SNK-AIR-43 --json "${flags[@]}" | tee "$results/hold-of-$1"
    return "${PIPESTATUS[0]}"
}

reference_of() { jq -r .reference "$results/hold-of-$1"; }

# buy USER: holds a pair, and pays.
buy() { hold "$1" && sluice payment settle "$(reference_of "$1")" "payment-of-$1" --deadline 60s; }

# export_payments USER=STATE…: writes payments.csv, as a provider would.
export_payments() {
    local it user
    echo payment,state,time,reference,cart,user,items >payments.csv
    for it; do
        user=${it%=*}
        echo "payment-of-$user,${it#*=},$(date +%FT%TZ),$(reference_of "$user"),cart-of-$user,$user,"'"{""SNK-AIR-43"": 1}"'
    done >>payments.csv
}

# In production: a raffle that takes entries, and a consumer that writes its offers to mails.log.
start_raffle() {
    printf '%s\n' 'drop = "raffle"' 'products.RARE = { stock = 1, limit = 1 }' \
        'waiting_list = { raffle_opens = "3d", answer_time = "1h" }' 'groups.raffle.kinds = ["joined"]' >raffle.toml
    sluice apply raffle.toml --deadline 60s && sluice drop postpone raffle --until +24h --yes || return
    PYTHONPATH=$repository/client/python python3 -u "$repository"/engine/tests/manual/winners.py >mails.log 2>&1 &
}

enter_raffle() { sluice cart hold "entry-of-$1" RARE --user "$1" --enter --deadline 60s; }

# Waits until a backup has reported that its log has all that has happened so far.
await_log() { await_output "has all events" sluice status --drop sneakers; }

# start_production: types the five commands of docs/operate/production.md, and starts its drop. The
# page reaches the hosts with ssh and scp. It needs root.
start_production() {
    export SSL_CERT_FILE=$PWD/database/ca.pem
    export SLUICE_POSTGRES='postgres://shop:PASSWORD@orders/shop?sslmode=verify-full&sslrootcert=system'
    with_hosts "create_network('$(command -v sluice)'); boot('db1', 'db2', 'db3'); set_up()" || exit
    # shellcheck source=/dev/null
    source production/operator/env
    sluice drop start sneakers --yes --deadline 60s || exit
}

with_hosts() {
    PYTHONPATH=$repository/engine/deploy/checks python3 -c "from hosts import *; from operator_steps import set_up; $1"
}

# await_voters COUNT
await_voters() { await_transcript "$1" "sluice node list | grep -cE '(leader|voter) .*:7401'" | grep -x "$1"; }

# boot HOST…
boot() { with_hosts "boot(*'$*'.split())"; }

# destroy HOST…: cuts their power, and takes their disks away.
destroy() { with_hosts "[Host(name).destroy() for name in '$*'.split()]"; }

# Makes the folder a module of Go that has Sluice's package.
start_go_module() {
    # shellcheck source=/dev/null
    source "${packages:?}"/go/environment
    go mod init shop && go get sluice.example/sluice.git/client/go@main
}
