package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// sampleHelper is a test file in each package of a longRepository. Its function act logs that a test ran, and then does
// what $ACTIONS says for its name. Its TestMain can fail after the tests, and its short test must never run.
const sampleHelper = `package sample

import ("os"; "path/filepath"; "strings"; "syscall"; "testing"; "time"; "sample/kit")

func TestMain(m *testing.M) {
	if m.Run() != 0 || strings.Contains(os.Getenv("ACTIONS"), "leak") {
		os.Exit(1)
	}
}

func TestShort(t *testing.T) { t.Fatal("a test without long cases ran") }

func act(t *testing.T, name string) {
	kit.StartKafka(t)
	log, _ := os.OpenFile(os.Getenv("LOG"), os.O_APPEND|os.O_WRONLY, 0)
	log.WriteString(name + "\n")
	os.WriteFile(filepath.Join(filepath.Dir(os.Getenv("LOG")), "seed"), []byte(os.Getenv("BROKERLAB_SEED")), 0o600)
	switch actions := os.Getenv("ACTIONS"); {
	case strings.Contains(actions, "fail "+name):
		t.Fail()
	case strings.Contains(actions, "crash "+name):
		panic(name)
	case strings.Contains(actions, "skip "+name):
		t.Skip("missing dependency: Kafka")
	case strings.Contains(actions, "edit "+name):
		os.WriteFile("edited.txt", nil, 0o600)
	case strings.Contains(actions, "rebuild "+name):
		os.WriteFile(os.Getenv("BROKERLAB_BINARY"), nil, 0o600)
	case strings.Contains(actions, "ignore "+name):
		t.Skip("not today")
	case strings.Contains(actions, "meet "+name): // until another test with this name has started
		for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Millisecond) {
			if names, _ := os.ReadFile(os.Getenv("LOG")); strings.Count(string(names), name) == 2 {
				break
			} else if time.Now().After(end) {
				t.Fatal("it ran alone")
			}
		}
	case strings.Contains(actions, "interrupt "+name): // as Ctrl-C does, once a seed has its record
		for seeds := []string{}; len(seeds) == 0; time.Sleep(time.Millisecond) {
			seeds, _ = filepath.Glob("../build/test-long/passed/*/seed*")
		}
		syscall.Kill(0, syscall.SIGINT)
		time.Sleep(time.Minute)
	}
}
`

const sampleKit = `package kit

import ("os"; "testing")

func StartKafka(t *testing.T) { Long(t) }

func Long(t *testing.T) {
	if os.Getenv("BROKERLAB_LONG") != "1" {
		t.Fatal("this is not the long tier")
	}
}
`

const (
	sampleHeader = "package sample\n\nimport \"testing\"\n\n"
	sampleBroker = sampleHeader + `func TestLong(t *testing.T) { act(t, "broker") }`
	sampleE2E    = sampleHeader + `
type lab struct{}

func (lab) name() string { return "e2e" }

func TestLong(t *testing.T) { act(t, lab{}.name()) }

func TestTheCommandsOfTheGuidesWork(t *testing.T) { act(t, "guides") }

func TestKafkaStaysUpUnderTheProposalForDrawnBrokers(t *testing.T) {
	t.Run("seed 1", func(t *testing.T) { act(t, "seed1") })
	t.Run("seed 2", func(t *testing.T) { act(t, "seed2") })
}
`
)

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
	r := longRepository{t, t.TempDir()}
	r.git("init", "-q")
	r.write("go.mod", "module sample\n\ngo 1.22\n")
	r.write(".gitignore", "/build/\n/bin/\n")
	r.write("Makefile", ".PHONY: build\nbuild:\n\t@mkdir -p bin; echo built >bin/brokerlab\n"+
		"cross fuzz:\n\t@echo $@ >>$$LOG; case \"$$ACTIONS\" in *'fail $@'*) false;; esac\n")
	r.write("kit/kit.go", sampleKit)
	r.write("broker/helper_test.go", sampleHelper)
	r.write("broker/a_test.go", sampleBroker)
	r.write("e2e/helper_test.go", sampleHelper)
	r.write("e2e/a_test.go", sampleE2E)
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
	r.commitText(file, "text\n")
}

func (r longRepository) commitText(file, text string) {
	r.t.Helper()
	r.write(file, text)
	r.git("add", "-A")
	r.git("commit", "-q", "-m", "write "+file)
}

// expect runs the script and checks its exit status and the tests that ran. An argument with "=" is an environment
// variable. It returns the first seed that the tests got.
func (r longRepository) expect(wantStatus int, wantParts string, args ...string) (seed string) {
	r.t.Helper()
	script, err := filepath.Abs("../scripts/test-long.sh")
	must(r.t, err)
	log := writeFile(r.t, r.t.TempDir(), "log", "")
	seedFile := writeFile(r.t, filepath.Dir(log), "seed", "")
	cmd := exec.CommandContext(r.t.Context(), script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a sample test interrupts its process group
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "LOG="+log, "FUZZTIME=", "BROKERLAB_SCALE=",
		"BROKERLAB_SEED=", "BROKERLAB_SIZES=", "BROKERLAB_SOAK=")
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
		r.t.Fatalf("test-long.sh %v = exit %d after %v, want exit %d after [%s]\n%s",
			args, status, parts, wantStatus, wantParts, out)
	}
	return readFile(r.t, seedFile)
}

const allLongParts = "broker e2e guides cross fuzz seed1 seed2"

func TestTheLongTierGoesOnAfterAFailureAndRecordsOnlyPasses(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	r.expect(1, allLongParts, "ACTIONS=fail broker, skip e2e, fail cross, fail seed2", "MAKEFLAGS=i")
	r.expect(2, "broker seed2 cross e2e", "ACTIONS=skip e2e") // the last failures come first
	r.expect(0, "e2e")
	r.expect(0, "")

	// A named package always runs, and its failure removes its record.
	r.expect(1, "broker", "./broker", "ACTIONS=fail broker")
	r.expect(1, "broker", "ACTIONS=leak") // the test passes, and then its package fails
	r.expect(0, "broker")
}

func TestTheLongTierRunsWaitingPackagesSideBySideAndRecordsEach(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	r.write("netlab/helper_test.go", sampleHelper)
	const failsIfAsked = `func TestLong(t *testing.T) {
		act(t, "broker")
		if os.Getenv("NETLAB") == "fail" { t.Fail() }
	}`
	r.commitText("netlab/a_test.go", sampleHeader+"import \"os\"\n"+failsIfAsked)
	r.expect(1, "broker "+allLongParts, "ACTIONS=meet broker", "NETLAB=fail")
	r.expect(0, "broker") // only that of netlab
	r.expect(0, "")
}

func TestTheLongTierKeepsItsPassesOnlyAcrossAChangeOfDocs(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	seed := r.expect(0, allLongParts)
	r.commit("docs/page.md")
	if got := r.expect(0, "guides"); got != seed {
		t.Errorf("seed after a change of docs = %q, want %q as before", got, seed)
	}
	r.expect(0, "fuzz", "FUZZTIME=1x")
	r.expect(0, allLongParts, "BROKERLAB_SCALE=0.01")
	r.commit("broker/testdata/input.md")
	if got := r.expect(0, allLongParts); got == seed {
		t.Errorf("seed after a change of the product = %q, want a new one", got)
	}
}

func TestTheLongTierKeepsTheSeedOfAFailureUntilItsTestPasses(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	failed := r.expect(1, "broker", "./broker", "ACTIONS=fail broker")
	r.commit("broker/fix.txt")
	r.expect(2, "broker", "./broker", "ACTIONS=skip broker")
	r.expect(0, "broker", "./broker", "BROKERLAB_SEED=7")
	if got := r.expect(0, "broker", "./broker"); got != failed {
		t.Errorf("seed after a failure and a change of the product = %q, want %q as before", got, failed)
	}
	if got := r.expect(0, "broker", "./broker"); got == failed {
		t.Errorf("seed after the pass = %q, want a new one", got)
	}
}

func TestTheLongTierRepeatsOnlyTheTestsThatReachACorrection(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	r.expect(0, allLongParts)
	r.commitText("e2e/a_test.go", strings.Replace(sampleE2E, `return "e2e"`, `return "corrected"`, 1))
	r.expect(0, "corrected cross fuzz") // the last two compile the tests
	r.commitText("e2e/b_test.go", "package sample\n\nfunc init() {}\n")
	r.expect(0, "corrected guides cross fuzz seed1 seed2")
}

func TestTheLongTierKeepsThePassesBeforeAnInterruptOrACrash(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	r.expect(130, "broker e2e cross fuzz seed1 seed2", "ACTIONS=crash e2e, interrupt seed2")
	r.expect(0, "e2e guides seed2")
}

// The TestMain of e2e/fidelity finds stale differences only in a run without -run.
func TestTheLongTierRunsAWholePackageIfItsTestMainIsLong(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	helper := strings.Replace(sampleHelper, "if m.Run()", "_ = kit.Long\n\tif m.Run()", 1)
	r.commitText("broker/helper_test.go", strings.Replace(helper, "t.Fatal(", `act(t, "short"); t.Log(`, 1))
	r.expect(1, "broker short e2e guides cross fuzz seed1 seed2", "ACTIONS=fail short")
	r.expect(0, "broker short")
	r.expect(0, "")
}

func TestTheLongTierRecordsNothingForAChangedWorkTree(t *testing.T) {
	t.Parallel()
	r := newLongRepository(t)
	const afterBroker = "e2e guides cross fuzz seed1 seed2"
	r.expect(2, allLongParts, "ACTIONS=edit e2e")
	r.expect(0, allLongParts)
	r.git("clean", "-qf")
	r.expect(2, afterBroker, "ACTIONS=rebuild e2e")
	r.expect(2, afterBroker, "ACTIONS=ignore e2e, ignore guides") // no test has passed in that package
	r.expect(0, "e2e guides", "ACTIONS=ignore guides")
	r.expect(0, "guides")
}
