#!/usr/bin/env bash
# Prints the packages of one kind of test: unit; race and no-race, the unit tests that run with and without the race detector; root
# (those with tests that need root); scenarios; long (those with tests that need BROKERLAB_LONG=1); or with ^PATTERN (those
# with a unit test whose name matches).
set -euo pipefail

unit() {
	go list "$@" ./... | grep -vE '^[^ ]*/(scenarios|e2e)(/| |$)'
	go list "$@" ./scenarios/fleet/... ./scenarios/report/...
}

# concurrency prints each package of the unit tests with "yes" if its code or its tests start a goroutine or synchronize, else with "no".
concurrency() {
	unit -f '{{.ImportPath}} {{.Dir}}' | while read -r package dir; do
		if grep -qE '^\s*go [a-zA-Z(]|\.Go\(|AfterFunc|"sync(/atomic)?"|\bchan\b' "$dir"/*.go; then echo "$package yes"; else echo "$package no"; fi
	done
}

case "$1" in
unit) unit ;;
race) concurrency | awk '$2 == "yes" { print $1 }' ;;
no-race) concurrency | awk '$2 == "no" || $1 ~ /broker\/acl$/ { print $1 }' ;; # acl's largest tests skip the race detector
with)
	unit -f '{{.ImportPath}} {{.Dir}}' | while read -r package dir; do
		if grep -qsE "^func ${2#^}" "$dir"/*_test.go; then echo "$package"; fi
	done
	;;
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
