package engine

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// FuzzNoRequestEndsTheEngine sends well-formed requests with random content, for every supported API and version. kfake
// runs in this process, so a panic in it fails the test. Afterwards the engine must still respond.
func FuzzNoRequestEndsTheEngine(f *testing.F) {
	for seed := range uint64(60) {
		f.Add(seed, uint8(250))
	}
	f.Fuzz(func(t *testing.T, seed uint64, n uint8) {
		e := openEngine(t, Options{NodeID: int32(seed % 2)})
		sendRandomRequests(t, e, seed, n)
		mustRequest[*kmsg.MetadataResponse](t, e, kmsg.NewPtrMetadataRequest())
	})
}

// FuzzAnEngineOpensAgain sends random requests to an engine with a data directory. The engine must then open again with
// the same topics, both after a clean stop and from the files that a kill would leave.
func FuzzAnEngineOpensAgain(f *testing.F) {
	testenv.SkipUnderRace(f, "it computes much")
	for seed := range uint64(30) {
		f.Add(seed, uint8(250))
	}
	f.Fuzz(func(t *testing.T, seed uint64, n uint8) {
		o := Options{NodeID: int32(seed % 2), ClusterID: "fuzz", Dir: t.TempDir()}
		e := openEngine(t, o)
		sendRandomRequests(t, e, seed, n)
		want := topicSummaries(t, e)

		killed := o
		killed.Dir = filepath.Join(t.TempDir(), "killed")
		if err := os.CopyFS(killed.Dir, os.DirFS(o.Dir)); err != nil {
			t.Fatal(err)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		for _, o := range []*Options{&o, &killed} {
			e := openEngine(t, *o)
			if got := topicSummaries(t, e); !slices.Equal(got, want) {
				t.Errorf("topics in %s = %v, want %v", o.Dir, got, want)
			}
			sendRandomRequests(t, e, seed+1, 50)
		}
	})
}

// topicSummaries returns a sorted list with the name, ID and partition count of each topic.
func topicSummaries(tb testing.TB, e *Engine) []string {
	tb.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	var names []string
	for _, topic := range mustRequest[*kmsg.MetadataResponse](tb, e, req).Topics {
		names = append(names, fmt.Sprintf("%s %x %d", *topic.Topic, topic.TopicID, len(topic.Partitions)))
	}
	slices.Sort(names)
	return names
}

// sendRandomRequests sends n random requests from three clients.
func sendRandomRequests(t *testing.T, e *Engine, seed uint64, n uint8) {
	t.Helper()
	g := newGenerator(e, seed)
	for i := range 3 {
		name := fmt.Sprintf("t%d", i)
		id, ok := e.TopicID(name)
		if !ok {
			id = createTopic(t, e, name, 2)
		}
		g.topicIDs = append(g.topicIDs, id)
	}
	g.topicIDs = append(g.topicIDs, [16]byte{}, [16]byte{1}, [16]byte{2})
	clients := make([]*Client, 3)
	for i := range clients {
		clients[i] = e.Client(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 1), "fuzz")
	}
	for range int(n) {
		c := &clients[g.IntN(len(clients))]
		req := g.randomRequest()
		answered := make(chan struct{})
		(*c).Do(req, func(resp kmsg.Response, err error) {
			defer close(answered)
			if err != nil {
				return
			}
			if resp.Key() != req.Key() || resp.GetVersion() != req.GetVersion() {
				t.Errorf("key %d version %d was answered with key %d version %d",
					req.Key(), req.GetVersion(), resp.Key(), resp.GetVersion())
			}
			resp.AppendTo(nil)
			g.collectValues(reflect.ValueOf(resp).Elem())
			g.trackState(req, resp)
		})
		select {
		case <-answered:
		// the request is waiting, like a long poll, so end it by disconnecting its client
		case <-time.After(5 * time.Millisecond):
			(*c).Close()
			<-answered
			*c = e.Client(netip.AddrPort{}, "fuzz")
		}
	}
	for _, c := range clients {
		c.Close()
	}
}

// generator generates random kmsg requests. It reuses values from responses, so that members, producers and sessions
// stay valid across requests.
type generator struct {
	*rand.Rand
	keys     []int16
	versions map[int16]VersionRange
	topicIDs [][16]byte
	texts    []string
	numbers  []int64

	// The group, member and producer of the current request, so that its fields are consistent.
	group    string
	member   *groupMember
	members  map[string][]*groupMember
	producer struct {
		id       int64
		epoch    int16
		sequence int32
	}
}

// groupMember holds the ID, epoch and share session epoch of a member, as last returned by the engine.
type groupMember struct {
	id      string
	epoch   int32
	session int32
}

// chooseMember chooses the group and the member for the next request.
func (g *generator) chooseMember(key int16) {
	switch kmsg.Key(key) {
	case kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe:
		g.group = "c"
	case kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
		kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets:
		g.group = "s"
	default:
		g.group = "g"
	}
	members := g.members[g.group]
	if len(members) < 3 && g.IntN(4) == 0 || len(members) == 0 {
		fresh := &groupMember{}
		if g.group != "g" {
			fresh.id = []string{"AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg", "AAAAAAAAAAAAAAAAAAAAAw"}[len(members)]
		}
		g.members[g.group] = append(members, fresh)
		members = g.members[g.group]
	}
	g.member = members[g.IntN(len(members))]
}

// trackState updates the members, share sessions and producer from a response.
func (g *generator) trackState(req kmsg.Request, resp kmsg.Response) {
	find := func(group, id string) *groupMember {
		for _, m := range g.members[group] {
			if m.id == id {
				return m
			}
		}
		return &groupMember{}
	}
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		if m := find("g", req.(*kmsg.JoinGroupRequest).MemberID); r.MemberID != "" {
			m.id, m.epoch = r.MemberID, r.Generation
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if r.ErrorCode == 0 && r.MemberID != nil {
			find("c", req.(*kmsg.ConsumerGroupHeartbeatRequest).MemberID).epoch = r.MemberEpoch
		}
	case *kmsg.ShareGroupHeartbeatResponse:
		if r.ErrorCode == 0 && r.MemberID != nil {
			find("s", req.(*kmsg.ShareGroupHeartbeatRequest).MemberID).epoch = r.MemberEpoch
		}
	case *kmsg.ShareFetchResponse:
		if m := req.(*kmsg.ShareFetchRequest); r.ErrorCode == 0 && m.MemberID != nil {
			find("s", *m.MemberID).session = m.ShareSessionEpoch + 1
		}
	case *kmsg.ShareAcknowledgeResponse:
		if m := req.(*kmsg.ShareAcknowledgeRequest); r.ErrorCode == 0 && m.MemberID != nil {
			find("s", *m.MemberID).session = m.ShareSessionEpoch + 1
		}
	case *kmsg.InitProducerIDResponse:
		if r.ErrorCode == 0 {
			g.producer.id, g.producer.epoch, g.producer.sequence = r.ProducerID, r.ProducerEpoch, 0
		}
	case *kmsg.EndTxnResponse:
		if r.ErrorCode == 0 && r.ProducerEpoch > g.producer.epoch {
			g.producer.epoch, g.producer.sequence = r.ProducerEpoch, 0
		}
	}
}

// fillPlausible sets a field to a plausible value for its name. It returns false if it does not know the name.
func (g *generator) fillPlausible(name string, v reflect.Value) bool {
	if v.Kind() == reflect.Pointer && v.Type().Elem().Kind() == reflect.String {
		v.Set(reflect.New(v.Type().Elem()))
		if !g.fillPlausible(name, v.Elem()) {
			v.SetZero()
			return false
		}
		return true
	}
	switch kind := v.Kind(); {
	case kind == reflect.String:
		switch name {
		case "Topic":
			v.SetString(fmt.Sprintf("t%d", g.IntN(3)))
		case "Group", "GroupID":
			v.SetString(g.group)
		case "MemberID":
			v.SetString(g.member.id)
		case "TransactionalID":
			v.SetString("tx")
		case "ProtocolType":
			v.SetString("consumer")
		case "Protocol", "Name":
			v.SetString("range")
		default:
			return false
		}
	case v.CanInt():
		switch name {
		case "Partition":
			v.SetInt(int64(g.IntN(2)))
		case "Generation", "MemberEpoch":
			v.SetInt(int64(g.member.epoch))
		case "ShareSessionEpoch":
			v.SetInt(int64(g.member.session))
		case "ProducerID":
			v.SetInt(g.producer.id)
		case "ProducerEpoch":
			v.SetInt(int64(g.producer.epoch))
		case "SessionTimeoutMillis", "RebalanceTimeoutMillis", "TransactionTimeoutMillis":
			v.SetInt(10_000)
		case "Acks", "CurrentLeaderEpoch", "ReplicaID", "Cluster":
			v.SetInt(-1)
		case "FirstOffset", "FetchOffset", "StartOffset", "Offset":
			v.SetInt(int64(g.IntN(4)))
		case "LastOffset":
			v.SetInt(int64(g.IntN(8)))
		case "MaxBytes", "PartitionMaxBytes", "MaxRecords":
			v.SetInt(1 << 20)
		case "NumPartitions", "Count":
			v.SetInt(int64(1 + g.IntN(6)))
		case "ReplicationFactor":
			v.SetInt(1)
		case "SessionEpoch":
			v.SetInt(0)
		case "MaxWaitMillis":
			v.SetInt(int64(g.IntN(3)))
		default:
			return false
		}
	case name == "Records":
		n := int32(1 + g.IntN(4))
		if g.IntN(3) > 0 {
			v.SetBytes(batchtest.Make(n, -1, -1, -1))
			break
		}
		b := batchtest.Make(n, g.producer.id, g.producer.epoch, g.producer.sequence)
		if g.IntN(2) == 0 {
			b[batch.AttributesAt+1] |= batch.AttrTransactional
			b = batchtest.UpdateCRC(b)
		}
		g.producer.sequence += n
		v.SetBytes(b)
	case name == "AcknowledgeTypes":
		v.Set(reflect.ValueOf([]int8{int8(g.IntN(4))}))
	case name == "SubscribedTopicNames":
		v.Set(reflect.ValueOf([]string{"t0", "t1"}))
	case name == "TopicID":
		v.Set(reflect.ValueOf(g.topicIDs[g.IntN(3)]))
	default:
		return false
	}
	return true
}

// collectValues saves strings and numbers from a response, for use in later requests.
func (g *generator) collectValues(v reflect.Value) {
	const maxValues = 40
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				g.collectValues(v.Field(i))
			}
		}
	case reflect.Pointer:
		if !v.IsNil() {
			g.collectValues(v.Elem())
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			for i := range min(v.Len(), 3) {
				g.collectValues(v.Index(i))
			}
		}
	case reflect.String:
		if s := v.String(); len(s) > 20 && len(s) < 80 && !slices.Contains(g.texts, s) {
			g.texts = append(g.texts, s)
			g.texts = g.texts[max(0, len(g.texts)-maxValues):]
		}
	case reflect.Int32, reflect.Int64:
		if n := v.Int(); n > 1 && !slices.Contains(g.numbers, n) {
			g.numbers = append(g.numbers, n)
			g.numbers = g.numbers[max(0, len(g.numbers)-maxValues):]
		}
	default:
	}
}

// newGenerator returns a generator for the API versions of e. The seed also selects the set of APIs for which it
// generates requests. A key that a set lists several times is chosen more often.
func newGenerator(e *Engine, seed uint64) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), versions: e.Versions(), members: map[string][]*groupMember{}}
	for k := range g.versions {
		g.keys = append(g.keys, k)
	}
	slices.Sort(g.keys)
	keySets := [][]int16{
		g.keys,
		// records and transactions
		{0, 1, 2, 10, 21, 22, 24, 25, 26, 28, 61, 65, 66, 8, 9},
		// classic groups
		{11, 11, 12, 13, 14, 14, 8, 9, 15, 16, 42, 47},
		// consumer groups
		{68, 68, 68, 69, 8, 9, 15, 16, 19, 20, 42, 47},
		// share groups
		{76, 76, 77, 78, 78, 78, 79, 79, 0, 90, 91, 92, 20, 19},
		// topics, configs and the cluster
		{3, 19, 20, 32, 33, 35, 37, 43, 44, 45, 46, 60, 74, 75},
	}
	g.keys = keySets[seed%uint64(len(keySets))]
	return g
}

// randomRequest returns a request with a random API, version and content.
func (g *generator) randomRequest() kmsg.Request {
	key := g.keys[g.IntN(len(g.keys))]
	v := g.versions[key]
	req := kmsg.RequestForKey(key)
	req.SetVersion(v.Min + int16(g.IntN(int(v.Max-v.Min)+1)))
	g.chooseMember(key)
	g.fill(reflect.ValueOf(req).Elem())
	return req
}

// fill sets v to a random value. Nine in ten fields of a struct get a plausible value if [generator.fillPlausible]
// knows one. Pointers and slices are sometimes left nil.
func (g *generator) fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if d, ok := reflect.TypeAssert[interface{ Default() }](v.Addr()); ok && g.IntN(2) == 0 && v.Type().Name() != "" {
			versionField := v.FieldByName("Version")
			if !versionField.IsValid() { // do not reset the request itself, whose version is already chosen
				d.Default()
			}
		}
		for i := range v.NumField() {
			switch name := v.Type().Field(i).Name; name {
			case "Version", "UnknownTags":
			default:
				if g.IntN(10) == 0 || !g.fillPlausible(name, v.Field(i)) {
					g.fill(v.Field(i))
				}
			}
		}
	case reflect.Pointer:
		if g.IntN(4) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			g.fill(v.Elem())
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes(g.randomBytes())
			return
		}
		n := g.IntN(5) - 1 // -1 leaves the slice nil
		if n < 0 {
			return
		}
		s := reflect.MakeSlice(v.Type(), n, n)
		for i := range n {
			g.fill(s.Index(i))
		}
		v.Set(s)
	case reflect.Array:
		v.Set(reflect.ValueOf(g.topicIDs[g.IntN(len(g.topicIDs))]))
	case reflect.String:
		v.SetString(g.randomString())
	case reflect.Bool:
		v.SetBool(g.IntN(2) == 0)
	case reflect.Float64:
		v.SetFloat(g.Float64())
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(g.randomInt(v.Type().Bits()))
	default:
		panic("no way to fill a " + v.Kind().String())
	}
}

// randomInt returns a signed integer of the given width, often an edge case or a number from an earlier response.
func (g *generator) randomInt(bits int) int64 {
	switch g.IntN(9) {
	case 8:
		if len(g.numbers) > 0 {
			return g.numbers[g.IntN(len(g.numbers))] << (64 - bits) >> (64 - bits)
		}
		return 1
	case 0:
		return -1
	case 1, 2, 3:
		return 0
	case 4:
		return int64(g.IntN(6))
	case 5:
		return math.MaxInt64 >> (64 - bits)
	case 6:
		return math.MinInt64 >> (64 - bits)
	default:
		return int64(g.Uint64()) >> (64 - bits) >> g.IntN(bits)
	}
}

// randomString returns a string from an earlier response, or one from a fixed list of names, configs and values.
func (g *generator) randomString() string {
	if len(g.texts) > 0 && g.IntN(3) == 0 {
		return g.texts[g.IntN(len(g.texts))]
	}
	pool := []string{
		"", "t0", "t1", "t2", "t0", "t1", "new", "new2", "missing", "g", "g", "g", "h", "s", "s", "AAAAAAAAAAAAAAAAAAAAAQ",
		"consumer", "range", "share", "uniform", "earliest", "1", "-1", "999999999999999999", "cleanup.policy", "compact",
		"retention.ms", "segment.bytes", "share.auto.offset.reset", "log.cleaner.backoff.ms", "\x00", "ä", "tx",
	}
	return pool[g.IntN(len(pool))]
}

// randomBytes returns nil, random bytes, a consumer's metadata, or a record batch that may be corrupt.
func (g *generator) randomBytes() []byte {
	switch g.IntN(5) {
	case 0:
		return nil
	case 1:
		b := make([]byte, g.IntN(80))
		for i := range b {
			b[i] = byte(g.Uint32())
		}
		return b
	case 2:
		m := kmsg.NewConsumerMemberMetadata()
		m.Topics = []string{"t0", "t1"}
		return m.AppendTo(nil)
	case 3:
		return batchtest.Make(int32(1+g.IntN(3)), int64(g.IntN(3)), int16(g.IntN(2)), int32(g.IntN(3)))
	default:
		b := batchtest.Plain(int32(1 + g.IntN(3)))
		if g.IntN(3) == 0 {
			b[g.IntN(len(b))] ^= byte(g.Uint32())
			return batchtest.UpdateCRC(b)
		}
		return b
	}
}
