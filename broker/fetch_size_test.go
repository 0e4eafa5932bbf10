package broker_test

import (
	"encoding/binary"
	"io"
	"net/netip"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

const fetchedBatch = 1_000_000

// startLaggingConsumer starts a broker whose topic "t" has the given number of batches, each with a record of
// fetchedBatch bytes. If quota is positive, it becomes alice's consumer_byte_rate. The result is alice's connection.
func startLaggingConsumer(t *testing.T, batches int, quota float64, properties ...string) *rawConn {
	t.Helper()
	b, root := startQuotaBroker(t, properties...)
	roundTrip[*kmsg.MetadataResponse](root.rawConn, autoCreateRequest("t"))
	for range batches {
		roundTrip[*kmsg.ProduceResponse](root.rawConn, produceRequest("t", fetchedBatch))
	}
	if quota > 0 {
		setByteRate(root.rawConn, "alice", protocol.ConsumerByteRate, quota)
	}
	return login(t, b.Addr("SASL_PLAINTEXT"), "alice")
}

// batchesFetched sends req and returns the number of batches in the first partition of the response, computed from the
// partition's size.
func batchesFetched(r *rawConn, req *kmsg.FetchRequest) int {
	r.t.Helper()
	return len(roundTrip[*kmsg.FetchResponse](r, req).Topics[0].Partitions[0].RecordBatches) / fetchedBatch
}

func TestAFetchIsLimitedByFetchMaxBytesAndByItsQuotaOrShare(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		quota      float64
		properties []string
		want       int
	}{
		"share without a quota":         {want: 8},
		"quota window":                  {quota: 10_800_000 / longWindowSeconds, want: 10},
		"fetch.max.bytes":               {properties: []string{"fetch.max.bytes=2500000"}, want: 2},
		"fetch.max.bytes and a quota":   {quota: 1e9, properties: []string{"fetch.max.bytes=9500000"}, want: 9},
		"fetch.max.bytes below a batch": {properties: []string{"fetch.max.bytes=1024"}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := batchesFetched(startLaggingConsumer(t, c.want+1, c.quota, c.properties...), fetchAllRequest()); got != c.want {
				t.Errorf("Fetch = %d batches, want %d", got, c.want)
			}
		})
	}
}

func TestAConsumerWithAQuotaWaitsForRecordsAndGetsFullResponsesOnceItLags(t *testing.T) {
	t.Parallel()
	alice, atEnd := startLaggingConsumer(t, 10, 1e9), fetchAllRequest()
	atEnd.MinBytes, atEnd.MaxWaitMillis, atEnd.Topics[0].Partitions[0].FetchOffset = 1, 100, 10
	for range 2 {
		began := time.Now()
		if got := batchesFetched(alice, atEnd); got != 0 || time.Since(began) < 100*time.Millisecond {
			t.Errorf("Fetch at the end = %d batches after %v, want none after 100 ms", got, time.Since(began))
		}
	}
	for _, want := range []int{8, 10, 10} {
		if got := batchesFetched(alice, fetchAllRequest()); got != want {
			t.Errorf("Fetch from the start = %d batches, want %d", got, want)
		}
	}
}

func TestUnreadResponsesOfLaggingConsumersWithAQuotaAreBounded(t *testing.T) {
	t.Parallel()
	const consumers, batches, most = 60, 12, 300 << 20 // 128 MiB unread, as much in progress, and one batch for each later Fetch
	addr := netip.MustParseAddrPort(startLaggingConsumer(t, batches, 1e9).conn.RemoteAddr().String())
	var all [consumers]*rawConn
	for i := range all {
		all[i] = login(t, addr, "alice")
	}
	for _, r := range all {
		r.send(fetchAllRequest())
	}
	total := 0
	for _, r := range all {
		var prefix [4]byte
		if _, err := io.ReadFull(r.conn, prefix[:]); err != nil {
			t.Fatal(err)
		}
		size := int(binary.BigEndian.Uint32(prefix[:]))
		if total += size; size < fetchedBatch {
			t.Errorf("a response has %d bytes, want at least one batch", size)
		}
	}
	if total > most {
		t.Errorf("unread responses = %d MiB, want at most %d", total>>20, most>>20)
	}
}
