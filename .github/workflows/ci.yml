# All checks are in .ci/run, so that a developer can also run them locally.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  # A release begins with the gate.
  workflow_call:
  # Only the nightly run has the thorough checks.
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
concurrency:
  # A push must not cancel the nightly run.
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  # Together, these jobs are the gate.
  gate:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: lint
            checks: compilers format workflow versions tools scripts dependencies lint lint_demo install_platforms spring_starter
          - name: tests
            checks: compilers tools tests doc_tests other_packages tests_with_tools
          - name: clusters
            checks: compilers tools build long_tests instructions demo
          - name: twins
            checks: compilers tools build twins door_twins scarcity_twin
          - name: clients
            checks: compilers tools build install_clients client_scenarios
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/set-up
        with:
          cache: ${{ matrix.name }}
      - run: .ci/run only ${{ matrix.checks }}
      - if: matrix.name == 'lint'
        run: .ci/run only advisories
  # The demo, and the tests that need only Rust. No release is built for macOS, so none waits for this job.
  macos:
    if: github.ref_type != 'tag'
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/set-up
        with:
          cache: macos
      - run: cargo demo
      - run: cargo test --workspace --no-fail-fast
      - run: cargo test --workspace --no-fail-fast --test command_line --test connectors --test faults --test tidy
  thorough:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part:
          - clusters
          - disks
          - first-run
          - macos
          - measurements
          - pages
          - door
          - commands
          - catch-ups
          - connectors
          - brokers
          - java
          - platforms
          - payments
          - simulations
          - histories
          - turns
          - simulated-bugs
          - fail-points
          - bug-bank
          - fuzzing
          - deployments
          - production
          - rollouts
          - oldest-kubernetes
          - packages
          - release
          - arm
          - two-builds
          - upgrade
          - old-folder
          - install-packages
          - install-git
    steps:
      - uses: actions/checkout@v7
        with:
          # Some parts build a release.
          fetch-depth: 0
      - uses: ./.github/actions/set-up
        with:
          cache: clusters
      - run: .ci/run thorough ${{ matrix.part }}
