package broker_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// logFunc is a [slog.Handler] that calls the function for each record.
type logFunc func(slog.Record)

func (logFunc) Enabled(context.Context, slog.Level) bool { return true }
func (f logFunc) WithAttrs([]slog.Attr) slog.Handler     { return f }
func (f logFunc) WithGroup(string) slog.Handler          { return f }

func (f logFunc) Handle(_ context.Context, r slog.Record) error {
	f(r)
	return nil
}

const panicLine = "recovered from a panic"

// panicAt returns an option with a logger that panics at the first message that contains the given text. The logger
// increments loggedPanics for each panic that the broker logs.
func panicAt(text string, loggedPanics *atomic.Int32) broker.Option {
	var done atomic.Bool
	return broker.WithLog(slog.New(logFunc(func(r slog.Record) {
		if r.Message == panicLine {
			loggedPanics.Add(1)
		}
		if strings.Contains(r.Message, text) && !done.Swap(true) {
			panic("test")
		}
	})))
}

// configFromProperties loads a configuration with one PLAINTEXT listener, no kernel accounting, and the given key=value
// properties. An unknown key fails the test.
func configFromProperties(t *testing.T, properties ...string) *broker.Config {
	t.Helper()
	cfg, err := broker.LoadConfig("", append([]string{"listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=off"}, properties...), true)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

const withAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func TestAPanicInARequestClosesOnlyItsConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		line string
		req  kmsg.Request
	}{
		"network loop": {"unsupported request", &kmsg.MetadataRequest{Version: 99}},
		"worker":       {"Principal = ", &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}},
		"engine":       {"request refused", &kmsg.DescribeGroupsRequest{Groups: make([]string, 200_000)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var logged atomic.Int32
			properties := []string{"metrics.listener=127.0.0.1:0"}
			if name == "worker" {
				properties = append(properties, withAuthorizer)
			}
			b := start(t, configFromProperties(t, properties...), panicAt(c.line, &logged))
			other, r := dial(t, b.Addr("PLAINTEXT")), dial(t, b.Addr("PLAINTEXT"))
			r.send(c.req)
			r.wantClosedWithoutResponse("a request that panics")
			roundTrip[*kmsg.MetadataResponse](other, &kmsg.MetadataRequest{Version: 12})
			if logged.Load() != 1 {
				t.Errorf("%d panics were logged, want 1", logged.Load())
			}
			testenv.Eventually(t, "the panic and its close are counted", func() bool {
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.MetricsAddr().String()+"/metrics", http.NoBody)
				resp, err := http.DefaultClient.Do(req)
				if err != nil {
					t.Fatal(err)
				}
				page, err := io.ReadAll(resp.Body)
				return errors.Join(err, resp.Body.Close()) == nil &&
					strings.Contains(string(page), "\nbrokerlab_panics_total 1\n") && strings.Contains(string(page), `reason="internal_error"} 1`)
			})
		})
	}
}

func TestAPanicInANetworkLoopStopsTheBrokerAndKeepsItsData(t *testing.T) {
	t.Parallel()
	var logged atomic.Int32
	cfg := configFromProperties(t, "log.dirs="+t.TempDir(), "num.network.threads=1")
	b, err := broker.New(cfg, panicAt("connection closed", &logged))
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(testContext(t)) }()
	<-b.Ready()
	r, other := dial(t, b.Addr("PLAINTEXT")), dial(t, b.Addr("PLAINTEXT"))
	roundTrip[*kmsg.MetadataResponse](other, autoCreateRequest("t"))
	roundTrip[*kmsg.ProduceResponse](r, produceRequest("t", 1))
	r.close()
	if err := <-served; !errors.Is(err, panics.ErrRecovered) || logged.Load() != 1 {
		t.Fatalf("Serve() = %v after %d logged panics, want the error of one", err, logged.Load())
	}
	other.wantClosedWithoutResponse("the shutdown")
	resp := roundTrip[*kmsg.FetchResponse](dial(t, start(t, cfg).Addr("PLAINTEXT")), fetchAllRequest())
	if end := resp.Topics[0].Partitions[0].HighWatermark; end != 1 {
		t.Errorf("high watermark after a restart = %d, want 1", end)
	}
}
