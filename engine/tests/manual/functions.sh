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
