# A tag such as v0.1.0 publishes the image, and drafts a release with the other packages. A manual
# run only builds and checks them.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # A binary from Debian 12 also runs with newer versions of glibc.
      - name: Build with the shipping profile
        run: >-
          docker run --rm --user "$(id -u)" --volume "$PWD:/source" --workdir /source rust:1.95-bookworm
          cargo build --locked --profile dist -p sluice-engine --features connectors
      - name: Compare the tag with the version
        if: github.event_name == 'push'
        run: test "$(target/dist/sluice --version)" = "sluice ${GITHUB_REF_NAME#v}"
      - run: sudo engine/deploy/checks/packages target/dist/sluice
      - name: Build the packages for Python, Node and Java
        run: |
          python3 -m pip wheel --no-deps --wheel-dir "$RUNNER_TEMP/packages" ./client/python
          client/node/build "$RUNNER_TEMP/packages"
          client/java/build "$RUNNER_TEMP/packages"
      - run: IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" engine/deploy/package all target/dist/sluice "$RUNNER_TEMP/packages"
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: ${{ runner.temp }}/packages
          if-no-files-found: error
  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker load --input sluice-*-image.tar
          docker push "ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes ./*
