#!/usr/bin/env bash
# Runs the Go benchmarks of docs/benchmarks.md and prints the hardware. Takes minutes and needs an idle machine.
set -euo pipefail
export BROKERLAB_BINARY=${BROKERLAB_BINARY:-$PWD/bin/brokerlab}
bench() { # package, benchmarks, how long each
	go test "$1" -run '^$' -bench "$2" -benchtime "$3" -timeout 10m
}

bench ./scenarios/bench . 1x
bench ./broker/internal/network . 3s
bench ./broker/internal/engine/... . 1s
bench ./broker/acl . 1s
bench ./broker/quota . 1s
bench ./broker AuthorizedRequest 5000x
bench ./broker/internal/metadata Rules 1x
bench ./broker/internal/metadata Join 3x
bench ./broker/internal/metadata Propagation 1000x
[ "$(id -u)" != 0 ] || bench ./scenarios/reproduce . 1x
[ "$(id -u)" != 0 ] || bench ./cmd/brokerlab/internal/command ListKafka 20x
[ "$(id -u)" != 0 ] || bench ./bpf/sockacct . 40x

echo
echo "$(date -u +%Y-%m-%d), $(nproc) cores ($(awk -F': ' '/model name/{print $2; exit}' /proc/cpuinfo)), $(awk '/MemTotal/{printf "%.0f GiB", $2/1048576}' /proc/meminfo), Linux $(uname -r), $(go version | cut -d' ' -f3)"
