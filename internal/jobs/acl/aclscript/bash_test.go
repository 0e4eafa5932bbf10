package aclscript_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
)

var unknownPiece = aclscript.Unknown("${PIECE}")

// stubs are the only programs that bash finds. @DIR@, @BASH@ and @ENV@ stand for paths.
var stubs = map[string]string{
	"kafka-acls":   `printf '%s\037' "$@" END >>'@DIR@/calls'`,
	"kafka-topics": "",
	"sleep":        "",
	"cat":          "while read -r line; do :; done",
	"output":       `read -r text <'@DIR@/value'; echo "$text"`,
	// probe takes its statuses from the bits of a number, so it succeeds in the end.
	"probe": `read bits <'@DIR@/bits'; echo $((bits / 2)) >'@DIR@/bits'; exit $((bits % 2))`,
	"sh":    `exec bash "$@"`,
	"bash":  `exec '@BASH@' --norc "$@"`,
	// mkdir is a setup command that may fail.
	"mkdir":   "exec probe",
	"timeout": `shift; exec "$@"`,
	"sudo":    `exec '@ENV@' -i PATH="$PATH" "$@"`,
	"kubectl": `shift 3; exec docker exec k "$@"`,
	"ssh":     `[ "$1" != -p ] || shift 2; shift; exec docker compose exec -T k bash -c "$*"`,
	// A container has variables of its own, and docker compose exec reads its input.
	"docker": `[ "$1" = exec ] || { cat; shift 2; }; shift 2; exec '@ENV@' -i PATH="$PATH" A=in B=in X=in STAGE=in "$@" </dev/null`,
}

// realShell runs generated scripts with bash.
type realShell struct {
	t    *testing.T
	bash string
	dir  string
}

func newRealShell(t *testing.T) *realShell {
	t.Helper()
	bash, errBash := exec.LookPath("bash")
	env, errEnv := exec.LookPath("env")
	if errBash != nil || errEnv != nil || exec.Command(bash, "-c", "((BASH_VERSINFO >= 5))").Run() != nil {
		t.Skip("missing dependency: bash 5")
	}
	r := &realShell{t: t, bash: bash, dir: t.TempDir()}
	paths := strings.NewReplacer("@DIR@", r.dir, "@BASH@", bash, "@ENV@", env)
	for name, text := range stubs {
		r.write("bin/"+name, "#!/bin/sh\n"+paths.Replace(text)+"\n")
	}
	r.write("work/out.log", "")
	return r
}

func (r *realShell) write(name, text string) {
	file := filepath.Join(r.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o700)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *realShell) read(name string) string {
	text, err := os.ReadFile(filepath.Join(r.dir, name))
	if err != nil {
		r.t.Fatal(err)
	}
	return string(text)
}

// environment holds concrete values for everything that is unknown to the script reader, so that bash can run the
// script.
type environment struct {
	// probeStatuses holds the exit status of each call of the test's "probe" command: bit 0 for the first call, bit 1
	// for the second, and so on. A set bit makes that call fail.
	probeStatuses int
	value         string // the value of unknown variables, arguments and command output
	unset         bool   // leave unknown variables and arguments unset instead of giving them the value
}

// nthEnvironment returns the environment for run n of a script, counted from 0. The first three are fixed. Later
// environments are random, with n as the seed.
func nthEnvironment(n int) environment {
	fixed := []environment{
		{probeStatuses: 0, value: "prod"},       // every probe succeeds
		{probeStatuses: 0xff, unset: true},      // the first eight probes fail
		{probeStatuses: 0b011010, value: "a b"}, // some probes fail
	}
	if n < len(fixed) {
		return fixed[n]
	}
	random := rand.New(rand.NewPCG(uint64(n), 0))
	values := []string{"", "prod", "a", "b", "yes", "1", "a b"}
	return environment{
		probeStatuses: random.IntN(1 << 8), // random statuses for the first eight probes
		value:         values[random.IntN(len(values))],
		unset:         random.IntN(4) == 0, // in a quarter of the environments
	}
}

// envAndArgs returns the environment variables and arguments with which bash runs a script. The assumed parameter lists
// the variables and argument positions that the reader assumed to be unset. These stay unset unless o provides them or
// marks them as unknown.
func (e environment) envAndArgs(o aclscript.Options, assumed []string) (env, args []string) {
	for _, name := range []string{"A", "B", "C", "X", "STAGE"} {
		mayBeSet := o.AnyUnknown || slices.Contains(o.Unknown, name) || !slices.Contains(assumed, name)
		if mayBeSet && !e.unset {
			env = append(env, name+"="+e.value)
		}
	}
	for name, value := range o.Env {
		env = append(env, name+"="+strings.ReplaceAll(value, unknownPiece, e.value))
	}
	for _, arg := range o.Args {
		args = append(args, strings.ReplaceAll(arg, unknownPiece, e.value))
	}
	for _, position := range []string{"1", "2"} {
		if o.HasArgs || e.unset || slices.Contains(assumed, position) {
			break
		}
		args = append(args, e.value)
	}
	return env, args
}

// outcome is what one run of bash did.
type outcome struct {
	calls  []string // the arguments of each call that changes ACLs
	failed bool
}

// run runs the script text with bash. It returns whether bash failed, and the kafka-acls calls that had --add or
// --remove. The stub programs read their results from the files "bits" and "value", and the kafka-acls stub logs its
// arguments to "calls", separated by the byte \037.
func (r *realShell) run(text string, values environment, env, args []string) outcome {
	r.write("script", text)
	r.write("calls", "")
	r.write("bits", fmt.Sprintln(values.probeStatuses))
	r.write("value", values.value+"\n")
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.bash, append([]string{"--norc", "../script"}, args...)...)
	cmd.Dir = filepath.Join(r.dir, "work")
	cmd.Env = append([]string{"PATH=" + filepath.Join(r.dir, "bin"), "HOME=" + cmd.Dir}, env...)
	_, err := cmd.CombinedOutput() // unlike Run, this also waits for commands in the background
	if ctx.Err() != nil || cmd.ProcessState == nil {
		r.t.Fatalf("bash: %v\n%s", err, text)
	}
	result := outcome{failed: err != nil}
	for call := range strings.SplitSeq(r.read("calls"), "\037END\037") {
		words := strings.Split(call, "\037")
		if slices.Contains(words, "--add") || slices.Contains(words, "--remove") {
			result.calls = append(result.calls, fmt.Sprintf("%q", words))
		}
	}
	return result
}
