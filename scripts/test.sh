#!/usr/bin/env bash
# Runs the parts of make test or make test-more in order and stops at the first that fails. It ends with the time of each part, the
# checks that did not run, and the counts of passed, failed and skipped tests. NOT_RUN names what the next tier adds.
# usage: test.sh TIER PART…     a PART is a target of the Makefile, or several that run side by side: ONE+OTHER
set -euo pipefail
tier=$1
shift
export TEST_RESULTS
TEST_RESULTS=$(mktemp -d)
trap 'rm -rf "$TEST_RESULTS"' EXIT
export GORACE="log_path=$TEST_RESULTS/race ${GORACE:-}"

# Ask for the sudo password now, and keep it valid until this script ends.
if [ "$(id -u)" != 0 ] && scripts/as-root.sh --check; then
	scripts/as-root.sh --keep >/dev/null 2>&1 &
	keeper=$!
	trap 'kill $keeper 2>/dev/null; rm -rf "$TEST_RESULTS"' EXIT
fi

times="" status=0
while [ $# -gt 0 ] && [ $status = 0 ]; do
	part=$1 begin=$SECONDS log=$TEST_RESULTS/$1.log
	shift
	IFS=+ read -ra targets <<<"$part"
	# Not a pipe, whose end would wait for whatever a failed test has left running.
	if ! "${MAKE:-make}" --no-print-directory -j "${#targets[@]}" "${targets[@]}" > >(tee "$log") 2>&1; then
		status=1
		sleep 1 # tee may still have something to write
		printf '\nmake %s: %s failed:\n' "$tier" "$part"
		scripts/failures.sh "$log"
		# go test may attribute a race report to a test that passed, whose output is not shown.
		cat "$TEST_RESULTS"/race.* 2>/dev/null | head -n 150 || true
	fi
	times+="$part $((SECONDS - begin))s, "
done

echo
echo "make $tier: ${times}total ${SECONDS}s" | fold -s -w 100
[ $# = 0 ] || echo "not run after the failure: $*"
grep -h '^not run: ' "$TEST_RESULTS"/*.log || true
echo "not run: $NOT_RUN"
if compgen -G "$TEST_RESULTS/*.json" >/dev/null; then
	"${GO:-go}" build -o "$TEST_RESULTS/summary" ./internal/dev/testsummary
	"$TEST_RESULTS/summary" "$TEST_RESULTS"/*.json || status=$?
fi
[ $status = 0 ] || echo "make $tier: FAILED"
exit $status
