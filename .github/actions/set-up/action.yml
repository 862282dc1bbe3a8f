name: set-up
description: Installs the languages and micromamba, and restores the libraries that an earlier run has compiled.
inputs:
  cache:
    description: The name of the job whose cache to use.
    required: true
runs:
  using: composite
  steps:
    - uses: ./.github/actions/languages
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}
        # Pull requests and the nightly parts only read it, because the space for caches is limited.
        save-if: ${{ github.event_name == 'push' }}
    # Several servers and tools come from conda-forge.
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
