#!/usr/bin/env bash
# Reports a check that cannot run for lack of a dependency; make test repeats the line at its end. With CI=true it fails.
# usage: not-run.sh TEXT
set -euo pipefail
echo "not run: $*"
if [ "${CI:-}" = true ]; then
	echo "deps: with CI=true, a missing dependency is a failure" >&2
	exit 1
fi
