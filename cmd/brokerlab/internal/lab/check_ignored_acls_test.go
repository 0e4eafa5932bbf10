//go:build linux

package lab

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/scenarios/reproduce"
)

func TestCheckEndsWithTheWarningThatTheSourceIgnoresACLs(t *testing.T) {
	for exercised, passes := range []bool{false, true} {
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
		if (err == nil) != passes || err != nil && !strings.HasSuffix(err.Error(), serverconfig.IgnoredACLs) {
			t.Errorf("with %s, verdict = %v, want a pass to be %t, and the warning last", run.Coverage, err, passes)
		}
	}
}
