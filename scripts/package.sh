#!/usr/bin/env bash
# Packages a binary that was built from this tree, with the manual, the examples, shell completions and licence texts, into DIR.
# The platform is read from the binary. If that cannot run here, BROKERLAB_BINARY must name one that can: it prints the version and
# the completions.
# usage: package.sh DIR BINARY [FORMAT …]     a FORMAT is tar.gz, or for Linux deb or rpm; the default is all of them
set -euo pipefail
umask 022
scripts=$(cd "$(dirname "$0")" && pwd)

fail() {
	echo "package: $*" >&2
	exit 2
}

# manual_files lists docs and examples. In a git checkout it leaves out untracked files, such as a user's keys and reports.
manual_files() (
	cd "$scripts/.."
	if git ls-files --error-unmatch docs examples >/dev/null 2>&1; then
		git ls-files -z docs examples
	else
		find docs examples -type f -print0
	fi
)

[ $# -ge 2 ] || fail "usage: package.sh DIR BINARY [tar.gz|deb|rpm …]"
out=$1
binary=$2
shift 2
[[ $binary == */* ]] || binary=./$binary
[ -f "$binary" ] || fail "$binary is not a file: make build writes bin/brokerlab"

setting() { "${GO:-go}" version -m "$binary" | sed -n "s/^[[:space:]]*build[[:space:]]*$1=//p"; }
[ "$(setting CGO_ENABLED)" = 0 ] || fail "$binary is not a static Go binary: build it with CGO_ENABLED=0"
os=$(setting GOOS)
arch=$(setting GOARCH)

formats=(tar.gz)
[ "$os" != linux ] || formats+=(deb rpm)
[ $# -gt 0 ] || set -- "${formats[@]}"
for format; do
	[[ " ${formats[*]} " == *" $format "* ]] || fail "invalid format \"$format\" for $os: use one of ${formats[*]}"
done

native=${BROKERLAB_BINARY:-$binary}
version=$("$native" version | awk 'NR == 1 { print $2 }') || fail "$native cannot run here: set BROKERLAB_BINARY to a brokerlab that can"

mkdir -p "$out"
out=$(cd "$out" && pwd)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
name=brokerlab-$version-$os-$arch
content=$scratch/$name
mkdir -p "$content/completions"
install -m 755 "$binary" "$content/brokerlab"
install -m 644 "$scripts"/../{LICENSE,README.md,CHANGELOG.md,ARCHITECTURE.md,CONTRIBUTING.md} "$content"
manual_files | tar -cf - -C "$scripts/.." --null -T - | tar -xf - -C "$content" --no-same-owner
chmod -R u=rwX,go=rX "$content"
"$scripts/licenses.sh" "$os/$arch" >"$content/THIRD-PARTY-LICENSES"
for shell in bash zsh fish; do
	"$native" completion "$shell" >"$content/completions/brokerlab.$shell"
done

for format; do
	file=$out/$name.$format
	if [ "$format" = tar.gz ]; then
		tar -czf "$file" --owner=0 --group=0 --numeric-owner -C "$scratch" "$name"
	else
		nfpm=$("$scripts/tool.sh" nfpm)
		(cd "$content" && VERSION=$version ARCH=$arch "$nfpm" package --config "$scripts/nfpm.yaml" --target "$file" >/dev/null)
	fi
	echo "$file"
done
