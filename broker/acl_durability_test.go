package broker_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// aclWriter creates ACLs, ten per request, until its broker is killed.
type aclWriter struct {
	name string
	// one new topic per acknowledged request; the suffix " less" marks an acknowledged deletion of some of its ACLs
	acknowledged []string
	requests     int
}

// aclsPerRequest is the number of ACLs that an aclWriter creates per request, and aclsDeleted the number of them that
// it deletes after every third request.
const aclsPerRequest, aclsDeleted = 10, 3

// write creates ACLs until the connection breaks. After every third request, it deletes some of that request's ACLs.
func (w *aclWriter) write(t *testing.T, addr netip.AddrPort) {
	t.Helper()
	r := dial(t, addr)
	for {
		topic := fmt.Sprintf("%s-%d", w.name, w.requests)
		w.requests++
		req := kmsg.NewPtrCreateACLsRequest()
		req.Version, req.Creations = 3, manyACLs(topic, aclsPerRequest)
		if !r.tryACLRequest(req) {
			return
		}
		w.acknowledged = append(w.acknowledged, topic)
		if w.requests%3 != 0 {
			continue
		}
		remove := kmsg.NewPtrDeleteACLsRequest()
		remove.Version = 3
		for i := range aclsDeleted {
			f := kmsg.NewDeleteACLsRequestFilter()
			f.ResourceType = kmsg.ACLResourceTypeAny
			f.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
			f.Operation = kmsg.ACLOperationAny
			f.PermissionType = kmsg.ACLPermissionTypeAny
			f.ResourceName, f.Host = &topic, new(fmt.Sprintf("10.0.%d.0/24", i))
			remove.Filters = append(remove.Filters, f)
		}
		// Until the deletion is acknowledged, the topic may have either number of ACLs, so take it off the list.
		w.acknowledged = w.acknowledged[:len(w.acknowledged)-1]
		if !r.tryACLRequest(remove) {
			return
		}
		w.acknowledged = append(w.acknowledged, topic+" less")
	}
}

// tryACLRequest sends a CreateAcls or DeleteAcls request, and reports whether a response arrived in which every part
// succeeded.
func (r *rawConn) tryACLRequest(req kmsg.Request) bool {
	if _, err := r.conn.Write(encodeRequest(req)); err != nil {
		return false
	}
	var size [4]byte
	if _, err := io.ReadFull(r.conn, size[:]); err != nil {
		return false
	}
	response := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(r.conn, response); err != nil {
		return false
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(response[flexibleHeaderSize:]); err != nil {
		r.t.Errorf("decode: %v", err)
		return false
	}
	switch resp := resp.(type) {
	case *kmsg.CreateACLsResponse:
		return !slices.ContainsFunc(resp.Results, func(r kmsg.CreateACLsResponseResult) bool { return r.ErrorCode != 0 })
	case *kmsg.DeleteACLsResponse:
		return !slices.ContainsFunc(resp.Results, func(r kmsg.DeleteACLsResponseResult) bool { return r.ErrorCode != 0 || len(r.MatchingACLs) != 1 })
	}
	return false
}

// countACLsPerTopic returns the number of ACLs of each topic.
func (r *rawConn) countACLsPerTopic() map[string]int {
	r.t.Helper()
	count := map[string]int{}
	for _, rule := range r.allACLs("") {
		topic, _, _ := strings.Cut(rule, " ")
		count[topic]++
	}
	return count
}

// The ACLs of one request are one atomic change. After a kill all of them exist, or possibly none if the request was
// not acknowledged.
func TestACLRequestsAreAtomicAndSurviveKill9UnderLoad(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var writers []*aclWriter
	for round := range 4 {
		b := startChild(t, dir, childAuthorizerEnv+"=1")
		addr := netip.MustParseAddrPort(b.addr)
		reader := dial(t, addr)
		aclCounts := reader.countACLsPerTopic()
		total := 0
		for topic, n := range aclCounts {
			total += n
			if n != aclsPerRequest && n != aclsPerRequest-aclsDeleted {
				t.Errorf("%d rules of %s are there: a request in part", n, topic)
			}
		}
		for _, w := range writers {
			for _, entry := range w.acknowledged {
				topic, partlyDeleted := strings.CutSuffix(entry, " less")
				want := aclsPerRequest
				if partlyDeleted {
					want -= aclsDeleted
				}
				if aclCounts[topic] != want {
					t.Errorf("%d rules of %s are there, and %d were acknowledged", aclCounts[topic], topic, want)
				}
			}
			if lost := w.requests - len(w.acknowledged); lost > 1 {
				t.Errorf("%s has %d requests without an answer", w.name, lost)
			}
		}
		if round == 3 { // the last start only checks the ACLs
			break
		}
		var writing sync.WaitGroup
		for i := range 4 {
			w := &aclWriter{name: fmt.Sprintf("w%d-%d", round, i)}
			writers = append(writers, w)
			writing.Go(func() { w.write(t, addr) })
		}
		// wait for 500 new ACLs, so that the broker is killed while the writers are busy
		for len(reader.allACLs("")) < total+500 {
		}
		b.kill()
		writing.Wait()
	}
}
