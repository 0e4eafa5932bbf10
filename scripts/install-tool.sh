#!/usr/bin/env bash
# Installs Maven 3.10 or Node.js 26 from its makers, because Debian and Ubuntu have older releases. It unpacks the tool into PREFIX/lib,
# and links its programs into PREFIX/bin. MAVEN_MIRROR replaces Maven Central, and NODEJS_ORG_MIRROR https://nodejs.org/dist.
# usage: install-tool.sh maven|node [PREFIX]     the default is /usr/local, with sudo if necessary
set -euo pipefail
prefix=$(realpath -m "${2:-/usr/local}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
	echo "install-tool: $*" >&2
	exit 2
}
download() { curl --fail --silent --show-error --location --connect-timeout 20 --retry 2 "$1" || fail "cannot download $1"; }

case ${1:-} in
maven)
	version=3.10.3
	sum=7d3df2acfb4fd2a6e0e2bd19509e336484cc7c205e6c26bdba4cf5656a6513ee64d97e8de0350eb484b8e905c9b4b0058b9a14086293fed788599b593a3c16ff
	url=${MAVEN_MIRROR:-https://repo.maven.apache.org/maven2}/org/apache/maven/apache-maven/$version/apache-maven-$version-bin.tar.gz
	name=apache-maven-$version checker=sha512sum programs=(mvn)
	;;
node)
	release=${NODEJS_ORG_MIRROR:-https://nodejs.org/dist}/latest-v26.x
	architecture=$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')
	sums=$(download "$release/SHASUMS256.txt")
	read -r sum file < <(grep -E " node-v26[0-9.]+-linux-$architecture\.tar\.gz$" <<<"$sums") || fail "$release has no build for $architecture"
	url=$release/$file name=${file%.tar.gz} checker=sha256sum programs=(node npm)
	;;
*) fail "usage: install-tool.sh maven|node [PREFIX]" ;;
esac

download "$url" >"$work/archive"
$checker --check --status <<<"$sum  $work/archive" || fail "$url has a wrong checksum"
sudo=()
mkdir -p "$prefix/lib" "$prefix/bin" 2>/dev/null && [ -w "$prefix/lib" ] && [ -w "$prefix/bin" ] || sudo=(sudo)
"${sudo[@]}" mkdir -p "$prefix/lib" "$prefix/bin"
"${sudo[@]}" tar --no-same-owner -xzf "$work/archive" -C "$prefix/lib"
for program in "${programs[@]}"; do
	"${sudo[@]}" ln -sf "$prefix/lib/$name/bin/$program" "$prefix/bin/$program"
done
echo "installed $name in $prefix"
