package connbench

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kernel/machine"
	"github.com/brokerlab/brokerlab/scenarios/connbench/internal/sizing"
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
		"no restart": {
			restart: errors.New("the lab is gone"), want: VerifyInconclusive, cause: "the lab is gone",
		},
		"a lower limit": {
			limits: []LimitValue{{Name: MaxConnections, Key: MaxConnections, Value: 5}},
			want:   VerifyInconclusive, cause: "max.connections=5",
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := &SizeOptions{Options: *against(t, fleet.SSL), Memory: c.memory}
			o.Targets[0].PID = os.Getpid()
			o.Restart = func(context.Context, map[string]string) (int, error) { return os.Getpid(), c.restart }
			v := &verifier{options: o, size: &Size{Key: MaxSSLConnections, Proposal: 10}, otherLimits: c.limits}
			if got := v.verify(t.Context()); got.Outcome != c.want || !strings.Contains(got.Text, c.cause) {
				t.Errorf("verification = %+v, want %s because of %q", got, c.want, c.cause)
			}
		})
	}
}

func kafkaWithHeap(bytes int64) *sizing.Evidence {
	return &sizing.Evidence{
		JVM:   &sizing.JVM{MaxHeap: bytes},
		Kafka: sizing.Kafka{MessageMaxBytes: 1_048_588, RequestMaxBytes: 100 << 20},
	}
}

func TestTheRecordsOfAVerificationAreBounded(t *testing.T) {
	for name, c := range map[string]struct {
		heap                           int64
		clients, recordSize, wantLarge int
	}{
		"all clients":      {256 << 20, 1000, 100 << 10, 1000},
		"half of the heap": {256 << 20, 1000, 512 << 10, 256},
		"a large heap":     {32 << 30, 100_000, 512 << 10, 2048},
	} {
		load := newRecordLoad(kafkaWithHeap(c.heap), c.clients, c.recordSize, 0)
		large := 0
		for client := range c.clients {
			if len(load.batch(client)) > c.recordSize {
				large++
			}
		}
		if large != c.wantLarge {
			t.Errorf("%s: %d clients send a large record, want %d", name, large, c.wantLarge)
		}
	}
}

func TestTheDefaultRecordFitsASmallLargestBatch(t *testing.T) {
	e := kafkaWithHeap(256 << 20)
	e.Kafka.MessageMaxBytes = 64 << 10
	if err := newRecordLoad(e, 1000, 0, 0).check(machine.Limits{Memory: 1 << 30}); err != nil {
		t.Errorf("check() = %v", err)
	}
}

func TestRecordsAboveTheKernelsCapOnReceiveBuffersAreNotSent(t *testing.T) {
	e := kafkaWithHeap(256 << 20)
	e.ReceiveBufferCap = 212_992
	for recordSize, wantError := range map[int]bool{0: false, 900 << 10: true} {
		if err := newRecordLoad(e, 1000, recordSize, 0).check(machine.Limits{Memory: 1 << 30}); (err != nil) != wantError {
			t.Errorf("check() of %d bytes = %v", recordSize, err)
		}
	}
}

func TestRecordsThatCannotBeSentAreNotTheBrokersFault(t *testing.T) {
	for name, c := range map[string]struct {
		recordSize int
		memory     int64
		wantError  bool
	}{
		"they fit":                       {900 << 10, 1 << 30, false},
		"above message.max.bytes":        {2 << 20, 1 << 30, true},
		"above it with the batch header": {1 << 20, 1 << 30, true},
		"too little memory":              {900 << 10, 100 << 20, true},
	} {
		err := newRecordLoad(kafkaWithHeap(256<<20), 1000, c.recordSize, 0).check(machine.Limits{Memory: c.memory})
		if _, blamed := errors.AsType[brokerError](err); blamed || (err != nil) != c.wantError {
			t.Errorf("%s: check() = %v", name, err)
		}
	}
}
