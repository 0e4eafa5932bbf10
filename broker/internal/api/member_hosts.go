package api

import (
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// memberHosts records the client host of each group member that joins or heartbeats through this broker, because a
// remote engine sees only the broker's address. Brokers need not share these records: the members of a group and the
// clients that describe the group all connect to the broker in front of the group's coordinator. After a restart, a
// host is unknown until the member's next heartbeat. Entries may be removed after memberExpiry. memberHosts is safe for
// concurrent use.
type memberHosts struct {
	mu             sync.Mutex
	hosts          map[string]memberHost // keyed by group ID and member ID
	sizeAfterSweep int                   // number of entries after expired ones were last removed
}

type memberHost struct {
	host     string
	lastSeen time.Time
}

// record stores a member's host. Once the map is large, it also removes expired entries each time the map has doubled
// in size.
func (m *memberHosts) record(group, member, host string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hosts == nil {
		m.hosts = map[string]memberHost{}
	}
	m.hosts[group+"\x00"+member] = memberHost{host, time.Now()}
	const minSweepSize = 1000
	if len(m.hosts) > 2*max(m.sizeAfterSweep, minSweepSize) {
		maps.DeleteFunc(m.hosts, func(_ string, h memberHost) bool { return time.Since(h.lastSeen) > memberExpiry })
		m.sizeAfterSweep = len(m.hosts)
	}
}

// host returns a member's host in Kafka's format, or "" if it is unknown.
func (m *memberHosts) host(group, member string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.hosts[group+"\x00"+member].host
}

// valueOr returns *value, or fallback if value is nil or empty.
func valueOr(value *string, fallback string) string {
	if value != nil && *value != "" {
		return *value
	}
	return fallback
}

// recordMemberHost records the client's address as the host of a group member, if the engine is remote and the
// response's error code is 0.
func (c *call) recordMemberHost(code int16, group, member string) {
	if code == 0 && member != "" && c.server.opts.Engine.IsRemote() {
		c.server.memberHosts.record(group, member, "/"+network.JavaAddr(c.conn.Remote().Addr()))
	}
}

// setMemberHosts replaces the hosts of a group's members with the recorded ones if the engine is remote. Such an engine
// reports the broker's address for every member.
func setMemberHosts[M any](c *call, group string, groupMembers []M, fields func(*M) (member string, host *string)) {
	if !c.server.opts.Engine.IsRemote() {
		return
	}
	for i := range groupMembers {
		member, host := fields(&groupMembers[i])
		*host = c.server.memberHosts.host(group, member)
	}
}

// classicMemberFields returns the ID and the host field of a classic group's member, for [setMemberHosts].
func classicMemberFields(m *kmsg.DescribeGroupsResponseGroupMember) (string, *string) {
	return m.MemberID, &m.ClientHost
}

// consumerMemberFields returns the ID and the host field of a consumer group's member, for [setMemberHosts].
func consumerMemberFields(m *kmsg.ConsumerGroupDescribeResponseGroupMember) (string, *string) {
	return m.MemberID, &m.ClientHost
}

// shareMemberFields returns the ID and the host field of a share group's member, for [setMemberHosts].
func shareMemberFields(m *kmsg.ShareGroupDescribeResponseGroupMember) (string, *string) {
	return m.MemberID, &m.ClientHost
}
