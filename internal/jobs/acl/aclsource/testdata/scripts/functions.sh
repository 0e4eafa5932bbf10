#!/usr/bin/env bash
set -euo pipefail
cd "$(dirname "$0")" || exit
readonly TOOL=kafka-acls.sh
COMMON=(--bootstrap-server "${1:-kafka:9092}" --add)
TOPICS=(one two); TOPICS+=("three")
: "${GROUP:=readers}"
wait_for() {
  for i in $(seq 3); do
    if docker ps; then return 0; fi
  done
  exit 1
}
n=0
until docker ps; do n=$((n + 1)); [ $n -lt 3 ] || exit 1; done
grant() {
  local -r user=$1 kind="${2:-topic}"
  local flags=(--operation Read)
  shift 2
  for name; do "$TOOL" "${COMMON[@]}" --allow-principal "User:$user" "--$kind" "$name" "${flags[@]}" || true; done
}
each() { for user in "${@:2}"; do grant "$user" group "$1"; done; }
main() {
  wait_for
  grant admin "" "${TOPICS[@]}"
  each "$GROUP" ann bob
  if ! grant cy topic t{1,2}; then echo failed >&2; exit 1; fi
}
main "$@"
