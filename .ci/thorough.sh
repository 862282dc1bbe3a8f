# shellcheck shell=bash
# The slow checks, which run each night and before a release. `.ci/run` reads this file.
: "${target:?}" "${libraries:?}" "${built:?}" "${is_thorough:?}" "${clients_folder:?}" "${postgres_folder:?}"

# The checks of each part. A part builds what it needs. Split one that takes more than 45 minutes
# from a clean clone. Each test in a module `thorough` belongs to one of them.
declare -A parts=(
    [clusters]="build cluster_tests"
    [disks]="build disk_tests power_with_sled"
    [first-run]="first_run"
    [macos]="build portable_parts apple_target"
    [measurements]="build valkey seckill_example measurements"
    [pages]="build browser install_clients manual site_tools site"
    [door]="build wordpress debian_caddy door_tests"
    [commands]="build schemathesis other_slow_tests packed_client"
    [catch-ups]="build catch_up_tests"
    [connectors]="build connector_tests newest_postgres"
    [brokers]="build broker_tests newer_nats kafka"
    [java]="build go_redis rocketmq_proxy spring_starter java_tests spring released_spring with_spring_boot_3 spring_shop spring_payments"
    [platforms]="build install_platforms platforms platform_upgrades platform_storefront platform_crowds"
    [payments]="build install_platforms platform_histories"
    [turns]="build slow_door_twins install_platforms platform_door_twins spring_starter spring_shop spring_door_twins"
    [simulations]="build simulations new_simulations new_properties"
    [histories]="build more_twins"
    [simulated-bugs]="build simulated_bugs"
    [fail-points]="fail_points"
    [bug-bank]="bug_bank"
    [fuzzing]="lint_shipped_code lint_fuzz_targets fuzzing documentation"
    [deployments]="build deployments"
    [production]="build host_system production public_certificate breakages refusals tasks_on_hosts"
    [rollouts]="build rollouts"
    [oldest-kubernetes]="build oldest_kubernetes"
    [packages]="build packages with_gradle install_clients thorough_clients"
    [release]="release_files"
    [arm]="arm_files"
    [two-builds]="two_builds"
    [upgrade]="upgrade_nodes build host_system install_clients upgrade_hosts"
    [old-folder]="build host_system old_folder"
    [install-packages]="install_from_packages"
    [install-git]="install_from_git"
)

of_java='test(/thorough::(\w+_follows_the_master|the_stream_listener|a_proxy_of_rocketmq)/)'
# These tests need another build or a server from outside, so their own checks run them.
needs_set_up='test(/thorough::(two_builds::|gaps::|upgrade::)/) | '$of_java
of_connectors='binary(connectors) | binary(postgres_sink) | binary(nats_relay)'
of_brokers='binary(nats_relay) | binary(connectors) & test(/nats|rabbitmq|rocketmq/)'
of_catch_ups='binary(command_line) & test(/^(catch_up|lost_\w+|reconcile\w*|sink_operation)::/)'

# thorough PART…: runs these parts, or all.
thorough() {
    local part checks
    [ $# -gt 0 ] || set -- "${!parts[@]}"
    for part; do
        [ -n "${parts[$part]:-}" ] || usage "$part is no part. The parts are: ${!parts[*]}"
    done
    in_order machine
    for part; do
        read -r -a checks <<<"${parts[$part]}"
        in_order "${checks[@]}"
    done
}

# The nightly workflow must name each part of the slow checks.
nightly_parts() {
    diff <(printf '%s\n' "${!parts[@]}" | sort) \
        <(sed -n '/^ *part:$/,/^ *steps:$/s/^ *- //p' .github/workflows/ci.yml | sort)
}

# in_all_programs OPTION…: runs nextest. Cargo builds a long program only if it is named, and then no
# unnamed one. So this names each that needs no feature.
in_all_programs() {
    local names programs
    names=$(metadata '.packages[].targets[]
        | select(.kind == ["test"] and (has("required-features") | not)) | "--test=" + .name')
    mapfile -t programs <<<"$names"
    cargo nextest run --workspace --lib "${programs[@]}" "$@"
}

# selected_tests FILTER OPTION…: runs the tests that a filter of nextest selects, also ignored ones.
# Each test has its own process. It is an error if the filter selects nothing.
selected_tests() { in_all_programs --run-ignored all --filterset "$@"; }

# slow_tests FILTER OPTION…: runs the thorough tests that a filter of nextest selects.
slow_tests() { selected_tests "$is_thorough & ($1) - ($needs_set_up)" "${@:2}"; }

# Also repeats the other tests of clusters with more kills, and more requests between two kills.
cluster_tests() {
    SLUICE_KILL_CYCLES=50 SLUICE_TEST_LOAD=3 cargo nextest run --workspace --test cluster --test single_node \
        --filterset "not $is_thorough"
    slow_tests 'binary(cluster)'
}

# Power losses, damaged files, slow and failing disks, wrong clocks and hostile crowds.
disk_tests() { slow_tests 'binary(faults)'; }

power_with_sled() { SLUICE_TEST_BACKEND=sled slow_tests 'test(power_loss::) | test(bit_rot::)'; }

connector_tests() { slow_tests "($of_connectors) - ($of_brokers)"; }

broker_tests() { slow_tests "$of_brokers"; }

door_tests() { slow_tests 'binary(door)'; }

catch_up_tests() { slow_tests "$of_catch_ups"; }

other_slow_tests() {
    slow_tests "not (binary(cluster) | binary(door) | binary(faults) | binary(measurements)
        | $of_connectors | $of_catch_ups)"
}

# Runs each measurement of `sluice-bench` with small settings.
measurements() { slow_tests 'binary(measurements)'; }

# The README's first command, and its first sale with the program that this has built.
first_run() {
    local refusal
    cargo demo
    python3 -B engine/tests/manual/examples.py "$target"/debug "$clients_folder" README.md
    refusal=$("$target"/debug/sluice door --drop drop --json) && return 1
    grep 'not_built.*cargo install' <<<"$refusal"
}

# The long programs that do not need Linux.
portable_programs=(--test={command_line,connectors,faults,tidy})

# The demo and the tests that need only Rust, with the parts for macOS, and in the surroundings of a
# Mac: a process may open 256 files, and the path of the temporary folder has a link.
portable_parts() {
    [ -x /usr/sbin/sysctl ] || install_packages procps
    mkdir "$clients_folder"/private
    ln -s private "$clients_folder"/tmp
    export SLUICE_TEST_PORTABLE=1 TMPDIR=$clients_folder/tmp/
    ulimit -S -n 256
    "$built"/sluice demo --stock 1000 --buyers 50000
    cargo test --workspace
    cargo test --workspace "${portable_programs[@]}"
}

# Checks the Rust code of the README's commands for a Mac. C code and linking would need Apple's
# SDK, so `true` replaces their tools.
apple_target() {
    rust_target aarch64-apple-darwin
    export CC_aarch64_apple_darwin=true AR_aarch64_apple_darwin=true
    cargo check --target aarch64-apple-darwin --keep-going --workspace --all-targets
    cargo check --target aarch64-apple-darwin --keep-going --workspace "${portable_programs[@]}"
}

# Runs the examples of the manual.
manual() {
    "$libraries"/python/bin/python -m pip --python "$clients_folder"/python/venv/bin/python install \
        --quiet --disable-pip-version-check --requirement .ci/stripe.txt
    python3 -B engine/tests/manual/examples.py "$built" "$clients_folder" --libraries "$libraries"
}

# Builds the site of the manual, checks its links, and reads it in a browser.
site() {
    docs/site/build.py
    "$libraries"/site/programs/bin/lychee --offline --include-fragments --no-progress --root-dir "$target"/site \
        --exclude-path "$target"/site/api "$target/site/**/*.html"
    SLUICE_SITE=$target/site in_browser engine/tests/manual/site.test.mjs
}

# Uses the console, waits at a door, and buys in the reference shop.
browser() { in_browser engine/{staff/console,door}/tests/*.test.mjs engine/shop/tests/browser/*.test.mjs; }

in_browser() {
    SLUICE_BINARY=$built/sluice SLUICE_SHOP_BINARY=$built/sluice-shop NODE_PATH=$libraries/browser/node_modules \
        node --test --test-concurrency=1 --test-reporter=spec "$@"
}

# with_kafka COMMAND ARGUMENT…: runs cargo with all connectors, and an unoptimised librdkafka.
# The variable CFLAGS would also rebuild all other C code.
with_kafka() {
    GNUMAKEFLAGS='CFLAGS=-O0\ -g0' cargo "$1" --workspace --features sluice-engine/connectors "${@:2}"
}

# This build replaces the binary `sluice`.
kafka() { with_kafka test --test connectors -- --include-ignored --test-threads 1 kafka::; }

java_tests() { selected_tests "$of_java"; }

# Compiles the application of the last release with today's starter.
released_spring() { engine/tests/clients/check_starter "$libraries"/maven; }

# spring [FLAG…]: tests an application that uses the installed starter.
spring() { SLUICE_BINARY=$built/sluice maven --file "$libraries"/spring/spring/tests/pom.xml "$@" test; }

with_spring_boot_3() { spring -Dboot=3.5.16; }

# Installs the shop of the guide. It needs the installed starter.
spring_shop() {
    local tests=$libraries/spring/spring/tests shops=$clients_folder/platforms
    python3 -m venv "$shops"/driver
    "$shops"/driver/bin/pip install --quiet --disable-pip-version-check 'aiohttp==3.14.5' 'psycopg[binary]==3.3.11'
    maven --file "$tests"/pom.xml test-compile dependency:copy-dependencies "-DoutputDirectory=$shops/spring"
    cp -R "$tests"/target/4.*/test-classes/. "$shops"/spring
}

# drive_spring_shop PROGRAM
drive_spring_shop() {
    local shops=$clients_folder/platforms
    "$shops"/driver/bin/python -B "engine/tests/platforms/$1" "$shops" "$built"/sluice
}

spring_payments() { drive_spring_shop spring_payments.py; }

spring_door_twins() { drive_spring_shop spring_door.py; }

platforms() { engine/tests/platforms/check run "$clients_folder" "$built"/sluice; }

platform_door_twins() { engine/tests/platforms/check door "$clients_folder" "$built"/sluice; }

# With the times of the guides, a buyer dawdles for minutes.
slow_door_twins() { python3 -B engine/tests/twins/run_door.py "$built"/sluice --seed 10 --buyers 60; }

platform_upgrades() {
    local program
    program=$(build_release $last_release)
    engine/tests/platforms/check upgrade "$clients_folder" "$built"/sluice "$program"
}

platform_storefront() {
    NODE_PATH=$libraries/browser/node_modules engine/tests/platforms/check storefront "$clients_folder" "$built"/sluice
}

platform_histories() { engine/tests/platforms/check histories "$clients_folder" "$built"/sluice; }

platform_crowds() { engine/tests/platforms/check crowd "$clients_folder" "$built"/sluice; }

# Runs the demo on a cluster in the image, and checks the Debian package.
packages() {
    with_kafka test --test connectors --no-run
    as_root engine/deploy/checks/packages "$target"/debug/sluice
}

# release_for PROCESSOR: builds the files of a release without optimisation, and uses them.
release_for() {
    CFLAGS='-O0 -g0' CARGO_PROFILE_DEV_STRIP=symbols \
        engine/deploy/release --profile dev --target "$1" "$clients_folder/$1"
    ls "$clients_folder/$1"/sluice_server-*-manylinux_2_28_"$1".whl
    engine/deploy/checks/release "$clients_folder/$1"
}

release_files() {
    newest_kubernetes
    PATH=$PATH:$libraries/kubernetes/bin BUILDAH_ISOLATION=chroot STORAGE_DRIVER=vfs release_for "$(uname -m)"
    as_root engine/deploy/checks/packages "$target/$(rustc --print host-tuple)"/debug/sluice
}

arm_files() {
    arm_emulator
    rust_target aarch64-unknown-linux-gnu
    release_for aarch64
}

# Repeats the tests of the sink's connections with the newest PostgreSQL.
newest_postgres() {
    chmod 755 "$postgres_folder"
    micromamba create --quiet --yes --prefix "$postgres_folder"/18 --channel conda-forge postgresql=18.6
    SLUICE_TEST_POSTGRES_BIN=$postgres_folder/18/bin selected_tests \
        '(binary(postgres_sink) | binary(command_line)) & test(/(failovers|connection_strings|timeouts|postgres_standby)::/)'
}

# Repeats the tests of the relay with NATS 2.15, which has atomic and fast batches, and with 2.10,
# which remembers the ids of refused messages. Debian and conda-forge have neither.
newer_nats() {
    local version
    for version in 2.15.4 2.10.26; do
        [ -x "$libraries/nats-$version"/bin/nats-server ] ||
            GOBIN=$libraries/nats-$version/bin go install "github.com/nats-io/nats-server/v2@v$version"
        SLUICE_TEST_NATS_SERVER=$libraries/nats-$version/bin/nats-server selected_tests \
            "binary(nats_relay) | (binary(connectors) & test(nats::) - test(many_kills))"
    done
}

documentation() { RUSTDOCFLAGS="-D warnings" with_kafka doc --no-deps --keep-going; }

with_fail_points() { cargo test --workspace --features sluice-engine/failpoints "$@"; }

# Crashes the server at every fail point, and runs the tests of other programs that need them.
fail_points() {
    SLUICE_FAIL_ROUNDS=${SLUICE_FAIL_ROUNDS:-2} with_fail_points --lib --test failpoints -- --skip bug_bank::
    with_fail_points --test command_line --test cluster --test postgres_sink -- \
        --include-ignored serve:: a_node_with_a_log_error gaps::
}

bug_bank() { with_fail_points --test failpoints -- --include-ignored bug_bank::; }

# Simulates clusters. Each kind of fault and each rare situation must occur at least once.
simulations() { "$built"/sluice-sim run --seeds 200 --require-coverage; }

# Simulates clusters with new seeds: the first one is the current time in milliseconds. A failure
# prints the command that repeats it.
new_simulations() {
    "$built"/sluice-sim run --first-seed "$(date +%s%3N)" --minutes "${SLUICE_SIM_MINUTES:-10}" --keep-going
}

# Gives the property tests a new seed, and prints it.
new_properties() {
    local seed
    seed=$(date +%s)
    echo "PROPTEST_RNG_SEED=$seed"
    PROPTEST_RNG_SEED=$seed cargo nextest run --workspace --filterset "not $is_thorough"
}

more_twins() { twins_with_seeds {2..9} && payment_twins {1..4} && restore_twins {2..9}; }

# The simulator must find each known bug. A search ends when it succeeds, so the limit can be generous.
simulated_bugs() { "$built"/sluice-sim bugs --seconds 600; }

# The tests switch on fail points. Without them, this is the code that is shipped.
lint_shipped_code() { clippy --lib --bins; }

lint_fuzz_targets() { cargo clippy --package sluice-fuzz --features libfuzzer --bins -- -D warnings; }

# Fuzzes each target briefly. It does not need cargo-fuzz, because fuzz/run sets the flags itself.
# The short run is not worth more optimisation.
fuzzing() {
    CARGO_PROFILE_FUZZ_OPT_LEVEL=1 CARGO_PROFILE_FUZZ_DEBUG=false \
        SLUICE_FUZZ_SECONDS=${SLUICE_FUZZ_SECONDS:-20} fuzz/run smoke
}

# with_kubernetes FOLDER SCRIPT: runs a check of the deployments with the programs in this folder.
with_kubernetes() {
    [ -x /usr/sbin/dnsmasq ] || install_packages dnsmasq-base
    as_root env PATH="$1/bin:$PATH" python3 -B "engine/deploy/checks/$2.py" "$built"/sluice
}

newest_kubernetes() {
    [ -x "$libraries"/kubernetes/bin/helm ] || micromamba create --quiet --yes \
        --prefix "$libraries"/kubernetes --channel conda-forge kubernetes-{server,client}=1.34.3 \
        kubernetes-helm=4.2.0 etcd=3.4.16 docker-compose=5.5.1 actionlint=1.7.12
}

# Lints the workflows, and runs the compose file and the Helm chart.
deployments() {
    newest_kubernetes
    "$libraries"/kubernetes/bin/actionlint
    PATH=$libraries/kubernetes/bin:$PATH python3 -B engine/deploy/checks/values.py
    with_kubernetes "$libraries"/kubernetes compose
    with_kubernetes "$libraries"/kubernetes syncs
    with_kubernetes "$libraries"/kubernetes chart
}

# on_hosts SCRIPT [NAME=VALUE…]: runs a check whose hosts have systemd and sshd.
on_hosts() {
    as_root env HOST_SYSTEM="$libraries"/host-system/root "${@:2}" python3 -B "engine/deploy/checks/$1.py" "$built"/sluice
}

# Follows the manual from empty hosts to a drop, and through the later changes.
production() { on_hosts production; }

public_certificate() { on_hosts public_certificate; }

breakages() { on_hosts breakages; }

refusals() { on_hosts refusals; }

# Runs the examples of the manual that need several hosts.
tasks_on_hosts() {
    as_root python3 -B engine/tests/manual/examples.py "$built" "$clients_folder" --hosts --libraries "$libraries"
}

rollouts() {
    newest_kubernetes
    with_kubernetes "$libraries"/kubernetes rollouts
}

# The chart allows 1.27. This is the newest package that is not newer.
oldest_kubernetes() {
    local folder=$libraries/kubernetes-oldest
    [ -x "$folder"/bin/helm ] || micromamba create --quiet --yes --prefix "$folder" \
        --channel conda-forge kubernetes-{server,client}=1.25.3 kubernetes-helm=3.14.4 etcd=3.4.16
    with_kubernetes "$folder" rollouts
}

# Uses the packages behind real proxies, under gevent, and in bundles.
thorough_clients() {
    PATH=$libraries/python/bin:$PATH engine/tests/clients/check thorough "$clients_folder" "$built"
}

# A Gradle project uses the package that Maven has installed.
with_gradle() {
    [ -x "$libraries"/gradle/bin/gradle ] || micromamba create --quiet --yes --no-deps \
        --prefix "$libraries"/gradle --channel conda-forge gradle=9.3.1
    PATH=$libraries/gradle/bin:$PATH SLUICE_BINARY=$built/sluice client/java/tests/gradle/run
}

# Runs a cluster of this build and of one that knows newer formats.
two_builds() {
    cargo build --profile test --workspace --bin sluice --features sluice-core/next-formats
    cp "$target"/debug/sluice "$target"/debug/sluice-next
    SLUICE_NEXT_BINARY=$target/debug/sluice-next cargo test --workspace --test faults -- \
        --ignored two_builds::
}

# The only release whose nodes can run beside those of this build: see docs/operate/upgrade.md.
last_release=0cc466a9

# build_release COMMIT: builds its program, and prints the path.
build_release() {
    local folder=$target/released/$1
    if [ ! -x "$folder"/target/debug/sluice ]; then
        mkdir -p "$folder"
        git archive "$1" | tar -x -C "$folder"
        (cd "$folder" && CARGO_TARGET_DIR=target cargo build --locked)
    fi
    realpath -e "$folder"/target/debug/sluice
}

# Upgrades a cluster node by node while it sells.
upgrade_nodes() {
    local program
    program=$(build_release $last_release)
    SLUICE_RELEASE_BINARY=$program cargo test --workspace --test releases -- --ignored upgrade::
}

# on_released_hosts COMMIT SCRIPT: the script gets the program and the packages of this release.
on_released_hosts() {
    local program
    program=$(build_release "$1")
    on_hosts "$2" RELEASE="$1" RELEASED_SLUICE="$program" RELEASED_PACKAGES="$clients_folder/$1" DRIVER_PATH="$PATH"
}

# Upgrades real hosts during a drop, while the shops of the release sell.
upgrade_hosts() { on_released_hosts $last_release released_drop; }

# Converts the first format of a prepared folder.
old_folder() { on_released_hosts 93e47def released_folder; }

packed_client() { .ci/install client "$built"/sluice; }

install_from_packages() {
    cargo package --locked --allow-dirty --workspace --exclude=tryhard \
        --exclude=sluice-{model,checker,sim,testkit,bench,fuzz}
    .ci/install packages
}

install_from_git() { .ci/install git; }
