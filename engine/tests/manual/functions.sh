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
