//go:build linux

package lab

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestCheckEndsWithTheWarningThatTheSourceIgnoresACLs(t *testing.T) {
	for exercised := range 2 {
		run := &reproduce.Run{
			Results:  []reproduce.Result{{Outcome: outcome.Passed}},
			Coverage: reproduce.Coverage{ACLs: 1, Exercised: exercised},
			Notes:    []string{serverconfig.IgnoredACLs, "another note"},
		}
		o := checkOptions{reportDir: "report"}
		var out strings.Builder
		if err := o.print(&out, run); err != nil || !strings.HasSuffix(out.String(), serverconfig.IgnoredACLs+"\n") {
			t.Errorf("print = %v, %s, want the warning last", err, &out)
		}
		if v := run.Verdict(); v.Outcome != outcome.Inconclusive {
			t.Errorf("with %s, Verdict() = %+v, want it inconclusive", run.Coverage, v)
		}
		run.OnCluster = true
		if v := run.Verdict(); (v.Outcome == outcome.Passed) != (exercised == 1) {
			t.Errorf("on a cluster with %s, Verdict() = %+v, want the note not to count", run.Coverage, v)
		}
	}
}
