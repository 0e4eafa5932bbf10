#!/usr/bin/env bash
# Runs the specs with the label "demo" and prints what they measured. usage: demo.sh BINARY (as root)
set -euo pipefail
brokerlab=$1
report=reports/demo
[ "$(id -u)" = 0 ] || { echo "demo: needs root (or sudo) to create network namespaces and load eBPF programs" >&2; exit 2; }

echo "Connection listing, a CIDR ACL, max.ssl.connections and configuration push, each in its own lab:"
status=0
"$brokerlab" run --label-filter demo --report "$report" || status=$?
if [ "$status" = 3 ]; then # no spec failed, and the summary names those that this kernel cannot run
	echo "To see what this kernel lacks: sudo $brokerlab doctor"
	status=0
fi
exit "$status"
