#!/usr/bin/env bash
# Runs a command as root, through sudo if necessary. sudo asks for a password only on a terminal.
# usage: as-root.sh [COMMAND [ARG …]]            exits 2 if root is not available
#        as-root.sh --or-skip NAME COMMAND …     reports NAME as not run instead
#        as-root.sh --if-possible COMMAND …      runs it as this user instead
#        as-root.sh --check                      exits 0 if root is available
#        as-root.sh --keep                       keeps sudo's password valid until the calling process ends
set -euo pipefail

available() {
	[ "$(id -u)" = 0 ] && return
	command -v sudo >/dev/null || return 1
	sudo -n true 2>/dev/null || { { : </dev/tty; } 2>/dev/null && sudo -v; }
}
why="network namespaces and eBPF need root, and sudo is not installed or did not grant it"

case "${1:-}" in
--check)
	available
	exit
	;;
--keep)
	while [ "$(id -u)" != 0 ] && sleep 30 && kill -0 $PPID && sudo -n true; do :; done
	exit 0
	;;
--if-possible)
	shift
	available || exec "$@"
	;;
--or-skip)
	available || exec "$(dirname "$0")/not-run.sh" "$2 ($why)"
	shift 2
	;;
*)
	available || { echo "cannot continue: $why" >&2; exit 2; }
	;;
esac
[ $# -gt 0 ] || exit 0
[ "$(id -u)" != 0 ] || exec "$@"

# Variables are passed by name, because sudo-rs ignores -E. Root shares the user's Go caches, so nothing is compiled twice.
go=${GO:-go}
caches=("$("$go" env GOCACHE)" "$("$go" env GOMODCACHE)")
mkdir -p "${caches[@]}"
variables=("GOCACHE=${caches[0]}" "GOMODCACHE=${caches[1]}" "GOENV=$("$go" env GOENV)" "GOPATH=$("$go" env GOPATH)")
for name in $(compgen -e | grep -E '^(PATH|CI|TMPDIR|JAVA_HOME|TEST_RESULTS|CGO_ENABLED|GO[A-Z0-9]*|(BROKERLAB|SOAK|BENCH)_.*)$'); do
	variables+=("$name=${!name}")
done
started=$(mktemp)
trap 'rm -f "$started"' EXIT
trap : INT TERM # an interrupted command has created files too
status=0
sudo env "${variables[@]}" "$@" || status=$?
# The files that root has just created in the tree and the caches belong to the user. Another command may remove some meanwhile.
sudo find "$PWD" "${caches[@]}" -ignore_readdir_race -xdev -uid 0 -cnewer "$started" -exec chown -h "$(id -u):$(id -g)" {} + || true
exit $status
