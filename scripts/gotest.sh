#!/usr/bin/env bash
# Runs go test once. If TEST_RESULTS names a directory (make test sets it), the events are saved there for the summary.
# usage: gotest.sh [FLAG …] -- PACKAGE …
set -euo pipefail
flags=()
while [ "$1" != -- ]; do flags+=("$1"); shift; done
shift
[ -n "${TEST_RESULTS:-}" ] || exec "${GO:-go}" test "${flags[@]}" "$@"
exec "$("$(dirname "$0")/tool.sh" gotestsum)" --format standard-quiet --hide-summary skipped --jsonfile "$TEST_RESULTS/$$.json" \
	--packages="$*" -- "${flags[@]}"
