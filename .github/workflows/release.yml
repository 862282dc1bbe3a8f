# A tag such as v1.2.3 publishes the image, and drafts a release with the other packages. A manual
# run only builds and checks them.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/ci.yml
  build:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        if: github.event_name == 'push'
        run: test "v$(engine/deploy/version)" = "$GITHUB_REF_NAME"
      - uses: ./.github/actions/languages
      - run: rustup target add aarch64-unknown-linux-gnu
      - run: .ci/run only arm_emulator
      - run: IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" engine/deploy/release "$RUNNER_TEMP/packages"
      - run: engine/deploy/checks/release "$RUNNER_TEMP/packages"
      - run: sudo engine/deploy/checks/packages target/x86_64-unknown-linux-gnu/dist/sluice
      - uses: actions/upload-artifact@v7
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
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker load --input sluice-*-image.tar
          docker push "ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes ./*
