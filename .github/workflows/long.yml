# The long tier runs weekly, and on request. Each of the Makefile's LONG_PARTS is a job.
name: Long tests

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: make long/${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part:
          - broker
          - cmd
          - internal
          - netlab
          - scenarios
          - e2e
          - e2e/acl
          - e2e/bench
          - e2e/clients
          - e2e/fidelity
          - e2e/gates
          - e2e/incidents
          - e2e/lab
          - e2e/scenario
          - e2e/sizing
          - e2e/storage
          - cross
          - fuzz
    env:
      # Each run gives the generated tests other cases. To repeat one, see "Test tiers" in CONTRIBUTING.md.
      BROKERLAB_SEED: ${{ github.run_number }}000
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
      - name: Allow user namespaces, for the tests of labs without root
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make long/${{ matrix.part }}
