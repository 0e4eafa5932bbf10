# The jobs together run what .ci/run does.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    name: make ${{ matrix.make }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        make:
          - test
          - test-more PARTS="lint deadcode race"
          - test-more PARTS="compile scenarios peers e2e"
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven 3.10
        run: scripts/install-tool.sh maven
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
          cache: false # its cache is written once for all jobs, and they compile with different settings
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/golangci-lint
            ~/go/pkg/mod
          key: go-${{ matrix.make }}@${{ github.sha }}
          restore-keys: go-${{ matrix.make }}@
      - name: Allow user namespaces, for the tests of labs without root
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make ${{ matrix.make }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: test-results-${{ strategy.job-index }}
          path: build/test-results
