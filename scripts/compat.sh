#!/usr/bin/env bash
# Checks that the commands and flags of the last release still exist, and that its Go guide compiles against this tree.
# usage: compat.sh [renew]     renew writes the commands and the guide's module in compat/ from this tree
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
guide=compat/testdata/go-guide
commands() { "$go" test ./cmd/brokerlab/internal/command -count=1 -run '^TestCommandsAndFlagsOfTheLastRelease' "$@"; }

if [ "${1:-}" = renew ]; then
	commands -renew-baseline
	find "$guide" -mindepth 1 -maxdepth 1 ! -name manual -exec rm -r {} +
	git archive HEAD examples/own-suites ':!examples/own-suites/README.md' | tar -x --strip-components=2 -C "$guide"
	cp broker/configpush/example_test.go "$guide/manual/policy_test.go"
	exit
fi

commands

# The go command completes a copy of go.mod, as a user's go mod tidy would.
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
cp "$guide/go.mod" go.sum "$tmp"
"$go" mod edit -replace "$("$go" list -m)=$PWD" "$tmp/go.mod"
list() { "$go" -C "$guide" list -mod=mod -modfile="$tmp/go.mod" -deps "$@" >/dev/null; }

if ! list github.com/IBM/sarama github.com/segmentio/kafka-go; then
	scripts/not-run.sh "compilation of the last release's Go guide (needs a download of sarama and kafka-go)"
	exit
fi
if ! list -export -test ./...; then
	echo "compat: the Go guide of the last release does not compile (see Compatibility in CONTRIBUTING.md)" >&2
	exit 1
fi
echo "compat: the commands and flags of the last release exist, and its Go guide compiles"
