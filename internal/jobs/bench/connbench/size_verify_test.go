package connbench

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAVerificationPassesOnlyWithEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		memory  int64
		restart error
		limits  []LimitValue
		room    *int
		want    outcome.Outcome
		cause   string
	}{
		"the limit is ignored": {want: outcome.Failed, cause: "does not hold"},
		"too much memory":      {memory: 1 << 20, want: outcome.Failed, cause: "--memory"},
		"no restart": {
			restart: errors.New("the lab is gone"), want: outcome.Inconclusive, cause: "the lab is gone",
		},
		"few descriptors": {room: new(9), want: outcome.Inconclusive, cause: "ulimit -n"},
		"a lower limit": {
			limits: []LimitValue{{Name: MaxConnections, Key: MaxConnections, Value: 5}},
			want:   outcome.Inconclusive, cause: "max.connections=5",
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := &SizeOptions{Options: *against(t, fleet.SSL), Memory: c.memory}
			o.Targets[0].PID = os.Getpid()
			o.Restart = func(context.Context, map[string]string) (int, error) { return os.Getpid(), c.restart }
			v := &verifier{options: o, size: &Size{Key: MaxSSLConnections, Proposal: 10}, otherLimits: c.limits}
			v.descriptorRoom = c.room
			if got := v.verify(t.Context()); got.Outcome != c.want || !strings.Contains(got.Text, c.cause) {
				t.Errorf("verification = %+v, want %s because of %q", got, c.want, c.cause)
			}
		})
	}
}

func TestRecordsThatCannotBeSentAreNotTheBrokersFault(t *testing.T) {
	for name, c := range map[string]struct {
		recordSize int64
		memory     int64
		wantError  bool
	}{
		"they fit":                       {900 << 10, 1 << 30, false},
		"above message.max.bytes":        {2 << 20, 1 << 30, true},
		"above it with the batch header": {1 << 20, 1 << 30, true},
		"too little memory":              {900 << 10, 800 << 20, true},
	} {
		load := newRecordLoad(&Size{Proposal: 238, RecordSize: c.recordSize}, 1_048_588, 0)
		err := load.check(machine.Limits{Memory: c.memory})
		if _, blamed := errors.AsType[brokerError](err); blamed || (err != nil) != c.wantError {
			t.Errorf("%s: check() = %v", name, err)
		}
	}
}
