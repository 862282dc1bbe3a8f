# All checks are in .ci/run, so that a developer can also run them locally.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  # Only the nightly run has the thorough checks.
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.95 --profile minimal --component rustfmt,clippy && rustup default 1.95
      # Several servers and tools come from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run
      - run: .ci/run only advisories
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
          - commands
          - connectors
          - simulations
          - simulated-bugs
          - fail-points
          - bug-bank
          - fuzzing
          - deployments
          - rollouts
          - oldest-kubernetes
          - packages
          - two-builds
          - upgrade-71fa258f
          - upgrade-856d6e24
          - install-packages
          - install-git
    steps:
      - uses: actions/checkout@v4
        with:
          # Some parts build a release.
          fetch-depth: 0
      - run: rustup toolchain install 1.95 --profile minimal --component rustfmt,clippy && rustup default 1.95
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run thorough ${{ matrix.part }}
  # The suite of the connectors against Apache Kafka, which neither Debian nor conda-forge has.
  kafka:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    services:
      kafka:
        image: apache/kafka:4.1.0
        ports: ["9092:9092"]
        env:
          KAFKA_NODE_ID: 1
          KAFKA_PROCESS_ROLES: broker,controller
          KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
          KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://127.0.0.1:9092
          KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
          KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
          KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
          KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
          KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
          KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.95 --profile minimal && rustup default 1.95
      - run: .ci/run only compilers kafka_by_address
        env:
          SLUICE_TEST_KAFKA: 127.0.0.1:9092
          SLUICE_TEST_KAFKA_CONTAINER: ${{ job.services.kafka.id }}
