package broker_test

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/acl"
)

// authorizerLog is a [slog.Handler] that collects the lines of kafka.authorizer.logger.
type authorizerLog struct {
	mu           sync.Mutex // guards the lines field
	lines        []string
	isAuthorizer bool // whether this handler belongs to the authorizer's logger
	root         *authorizerLog
}

func (*authorizerLog) Enabled(context.Context, slog.Level) bool { return true }

// Handle appends the record's level and message to the root handler's lines, if l belongs to the authorizer's logger.
func (l *authorizerLog) Handle(_ context.Context, r slog.Record) error {
	if l.isAuthorizer {
		l.root.mu.Lock()
		defer l.root.mu.Unlock()
		l.root.lines = append(l.root.lines, r.Level.String()+" "+r.Message)
	}
	return nil
}

// WithAttrs returns a handler with the same root as l. The new handler collects lines if l does, or if attrs name the
// authorizer's logger.
func (l *authorizerLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	isAuthorizer := slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == "logger" && a.Value.String() == "kafka.authorizer.logger" })
	root := l
	if l.root != nil {
		root = l.root
	}
	return &authorizerLog{isAuthorizer: isAuthorizer || l.isAuthorizer, root: root}
}

func (l *authorizerLog) WithGroup(string) slog.Handler { return l }

// has reports whether exactly this line was logged.
func (l *authorizerLog) has(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.lines, line)
}

// await waits until at least n logged lines contain the given text. It fails the test after a minute.
func (l *authorizerLog) await(t *testing.T, text string, n int) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for ctx := testContext(t); ; {
		l.mu.Lock()
		found := 0
		for _, line := range l.lines {
			if strings.Contains(line, text) {
				found++
			}
		}
		l.mu.Unlock()
		if found >= n {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%q was logged %d times within a minute, want %d", text, found, n)
		case <-tick.C:
		}
	}
}

// aclFixture is a broker with an authorizer. Clients at 127.0.0.1 have all permissions, and the guest at 127.0.0.2 has
// only those that a test adds.
type aclFixture struct {
	t     *testing.T
	addr  netip.AddrPort
	log   *authorizerLog
	admin *kgo.Client
}

// newACLFixture starts the broker, allows 127.0.0.1 everything on topics, groups and the cluster, and creates the
// topics "open" and "shut" with two partitions each.
func newACLFixture(t *testing.T) *aclFixture {
	t.Helper()
	cfg := plainConfig()
	cfg.Authorizer = broker.StandardAuthorizer
	cfg.AllowEveryone = true
	cfg.NumPartitions = 2
	f := &aclFixture{t: t, log: &authorizerLog{}}
	f.addr = start(t, cfg, broker.WithLog(slog.New(f.log))).Addr("PLAINTEXT")
	f.admin = client(t, f.addr, kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for kind, name := range map[acl.ResourceType]string{acl.Topic: "*", acl.Group: "*", acl.Cluster: acl.ClusterName} {
		f.addACL(acl.Binding{
			Pattern: acl.Pattern{Type: kind, Name: name, Kind: acl.Literal}, Principal: "User:ANONYMOUS", Host: "127.0.0.1",
			Operation: acl.All, Permission: acl.Allow,
		})
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	for _, name := range []string{"open", "shut"} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic = name
		topic.NumPartitions = 2
		topic.ReplicationFactor = 1
		create.Topics = append(create.Topics, topic)
	}
	if _, err := create.RequestWith(testContext(t), f.admin); err != nil {
		t.Fatal(err)
	}
	return f
}

// addACL creates an ACL.
func (f *aclFixture) addACL(b acl.Binding) {
	f.t.Helper()
	c := kmsg.NewCreateACLsRequestCreation()
	c.ResourceType = kmsg.ACLResourceType(b.Type)
	c.ResourceName = b.Name
	c.ResourcePatternType = kmsg.ACLResourcePatternType(b.Kind)
	c.Principal = b.Principal
	c.Host = b.Host
	c.Operation = kmsg.ACLOperation(b.Operation)
	c.PermissionType = kmsg.ACLPermissionType(b.Permission)
	req := kmsg.NewPtrCreateACLsRequest()
	req.Creations = append(req.Creations, c)
	resp, err := req.RequestWith(testContext(f.t), f.admin)
	if err != nil || resp.Results[0].ErrorCode != 0 {
		f.t.Fatalf("create %v: %v, %+v", b, err, resp)
	}
}

// guestReadACL returns an ACL that allows or denies reading the topic "open" from the guest's address.
func guestReadACL(p acl.Permission) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Type: acl.Topic, Name: "open", Kind: acl.Literal}, Principal: "User:ANONYMOUS", Host: "127.0.0.2/31",
		Operation: acl.Read, Permission: p,
	}
}

// dialAsGuest returns a connection from 127.0.0.2.
func (f *aclFixture) dialAsGuest() *rawConn {
	f.t.Helper()
	return dialFrom(f.t, "127.0.0.2", f.addr)
}

// metadataRequest returns a Metadata request for the named topics.
func metadataRequest(names ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	for _, name := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		req.Topics = append(req.Topics, topic)
	}
	return req
}

// fetchRequest returns a request that fetches up to 1 MiB from the start of the given partitions, and waits at most
// waitMillis for the first byte.
func fetchRequest(topic string, waitMillis int32, partitions ...int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 12
	req.MaxWaitMillis = waitMillis
	req.MinBytes = 1
	req.MaxBytes = 1 << 20
	fetchTopic := kmsg.NewFetchRequestTopic()
	fetchTopic.Topic = topic
	for _, p := range partitions {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.PartitionMaxBytes = p, 1<<20
		fetchTopic.Partitions = append(fetchTopic.Partitions, partition)
	}
	req.Topics = append(req.Topics, fetchTopic)
	return req
}

func TestDecisionsAreLoggedAsKafkaLogsThem(t *testing.T) {
	t.Parallel()
	g := newACLFixture(t)
	g.addACL(guestReadACL(acl.Allow))
	guest := g.dialAsGuest()
	roundTrip[*kmsg.FetchResponse](guest, fetchRequest("open", 0, 0, 1))
	roundTrip[*kmsg.FetchResponse](guest, fetchRequest("shut", 0, 0, 1))
	roundTrip[*kmsg.MetadataResponse](guest, metadataRequest())
	roundTrip[*kmsg.MetadataResponse](guest, metadataRequest("shut"))
	id := kmsg.NewPtrInitProducerIDRequest()
	id.Version = 4
	roundTrip[*kmsg.InitProducerIDResponse](guest, id)
	const who, where = "Principal = User:ANONYMOUS is ", " from host = 127.0.0.2 on resource = "
	for _, line := range []string{
		"DEBUG " + who + "Allowed operation = READ" + where + "Topic:LITERAL:open for request = Fetch with resourceRefCount = 2 based on rule " +
			"MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=open, patternType=LITERAL, principal=User:ANONYMOUS, host=127.0.0.2/31, operation=READ, permissionType=ALLOW])",
		"INFO " + who + "Denied operation = READ" + where + "Topic:LITERAL:shut for request = Fetch with resourceRefCount = 2 based on rule DefaultDeny",
		"DEBUG " + who + "Allowed operation = DESCRIBE" + where + "Topic:LITERAL:open for request = Metadata with resourceRefCount = 1 based on rule " +
			"MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=open, patternType=LITERAL, principal=User:ANONYMOUS, host=127.0.0.2/31, operation=READ, permissionType=ALLOW])",
		"DEBUG-4 " + who + "Denied operation = DESCRIBE" + where + "Topic:LITERAL:shut for request = Metadata with resourceRefCount = 1 based on rule DefaultDeny",
		"INFO " + who + "Denied operation = DESCRIBE" + where + "Topic:LITERAL:shut for request = Metadata with resourceRefCount = 1 based on rule DefaultDeny",
		"DEBUG-4 " + who + "Denied operation = IDEMPOTENT_WRITE" + where + "Cluster:LITERAL:kafka-cluster for request = InitProducerId with resourceRefCount = 1 based on rule DefaultDeny",
	} {
		if !g.log.has(line) {
			t.Errorf("no line\n%s\nin\n%q", line, g.log.lines)
		}
	}
}

func TestAWaitingFetchGetsNothingOnceItsReaderIsDenied(t *testing.T) {
	t.Parallel()
	g := newACLFixture(t)
	g.addACL(guestReadACL(acl.Allow))
	guest := g.dialAsGuest()
	req := fetchRequest("open", 30_000, 0)
	guest.send(req)
	g.log.await(t, "User:ANONYMOUS is Allowed operation = READ from host = 127.0.0.2 on resource = Topic:LITERAL:open for request = Fetch", 1)
	g.addACL(guestReadACL(acl.Deny))
	if err := g.admin.ProduceSync(testContext(t), &kgo.Record{Topic: "open", Value: []byte("a secret")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	body, err := guest.readResponse(resp.IsFlexible())
	if err != nil {
		t.Fatal(err)
	}
	if err := resp.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 29 || len(p.RecordBatches) != 0 {
		t.Errorf("error %d with %d bytes of records, want 29 and none", p.ErrorCode, len(p.RecordBatches))
	}
}

func TestACLChangeAppliesToOpenConnections(t *testing.T) {
	t.Parallel()
	g := newACLFixture(t)
	guest := g.dialAsGuest()
	code := func() int16 {
		return roundTrip[*kmsg.MetadataResponse](guest, metadataRequest("open")).Topics[0].ErrorCode
	}
	if got := code(); got != 29 {
		t.Errorf("without a rule: %d, want 29", got)
	}
	g.addACL(guestReadACL(acl.Allow))
	if got := code(); got != 0 {
		t.Errorf("once it is allowed: %d, want 0", got)
	}
	deny := guestReadACL(acl.Deny)
	deny.Operation = acl.Describe
	g.addACL(deny)
	if got := code(); got != 29 {
		t.Errorf("once it is denied: %d, want 29", got)
	}
}
