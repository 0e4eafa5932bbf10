package command

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

// Nothing runs the GitHub Actions example, so check at least that brokerlab accepts its command lines.
func TestCommandsOfTheGitHubActionsExampleAreValid(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/github-actions.yml")
	if err != nil {
		t.Fatal(err)
	}
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct {
				Run string `yaml:"run"`
			} `yaml:"steps"`
		} `yaml:"jobs"`
	}
	if err := yaml.Unmarshal(text, &workflow); err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, step := range workflow.Jobs["suites"].Steps {
		_, line, isBrokerlab := strings.Cut(step.Run, "sudo brokerlab ")
		if !isBrokerlab {
			continue
		}
		n++
		line, _, _ = strings.Cut(line, " ||")
		args := strings.Fields(regexp.MustCompile(`\$\{\{[^}]*\}\}`).ReplaceAllString(line, "1"))
		if got := run(t, append(append([]string{"brokerlab"}, args...), "--help")...); got.code != 0 {
			t.Errorf("brokerlab %s --help = exit %d %s, want 0", line, got.code, got.errout)
		}
		if args[0] == "run" { // --list validates the flags without running any spec
			if got := run(t, append(append([]string{"brokerlab"}, args...), "--list")...); got.code != 0 {
				t.Errorf("brokerlab %s --list = exit %d %s, want 0", line, got.code, got.errout)
			}
		}
	}
	if n != 2 {
		t.Errorf("the example has %d commands of ours, want 2", n)
	}
}

func TestTheExampleWorkflowsNeedNothingThatAForkLacks(t *testing.T) {
	withheld := regexp.MustCompile(`\$\{\{[^}]*\b(?:vars|secrets)\b[^}]*\}\}`)
	for _, name := range []string{"github-actions.yml", "github-actions-acls.yml"} {
		text, err := os.ReadFile("../../../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if use := withheld.Find(text); use != nil {
			t.Errorf("%s uses %s, which is empty for a pull request from a fork", name, use)
		}
	}
}
