package growth

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// rowScript runs a shape's setup, and then measures a row's script, which is in $2. The setup can leave programs in the
// background, which get SIGTERM at the end, and can redefine cleanup. await waits for a file of such a program.
const rowScript = `cleanup() { :; }
await() { until grep -qs "$1" "$2"; do kill -0 $!; sleep 0.02; done; }
trap 'set +e; kill $(jobs -p) 2>/dev/null; wait; cleanup' EXIT
export -f await
eval "$1"
` + meterName + ` ../usage bash -e -o pipefail -c "$2" >stdout 2>stderr`

// rowTimeout bounds one size of one row. It is for the program timeout, which signals the row's whole process group.
const rowTimeout = "5m"

// result is a measurement of one row at one size.
type result struct {
	usage

	output int64 // bytes that were printed or written to files
}

// measure generates a row's input of size n, and runs the row on it. A status other than the row's is an error. Unless
// keep is empty, that directory gets the input and the output.
func measure(tb testing.TB, r row, n int, keep string) (result, error) {
	tb.Helper()
	dir := newWorkspace(tb)
	work := filepath.Join(dir, "work")
	for name, text := range r.shape.generate(n) {
		path := filepath.Join(work, name)
		must(tb, os.MkdirAll(filepath.Dir(path), 0o755))
		must(tb, os.WriteFile(path, []byte(text), 0o644))
	}
	input := sizeOf(tb, work)

	cmd := exec.Command("timeout", "-k", "30s", rowTimeout, "bash", "-e", "-c", rowScript, "row", r.shape.setup, r.script)
	cmd.Dir = work
	cmd.Env = append(cmd.Environ(), "PATH="+dir+":"+os.Getenv("PATH"),
		"BROKERLAB_BINARY="+filepath.Join(dir, "brokerlab"), // labs start their brokers with it
		"BROKERLAB_WAIT=no", // a wait for another run would count as elapsed time
		fmt.Sprint("N=", n), fmt.Sprint("LAB=growth-", os.Getpid()), "SERVER=")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	log, err := cmd.CombinedOutput()
	if keep != "" {
		must(tb, os.RemoveAll(keep))
		must(tb, os.CopyFS(keep, os.DirFS(work)))
	}
	if err != nil {
		return result{}, fmt.Errorf("the setup failed, or %s have passed: %w\n%s", rowTimeout, err, log)
	}

	measured := result{output: sizeOf(tb, work) - input}
	must(tb, json.Unmarshal(read(tb, dir, "usage"), &measured.usage))
	if measured.Status != r.status {
		return result{}, fmt.Errorf("exit status %d, want %d:\n%s\n%s",
			measured.Status, r.status, lastLines(read(tb, work, "stdout")), lastLines(read(tb, work, "stderr")))
	}
	return measured, nil
}

// newWorkspace returns a directory with the programs brokerlab, meter and send-singly, and the empty directory work.
// A user other than root can run that brokerlab.
func newWorkspace(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "growth-") //nolint:usetesting // only its owner can enter tb.TempDir
	must(tb, err)
	tb.Cleanup(func() { must(tb, os.RemoveAll(dir)) })
	must(tb, os.Chmod(dir, 0o755))
	must(tb, os.Mkdir(filepath.Join(dir, "work"), 0o755))
	must(tb, exec.Command("install", testenv.Binary(tb), filepath.Join(dir, "brokerlab")).Run())
	self, err := os.Executable()
	must(tb, err)
	must(tb, os.Symlink(self, filepath.Join(dir, meterName)))
	must(tb, os.Symlink(self, filepath.Join(dir, senderName)))
	return dir
}

// sizeOf adds up the sizes of the files below dir.
func sizeOf(tb testing.TB, dir string) (size int64) {
	tb.Helper()
	must(tb, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return err
	}))
	return size
}

func read(tb testing.TB, dir, name string) []byte {
	tb.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	must(tb, err)
	return text
}

func lastLines(text []byte) string {
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-8):], "\n")
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func TestAnUnexpectedStatusIsNotMeasured(t *testing.T) {
	refused := row{script: "brokerlab acls lint missing.csv", shape: principals}
	if _, err := measure(t, refused, 1, ""); err == nil {
		t.Error("a refusal was measured as a success")
	}
}

func TestAProcessThatOutlivesTheCommandIsCounted(t *testing.T) {
	const held = 50 << 20
	orphan := row{script: fmt.Sprintf("dd if=/dev/zero of=/dev/null bs=%d count=1 &", held), shape: principals}
	got, err := measure(t, orphan, 1, "")
	if err != nil || got.Peak < held {
		t.Errorf("measure = %+v, %v, want a peak of at least %d", got, err, held)
	}
}
