#!/usr/bin/env bash
# Runs the specs with the label "demo" and prints what they measured. Where no lab is allowed, it shows what needs none.
# usage: demo.sh BINARY DEMO     DEMO is the program in internal/dev/demo
set -euo pipefail
brokerlab=$1
demo=$2

obstacle=$("$demo" probe)
if [ -n "$obstacle" ]; then
	printf '%s\n\n%s\n' "$obstacle" "The broker runs on loopback instead, with clients from 127.x addresses:"
	exec "$demo"
fi

echo "Connection listing, a CIDR ACL, max.ssl.connections and configuration push, each in its own lab:"
status=0
"$brokerlab" run --label-filter demo --report reports/demo || status=$?
if [ "$status" = 3 ]; then # no spec failed, and the summary names those that were skipped
	echo "To see what is missing here: $brokerlab doctor"
	status=0
fi
exit "$status"
