# shellcheck shell=bash
# The checks that must pass before a merge. `.ci/run` reads this file.
#
# The workspace is compiled once, for the README's test command. The other checks use these
# binaries: `cargo run` would build many dependencies again, with other features.
: "${target:?}" "${libraries:?}" "${built:?}" "${logs:?}" "${clients_folder:?}"

# A test that is too slow for the gate is ignored, and is in a module `thorough`.
is_thorough='test(/(^|::)thorough::/)'

# These test programs have `test = false`, so that the README's test command leaves them out.
long_programs=(--test={cluster,releases,simulator,measurements})

# Subjects whose many tests are slow together. The part `operation` of the slow checks runs them.
# Tests of crashes, overselling and compatibility stay in the gate.
is_operation='(binary(measurements)
    | binary(cluster) & test(/^(balancers|display_reads|monitoring|peer_access|warnings)::/)
    | binary(cluster) & test(/^(peer_list::changes|redis_streams::(comparison|habits))::/)
    | binary(command_line) & test(/^(http_tools|reconcile\w*|redis_libraries|roles)::/)
    | binary(command_line) & test(/^(sink_operation::(messages|older_tables)|redis_move::dry_runs)::/)
    | binary(command_line) & test(/^sink_operation::(live_tables|triggers)::/)
    | binary(connectors) & test(/tls_metrics_exit_codes|fewer_read_queues|^webhook_answers::/)
    | binary(postgres_sink) & test(/^(connection_strings|dead_letters|extensions|tls)::/)
    | binary(server) & test(/^hostile_clients::io_uring::/))
    - test(/kill|crash|release/)'

# The arguments of one `side_by_side` run at the same time, so that a test that waits leaves its
# core to another check. More lanes would save nothing, because both cores are busy, and starved
# nodes would start elections.
gate() {
    in_order compilers format workflow versions
    side_by_side build "tools scripts install_clients install_platforms spring_starter dependencies"
    side_by_side tests "after_tests_have_begun lint"
    side_by_side "long_tests tests_with_tools" instructions
    side_by_side twins "door_twins lint_demo"
    side_by_side "short_kafka released_spring demo" "client_scenarios spring" platforms
}

# For daily work. It needs only Rust.
quick() { in_order format quick_tests; }

# The rules of the source, the wire, the ledger and the core, and a server on all its ports.
quick_tests() {
    cargo test --workspace --test tidy --test wire_format --test ledger --test nodes --test server
}

# The workflow for GitHub must name each check of the gate, and each part of the slow checks.
workflow() {
    diff <(declare -f gate | grep -o -E '\w+' | grep -v -x -E 'gate|in_order|side_by_side|after_\w+' | sort) \
        <(sed -n 's/^ *checks: //p' .github/workflows/ci.yml | tr ' ' '\n' | sort -u)
    nightly_parts
    # In one group with the pushes, the nightly run would be cancelled by the next of them.
    grep '^  group: .*github.event_name' .github/workflows/ci.yml
}

# All packages and pages have the same version.
versions() {
    need python3 python3
    engine/deploy/version
}

format() { cargo fmt --all --check; }

scripts() { .ci/scripts; }

deny() {
    cargo deny --features sluice-engine/connectors,sluice-fuzz/libfuzzer check --config .ci/deny.toml "$@"
}

dependencies() { deny bans licenses sources; }

# This needs the internet, and changes without a commit. So it runs only with `.ci/run only`.
advisories() {
    cargo_deny
    deny advisories
}

# Builds all tests, and keeps the binaries apart, because a build with other features replaces them.
build() {
    cargo test --workspace --no-run --timings
    cargo test --workspace --no-run "${long_programs[@]}"
    mkdir -p "$built"/examples
    ln -f "$target"/debug/sluice{,-shop,-sim} "$built"
    ln -f "$target"/debug/examples/scenario_driver "$built"/examples
}

# The test command of the README.
tests() { cargo test --workspace; }

long_tests() {
    cargo nextest run --workspace "${long_programs[@]}" --run-ignored all \
        --filterset "not ($is_thorough | $is_operation)"
}

# The other tests that need more than Rust. Some of them fail if the system forbids io_uring.
tests_with_tools() {
    cargo nextest run --workspace --run-ignored only --filterset "not ($is_thorough | $is_operation)"
}

# with_kafka COMMAND ARGUMENT…: runs cargo with all connectors, and an unoptimised librdkafka.
# The variable CFLAGS would also rebuild all other C code.
with_kafka() {
    GNUMAKEFLAGS='CFLAGS=-O0\ -g0' cargo "$1" --workspace --features sluice-engine/connectors "${@:2}"
}

# The README's test command builds no relay to Kafka. This build replaces its binary `sluice`.
short_kafka() { with_kafka test --test connectors -- --ignored kafka::apache::each_event_arrives_despite_a_kill; }

# The linter locks the target directory, so the tests would wait for it if it came first. From then
# on, it gets only the time in which they wait for disks and clients.
after_tests_have_begun() {
    until grep -q -s -E 'Finished|error' "$logs"/tests.log; do sleep 1; done
}

lint() {
    renice -n 19 -p "$BASHPID" >/dev/null
    # The same as in .cargo/rustc, which clippy does not call.
    export MALLOC_CONF=thp:always,metadata_thp:always
    clippy --all-targets --features sluice-engine/failpoints
    # `--all-targets` leaves out the long programs.
    clippy "${long_programs[@]}" --features sluice-engine/failpoints
}

# No other check of the gate compiles the program of the README's first command.
lint_demo() {
    MALLOC_CONF=thp:always,metadata_thp:always \
        nice -n 19 cargo clippy --package sluice-engine --no-default-features -- -D warnings
}

# clippy OPTION…: lints with all connectors. It links nothing, so the setting replaces the script
# that would build librdkafka.
clippy() {
    cargo clippy --workspace --features sluice-engine/connectors "$@" \
        --config "target.$(rustc --print host-tuple).rdkafka.rustc-link-lib=[]" -- -D warnings
}

# Counts the instructions of a reservation, and of a held and a refused purchase.
instructions() { cargo test --workspace --bench instructions; }

# Runs one history of a shop on a new node, on an aged one, and on a cluster that is restored.
twins() { twins_with_seeds 1 && payment_twins 1 --twins first aged released postgres; }

# The same buyers shop with and without a door. They mostly wait.
door_twins() { python3 -B engine/tests/twins/run_door.py "$built"/sluice --brief; }

payment_twins() { python3 -B engine/tests/twins/run_payments.py "$built"/sluice "$@"; }

twins_with_seeds() { python3 -B engine/tests/twins/run.py "$built"/sluice "$@"; }

# Builds the packages for Python, Node and Java, and installs them outside the checkout.
install_clients() {
    # This Python has pip.
    PATH=$libraries/python/bin:$PATH engine/tests/clients/check install "$clients_folder"
}

client_scenarios() { engine/tests/clients/check run "$clients_folder" "$built"; }

# Installs django-oscar and Vendure with their plug-ins, outside the checkout.
install_platforms() { engine/tests/platforms/check install "$clients_folder"; }

platforms() { engine/tests/platforms/check run "$clients_folder" "$built"/sluice; }

spring() { with_spring_boot 4.2.0; }

# Compares the starter with the released ones, and runs their applications with it.
released_spring() { engine/tests/clients/check_starter "$libraries"/maven "$built"/sluice; }

# with_spring_boot VERSION [FLAG…]: tests an application that uses the installed starter.
with_spring_boot() {
    SLUICE_BINARY=$built/sluice maven --file "$libraries"/spring/spring/tests/pom.xml "-Dboot=$1" "${@:2}" test
}

# Runs a flash sale on a single node. The last line of the output is a JSON object that says whether
# all checks have passed.
demo() {
    local report
    # The test build is enough, because the speed is not checked.
    report=$("$built"/sluice demo --nodes 1 --stock 1000 --buyers 50000 --json | tail -n 1)
    printf '%s\n' "$report"
    python3 -c 'import json, sys; sys.exit(json.loads(sys.argv[1]).get("ok") is not True)' "$report"
}
