#!/usr/bin/env bash
# Prints the licence and notice files of Go and of each module that brokerlab links on a platform. It fails if a module has no licence.
# usage: licenses.sh OS/ARCH
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/}
go=${GO:-go}
shopt -s nullglob nocaseglob

# section TITLE FILE
section() {
	printf '\n======== %s ========\n\n' "$1"
	cat "$2"
}

# Prints MODULE|ROOT|DIRECTORY for each linked package and its parents, because code copied into a module may have its own licence.
directories() {
	local format='{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}'
	"$go" list -deps -f "$format" ./cmd/brokerlab | while IFS='|' read -r module root dir; do
		while [[ $dir == "$root"/* ]]; do
			echo "$module|$root|$dir"
			dir=${dir%/*}
		done
		echo "$module|$root|$root"
	done
}

echo "brokerlab for $1 contains the following software."

go_license=$("$go" env GOROOT)/LICENSE
# Distributions move this file. The Go project's modules have the same text.
[ -f "$go_license" ] || go_license=$("$go" list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE
section "Go standard library: LICENSE" "$go_license"

directories | sort -u | while IFS='|' read -r module root dir; do
	licenses=("$dir"/{licen[cs]e,copying}*)
	if [ "$dir" = "$root" ] && [ ${#licenses[@]} = 0 ]; then
		echo "licenses: $module has no LICENSE or COPYING file in $root" >&2
		exit 1
	fi
	for file in "$dir"/{licen[cs]e,copying,notice,patents}*; do
		[[ $file == *.go ]] || section "$module: ${file#"$root"/}" "$file"
	done
done
