# shellcheck shell=bash
# The checks that must pass before a merge. `.ci/run` reads this file.
#
# The workspace is compiled once, with the features of the README's test command. The other checks
# use these binaries: `cargo run` would build many dependencies again, with other features.
: "${target:?}" "${libraries:?}" "${built:?}" "${logs:?}" "${clients_folder:?}"

# The gate leaves out each test in a module `thorough`, and runs all others.
is_thorough='test(/(^|::)thorough::/)'

# The arguments of one `side_by_side` run at the same time, so that a test that waits leaves its
# core to another check. More lanes would save nothing, because both cores are busy, and starved
# nodes would start elections. The plug-ins and the starter are installed for their type checks.
gate() {
    in_order compilers format workflow versions
    side_by_side build "tools scripts install_clients install_platforms spring_starter dependencies"
    side_by_side "tests doc_tests other_packages" "after_tests_have_begun lint lint_demo"
    side_by_side "long_tests tests_with_tools" instructions
    side_by_side "twins demo" "door_twins scarcity_twin client_scenarios"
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
versions() { engine/deploy/version; }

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

# metadata FILTER: applies a filter of jq to what cargo knows about the workspace.
metadata() { cargo metadata --no-deps --format-version 1 | jq --raw-output "$1"; }

# Lists the test programs with `test = false`, which cargo builds only if they are named.
long_programs() {
    metadata '.packages[].targets[] | select(.kind == ["test"] and (.test | not)) | "--test=" + .name'
}

# Builds all tests, and keeps the binaries apart, because a build with other features replaces them.
build() {
    local names programs
    names=$(long_programs)
    mapfile -t programs <<<"$names"
    cargo test --workspace --no-run --timings
    cargo test --workspace --no-run "${programs[@]}"
    mkdir -p "$built"/examples
    ln -f "$target"/debug/sluice{,-shop,-sim} "$built"
    ln -f "$target"/debug/examples/scenario_driver "$built"/examples
}

# The test command of the README.
tests() { cargo test; }

# Those of its tests that need more than Rust. Some of them fail if the system forbids io_uring.
tests_with_tools() { cargo nextest run --run-ignored only --filterset "not $is_thorough"; }

# The packages that the README's test command leaves out.
other_packages() {
    local tested
    # shellcheck disable=SC2016 # This is a variable of jq.
    tested=$(metadata '.workspace_default_members as $tested
        | [.packages[] | select(.id | IN($tested[])) | "package(=\(.name))"] | join(" | ")')
    cargo nextest run --workspace --run-ignored all --filterset "not ($is_thorough | $tested)"
}

# nextest does not run the examples in comments.
doc_tests() { cargo test --workspace --doc; }

long_tests() {
    local names programs
    names=$(long_programs)
    mapfile -t programs <<<"$names"
    # In one process, its tests share their scan of the sources.
    cargo test --workspace --test tidy -- --include-ignored
    cargo nextest run --workspace "${programs[@]}" --run-ignored all --filterset "not ($is_thorough | binary(tidy))"
}

# The linter locks the target directory, so the tests would wait for it if it came first. From then
# on, it gets only the time in which they wait for disks and clients.
after_tests_have_begun() {
    until grep -q -s -E 'Finished|error' "$logs"/tests.log; do sleep 1; done
}

lint() {
    local features=--features=sluice-engine/failpoints
    renice -n 19 -p "$BASHPID" >/dev/null
    # `--all-targets` would also check the libraries without tests twice.
    clippy --lib --bins --tests --examples --bench '*' $features
    # `--tests` leaves out the long programs, even if they are named too.
    clippy --test '*' $features
}

# No other check of the gate compiles the program of the README's first command.
lint_demo() { nice -n 19 cargo clippy --package sluice-engine --no-default-features -- -D warnings; }

# clippy OPTION…: lints with all connectors. It links nothing, so the setting replaces the script
# that would build librdkafka.
clippy() {
    cargo clippy --workspace --features sluice-engine/connectors "$@" \
        --config "target.$(rustc --print host-tuple).rdkafka.rustc-link-lib=[]" -- -D warnings
}

# Counts the instructions of a hold, and of a held and a refused purchase.
instructions() { cargo test --workspace --bench instructions; }

# Runs one history of a shop on a new node, on an aged one, and on a cluster that is restored.
twins() { twins_with_seeds 1 && payment_twins 1 --twins first aged careless postgres && restore_twins 1; }

# The same buyers shop with and without a door. They mostly wait.
door_twins() { python3 -B engine/tests/twins/run_door.py "$built"/sluice --brief; }

scarcity_twin() { python3 -B engine/tests/twins/run_scarcity.py "$built"/sluice "$@"; }

payment_twins() { python3 -B engine/tests/twins/run_payments.py "$built"/sluice "$@"; }

restore_twins() { python3 -B engine/tests/twins/run_restores.py "$built"/sluice "$@"; }

twins_with_seeds() { python3 -B engine/tests/twins/run.py "$built"/sluice "$@"; }

# Builds the packages for Python, Node and Java, and installs them outside the checkout.
install_clients() {
    # This Python has pip.
    PATH=$libraries/python/bin:$PATH engine/tests/clients/check install "$clients_folder"
}

client_scenarios() { engine/tests/clients/check run "$clients_folder" "$built"; }

# Installs django-oscar and Vendure with their plug-ins, outside the checkout.
install_platforms() { engine/tests/platforms/check install "$clients_folder"; }

# Runs a flash sale on a single node. The last line of the output is a JSON object that says whether
# all checks have passed.
demo() {
    local report
    # The test build is enough, because the speed is not checked.
    report=$("$built"/sluice demo --nodes 1 --stock 1000 --buyers 50000 --json | tail -n 1)
    printf '%s\n' "$report"
    python3 -c 'import json, sys; sys.exit(json.loads(sys.argv[1]).get("ok") is not True)' "$report"
}
