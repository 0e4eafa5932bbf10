//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// With this variable, the test binary is longtier.
const roleVariable = "LONGTIER_UNDER_TEST"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
	}
	m.Run()
}

// sampleTests are the tests of each package of a checkout. They note their runs in build/ran. Files in build make them
// fail, skip or wait.
const sampleTests = `package sample

import ("os"; "os/exec"; "path/filepath"; "testing")

// The mark: testenv.` + `Long

func name() string { dir, _ := os.Getwd(); return filepath.Base(dir) }

func has(file string) bool { _, err := os.Stat("../../build/" + name() + "." + file); return err == nil }

func shell(script string) { exec.Command("sh", "-c", "cd ../..; " + script).Run() }

func TestFirst(t *testing.T) {
	shell("echo " + name() + " >>build/ran; . build/" + name() + ".sh")
	if has("fails") { t.Fail() }
}

func TestCases(t *testing.T) {
	t.Run("soak", func(t *testing.T) { t.Skip("run make soak") })
	t.Run("cgroup (v2)", func(t *testing.T) {
		if has("lacks") { t.Skip("needs a cgroup") }
		if has("broken") { t.Fail() }
	})
}
`

// A checkout is a small repository with the real scripts. Its part "one" has the packages a and b, and "two" has c.
type checkout struct {
	t   *testing.T
	dir string
	env []string
}

func newCheckout(t *testing.T) *checkout {
	t.Helper()
	testenv.NeedPrograms(t, "git")
	c := &checkout{t: t, dir: t.TempDir()}
	c.env = []string{
		"BROKERLAB_BINARY=" + c.path("bin/brokerlab"), "BROKERLAB_KAFKA_DIR=" + c.path("build/kafka"), "JAVA_HOME=" + c.path("build/jdk"),
	}
	for _, script := range []string{"scripts/packages.sh", asRoot} {
		text, err := os.ReadFile("../../../" + script)
		c.must(err)
		c.write(script, string(text))
	}
	for file, text := range map[string]string{
		"go.mod": "module sample\n\ngo 1.27\n", ".gitignore": "/bin/\n/build/\n", "bin/brokerlab": "binary",
		"one/a/a_test.go": sampleTests, "one/b/b_test.go": sampleTests, "two/c/c_test.go": sampleTests,
		"one/short/short_test.go": "package short",
		"scripts/test.sh":         "#!/usr/bin/env bash\nexec go test -count=1 -json \"${@:2}\" >\"${1#--events=}\"\n",
		"build/ran":               "",
	} {
		c.write(file, text)
	}
	_, err := output(t.Context(), "git", "init", "-q", c.dir)
	c.must(err)
	return c
}

func (c *checkout) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *checkout) path(file string) string { return filepath.Join(c.dir, file) }

func (c *checkout) write(file, text string) {
	c.t.Helper()
	c.must(os.MkdirAll(filepath.Dir(c.path(file)), 0o700))
	c.must(os.WriteFile(c.path(file), []byte(text), 0o700))
}

func (c *checkout) read(file string) string {
	text, _ := os.ReadFile(c.path(file))
	return strings.TrimSpace(string(text))
}

// longtier returns the command that runs longtier in the checkout, with a lock of the checkout's own.
func (c *checkout) longtier(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), "/proc/self/exe", append([]string{"-lock", digest(c.dir)}, args...)...)
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "BROKERLAB_") {
			cmd.Env = append(cmd.Env, entry)
		}
	}
	cmd.Env = append(append(cmd.Env, c.env...), roleVariable+"=1")
	cmd.Dir = c.dir
	return cmd
}

func (c *checkout) parts(parts string) *exec.Cmd {
	return c.longtier("-parts", parts, "--", "scripts/test.sh")
}

// expect runs parts, and checks the exit status and which packages ran as a whole. It returns the output.
func (c *checkout) expect(parts string, wantStatus int, wantRan string) string {
	c.t.Helper()
	c.write("build/ran", "")
	cmd := c.parts(parts)
	out, _ := cmd.CombinedOutput()
	ran := strings.Join(strings.Fields(c.read("build/ran")), " ")
	if status := cmd.ProcessState.ExitCode(); status != wantStatus || ran != wantRan {
		c.t.Fatalf("longtier -parts %q = exit %d after running %q, want %d after %q\n%s", parts, status, ran, wantStatus, wantRan, out)
	}
	return string(out)
}

// expectRows checks the first two columns of the table of results.
func (c *checkout) expectRows(out string, want ...string) {
	c.t.Helper()
	_, table, _ := strings.Cut(out, " seconds\n")
	for _, row := range want {
		part, result, _ := strings.Cut(row, " ")
		if !strings.Contains(table, fmt.Sprintf("  %-24s %-12s ", part, result)) {
			c.t.Errorf("the results lack the row %q:\n%s", row, out)
		}
	}
}

func skipIfShort(t *testing.T) {
	t.Helper()
	testenv.SkipUnderRace(t, "it waits for the go command")
	if testing.Short() {
		t.Skip("links a test binary several times")
	}
}
