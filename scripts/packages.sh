#!/usr/bin/env bash
# Prints the packages of one kind of test: unit; race (the unit tests that also run with the race detector); root (those with tests
# that need root); scenarios, which are jobs and other-scenarios; or e2e (without the packages of make peers).
# "long PART …" prints the directories with long tests in those parts of the long tier.
set -euo pipefail

lab_jobs=(./internal/jobs/bench/connbench ./internal/jobs/acl/reproduce)

# The packages directly below scenarios run labs or brokers, except two libraries. So do four packages of the jobs.
scenarios() {
	go list ./scenarios/... | grep -E '/scenarios/[^/]+$' | grep -vE '/(fleet|report)$'
	go list "${lab_jobs[@]}" ./internal/jobs/{suites,acl/authorization}
}

# Every other package outside e2e is a unit, so that a new package cannot be left out.
unit() { go list ./... | grep -vE '/e2e(/|$)' | grep -vxF "$(scenarios)"; }

job_suites() { go list ./scenarios/{acl,limits} "${lab_jobs[@]}"; }

# matching PATTERN FILES prints those packages of its input in which one of the FILES, a glob, matches PATTERN.
matching() {
	xargs go list -f '{{.ImportPath}} {{.Dir}}' | while read -r package dir; do
		# shellcheck disable=SC2086 # the glob must expand
		if grep -qsE "$1" "$dir"/$2; then echo "$package"; fi
	done
}

# A part includes its subdirectories, except e2e, whose subdirectories are parts themselves.
part_packages() {
	local part patterns=()
	for part; do
		if [ "$part" = e2e ]; then patterns+=(./e2e); else patterns+=("./$part/..."); fi
	done
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${patterns[@]}"
}

case "$1" in
long) # specs have their marks outside test files
	part_packages "${@:2}" | matching '\b(kit|testenv)\.(Runs)?Long\b|[^"]stage\.Long\b|\bharness\.SeedPlan\b' '*.go' | sed "s|^$(go list -m)|.|"
	;;
unit) unit ;;
race) # the package's code or tests start a goroutine or synchronize
	{ unit; go list "${lab_jobs[@]}" ./scenarios/stage; } |
		matching '^\s*go [a-zA-Z(]|\.Go\(|AfterFunc|"sync(/atomic)?"|\bchan\b' '*.go'
	;;
root) unit | matching 'NeedRoot\(|Gete?uid\(|Privileges\(|[Nn]eeds root' '*_test.go' ;;
scenarios) scenarios ;;
jobs) # without root, the suite acl would fail because none of its specs can run
	if "$(dirname "$0")/as-root.sh" --check; then job_suites; else job_suites | grep -v '/acl$'; fi
	;;
other-scenarios) scenarios | grep -vxF "$(job_suites)" ;;
e2e) go list ./e2e/... | grep -vE '/e2e/(clients|fidelity)(/|$)' ;;
esac
