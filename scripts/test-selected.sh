#!/usr/bin/env bash
# Runs go test and prints the summary of make test. It exits 2 if the arguments select no test, or only tests that skip.
# go test itself passes then.
# usage: test-selected.sh [FLAG …] PACKAGE … [FLAG …]     without a package, go test does not mark an empty selection
# The flag --events=FILE keeps the events of go test -json.
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
gotestsum=$("$scripts/tool.sh" gotestsum)
"${GO:-go}" -C "$scripts/.." build -o "$results/summary" ./internal/dev/testsummary

# -v only chooses the format. Passed on, it would override the setting from which go test -json gets its events.
format=standard-quiet
events=$results/events
arguments=()
for argument in "$@"; do
	case $argument in
	-v | -v=true) format=standard-verbose ;;
	-v=false) format=standard-quiet ;;
	--events=*) events=${argument#*=} ;;
	*) arguments+=("$argument") ;;
	esac
done

status=0
"$gotestsum" --format $format --hide-summary skipped --jsonfile "$events" --raw-command -- \
	"${GO:-go}" test -json "${arguments[@]}" || status=$?
# The summary cannot tell: a test passes if the pattern selects none of its subtests.
if [ $status = 0 ] && ! awk '/"Output":"ok  / && !/\[no tests to run\]/ { ran = 1 } END { exit !ran }' "$events"; then
	echo "no test ran: check the test's name in RUN, and its package in PKG" >&2
	exit 2
fi
summary_status=0
"$results/summary" "$events" || summary_status=$?
exit $((status ? status : summary_status))
