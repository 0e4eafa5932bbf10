package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

func TestOffsetsByTopicIDSurviveAKillDuringTheCommit(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Options{Dir: t.TempDir()})
	live, deleted := createTopic(t, e, "live", 2), createTopic(t, e, "deleted", 2)
	mustRequest[*kmsg.DeleteTopicsResponse](t, e, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"deleted"}})
	began := mustRequest[*kmsg.InitProducerIDResponse](t, e, &kmsg.InitProducerIDRequest{
		Version: 5, TransactionalID: new("tx"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1,
	})
	type partitions = []kmsg.TxnOffsetCommitRequestTopicPartition
	mustRequest[*kmsg.TxnOffsetCommitResponse](t, e, &kmsg.TxnOffsetCommitRequest{
		Version: 6, TransactionalID: "tx", Group: "g", ProducerID: began.ProducerID, ProducerEpoch: began.ProducerEpoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{TopicID: deleted, Partitions: partitions{{Partition: 0, Offset: 1}, {Partition: 1, Offset: 2}, {Partition: 2, Offset: 3}}},
			{TopicID: live, Partitions: partitions{{Partition: 9, Offset: 4}, {Partition: 1, Offset: 5}}},
		},
	})
	by := datadir.Producer{TransactionalID: "tx", ID: began.ProducerID, Epoch: began.ProducerEpoch}
	withoutTopic := []datadir.Offset{{Group: "g", Offset: 6}} // as an earlier release wrote it
	if err := errors.Join(e.journal.AddOffsets(by, withoutTopic), e.journal.BeginCommit(by)); err != nil {
		t.Fatal(err)
	}
	killed := filepath.Join(t.TempDir(), "killed")
	if err := os.CopyFS(killed, os.DirFS(e.LogDir())); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, topic := range mustRequest[*kmsg.OffsetFetchResponse](t, openEngine(t, Options{Dir: killed}), &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}).Topics {
		for _, p := range topic.Partitions {
			got = append(got, fmt.Sprintf("%s-%d at %d", topic.Topic, p.Partition, p.Offset))
		}
	}
	if want := []string{"live-1 at 5"}; !slices.Equal(got, want) {
		t.Errorf("offsets = %q, want %q", got, want)
	}
}

func TestAPanicIsFatalOnlyAfterSomethingWasStored(t *testing.T) {
	t.Parallel()
	before := func(*Engine, kmsg.Request) (requestPlan, error) { panic("before") }
	after := func(_ *Engine, req kmsg.Request) (requestPlan, error) {
		return requestPlan{req: req, rewrite: func(kmsg.Response) (kmsg.Response, error) { panic("after") }}, nil
	}
	for name, c := range map[string]struct {
		req   kmsg.Request
		admit func(*Engine, kmsg.Request) (requestPlan, error)
		fatal bool
	}{
		"before a write": {produceRequest(9, "t", 0, batchtest.Plain(1)), before, false},
		"after a read":   {fetchRequest("t", 0), after, false},
		"after a write":  {produceRequest(9, "t", 0, batchtest.Plain(1)), after, true},
		"after a commit": {&kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1}, after, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{Dir: t.TempDir(), Panics: panics.New(slog.New(slog.DiscardHandler))}
			e := openEngine(t, o)
			createTopic(t, e, "t", 1)
			r := e.rules[c.req.Key()]
			r.plan = c.admit
			e.rules[c.req.Key()] = r
			if _, err := e.Request(testContext(t), c.req); !errors.Is(err, panics.ErrRecovered) || o.Panics.Count() != 1 {
				t.Errorf("Request() = %v after %d panics, want the error of one panic", err, o.Panics.Count())
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			_, err := os.Stat(filepath.Join(o.Dir, "engine.clean"))
			if fatal, unclean := o.Panics.Err() != nil, errors.Is(err, fs.ErrNotExist); fatal != c.fatal || unclean != c.fatal {
				t.Errorf("fatal = %t and unclean stop = %t, want both %t", fatal, unclean, c.fatal)
			}
			if got := openEngine(t, Options{Dir: o.Dir}).TopicNames(); !slices.Equal(got, []string{"t"}) {
				t.Errorf("topics after a restart = %q, want t", got)
			}
		})
	}
}
