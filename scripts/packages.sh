#!/usr/bin/env bash
# Prints the packages of one kind of test: unit; race (the unit tests that also run with the race detector); root (those with tests
# that need root); scenarios, which are jobs and other-scenarios; or long (those with tests that need BROKERLAB_LONG=1).
set -euo pipefail

unit() {
	go list "$@" ./... | grep -vE '^[^ ]*/(scenarios|e2e)(/| |$)'
	go list "$@" ./scenarios/fleet/... ./scenarios/report/...
}

scenarios() { go list ./scenarios/... | grep -vE '/scenarios/(fleet|report)(/|$)'; }

job_suites() { go list ./scenarios/{acl,limits,connbench,reproduce}; }

case "$1" in
unit) unit ;;
race) # the package's code or tests start a goroutine or synchronize
	unit -f '{{.ImportPath}} {{.Dir}}' | while read -r package dir; do
		if grep -qE '^\s*go [a-zA-Z(]|\.Go\(|AfterFunc|"sync(/atomic)?"|\bchan\b' "$dir"/*.go; then echo "$package"; fi
	done
	;;
root) go list ./bpf/... ./netlab/... ./internal/... ./cmd/... ./scenarios/fleet/... ;;
scenarios) scenarios ;;
jobs) job_suites ;;
other-scenarios) scenarios | grep -vxF "$(job_suites)" ;;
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
