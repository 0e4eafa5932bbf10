# Runs brokerlab's suites on GitHub Actions, split over four machines. Copy it to .github/workflows/ in any repository.
name: brokerlab
on:
  push:
  pull_request:
jobs:
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false # the cache needs a go.sum, which your repository may not have
      - name: Install brokerlab
        # Replace "latest" with a tag or a commit to pin the version.
        run: CGO_ENABLED=0 GOBIN="$PWD/bin" go install github.com/brokerlab/brokerlab/cmd/brokerlab@latest
      - name: Show what this kernel supports
        run: sudo bin/brokerlab doctor || [ $? = 3 ]
      - name: Run a quarter of the specs
        # Exit status 3: no spec failed, but some need a feature that this kernel lacks. Remove "|| ..." to fail on it.
        run: sudo bin/brokerlab run --shard ${{ matrix.part }}/4 --scale 0.5 --report report || [ $? = 3 ]
      - name: Upload the report and the evidence of failed specs
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: report-${{ matrix.part }}
          path: report
