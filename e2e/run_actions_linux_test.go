package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

type workflowStep struct{ Uses, Run string }

func workflowSteps(t *testing.T, file, job string) []workflowStep {
	t.Helper()
	var workflow struct {
		Jobs map[string]struct{ Steps []workflowStep }
	}
	if err := yaml.Unmarshal([]byte(harness.ReadFile(t, "../docs/"+file)), &workflow); err != nil {
		t.Fatal(err)
	}
	return workflow.Jobs[job].Steps
}

// runIn runs the step in the directory root. dpkg installs the package from location below that directory.
func (s workflowStep) runIn(t *testing.T, root, location string) error {
	t.Helper()
	adapt := strings.NewReplacer(
		"sudo ", "", // the test is root already
		"dpkg ", `dpkg --root="$PWD" --log=dpkg.log `,
		"${{ matrix.part }}", "1",
		" run ", " run --focus 'client.config.max.bytes' ", // one spec is enough
	)
	cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", adapt.Replace(s.Run))
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "BROKERLAB_BINARY=", "BROKERLAB_PACKAGE="+location, "RUNNER_TEMP="+t.TempDir(),
		"PATH="+root+"/usr/bin:"+os.Getenv("PATH")+":/usr/sbin:/sbin")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", s.Run, err, out)
	}
	return nil
}

func TestBothActionsExamplesCheckOutAndInstallAlike(t *testing.T) {
	t.Parallel()
	suites := workflowSteps(t, "github-actions.yml", "suites")
	acls := workflowSteps(t, "github-actions-acls.yml", "acls")
	if !strings.HasPrefix(suites[0].Uses, "actions/checkout@") || suites[0] != acls[0] || suites[1] != acls[1] {
		t.Errorf("the workflows begin with\n%v\nand\n%v\nwant the same checkout and installation", suites[:2], acls[:2])
	}
}

func TestTheActionsExampleWorksOutsideThisTree(t *testing.T) {
	kit.Long(t, "it builds and installs a package")
	t.Parallel()
	harness.NeedRoot(t)
	deb := harness.BuildPackage(t, "deb")
	store := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(deb))))
	defer store.Close()
	steps := workflowSteps(t, "github-actions.yml", "suites")

	install := steps[1]
	for location, works := range map[string]bool{deb: true, "": false, store.URL + "/absent.deb": false} {
		if err := install.runIn(t, t.TempDir(), location); (err == nil) != works {
			t.Errorf("install from %q = %v, want success to be %v", location, err, works)
		}
	}

	root := t.TempDir()
	for _, step := range steps {
		if err := step.runIn(t, root, store.URL+"/"+filepath.Base(deb)); err != nil {
			t.Fatal(err)
		}
	}
	if junit := harness.ReadFile(t, filepath.Join(root, "report", "junit.xml")); !strings.Contains(junit, `classname="configpush" status="passed"`) {
		t.Errorf("junit.xml has no passed spec:\n%s", junit)
	}
}
