name: languages
description: Installs the versions of the languages and of Maven that the manifests require.
runs:
  using: composite
  steps:
    - id: required
      run: |
        for name in rust node python java maven go; do
          echo "$name=$(.ci/required-version $name)"
        done >>"$GITHUB_OUTPUT"
      shell: bash
    - run: rustup toolchain install "$RUST" --profile minimal --component rustfmt,clippy && rustup default "$RUST"
      shell: bash
      env:
        RUST: ${{ steps.required.outputs.rust }}
    - uses: actions/setup-node@v7
      with:
        node-version: ${{ steps.required.outputs.node }}
    - uses: actions/setup-python@v7
      with:
        python-version: ${{ steps.required.outputs.python }}
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: ${{ steps.required.outputs.java }}
    - uses: actions/setup-go@v7
      with:
        go-version: ^${{ steps.required.outputs.go }}
        cache: false
    # The runners have an older Maven. That one fetches the first release of the required version.
    - run: |
        mvn --batch-mode --quiet dependency:copy "-DoutputDirectory=$RUNNER_TEMP" \
          "-Dartifact=org.apache.maven:apache-maven:$MAVEN:tar.gz:bin"
        tar -x -z -f "$RUNNER_TEMP/apache-maven-$MAVEN-bin.tar.gz" -C "$RUNNER_TEMP"
        echo "$RUNNER_TEMP/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
      shell: bash
      env:
        MAVEN: ${{ steps.required.outputs.maven }}.0
