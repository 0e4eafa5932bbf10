package broker_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// A shutdown fails each waiting Fetch on a goroutine of its own, which logs that it closes the connection.
func TestNothingIsLoggedAfterShutdownReturns(t *testing.T) {
	t.Parallel()
	const (
		fetches   = 10
		writeTime = 500 * time.Millisecond
	)
	returned := make(chan struct{})
	late := make(chan string, fetches)
	slowLog := logFunc(func(r slog.Record) {
		if r.Message != "closing connection" {
			return
		}
		select {
		case <-returned:
			late <- r.Message
		case <-time.After(writeTime):
		}
	})
	b := start(t, plainConfig(), broker.WithLog(slog.New(slowLog)))
	operator := dial(t, b.Addr("PLAINTEXT"))
	for range fetches {
		// The first request creates the topic. The others give the previous Fetch time to reach the engine.
		roundTrip[*kmsg.MetadataResponse](operator, autoCreateRequest("quiet"))
		dial(t, b.Addr("PLAINTEXT")).send(longPollRequest("quiet"))
	}
	if err := b.Shutdown(testContext(t)); err != nil {
		t.Fatal(err)
	}
	close(returned)
	select {
	case message := <-late:
		t.Errorf("the broker logged %q after Shutdown returned", message)
	case <-time.After(writeTime):
	}
}
