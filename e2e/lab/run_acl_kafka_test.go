package lab

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// kafkaWithoutCIDR is a release that has no CIDR ranges in ACLs.
const kafkaWithoutCIDR = "3.9.1"

// listACLSpecs maps the name of each spec of the acl suite to why kafkaWithoutCIDR skips it, or to "".
func listACLSpecs(t *testing.T) map[string]string {
	t.Helper()
	p := harness.RunLong(t, "run", "acl", "--list", "--format", "json", "--target", "kafka:"+kafkaWithoutCIDR)
	var specs []struct{ Name, Skips string }
	if err := json.Unmarshal([]byte(p.Log.String()), &specs); err != nil || len(specs) == 0 {
		t.Fatalf("run acl --list = %v, want specs\n%s", err, p.LogTail())
	}
	skips := map[string]string{}
	for _, s := range specs {
		skips[s.Name] = s.Skips
	}
	return skips
}

func TestKafka3SkipsOnlyTheACLSpecsAboutFeaturesThatItLacks(t *testing.T) {
	t.Parallel()
	lacked := regexp.MustCompile(`CIDR|^metadata\.version |^Listing connections needs `)
	for name, why := range listACLSpecs(t) {
		if why != "" && !lacked.MatchString(name) {
			t.Errorf("%q is skipped (%s), want it to use exact hosts and run", name, why)
		}
	}
}

func TestTheACLSpecsWithExactHostsPassOnKafka3(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka for each spec")
	t.Parallel()
	harness.NeedRoot(t)
	harness.NeedKafka(t, kafkaWithoutCIDR)
	runnable := 0
	for name, why := range listACLSpecs(t) {
		if why != "" {
			continue
		}
		runnable++
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			harness.HoldJVMSlot(t)
			// A run in which no spec passed does not exit 0, so a skip fails too.
			p := harness.RunLong(t, "run", "acl", "--wait", "no", "--target", "kafka:"+kafkaWithoutCIDR, "--focus", name)
			if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
				t.Errorf("run acl = exit %d, want 0\n%s", code, p.LogTail())
			}
		})
	}
	if runnable < 17 {
		t.Errorf("%d specs run on Kafka %s, want at least 17", runnable, kafkaWithoutCIDR)
	}
}
