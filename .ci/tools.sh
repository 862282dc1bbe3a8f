# shellcheck shell=bash
# Installs what the checks need, by package name. `.ci/run` reads this file.
: "${libraries:?}"

as_root() {
    if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

install_packages() {
    as_root apt-get update -qq
    as_root apt-get install -y --no-install-recommends "$@"
}

# need COMMAND PACKAGE: installs the package if the command is missing.
need() { command -v "$1" >/dev/null || install_packages "$2"; }

# Installs all that `tools` takes from Debian. It calls apt once, because each call reads the lists of
# packages again, and rebuilds the index of the manual pages.
debian_tools() {
    local entry missing=()
    # Each entry is COMMAND:PACKAGE, or one name for both. Debian's servers are outside the usual PATH.
    for entry in strace faketime ip:iproute2 valgrind groff:groff-base curl jq openssl sqlite3 \
        chromium promtool:prometheus redis-server \
        shellcheck buildah dpkg-shlibdeps:dpkg-dev systemd-analyze:systemd wrk nats-server \
        mariadb:mariadb-client-core /usr/sbin/mariadbd:mariadb-server-core \
        /usr/sbin/pgbouncer:pgbouncer /usr/sbin/haproxy:haproxy; do
        PATH=$PATH:/usr/sbin command -v "${entry%:*}" >/dev/null || missing+=("${entry#*:}")
    done
    for entry in redis-tools php-cli php-redis php-predis \
        golang-github-gomodule-redigo-dev ruby-redis libhiredis-dev; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$entry" 2>/dev/null)" = installed ] || missing+=("$entry")
    done
    compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || command -v postgres >/dev/null ||
        missing+=(postgresql)
    [ -e /usr/lib/nginx/modules/ngx_stream_module.so ] || missing+=(nginx libnginx-mod-stream)
    [ ${#missing[@]} -eq 0 ] || install_packages "${missing[@]}"
}

# Installs the Redis libraries that run the programs in client/examples/.
redis_libraries() {
    [ -x "$libraries"/python/bin/pip ] || python3 -m venv "$libraries"/python
    "$libraries"/python/bin/python -m pip install --quiet --disable-pip-version-check redis==8.2.1
    # With --engine-strict, npm fails if Node is too old for a library.
    npm install --prefix "$libraries"/node --engine-strict --prefer-offline --no-package-lock \
        --ignore-scripts --no-audit --no-fund --save-exact ioredis@6.2.0 redis@6.4.0
    # Go compiles its standard library at the first use. A test would run out of time.
    GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$libraries/go \
        go build -o /dev/null client/examples/go/buy.go
}

# Installs the program that tests the HTTP port against its OpenAPI description.
schemathesis() {
    local folder=$libraries/schemathesis
    [ -x "$folder"/bin/pip ] || python3 -m venv "$folder"
    "$folder"/bin/python -m pip install --quiet --disable-pip-version-check \
        --requirement engine/tests/schemathesis/requirements.txt
}

# Installs the system that the hosts of the production checks boot. It is the release of this machine,
# from the same sources, because the hosts run a program that was linked here.
host_system() {
    local folder=$libraries/host-system sources
    local packages=systemd-sysv,dbus,openssh-server,ca-certificates,certbot,haproxy
    need systemd-nspawn systemd-container
    need ssh openssh-client
    need pebble pebble
    need mmdebstrap mmdebstrap
    [ "$(cat "$folder"/packages 2>/dev/null)" != $packages ] || return 0
    as_root rm -rf --one-file-system "$folder"
    mkdir -p "$folder"
    as_root apt-get update -qq
    # shellcheck disable=SC2016 # apt fills in these fields.
    sources=$(apt-get indextargets --format '$(ORIGIN) $(REPO_URI) $(RELEASE) $(COMPONENT)' |
        sed -nE 's/^(Debian|Ubuntu) /deb /p' | sort -u)
    # In a namespace, an interruption leaves no mounts.
    as_root unshare --mount mmdebstrap --variant=apt --include=$packages --dpkgopt=force-unsafe-io \
        --keyring=/usr/share/keyrings '' "$folder"/root - <<<"$sources"
    echo $packages >"$folder"/packages
}

# Installs the library that drives Chromium, and two that the tests load into pages.
browser_library() {
    npm install --prefix "$libraries"/browser --prefer-offline \
        --no-package-lock --ignore-scripts --no-audit --no-fund --save-exact playwright-core@1.66.1 \
        axe-core@4.14.2 @hotwired/turbo@8.0.23
}

# Installs what builds the site of the manual, and checks its links.
site_tools() {
    local folder=$libraries/site
    [ -x "$folder"/programs/bin/lychee ] || micromamba create --quiet --yes --prefix "$folder"/programs \
        --channel conda-forge mdbook=0.5.2 lychee=0.23.0
    [ -x "$folder"/python/bin/pip ] || python3 -m venv "$folder"/python
    "$folder"/python/bin/python -m pip install --quiet --disable-pip-version-check pdoc==16.0.0
    # TypeDoc does not support TypeScript 7.
    npm install --prefix "$folder" --prefer-offline --no-package-lock --ignore-scripts --no-audit --no-fund \
        --save-exact --loglevel=error mermaid@13.0.0 typedoc@0.28.20 typescript@6.0.3 @types/node@26.6.13
}

# cargo_tool NAME VERSION: installs it from conda-forge, or else builds it, which takes minutes.
cargo_tool() {
    if [ -x "$libraries/$1/bin/$1" ]; then
        return
    elif command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$libraries/$1" --channel conda-forge "$1=$2"
    else
        cargo install --locked --root "$libraries/$1" "$1@$2"
    fi
}

# Lets all later checks use sccache. The variable SCCACHE_DIR names its folder.
use_compiler_cache() {
    cargo_tool sccache 0.11.0
    export RUSTC_WRAPPER=$libraries/sccache/bin/sccache
}

cargo_deny() { cargo_tool cargo-deny 0.19.0; }

# Installs MySQL and RabbitMQ. Neither package starts a service.
connector_servers() {
    [ -x "$libraries"/mysql/bin/mysqld ] || micromamba create --quiet --yes --prefix "$libraries"/mysql \
        --channel conda-forge mysql-{server,client}=9.6.0
    [ -x "$libraries"/rabbitmq/bin/epmd ] || micromamba create --quiet --yes --prefix "$libraries"/rabbitmq \
        --channel conda-forge rabbitmq-server=4.2.5
    # The official library that verifies webhooks.
    [ -x "$libraries"/python/bin/pip ] || python3 -m venv "$libraries"/python
    "$libraries"/python/bin/python -m pip install --quiet --disable-pip-version-check standardwebhooks==1.4.2
}

# The peer of the benchmarks.
valkey() {
    [ -x "$libraries"/valkey/bin/valkey-server ] || micromamba create --quiet --yes --prefix "$libraries"/valkey \
        --channel conda-forge valkey-server=9.1.0
}

# With nginx as its web server, the package brings only the programs of Apache, and starts no service.
wordpress() {
    if [ ! -d /usr/share/wordpress ] || ! compgen -G '/etc/apache2/mods-available/php*.load' >/dev/null; then
        install_packages wordpress nginx libapache2-mod-php
    fi
}

# Only unpacks the package, which would start a service.
debian_caddy() (
    [ ! -x "$libraries"/debian-caddy/usr/bin/caddy ] || return 0
    rm -rf "$libraries"/debian-caddy && mkdir -p "$libraries"/debian-caddy
    cd "$libraries"/debian-caddy || return
    as_root apt-get update -qq
    apt-get download caddy
    dpkg-deb --extract caddy_*.deb .
)

# maven ARGUMENT…: keeps what it installs apart from the user's repository.
maven() {
    MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn --batch-mode --quiet "-Dmaven.repo.local=$libraries/maven" "$@"
}

# jars FOLDER NAME: installs the jars that its pom.xml lists.
jars() {
    if ! cmp -s "$1"/pom.xml "$libraries/$2"/pom.xml; then
        rm -rf "${libraries:?}/$2"
        maven --file "$1"/pom.xml dependency:copy-dependencies "-DoutputDirectory=$libraries/$2"
        cp "$1"/pom.xml "$libraries/$2"
    fi
}

# java_programs FOLDER NAME: installs its jars, and compiles its programs.
java_programs() {
    jars "$@"
    javac -J-XX:TieredStopAtLevel=1 -proc:none -classpath "$libraries/$2/*" -d "$libraries/$2" "$1"/*.java
}

kafka_broker() { java_programs engine/checks/testkit/java/kafka kafka; }

rocketmq_broker() { java_programs engine/checks/testkit/java/rocketmq rocketmq; }

rocketmq_proxy() { jars engine/checks/testkit/java/rocketmq-proxy rocketmq-proxy; }

redis_for_java() { java_programs engine/tests/cluster/sentinel/programs/java redis-java; }

go_redis() { go build -C engine/tests/cluster/sentinel/programs/go-redis -o "$libraries"/go-redis; }

# Builds the starter for Spring Boot and the Java package in a copy of their folder.
spring_starter() {
    rm -rf "$libraries"/spring && cp -R client/java "$libraries"/spring
    maven --file "$libraries"/spring/pom.xml -Dmaven.javadoc.skip -Dmaven.source.skip install
    maven --file "$libraries"/spring/spring/pom.xml install
}

# Builds the example for Spring Boot, and its load plan.
seckill_example() {
    local example=$libraries/spring/spring/example
    spring_starter
    rm -rf "$libraries"/seckill
    maven --file "$example"/pom.xml compile dependency:copy-dependencies "-DoutputDirectory=$libraries/seckill"
    cp -R "$example"/target/classes/. "$libraries"/seckill
    java_programs "$example"/load seckill-load
}

arm_emulator() {
    need qemu-aarch64-static qemu-user-static
    [ -e /usr/aarch64-linux-gnu/lib/libc.so.6 ] || install_packages libc6-arm64-cross
    allow_namespaces
}

# rust_target TRIPLE: adds Rust's standard library for another platform.
rust_target() { [ -d "$(rustc --print target-libdir --target "$1")" ] || rustup target add "$1"; }

# at_least NAME COMMAND…: the first number that the command prints must be the required version or later.
at_least() {
    local required found
    required=$(.ci/required-version "$1")
    found=$({ "${@:2}" 2>/dev/null || true; } | grep -o -E '[0-9]+(\.[0-9]+)+' | sed -n 1p) || found=
    if [ -z "$found" ] || ! sort --check=quiet --version-sort <<<"$required"$'\n'"$found"; then
        echo "the checks need $1 $required or later on the path, and have found ${found:-none}" >&2
        return 1
    fi
    echo "$1 $found"
}

# Debian's versions of these are too old, so the machine must have them.
languages() {
    at_least rust rustc --version
    at_least node node --version
    at_least python python3 --version
    at_least java java --version
    at_least java javac --version
    at_least maven mvn --version
    at_least go go version
}

# Installs what a build needs, and what reads its manifests.
compilers() {
    need cc build-essential
    need g++ g++
    need make make
    need jq jq
    need pkg-config pkg-config
    pkg-config libssl || install_packages libssl-dev
    languages
    # Fails if Cargo.lock does not match the manifests.
    cargo fetch --locked
}

# Installs what the other checks need.
tools() {
    debian_tools
    redis_libraries
    browser_library
    cargo_deny
    cargo_tool cargo-nextest 0.9.132
    redis_for_java
    [ -x "$libraries"/gateways/bin/caddy ] || micromamba create --quiet --yes --prefix "$libraries"/gateways \
        --channel conda-forge caddy=2.11.2 traefik=3.7.1
    allow_namespaces
}

# Tests make mounts and networks in namespaces of their own, which some distributions reserve for root.
allow_namespaces() {
    local reserved=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
    if [ "$(id -u)" -ne 0 ] && [ -e "$reserved" ]; then
        echo 0 | sudo tee "$reserved" >/dev/null
    fi
}

# Installs what most parts of the slow checks need.
machine() {
    compilers
    tools
    connector_servers
    kafka_broker
    rocketmq_broker
}
