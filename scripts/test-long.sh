#!/usr/bin/env bash
# Runs the parts of make test-long: each package with long tests, the guides, sizing, the cross builds and fuzzing. It goes on after a
# failure and repeats nothing. A part that passes on a clean commit is recorded in build/test-long, and later runs of the same code
# leave it out. It exits 1 if a part failed, and 2 if one lacked a dependency or ran no test, or if the code changed.
# usage: test-long.sh [PACKAGE …]     named packages are the only parts, and run even if they have a record
set -euo pipefail
scripts=$(cd "$(dirname "$0")" && pwd)
go=${GO:-go}
records=build/test-long
guides='^TestTheCommandsOfTheGuidesWork$'
sizing='^TestKafkaStaysUpUnderTheProposalForDrawnBrokers$'
export GIT_OPTIONAL_LOCKS=0 BROKERLAB_BINARY=$PWD/bin/brokerlab

# make_target NAME ignores the flags of the calling make: with -i, a failure would look like a pass.
make_target() { MAKEFLAGS='' "${MAKE:-make}" --no-print-directory "$1"; }

tmp=$(mktemp -d)
descriptors=$("$scripts/as-root.sh" bash -c 'ulimit -Hn')
"$scripts/as-root.sh" --keep >/dev/null 2>&1 &
keeper=$!
trap 'kill $keeper 2>/dev/null || true; rm -rf "$tmp"' EXIT
trap 'exit 130' INT

# clean_commit prints the commit of the work tree, or nothing if the tree has changes or is no git checkout.
clean_commit() {
	local changes
	changes=$(git status --porcelain --untracked-files=normal 2>/dev/null) || return 0
	[ -n "$changes" ] || git rev-parse -q --verify HEAD || true
}

# record_of PART COMMIT prints the file that records a pass. Its name is a hash of the part's inputs: the commit's files, the
# variables that select or scale tests, and the kernel and the descriptor limit, for which tests may be skipped.
# Docs are the Markdown files outside testdata, and an input of the guides only.
record_of() {
	local part=$1 commit=$2 variables='BROKERLAB_'
	[ -n "$commit" ] || return 0
	[ "$part" != fuzz ] || variables+='|FUZZ'
	{
		echo "$part"
		git ls-tree -r "$commit" | awk -v part="$part" 'part == "guides" || !/\.md$/ || /[\t\/]testdata\//'
		"$go" env GOVERSION GOFLAGS CGO_ENABLED
		uname -rm
		echo "$descriptors"
		env | grep -E "^($variables)" | LC_ALL=C sort || true
	} | git hash-object --stdin | sed "s|^|$records/|"
}

# is_unchanged PART succeeds if the part's inputs and the binary are still those that the run began with.
is_unchanged() {
	[ "$(record_of "$1" "$(clean_commit)")" = "$(record_of "$1" "$commit")" ] && [ "$(cksum <"$BROKERLAB_BINARY")" = "$binary" ]
}

# parts_of PACKAGE… prints the packages that have tests, relative to the module. The parts "guides" and "sizing" follow ./e2e.
parts_of() {
	"$go" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "$@" |
		sed "s|^$("$go" list -m)|.|; s|^\./e2e$|&\nguides\nsizing|"
}

# run_part PART prints the part's output, and writes the summary of its tests to $tmp/summary. Its status is that of this script.
run_part() {
	local selection=(-- "$1") status=0 strict=0
	case "$1" in
	cross | fuzz)
		make_target "$1" || return 1
		return 0
		;;
	./e2e) selection=(-skip "$guides|$sizing" -- ./e2e) ;;
	guides) selection=(-run "$guides" -- ./e2e) ;;
	sizing) selection=(-run "$sizing" -- ./e2e) ;;
	esac
	local results
	results=$(mktemp -d -p "$tmp")
	"$scripts/as-root.sh" env BROKERLAB_LONG=1 TEST_RESULTS="$results" \
		"$scripts/gotest.sh" -count=1 -timeout 6h "${selection[@]}" || status=1
	"$tmp/testsummary" "$results"/*.json >"$tmp/summary" || true
	# With CI=true the summary fails if a test was skipped for a missing dependency. It always fails if no test passed.
	CI=true "$tmp/testsummary" "$results"/*.json >/dev/null || strict=2
	[ $status != 0 ] || status=$strict
	return $status
}

if [ $# -gt 0 ]; then
	list=$(parts_of "$@")
else
	packages=$("$scripts/packages.sh" long)
	# shellcheck disable=SC2086 # one word for each package
	list=$(parts_of ${packages:?no package has long tests} && printf 'cross\nfuzz\n')
fi
[ -n "$list" ] || { echo "test-long: no tests in $*" >&2; exit 2; }
mapfile -t parts <<<"$list"
"$go" -C "$scripts/.." build -o "$tmp/testsummary" ./internal/dev/testsummary
commit=$(clean_commit)
make_target build >/dev/null
binary=$(cksum <"$BROKERLAB_BINARY")
[ -n "$commit" ] || echo "test-long: the work tree is not a clean commit, so passes are neither recorded nor reused"

passed=0 earlier=0 failed=0 incomplete=0
for i in "${!parts[@]}"; do
	part=${parts[i]}
	record=$(record_of "$part" "$commit")
	if [ $# = 0 ] && [ -f "$record" ]; then
		cat "$record" >>"$tmp/report"
		earlier=$((earlier + 1))
		continue
	fi
	echo "test-long: $part ($((i + 1)) of ${#parts[@]})"
	rm -f "$record"
	: >"$tmp/summary"
	begin=$SECONDS status=0 was_unchanged=yes
	is_unchanged "$part" || was_unchanged=no
	run_part "$part" || status=$?
	if [ -n "$commit" ] && [ $status = 0 ] && ! { [ $was_unchanged = yes ] && is_unchanged "$part"; }; then
		echo "the work tree or the binary changed during the run, so this is no pass of ${commit:0:8}" >>"$tmp/summary"
		status=2
	fi
	case $status in
	0) outcome=passed passed=$((passed + 1)) ;;
	2) outcome=INCOMPLETE incomplete=$((incomplete + 1)) ;;
	*) outcome=FAILED failed=$((failed + 1)) ;;
	esac
	sed -i 's/^/    /' "$tmp/summary"
	{ echo "$part: $outcome in $((SECONDS - begin))s"; cat "$tmp/summary"; } >>"$tmp/report"

	if [ $status = 0 ] && [ -n "$record" ]; then
		mkdir -p "$records"
		{ echo "$part: passed earlier, on ${commit:0:8}"; cat "$tmp/summary"; } >"$record"
	fi
done

echo
cat "$tmp/report"
echo "make test-long: ${#parts[@]} parts: $passed passed now, $earlier passed earlier, $failed failed, $incomplete incomplete"
[ $failed = 0 ] || exit 1
[ $incomplete = 0 ] || exit 2
