#!/usr/bin/env bash
# Builds the tool that tools/NAME.mod pins and prints its path. The build ignores CGO_ENABLED, so that every make target and a plain
# `go tool` use the same cached binary.
# usage: tool.sh NAME
set -euo pipefail
cd "$(dirname "$0")/.."
exec env -u CGO_ENABLED "${GO:-go}" tool -modfile="tools/$1.mod" -n "$1"
