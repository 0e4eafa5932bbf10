#!/usr/bin/env bash
# Runs the parts of make test or make test-more in order and stops at the first that fails. It ends with the time of each part, the
# checks that did not run, and the counts of passed, failed and skipped tests. NOT_RUN names what the next tier adds. The output of
# each part and the events of its tests stay in build/test-results/TIER until the next run.
# usage: test.sh TIER PART…     a PART is a target of the Makefile, or several that run side by side: ONE+OTHER
set -euo pipefail
tier=$1
shift
export TEST_RESULTS=$PWD/build/test-results/$tier
rm -rf "$TEST_RESULTS"
mkdir -p "$TEST_RESULTS"
export GORACE="log_path='$TEST_RESULTS/data-race' ${GORACE:-}"

# Ask for the sudo password now, and keep it valid until this script ends.
if [ "$(id -u)" != 0 ] && scripts/as-root.sh --check; then
	scripts/as-root.sh --keep >/dev/null 2>&1 &
	keeper=$!
	trap 'kill $keeper 2>/dev/null' EXIT
fi

# cpu_seconds prints the CPU time that the whole machine has used. The shell's own count lacks the processes that labs detach.
cpu_seconds() {
	awk -v ticks="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%d", ($2 + $3 + $4 + $7 + $8) / ticks }' /proc/stat 2>/dev/null || echo 0
}

row() { printf '  %-36s %8s %12s\n' "$@"; }

times=$(row part seconds "CPU seconds") status=0 cpu_at_start=$(cpu_seconds)
while [ $# -gt 0 ] && [ $status = 0 ]; do
	part=$1 begin=$SECONDS cpu_at_begin=$(cpu_seconds) log=$TEST_RESULTS/$1.log
	shift
	IFS=+ read -ra targets <<<"$part"
	# Not a pipe, whose end would wait for whatever a failed test has left running.
	# With -i, the part can still print and clean up after Ctrl-C.
	if ! "${MAKE:-make}" --no-print-directory -j "${#targets[@]}" "${targets[@]}" > >(tee -i "$log") 2>&1; then
		status=1
		sleep 1 # tee may still have something to write
		printf '\nmake %s: %s failed:\n' "$tier" "$part"
		scripts/failures.sh "$log"
	fi
	times+=$'\n'$(row "$part" $((SECONDS - begin)) $(($(cpu_seconds) - cpu_at_begin)))
done

echo
echo "make $tier: times, with the CPU time of the whole machine; logs are in build/test-results/$tier"
echo "$times"
row total $SECONDS $(($(cpu_seconds) - cpu_at_start))
[ $# = 0 ] || echo "not run after the failure: $*"
grep -h '^not run: ' "$TEST_RESULTS"/*.log || true
echo "not run: $NOT_RUN"
if compgen -G "$TEST_RESULTS/*.json" >/dev/null; then
	"${GO:-go}" build -o "$TEST_RESULTS/summary" ./internal/dev/testsummary
	"$TEST_RESULTS/summary" "$TEST_RESULTS"/*.json || status=$?
fi
# go test blames a data race on every test that was running, and only the report names the code. So it comes last, where a
# shortened log keeps it: the two accesses of the first race, without the stacks that started their goroutines.
if compgen -G "$TEST_RESULTS/data-race.*" >/dev/null; then
	awk '/^Goroutine / { exit } NF' "$TEST_RESULTS"/data-race.*
fi
[ $status = 0 ] || echo "make $tier: FAILED"
exit $status
