package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// sampleLongTest is a test file of a longRepository. Its test logs that it ran, and then does what $ACTIONS says for its name.
const sampleLongTest = `package sample

import ("os"; "strings"; "testing")

func %s(t *testing.T) {
	const name = %q
	log, _ := os.OpenFile(os.Getenv("LOG"), os.O_APPEND|os.O_WRONLY, 0)
	log.WriteString(name + "\n")
	switch actions := os.Getenv("ACTIONS"); {
	case strings.Contains(actions, "fail "+name):
		t.Fail()
	case strings.Contains(actions, "skip "+name):
		t.Skip("missing dependency: Kafka")
	case strings.Contains(actions, "edit "+name):
		os.WriteFile("edited.txt", nil, 0o600)
	case strings.Contains(actions, "rebuild "+name):
		os.WriteFile(os.Getenv("BROKERLAB_BINARY"), nil, 0o600)
	case strings.Contains(actions, "ignore "+name):
		t.Skip("not today")
	}
}

func TestShort%[1]s(*testing.T) {}
`

// longRepository is a small git repository in which scripts/test-long.sh runs.
type longRepository struct {
	t   *testing.T
	dir string
}

func newLongRepository(t *testing.T) longRepository {
	t.Helper()
	kit.Long(t, "it runs the script of the long tier many times")
	needRoot(t)
	needProgram(t, "git")
	t.Parallel()
	r := longRepository{t, t.TempDir()}
	r.git("init", "-q")
	r.write("go.mod", "module sample\n\ngo 1.22\n")
	r.write(".gitignore", "/build/\n/bin/\n")
	r.write("Makefile", ".PHONY: build\nbuild:\n\t@mkdir -p bin; echo built >bin/brokerlab\n"+
		"cross fuzz:\n\t@echo $@ >>$$LOG; case \"$$ACTIONS\" in *'fail $@'*) false;; esac\n")
	r.write("broker/a_test.go", fmt.Sprintf(sampleLongTest, "TestLong", "broker"))
	r.write("e2e/a_test.go", fmt.Sprintf(sampleLongTest, "TestLong", "e2e"))
	r.write("e2e/guides_test.go", fmt.Sprintf(sampleLongTest, "TestTheCommandsOfTheGuidesWork", "guides"))
	r.write("e2e/sizing_test.go", fmt.Sprintf(sampleLongTest, "TestKafkaStaysUpUnderTheProposalForDrawnBrokers", "sizing"))
	r.commit("README.md")
	return r
}

func (r longRepository) git(args ...string) {
	r.t.Helper()
	identity := []string{"-C", r.dir, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"}
	if out, err := exec.CommandContext(r.t.Context(), "git", append(identity, args...)...).CombinedOutput(); err != nil {
		r.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
}

func (r longRepository) write(file, text string) {
	r.t.Helper()
	must(r.t, os.MkdirAll(filepath.Join(r.dir, filepath.Dir(file)), 0o700))
	writeFile(r.t, r.dir, file, text)
}

// commit adds a new file and commits the work tree.
func (r longRepository) commit(file string) {
	r.t.Helper()
	r.write(file, "text\n")
	r.git("add", "-A")
	r.git("commit", "-q", "-m", "add "+file)
}

// expect runs the script and checks its exit status and the parts that ran. An argument with "=" is an environment variable.
func (r longRepository) expect(wantStatus int, wantParts string, args ...string) {
	r.t.Helper()
	script, err := filepath.Abs("../scripts/test-long.sh")
	must(r.t, err)
	log := writeFile(r.t, r.t.TempDir(), "log", "")
	cmd := exec.CommandContext(r.t.Context(), script)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "LOG="+log, "FUZZTIME=", "BROKERLAB_SCALE=")
	for _, arg := range args {
		if strings.Contains(arg, "=") {
			cmd.Env = append(cmd.Env, arg)
		} else {
			cmd.Args = append(cmd.Args, arg)
		}
	}
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); !errors.As(err, &exit) {
		must(r.t, err)
	}
	status := cmd.ProcessState.ExitCode()
	parts := strings.Fields(readFile(r.t, log))
	if status != wantStatus || !slices.Equal(parts, strings.Fields(wantParts)) {
		r.t.Fatalf("test-long.sh %v = exit %d after %v, want exit %d after [%s]\n%s", args, status, parts, wantStatus, wantParts, out)
	}
}

const allLongParts = "broker e2e guides sizing cross fuzz"

func TestTheLongTierGoesOnAfterAFailureAndRecordsOnlyPasses(t *testing.T) {
	r := newLongRepository(t)
	r.expect(1, allLongParts, "ACTIONS=fail broker, skip e2e, fail cross", "MAKEFLAGS=i")
	r.expect(2, "broker e2e cross", "ACTIONS=skip e2e")
	r.expect(0, "e2e")
	r.expect(0, "")

	// A named package always runs, and its failure removes its record.
	r.expect(1, "broker", "./broker", "ACTIONS=fail broker")
	r.expect(0, "broker")
}

func TestTheLongTierKeepsItsPassesOnlyAcrossAChangeOfDocs(t *testing.T) {
	r := newLongRepository(t)
	r.expect(0, allLongParts)
	r.commit("docs/page.md")
	r.expect(0, "guides")
	r.expect(0, "fuzz", "FUZZTIME=1x")
	r.expect(0, allLongParts, "BROKERLAB_SCALE=0.01")
	r.commit("broker/testdata/input.md")
	r.expect(0, allLongParts)
}

func TestTheLongTierRecordsNothingForAChangedWorkTree(t *testing.T) {
	r := newLongRepository(t)
	r.expect(2, allLongParts, "ACTIONS=edit guides")
	r.expect(0, allLongParts)
	r.git("clean", "-qf")
	r.expect(2, "guides sizing cross fuzz", "ACTIONS=rebuild guides")
	r.expect(2, "guides sizing cross fuzz", "ACTIONS=ignore guides") // no test has passed in that part
	r.expect(0, "guides")
}
