package e2e

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// The steps run in an empty directory, as in a user's repository. `go install` gets this tree from a module proxy made of files.
func TestTheActionsExampleWorksOutsideThisTree(t *testing.T) {
	kit.Long(t, "it installs brokerlab as a module")
	needRoot(t)
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct {
				Run string `yaml:"run"`
			} `yaml:"steps"`
		} `yaml:"jobs"`
	}
	if err := yaml.Unmarshal([]byte(read(t, "../docs/github-actions.yml")), &workflow); err != nil {
		t.Fatal(err)
	}
	inTree(t, "go", "mod", "graph") // downloads any go.mod that a build of this tree does not need
	repository := t.TempDir()
	env := append(os.Environ(), "GOSUMDB=off", "GONOPROXY=", "GOPRIVATE=", "BROKERLAB_BINARY=",
		// Its own module cache keeps the made-up version out of the real one, which serves the dependencies.
		"GOMODCACHE="+t.TempDir(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -modcacherw",
		"GOPROXY=file://"+moduleProxy(t)+",file://"+inTree(t, "go", "env", "GOMODCACHE")+"/cache/download")
	// The test is root already, and one spec is enough.
	adapt := strings.NewReplacer("sudo ", "", "${{ matrix.part }}", "1", " run ", " run --focus 'client.config.max.bytes' ")
	for _, step := range workflow.Jobs["suites"].Steps {
		cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", adapt.Replace(step.Run))
		cmd.Dir, cmd.Env = repository, env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", step.Run, err, out)
		}
	}
	if junit := read(t, filepath.Join(repository, "report", "junit.xml")); !strings.Contains(junit, `classname="configpush" status="passed"`) {
		t.Errorf("junit.xml has no passed spec:\n%s", junit)
	}
}

// inTree runs a command in the root of the tree and returns its output.
func inTree(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = ".."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v", name, args, err)
	}
	return strings.TrimSpace(string(out))
}

// moduleProxy returns a directory that serves the committed files of this tree as one version of its module.
func moduleProxy(t *testing.T) string {
	t.Helper()
	const module, version = "github.com/brokerlab/brokerlab", "v0.0.1"
	list := []string{"ls-files", "--", "."}
	for nested := range strings.FieldsSeq(inTree(t, "git", "ls-files", "*/go.mod")) {
		list = append(list, ":!"+filepath.Dir(nested)) // a module does not include the modules below it
	}
	var zipped bytes.Buffer
	archive := zip.NewWriter(&zipped)
	for name := range strings.SplitSeq(inTree(t, "git", list...), "\n") {
		w, err := archive.Create(module + "@" + version + "/" + name)
		if err == nil {
			_, err = w.Write([]byte(read(t, filepath.Join("..", name))))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	proxy := t.TempDir()
	versions := filepath.Join(proxy, module, "@v")
	if err := os.MkdirAll(versions, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"list": version, version + ".info": `{"Version":"` + version + `"}`, version + ".mod": read(t, "../go.mod"), version + ".zip": zipped.String(),
	} {
		if err := os.WriteFile(filepath.Join(versions, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return proxy
}
