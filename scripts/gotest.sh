#!/usr/bin/env bash
# Runs go test once. If TEST_RESULTS names a directory (make test sets it), the events are saved there for the summary.
# usage: gotest.sh [FLAG …] -- PACKAGE …
set -euo pipefail
flags=()
while [ "$1" != -- ]; do flags+=("$1"); shift; done
shift
[ -n "${TEST_RESULTS:-}" ] || exec "${GO:-go}" test "${flags[@]}" "$@"
events=$TEST_RESULTS/$$.json
if gotestsum=$("$(dirname "$0")/tool.sh" gotestsum 2>/dev/null); then
	exec "$gotestsum" --format standard-quiet --hide-summary skipped --jsonfile "$events" --packages="$*" -- "${flags[@]}"
fi

# Without gotestsum, print the output of packages, and of the tests that failed or never ended.
"${GO:-go}" test "${flags[@]}" -json "$@" | tee "$events" | awk '
function field(name) {
	if (!match($0, "\"" name "\":\"([^\"\\\\]|\\\\.)*")) return ""
	return substr($0, RSTART + length(name) + 4, RLENGTH - length(name) - 4)
}
{
	text = field("Output")
	gsub(/\\n/, "\n", text); gsub(/\\t/, "\t", text); gsub(/\\"/, "\"", text)
	test = field("Package") " " field("Test")
}
test ~ / $/ { printf "%s", text; fflush(); next }
{ output[test] = output[test] text }
/"Action":"(pass|skip)"/ { delete output[test] }
END { for (test in output) printf "=== FAIL: %s\n%s", test, output[test] }'
