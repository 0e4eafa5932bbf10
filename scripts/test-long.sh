#!/usr/bin/env bash
# Builds and runs internal/dev/longtier, which is make test-long, and keeps sudo's password valid meanwhile.
# usage: test-long.sh [PACKAGE …]     only the long tests of named packages run, even if they have a record
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
export BROKERLAB_BINARY=$PWD/bin/brokerlab

"$scripts/as-root.sh"
tools=$(mktemp -d)
"$scripts/as-root.sh" --keep >/dev/null 2>&1 &
keeper=$!
trap 'kill $keeper 2>/dev/null || true; rm -rf "$tools"' EXIT
trap 'exit 130' INT

"${GO:-go}" -C "$scripts/.." build -o "$tools" ./internal/dev/longtier ./internal/dev/testsummary
"$tools/longtier" -as-root "$scripts/as-root.sh" -testsummary "$tools/testsummary" "$@"
