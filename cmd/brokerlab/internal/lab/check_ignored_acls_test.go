//go:build linux

package lab

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/scenarios/reproduce"
)

func TestCheckEndsWithTheWarningThatTheSourceIgnoresACLs(t *testing.T) {
	for exercised := range 2 {
		run := &reproduce.Run{
			Results:  []reproduce.Result{{Outcome: reproduce.Kept}},
			Coverage: reproduce.Coverage{ACLs: 1, Exercised: exercised},
			Notes:    []string{serverconfig.IgnoredACLs, "another note"},
		}
		o := checkOptions{reportDir: "report"}
		var out strings.Builder
		if err := o.print(&out, run); err != nil || !strings.HasSuffix(out.String(), serverconfig.IgnoredACLs+"\n") {
			t.Errorf("print = %v, %s, want the warning last", err, &out)
		}
		err := o.verdict(run)
		if err == nil || !strings.HasSuffix(err.Error(), serverconfig.IgnoredACLs) {
			t.Errorf("with %s, verdict = %v, want no pass, and the warning last", run.Coverage, err)
		}
		run.OnCluster = true
		if err := run.Inconclusive(); (err == nil) != (exercised == 1) {
			t.Errorf("on a cluster with %s, Inconclusive() = %v, want the note not to count", run.Coverage, err)
		}
	}
}
