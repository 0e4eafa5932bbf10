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
	cl := Start(t.Context(), 0, &Config{Seeds: cluster.ListenAddrs()}, slog.New(slog.DiscardHandler), nil, ignore)
	defer func() { _ = cl.Close() }()
	simulateSlowRefresh := func() (lastRefresh time.Time, isIdle bool) {
		cl.mu.Lock()
		defer cl.mu.Unlock()
		cl.refreshDuration = time.Hour
		return cl.lastRefresh, cl.idleWatcherConn != nil && !cl.refreshRequested
	}
	tick := time.Tick(10 * time.Millisecond)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-tick {
		before, isIdle := simulateSlowRefresh()
		if !isIdle || time.Since(before) < minRefreshInterval {
			continue
		}
		cl.RefreshForUnknownTopic()
		if after, isIdle := simulateSlowRefresh(); isIdle && after.Equal(before) {
			// no refresh was triggered, so the test has passed; otherwise try again, as a periodic refresh may have
			// interfered
			return
		}
	}
	t.Error("every unknown topic caused a Metadata request")
}
