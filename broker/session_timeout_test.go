package broker_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// searchableLog collects log output, so that a test can wait for a text to appear.
type searchableLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *searchableLog) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

// has reports whether the log contains part.
func (s *searchableLog) has(part string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), part)
}

func TestShortSessionTimeoutInFrontOfKafkaCausesAWarning(t *testing.T) {
	const warning = "is too short for a leader election"
	for session, warned := range map[string]bool{"9000": true, "30000": false} {
		t.Run(session, func(t *testing.T) {
			// This fake cluster does not identify as a brokerlab engine, so the broker treats it as Kafka.
			kafka := startFakeKafka(t)
			cfg, err := broker.LoadConfig("", []string{
				"node.id=0", "listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=off",
				"engine.bootstrap.servers=" + kafka.ListenAddrs()[0], "broker.session.timeout.ms=" + session,
			}, true)
			if err != nil {
				t.Fatal(err)
			}
			var log searchableLog
			b, err := broker.New(cfg, broker.WithLog(slog.New(slog.NewTextHandler(&log, nil))))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			served := make(chan error, 1)
			go func() { served <- b.Serve(ctx) }()
			testenv.Eventually(t, "the engine is reached and the metadata is asked for", func() bool {
				return log.has("connected to the engine") && (log.has(warning) || log.has("metadata"))
			})
			if got := log.has(warning); got != warned {
				t.Errorf("warned = %t with a session of %s, want %t", got, session, warned)
			}
			cancel()
			if err := <-served; err != nil {
				t.Log(err) // it does not matter whether the broker has joined by now
			}
		})
	}
}
