package metadata

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Environment variables for a child process. If childEnv is set, the child appends changes to a log in that directory
// until it is killed or reaches the file size limit. It prints a line for each acknowledged change.
const (
	childEnv = "METADATA_TEST_CHILD"
	limitEnv = "METADATA_TEST_FILE_LIMIT" // largest file the child may write, in bytes
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(childEnv); dir != "" {
		runAppendingChild(dir, os.Stdout)
		return
	}
	if servers := os.Getenv(joinEnv); servers != "" {
		joinChild(strings.Split(servers, ","), os.Stdout)
		return
	}
	goleak.VerifyTestMain(m)
}

// runAppendingChild is the main function of a child process. Eight goroutines append changes to a log in dir, each
// until it gets an error. The child then lifts its file size limit, and tries one more change.
func runAppendingChild(dir string, stdout io.Writer) {
	if limit, err := strconv.ParseUint(os.Getenv(limitEnv), 10, 64); err == nil {
		signal.Ignore(unix.SIGXFSZ)
		if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: limit, Max: unix.RLIM_INFINITY}); err != nil {
			printLine(stdout, "setrlimit", err)
			return
		}
	}
	o := Options{}
	if stage := os.Getenv(stageEnv); stage != "" {
		o = killAtStageOptions(stage)
	}
	o.Dir, o.NodeID = dir, 1
	s, err := Open(context.Background(), o)
	if err != nil {
		printLine(stdout, "open", err)
		return
	}
	var stdoutMu sync.Mutex
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for i := 0; ; i++ {
				name, value := fmt.Sprintf("w%d-%d", w, i), strings.Repeat("v", 100)
				err := s.Append(context.Background(),
					SetConfig{Resource: Resource{Type: ResourceBroker}, Name: name, Value: &value}, AddACL{Binding: childACL(name)})
				stdoutMu.Lock()
				if err != nil {
					printLine(stdout, "refused", strconv.Quote(err.Error()))
					stdoutMu.Unlock()
					return
				}
				printLine(stdout, "acked", name)
				stdoutMu.Unlock()
			}
		})
	}
	wg.Wait() // Each writer returns on its first error, which the file size limit causes.
	if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}); err != nil {
		printLine(stdout, "setrlimit", err)
		return
	}
	value := "later"
	if err := s.Append(context.Background(), SetConfig{Resource: Resource{Type: ResourceBroker}, Name: value, Value: &value}); err != nil {
		<-s.Failed()
		printLine(stdout, "stopped", strconv.Quote(s.Err().Error()))
		return
	}
	printLine(stdout, "acked", value)
}

// childACL returns the ACL that a child adds in the same change as the config with this name.
func childACL(name string) acl.Binding {
	rule := aclForHost("10.0.0.5/8")
	rule.Name = name
	return rule
}

// checkChangesAreAtomic checks that each change of a child has both of its records in the store, or neither.
func checkChangesAreAtomic(t *testing.T, s *Store) {
	t.Helper()
	configs, rules := s.Image().Configs(Resource{Type: ResourceBroker}), s.ACLs()
	if rules.Len() != len(configs) {
		t.Errorf("%d rules and %d configs, want as many", rules.Len(), len(configs))
	}
	for name := range configs {
		if !rules.Has(childACL(name)) {
			t.Errorf("config %s is there without its rule", name)
		}
	}
}

// printLine prints a line for the parent process. It ignores errors, which mean that the parent is gone.
func printLine(w io.Writer, words ...any) { _, _ = fmt.Fprintln(w, words...) }

// startChild starts a child process that runs runAppendingChild in dir, with the additional environment variables env.
// It returns the process and a scanner of its output.
func startChild(t *testing.T, dir string, env ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), exe)
	cmd.Env = append(os.Environ(), append(env, childEnv+"="+dir)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, bufio.NewScanner(out)
}

func TestAcknowledgedChangesSurviveKill(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	acked := map[string]bool{}
	for round := range 3 {
		cmd, lines := startChild(t, dir)
		killAtCount := len(acked) + 50
		for lines.Scan() {
			word, name, _ := strings.Cut(lines.Text(), " ")
			if word != "acked" {
				t.Fatalf("child says %q", lines.Text())
			}
			acked[name] = true
			if len(acked) == killAtCount {
				if err := cmd.Process.Kill(); err != nil {
					t.Fatal(err)
				}
			}
		}
		_ = cmd.Wait() // the error only reports that the child was killed
		s := open(t, Options{Dir: dir, NodeID: 1})
		configs := s.Image().Configs(Resource{Type: ResourceBroker})
		for name := range acked {
			if configs[name] == "" {
				t.Errorf("round %d: %s was acknowledged and is gone", round, name)
			}
		}
		checkChangesAreAtomic(t, s)
		if err := s.Append(t.Context(), alice()); err != nil {
			t.Errorf("round %d: Append() after a kill = %v", round, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		// The next iteration uses the same directory, and acked is kept, so the changes so far are checked again.
	}
}

func TestKillAtAnyMomentLeavesALogThatOpens(t *testing.T) {
	t.Parallel()
	for _, millis := range []int{0, 5, 10, 15, 20, 30, 50, 80} {
		after := time.Duration(millis) * time.Millisecond
		dir := t.TempDir()
		cmd, lines := startChild(t, dir)
		time.AfterFunc(after, func() { _ = cmd.Process.Kill() }) // the child never exits on its own, so Kill succeeds
		acked := 0
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "acked") {
				acked++
			}
		}
		_ = cmd.Wait() // the error only reports that the child was killed
		s, err := Open(t.Context(), Options{Dir: dir, NodeID: 1})
		if err != nil {
			t.Fatalf("Open() after a kill at %v = %v", after, err)
		}
		if n := len(s.Image().Configs(Resource{Type: ResourceBroker})); n < acked || s.Image().Feature(MetadataVersion) == 0 {
			t.Errorf("after a kill at %v: %d of %d changes, metadata.version %d", after, n, acked, s.Image().Feature(MetadataVersion))
		}
		checkChangesAreAtomic(t, s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// If a crash leaves the end of the log file damaged, the log still opens, and loses at most its last batch.
func TestTornTailIsCutOff(t *testing.T) {
	t.Parallel()
	for _, torn := range []struct {
		name string
		tear func(t *testing.T, f *os.File, size int64)
	}{
		{"short", func(t *testing.T, f *os.File, size int64) {
			t.Helper()
			if err := f.Truncate(size - 3); err != nil {
				t.Fatal(err)
			}
		}},
		{"garbled", func(t *testing.T, f *os.File, size int64) {
			t.Helper()
			if _, err := f.WriteAt([]byte{0xff, 0xff}, size-2); err != nil {
				t.Fatal(err)
			}
		}},
		{"zeros after the end", func(t *testing.T, f *os.File, size int64) {
			t.Helper()
			if err := f.Truncate(size + 4096); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(torn.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			cmd, lines := startChild(t, dir)
			var acked []string
			for lines.Scan() {
				if word, name, _ := strings.Cut(lines.Text(), " "); word == "acked" {
					acked = append(acked, name)
				}
				if len(acked) == 30 {
					_ = cmd.Process.Kill() // the child never exits on its own
				}
			}
			_ = cmd.Wait() // the error only reports that the child was killed
			segments, err := filepath.Glob(filepath.Join(dir, "partitions", "*", "*.dat"))
			if err != nil || len(segments) != 1 {
				t.Fatalf("segments = %v, %v, want one", segments, err)
			}
			f, err := os.OpenFile(segments[0], os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			info, err := f.Stat()
			if err != nil {
				t.Fatal(err)
			}
			torn.tear(t, f, info.Size())
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			s := open(t, Options{Dir: dir, NodeID: 1})
			configs := s.Image().Configs(Resource{Type: ResourceBroker})
			const oneBatch = 8 // a batch has at most one change from each of the child's eight goroutines
			missing := 0
			for _, name := range acked {
				if configs[name] == "" {
					missing++
				}
			}
			if missing > oneBatch || len(configs) == 0 {
				t.Errorf("%d of %d changes are missing, want no more than one batch", missing, len(acked))
			}
			if err := s.Append(t.Context(), alice()); err != nil {
				t.Errorf("Append() = %v", err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if _, ok := open(t, Options{Dir: dir, NodeID: 1}).Image().Scram("alice", ScramSHA256); !ok {
				t.Error("a change after the tear is gone")
			}
		})
	}
}

func TestNothingIsAcknowledgedThatDidNotReachTheDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cmd, lines := startChild(t, dir, limitEnv+"=16384")
	var acked []string
	refused, stopped := 0, false
	for lines.Scan() {
		word, name, _ := strings.Cut(lines.Text(), " ")
		switch word {
		case "acked":
			acked = append(acked, name)
		case "refused":
			refused++
		case "stopped":
			stopped = true
		default:
			t.Fatalf("child says %q", lines.Text())
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if refused == 0 || len(acked) == 0 || !stopped {
		t.Fatalf("%v acknowledged, %d refused, stopped: %t; want some of both, and a store that stays stopped", acked, refused, stopped)
	}
	configs := open(t, Options{Dir: dir, NodeID: 1}).Image().Configs(Resource{Type: ResourceBroker})
	for _, name := range acked {
		if configs[name] == "" {
			t.Errorf("%s was acknowledged and is gone", name)
		}
	}
}

func TestUnknownRecordStopsTheStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	future := []byte{0, 2, 4, 3, 1, 99, 0, 0}
	if err := s.log.append(t.Context(), [][]byte{future}); err != nil {
		t.Fatal(err)
	}
	<-s.Failed()
	if err := s.Err(); !errors.Is(err, ErrUnknownRecord) || !strings.Contains(err.Error(), "type 99") {
		t.Errorf("Err() = %v, want %v with its type", err, ErrUnknownRecord)
	}
	if err := s.Append(t.Context(), alice()); !errors.Is(err, ErrUnknownRecord) {
		t.Errorf("Append() to a stopped store = %v, want %v", err, ErrUnknownRecord)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), Options{Dir: dir}); !errors.Is(err, ErrUnknownRecord) {
		t.Errorf("Open() = %v, want %v", err, ErrUnknownRecord)
	}
}
