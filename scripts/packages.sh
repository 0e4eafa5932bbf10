#!/usr/bin/env bash
# Prints the packages of one kind of test: unit, root (those with tests that need root), scenarios or long (those with tests that
# need BROKERLAB_LONG=1); and of the unit tests those that do so much arithmetic that all of it runs only without the race detector.
set -euo pipefail
case "$1" in
unit) go list ./... | grep -vE '/(scenarios|e2e|internal/dev/arch)(/|$)'; go list ./scenarios/fleet/... ./scenarios/report/... ;;
arithmetic) go list ./broker/acl/... ./internal/dev/arch ;;
root) go list ./bpf/... ./netlab/... ./internal/... ./cmd/... ./scenarios/fleet/... ;;
scenarios) go list ./scenarios/... | grep -vE '/scenarios/(fleet|report)(/|$)' ;;
long)
	marks='(testenv|kit)\.Long\(|stage\.Long\b|BROKERLAB_LONG|^func TestLong'
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}' ./... | while read -r package dir; do
		case "$package" in
		*/e2e | */scenarios/reproduce) echo "$package" ;;
		*/e2e/internal/kit | */internal/testenv | */scenarios/stage) ;; # they define the marks
		*) if grep -qE "$marks" "$dir"/*.go; then echo "$package"; fi ;;
		esac
	done
	;;
esac
