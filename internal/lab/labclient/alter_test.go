package labclient

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func connect(t *testing.T) *kgo.Client {
	t.Helper()
	cfg, err := broker.LoadConfig("", []string{"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "max.connections=50"}, true)
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.New(cfg, broker.WithLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(t.Context()) }()
	t.Cleanup(func() {
		if errServe := <-served; errServe != nil {
			t.Error(errServe)
		}
	})
	<-b.Ready()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestAConfigIsAppliedOnlyAfterItsChange(t *testing.T) {
	client, node := connect(t), &topology.Node{Config: map[string]string{"node.id": "1"}}
	for i, value := range []*string{new("50"), new("060"), nil} { // the static value, one that is described as 60, and a deletion
		changes := []Config{{"max.connections", value}}
		before, errBefore := HasConfigs(t.Context(), client, node, changes)
		refused, errAlter := AlterConfigs(t.Context(), client, node, changes)
		after, errAfter := HasConfigs(t.Context(), client, node, changes)
		if err := errors.Join(errBefore, errAlter, refused.Err(), errAfter); err != nil || before || !after {
			t.Errorf("change %d: HasConfigs = %v before and %v after, %v; want false and true", i, before, after, err)
		}
	}
	refused, err := AlterConfigs(t.Context(), client, node, []Config{{"max.connections", new("many")}})
	if err != nil || refused.Code != kerr.InvalidRequest.Code || !strings.Contains(refused.Err().Error(), "many") {
		t.Errorf("AlterConfigs(many) = %+v, %v, want INVALID_REQUEST with the value", refused, err)
	}
}

func TestAQuotaIsAppliedOnlyAfterItsChange(t *testing.T) {
	client := connect(t)
	for _, q := range []*topology.Quota{
		Quota("user", topology.DefaultEntity, "producer_byte_rate", 1000),
		Quota("user", "alice", "producer_byte_rate", 1000),
		Quota("user", "alice", "consumer_byte_rate", 1000),
		Quota("user", "alice", "producer_byte_rate", 2000),
		Quota("user", "alice", "producer_byte_rate", -1),
	} {
		before, errBefore := HasQuota(t.Context(), client, q)
		refused, errAlter := AlterQuota(t.Context(), client, q)
		after, errAfter := HasQuota(t.Context(), client, q)
		if err := errors.Join(errBefore, errAlter, refused.Err(), errAfter); err != nil || before || !after {
			t.Errorf("HasQuota(%+v) = %v before and %v after, %v; want false and true", q, before, after, err)
		}
	}
	if refused, err := AlterQuota(t.Context(), client, Quota("user", "alice", "unknown", 1)); err != nil || refused.Err() == nil {
		t.Errorf("AlterQuota(unknown) = %+v, %v, want a refusal", refused, err)
	}
}
