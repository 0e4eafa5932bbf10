# Runs brokerlab's suites on GitHub Actions, split over four machines. Copy it to .github/workflows/ in any repository,
# and set BROKERLAB_PACKAGE.
name: brokerlab
on:
  push:
  pull_request:
permissions:
  contents: read
env:
  # The .deb that brokerlab's "make release" wrote: a URL where you keep it, or a path on the runner.
  # Write it here, because a pull request from a fork gets no repository variables or secrets.
  BROKERLAB_PACKAGE: ""
jobs:
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7 # for your own scenario and lab files
        with:
          persist-credentials: false
      - name: Install brokerlab
        run: |
          package=$RUNNER_TEMP/brokerlab.deb
          case ${BROKERLAB_PACKAGE:?set it in the env of this workflow to the URL or path of the .deb} in
            *://*) curl --fail --silent --show-error --location --output "$package" "$BROKERLAB_PACKAGE" ;;
            *) cp "$BROKERLAB_PACKAGE" "$package" ;;
          esac
          sudo dpkg --install "$package"
      - name: Show what this machine supports
        # sudo gives exact counts from eBPF. Ubuntu 24.04 also forbids the user namespaces that labs need without it.
        run: sudo brokerlab doctor || [ $? = 3 ]
      - name: Run a quarter of the specs
        # Exit status 3: no spec failed, but some need a feature that this kernel lacks. Remove "|| ..." to fail on it.
        run: sudo brokerlab run --shard ${{ matrix.part }}/4 --scale 0.5 --report report || [ $? = 3 ]
      - name: Upload the report and the evidence of failed specs
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: report-${{ matrix.part }}
          path: report
