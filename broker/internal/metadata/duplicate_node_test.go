package metadata

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// A process that was started by mistake with a live broker's node ID is not admitted, and must write nothing under that
// ID. Otherwise the log would ignore the live broker's changes as outdated.
func TestProcessWithADuplicateNodeIDWritesNothing(t *testing.T) {
	t.Parallel()
	c := newSharedCluster(t, 1)
	o := remoteOptions(c, 1)
	first := open(t, o)
	join(t, first, longSession)
	dead := open(t, remoteOptions(c, 3))
	join(t, dead, longSession)
	if err := dead.Close(); err != nil {
		t.Fatal(err)
	}
	// makes a snapshot due immediately, which the duplicate process must not write
	o.thresholds = snapshotThresholds{entries: 1, bytes: 1 << 30}
	duplicate := open(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), 3*shortSession.Session)
	defer cancel()
	if err := duplicate.Join(ctx, newRegistration(1), shortSession); !errors.Is(err, ErrDuplicateBroker) {
		t.Errorf("Join() of the twin = %v, want %v", err, ErrDuplicateBroker)
	}
	if err := first.Append(testContext(t), alice()); err != nil {
		t.Errorf("Append() at the broker that lives = %v", err)
	}
}

func TestHeartbeatsContinueWhenTheirTopicIsDeleted(t *testing.T) {
	t.Parallel()
	c := newSharedCluster(t, 1)
	a, b := open(t, remoteOptions(c, 1)), open(t, remoteOptions(c, 2))
	join(t, a, shortSession)
	join(t, b, shortSession)
	gone := kmsg.NewPtrDeleteTopicsRequest()
	gone.TopicNames = []string{sharedTopic + "_heartbeats"}
	gone.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &gone.TopicNames[0]}}
	resp, err := gone.RequestWith(testContext(t), a.log.kafka.client)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("DeleteTopics = %+v, %v", resp, err)
	}
	deleted := time.Now()
	testenv.Eventually(t, "both live on, in a topic that is there", func() bool {
		_, err := a.log.kafka.describe(testContext(t), sharedTopic+"_heartbeats")
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			t.Fatal(err)
		}
		return err == nil && time.Since(deleted) > 2*shortSession.Session && !a.Fenced() && !b.Fenced()
	})
}
