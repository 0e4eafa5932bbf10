package upstream

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Any client can name an unknown topic, so that must not trigger a refresh if Metadata requests are slow.
func TestUnknownTopicsRarelyCauseARefreshInALargeCluster(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	ignore := Observer{Versions: func(*kmsg.ApiVersionsResponse) {}, Topics: func(*kmsg.MetadataResponse) {}}
	p := Start(t.Context(), 0, &Config{Seeds: cluster.ListenAddrs()}, slog.New(slog.DiscardHandler), nil, ignore)
	defer func() { _ = p.Close() }()
	last := func() (looked time.Time, waits bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.refreshDuration = time.Hour
		return p.lastRefresh, p.idleWatcherConn != nil && !p.refreshRequested
	}
	tick := time.Tick(10 * time.Millisecond)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-tick {
		before, waits := last()
		if !waits || time.Since(before) < minRefreshInterval {
			continue
		}
		p.RefreshForUnknownTopic()
		if after, waits := last(); waits && after.Equal(before) {
			return // otherwise the periodic request may have come between
		}
	}
	t.Error("every unknown topic caused a Metadata request")
}
