package applications

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

func TestAnUpgradeIsRefusedOrDoubtedByTheRequestsInTheLog(t *testing.T) {
	release, err := kafkaversion.ParseRelease("4.0")
	if err != nil {
		t.Fatal(err)
	}
	sending := func(api kmsg.Key, versions ...int16) kafkalog.Application {
		return kafkalog.Application{Principal: "User:app", Listeners: []string{"SSL"}, Versions: map[int16][]int16{api.Int16(): versions}}
	}
	logOf := func(all ...kafkalog.Application) *kafkalog.Log { return &kafkalog.Log{Applications: all} }
	current := sending(kmsg.Fetch, 12)
	forwarded := current
	forwarded.Listeners = nil
	damaged := logOf(current)
	damaged.NotUnderstood = 1

	for name, c := range map[string]struct {
		log             *kafkalog.Log
		refused, doubts int
	}{
		"a current version":             {logOf(current), 0, 0},
		"an old version beside it":      {logOf(sending(kmsg.Fetch, 3, 12)), 1, 0},
		"no application":                {logOf(), 0, 1},
		"only forwarded requests":       {logOf(forwarded), 0, 1},
		"a controller with ZooKeeper":   {logOf(current, sending(kmsg.UpdateMetadata, 7)), 0, 1},
		"a line that is not understood": {damaged, 0, 1},
	} {
		refused, doubts := CheckUpgrade(c.log, Of(c.log, release))
		if len(refused) != c.refused || len(doubts) != c.doubts {
			t.Errorf("%s: CheckUpgrade() = %d refused and %q, want %d and %d doubts", name, len(refused), doubts, c.refused, c.doubts)
		}
	}
}
