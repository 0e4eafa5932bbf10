package broker_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	runtimemetrics "runtime/metrics"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// FuzzValidRequests sends well-formed requests with random content, for every key and version that the broker
// advertises. It uses real connections and a new broker, so that a seed is reproducible. The broker must respond to
// each request or close its connection, keep its memory bounded, and keep serving other clients.
func FuzzValidRequests(f *testing.F) {
	for seed := range uint64(40) {
		f.Add(seed, uint8(60))
	}
	f.Fuzz(func(t *testing.T, seed uint64, requestCount uint8) {
		b := startInMemoryBroker(t)
		bystander := dial(t, b.Addr("PLAINTEXT"))
		apiKeys := roundTrip[*kmsg.ApiVersionsResponse](bystander, versionsRequest(3)).ApiKeys
		before := heapBytes()
		filler := &randomFiller{Rand: rand.New(rand.NewPCG(seed, 0))}
		r := dial(t, b.Addr("PLAINTEXT"))
		for range requestCount {
			row := apiKeys[filler.IntN(len(apiKeys))]
			req := requestFor(row.ApiKey)
			if req == nil {
				t.Fatalf("key %d is served, but the test has no request for it", row.ApiKey)
			}
			versionCount := int(row.MaxVersion-row.MinVersion) + 1
			req.SetVersion(row.MinVersion + int16(filler.IntN(versionCount)))
			filler.fill(reflect.ValueOf(req).Elem())
			if closeRequest, ok := req.(*protocol.CloseConnectionsRequest); ok {
				closeRequest.ValidateOnly = true // otherwise it would legitimately close the other connections
			}
			r.sendFrame(req.Key(), req.GetVersion(), req.IsFlexible(), req.AppendTo(nil))
			// The short deadline ends the wait for a long poll.
			if err := r.conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			if _, err := r.readResponse(false); err != nil {
				r.close()
				r = dial(t, b.Addr("PLAINTEXT"))
			}
			// The heap limit is far above what requests of a few hundred bytes need, and far below the sizes that they
			// can declare.
			const maxHeapGrowth = 512 << 20
			if after := heapBytes(); after > before+maxHeapGrowth {
				t.Fatalf("after %s v%d the heap = %d MiB, before %d MiB", kmsg.NameForKey(req.Key()), req.GetVersion(), after>>20, before>>20)
			}
		}
		r.close()
		if resp := roundTrip[*kmsg.ApiVersionsResponse](bystander, versionsRequest(3)); resp.ErrorCode != 0 {
			t.Errorf("afterwards ApiVersions = error %d", resp.ErrorCode)
		}
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Version = 12
		if resp := roundTrip[*kmsg.MetadataResponse](bystander, metadata); len(resp.Brokers) != 1 {
			t.Errorf("afterwards Metadata names %d brokers, want 1", len(resp.Brokers))
		}
	})
}

// FuzzSoftwareNames sends arbitrary client software names and versions. The broker must record those that KIP-511
// allows, and refuse all others with INVALID_REQUEST without closing the connection.
func FuzzSoftwareNames(f *testing.F) {
	b := startInMemoryBroker(f)
	for _, s := range []string{"apache-kafka-java", "", "-", "a.", "ä", "\x1b[2J", "<script>", "a\x00b", "v1.2-rc"} {
		f.Add(s, "1.0")
		f.Add("librdkafka", s)
	}
	// KIP-511's pattern; in Go, $ matches only at the end of the text
	allowed := regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)
	f.Fuzz(func(t *testing.T, name, version string) {
		if len(name)+len(version) > 1<<16 {
			return
		}
		r := dial(t, b.Addr("PLAINTEXT"))
		defer r.close()
		req := versionsRequest(3)
		req.ClientSoftwareName, req.ClientSoftwareVersion = name, version
		want := int16(0)
		if !allowed.MatchString(name) || !allowed.MatchString(version) {
			want = 42 // INVALID_REQUEST
		}
		if got := roundTrip[*kmsg.ApiVersionsResponse](r, req).ErrorCode; got != want {
			t.Errorf("ApiVersions of %q %q = error %d, want %d", name, version, got, want)
		}
		list := roundTrip[*protocol.ListClientConnectionsResponse](r, protocol.NewPtrListClientConnectionsRequest())
		for i := range list.Connections {
			for _, s := range []string{list.Connections[i].SoftwareName, list.Connections[i].SoftwareVersion} {
				if s != "" && !allowed.MatchString(s) {
					t.Errorf("the list has software %q", s)
				}
			}
		}
	})
}

// startInMemoryBroker starts an in-memory broker that runs until tb ends.
func startInMemoryBroker(tb testing.TB) *broker.Broker {
	tb.Helper()
	b, err := broker.New(plainConfig())
	if err != nil {
		tb.Fatal(err)
	}
	served := make(chan error, 1)
	ctx, stop := context.WithCancel(context.WithoutCancel(tb.Context()))
	go func() { served <- b.Serve(ctx) }()
	tb.Cleanup(func() {
		stop()
		if err := <-served; err != nil {
			tb.Errorf("Serve() = %v", err)
		}
	})
	<-b.Ready()
	return b
}

// requestFor returns an empty request for an API key of Kafka or of brokerlab.
func requestFor(key int16) kmsg.Request {
	for _, brokerlabRequest := range []kmsg.Request{
		protocol.NewPtrListClientConnectionsRequest(), protocol.NewPtrDescribeConnectionsRequest(), protocol.NewPtrDescribeKernelRequest(),
		protocol.NewPtrDescribeClosedConnectionsRequest(), protocol.NewPtrDescribeLimitsRequest(), protocol.NewPtrCloseConnectionsRequest(),
		protocol.NewPtrDescribeConnectionTimelineRequest(), protocol.NewPtrDescribeClientConfigsRequest(), protocol.NewPtrDescribeMetadataRequest(),
	} {
		if brokerlabRequest.Key() == key {
			return brokerlabRequest
		}
	}
	return kmsg.RequestForKey(key)
}

// heapBytes returns the size of all heap objects, including those that have not been collected yet.
func heapBytes() uint64 {
	s := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	runtimemetrics.Read(s)
	return s[0].Value.Uint64()
}

// randomFiller sets the exported fields of a message, except Version and UnknownTags, to random values of their types.
type randomFiller struct {
	*rand.Rand
	extraStrings []string // strings to choose from, in addition to the built-in ones
}

// fill sets v to a random value, recursively. Pointers and slices are sometimes left nil, and numbers are often extreme
// values.
func (filler *randomFiller) fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			if name != "Version" && name != "UnknownTags" && v.Type().Field(i).IsExported() {
				filler.fill(v.Field(i))
			}
		}
	case reflect.Pointer:
		if filler.IntN(4) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			filler.fill(v.Elem())
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes(filler.bytes())
			return
		}
		if n := filler.IntN(5) - 1; n >= 0 { // -1 leaves the slice nil
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				filler.fill(v.Index(i))
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			v.Index(i).SetUint(uint64(filler.IntN(256)))
		}
	case reflect.String:
		v.SetString(filler.text())
	case reflect.Bool:
		v.SetBool(filler.IntN(2) == 0)
	case reflect.Float64:
		candidates := []float64{0, 1, -1, math.Inf(1), math.NaN(), filler.Float64()}
		v.SetFloat(candidates[filler.IntN(len(candidates))])
	default:
		if !v.CanInt() {
			panic("no way to fill a " + v.Kind().String())
		}
		bits := v.Type().Bits()
		unusedBits := 64 - bits
		small := int64(filler.IntN(10))
		anyMagnitude := int64(filler.Uint64()) >> unusedBits >> filler.IntN(bits)
		candidates := []int64{0, 0, 1, -1, small, math.MaxInt64 >> unusedBits, math.MinInt64 >> unusedBits, anyMagnitude}
		v.SetInt(candidates[filler.IntN(len(candidates))])
	}
}

// text returns a random string, nearly always from a list of strings that have a meaning in requests.
func (filler *randomFiller) text() string {
	texts := []string{
		"", "t", "t", "u", "User:alice", "User:*", "*", "1", "-1", "PLAIN", "SCRAM-SHA-256", "consumer", "range", "retention.ms", "listeners", "max.connections",
		"num.network.threads", "PLAINTEXT://127.0.0.1:0", "10.0.0.0/8", "::1", "\x00", "ä", "99999999999999999999", "metadata.version", "ip", "client-id", "user",
	}
	texts = append(texts, filler.extraStrings...)
	i := filler.IntN(len(texts) + 1)
	if i == len(texts) {
		return fmt.Sprintf("n%d", filler.IntN(1000))
	}
	return texts[i]
}

// bytes returns fewer than 120 random bytes.
func (filler *randomFiller) bytes() []byte {
	b := make([]byte, filler.IntN(120))
	for i := range b {
		b[i] = byte(filler.Uint32())
	}
	return b
}
