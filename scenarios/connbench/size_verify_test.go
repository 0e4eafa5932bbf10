package connbench

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAVerificationPassesOnlyWithEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		memory  int64
		restart error
		limits  []LimitValue
		want    VerifyOutcome
		cause   string
	}{
		"the limit is ignored": {want: VerifyFailed, cause: "does not hold"},
		"too much memory":      {memory: 1 << 20, want: VerifyFailed, cause: "--memory"},
		"no restart":           {restart: errors.New("the lab is gone"), want: VerifyInconclusive, cause: "the lab is gone"},
		"a lower limit": {
			limits: []LimitValue{{Name: MaxConnections, Key: MaxConnections, Value: 5}}, want: VerifyInconclusive, cause: "max.connections=5",
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := &SizeOptions{Options: *against(t, fleet.SSL), Memory: c.memory}
			o.Targets[0].PID = os.Getpid()
			o.Restart = func(context.Context, map[string]string) (int, error) { return os.Getpid(), c.restart }
			s := &sizing{run: newRun(&o.Options), o: o, size: &Size{Key: MaxSSLConnections, Proposal: 10}}
			s.result.Limits = c.limits
			if v := s.verify(t.Context()); v.Outcome != c.want || !strings.Contains(v.Text, c.cause) {
				t.Errorf("verification = %+v, want %s because of %q", v, c.want, c.cause)
			}
		})
	}
}
