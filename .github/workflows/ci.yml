# All checks are in .ci/run, so that a developer can also run them locally.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  # Only the nightly run has the thorough checks, which include fuzzing and rustdoc.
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
    timeout-minutes: ${{ github.event_name == 'schedule' && 240 || 90 }}
    steps:
      - uses: actions/checkout@v4
        with:
          # Some checks build the last release.
          fetch-depth: 0
      - run: rustup toolchain install 1.95 --profile minimal --component rustfmt,clippy && rustup default 1.95
      - run: .ci/run ${{ github.event_name == 'schedule' && 'thorough' || '' }}
      - run: .ci/run only advisories
