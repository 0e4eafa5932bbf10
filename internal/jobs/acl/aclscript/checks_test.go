package aclscript_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
)

// wantAllRead expects each script to grant the topic t, and nothing else.
func wantAllRead(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		wantTopics(t, text, aclscript.Options{}, "t")
	}
}

func wantAllRefused(t *testing.T, want string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		wantRefusal(t, text, aclscript.Options{}, want)
	}
}

func TestCheckInAnotherShellPassesOnlyIfItsFailureEndsTheScript(t *testing.T) {
	const child = `sh -c '[ "$S" = prod ] || exit 1; GRANT t'`
	wantAllRefused(t, "ends only a subshell or a child shell",
		child+" || true",
		child+"; echo done",
		child+" || { echo failed; exit; }",
		"! "+child,
		"for i in 1 2; do "+child+"; done",
		`set -u; (: $PROD; GRANT t); echo done`,
	)
	wantAllRead(t,
		child,
		"exec "+child+"; echo unreached",
		"set -e; docker exec k "+child+"; echo done",
		child+" && echo done",
		`die() { echo "$1" >&2; exit 1; }; `+child+" || die failed; echo done",
		"main() { "+child+"; }; main",
		`set -eu; out=$(GRANT t --bootstrap-server "$S"); echo done`,
	)
}

func TestVariableThatIsKnownToBeSetIsNoCheck(t *testing.T) {
	const piped = `GRANT t --bootstrap-server "$S" | tee log`
	wantAllRead(t, `set -u; S=$(hostname); `+piped, `set -u; : "${S:?}"; `+piped, `set -u; echo "$S"; `+piped)
	wantAllRefused(t, "pipefail", `set -u; `+piped, `set -u; ping k && echo "$S"; `+piped, `set -u; S=k; ping k && unset S; `+piped)
}

func TestTrapMustKeepTheStatusOfAFailedCheck(t *testing.T) {
	wantAllRefused(t, "a trap may exit with 0",
		`trap 'exit 0' EXIT; [ "$S" = prod ] || exit 1; GRANT t`,
		`end() { echo end; exit $?; }; trap end 0; set -e; nc k; GRANT t`,
		`trap 'exit 0' ERR; sh -ec 'nc k; GRANT t'`,
	)
	wantAllRead(t,
		`trap 'exit 0' EXIT; GRANT t`,
		`trap 'exit 0' TERM; nc k || exit 1; GRANT t`,
		`trap 'echo end; exit' EXIT; nc k || exit 1; GRANT t`,
		`trap 'r=$?; [ $r -eq 0 ] && exit 0; exit $r' EXIT; nc k || exit 1; GRANT t`,
	)
}

func TestSetupCommandMayFailIfTheScriptTestsItsStatus(t *testing.T) {
	wantAllRefused(t, "depends on line 1",
		`f() { cd /prod || return; GRANT t; }; f; echo done`,
		`sh -ec 'cd /prod || false; GRANT t'; echo done`,
		`trap 'exit 0' ERR; (cd /prod || exit 1); GRANT t`,
		`(cd /prod || exit 1; GRANT t); echo done`,
		`kafka-topics --create; if [ $? -eq 0 ]; then GRANT t; fi`,
	)
	wantAllRead(t,
		`cd /prod && GRANT t; echo done`,
		`set -e; f() { cd /prod || return; GRANT t; }; f; echo done`,
		`kafka-topics --create; if [ $? -ne 0 ]; then exit 1; fi; GRANT t`,
	)
}

func TestCheckMustPassWithTheDefaults(t *testing.T) {
	wantAllRefused(t, "fails if a variable has its default",
		`[ "${S:-dev}" = prod ] || exit 1; GRANT t`,
		`case ${1:-dev} in prod) ;; *) exit 1;; esac; GRANT t`,
		`set -e; N=${N:-1}; ((N > 2)); GRANT t`,
	)
	wantAllRead(t,
		`[ "${S:-prod}" = prod ] || exit 1; GRANT t`,
		`[ -z "${PASSWORD:-}" ] && exit 1; GRANT t`,
		`P=${P:-""}; [ -z "$P" ] && exit 1; GRANT t`,
		`n=0; until nc k; do n=$((n + 1)); [ $n -lt ${MAX:-30} ] || exit 1; done; GRANT t`,
	)
}

func TestExitWithTheStatusOfAFailedProgramIsACheck(t *testing.T) {
	wantAllRead(t,
		`nc k || exit; GRANT t`,
		`[ -f x ]; command -v nc || exit; GRANT t`,
		`trap exit ERR; nc k; GRANT t`,
		`nc k; r=$?; if [ $r -ne 0 ]; then exit $r; fi; GRANT t`,
		`nc k; r=$?; [[ "$r" == 0 ]] || exit "$r"; GRANT t`,
	)
	wantAllRefused(t, "depends on line 1",
		`if ! nc k; then exit; fi; GRANT t`,
		`trap 'echo bad; exit' ERR; nc k; GRANT t`, // bash 5.2 exits with the 0 of echo
		`nc k; r=$?; if [ $r -eq 0 ]; then exit $r; fi; GRANT t`,
		`r=$(count); if [ $r -ne 0 ]; then exit $r; fi; GRANT t`,
	)
}
