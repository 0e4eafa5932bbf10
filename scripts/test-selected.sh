#!/usr/bin/env bash
# Runs go test, and exits 2 if its arguments select no test. go test itself passes then.
# usage: test-selected.sh ARGUMENT …
set -euo pipefail
output=$(mktemp)
trap 'rm -f "$output"' EXIT

# With -i, go test can still print and clean up after Ctrl-C.
"${GO:-go}" test "$@" | tee -i "$output"
if ! awk '/(^|"Output":")ok  / && !/\[no tests to run\]/ { ran = 1 } END { exit !ran }' "$output"; then
	echo "no test ran: check the test's name in RUN, and its package in PKG" >&2
	exit 2
fi
