#!/usr/bin/env bash
# Compares the commands, the flags and the exported Go API of all non-internal packages with the baseline in compat/. Additions pass.
# usage: compat.sh [renew]     renew writes the baseline from this tree
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
module=$("$go" list -m)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
commands() { "$go" test ./cmd/brokerlab/internal/command -count=1 -run '^TestCommandsAndFlagsOfTheLastRelease' "$@"; }
exposed() { "$go" test ./internal/dev/exposed -count=1 -run '^TestExposedTypesOfTheLastRelease' "$@"; }

if [ "${1:-}" = renew ]; then
	apidiff=$(scripts/tool.sh apidiff)
	GOFLAGS="$("$go" env GOFLAGS) -trimpath" "$apidiff" -m -w "$tmp/api.zip" "$module"
	# apidiff writes internal packages too, and never compares them.
	python3 - "$tmp/api.zip" compat/api.zip <<-'END'
		import sys, zipfile
		with zipfile.ZipFile(sys.argv[1]) as whole, zipfile.ZipFile(sys.argv[2], "w") as public:
		    for entry in whole.infolist():
		        if "/internal/" not in entry.filename:
		            public.writestr(entry, whole.read(entry), compresslevel=9)
	END
	sed -i '/^[^#]/d' compat/accepted.txt
	commands -renew-baseline
	exposed -renew-baseline
	exit
fi

commands
exposed
if ! apidiff=$(scripts/tool.sh apidiff); then
	scripts/not-run.sh "comparison of the Go API with the last release (needs a download of apidiff)"
	exit
fi
# apidiff exits 0 whatever it finds, and names each internal package on stderr.
"$apidiff" -m -incompatible compat/api.zip "$module" >"$tmp/changes" 2>"$tmp/log" || { grep -v '^Ignoring internal' "$tmp/log" >&2; exit 1; }
sed -i 's/^- //' "$tmp/changes"
if grep -vxFf compat/accepted.txt "$tmp/changes" >"$tmp/broken"; then
	sed 's/^/compat: /' "$tmp/broken" >&2
	echo "compat: the exported Go API is incompatible with the last release (see Compatibility in CONTRIBUTING.md)" >&2
	exit 1
fi
echo "compat: commands, flags and the exported Go API are compatible with the last release"
