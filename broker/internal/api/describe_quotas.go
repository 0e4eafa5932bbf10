package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/broker/quota"
)

// mostQuotaRows bounds each list of client quotas in a DescribeLimits response.
const mostQuotaRows = 1_000

// describeQuotas returns the client quotas with their use, and the throttled clients of one listener or of all.
func (s *Server) describeQuotas(f *filter) *protocol.DescribeLimitsResponseClientQuotas {
	quotas, throttled := s.quotaRows(), s.throttledRows(f)
	return &protocol.DescribeLimitsResponseClientQuotas{
		QuotaCount: int32(len(quotas)), Quotas: quotas[:min(len(quotas), mostQuotaRows)],
		ThrottledCount: int32(len(throttled)), Throttled: throttled[:min(len(throttled), mostQuotaRows)],
	}
}

// quotaRows lists the quotas of users and client IDs, the most used first.
func (s *Server) quotaRows() []protocol.DescribeLimitsResponseQuota {
	type key struct {
		name   string
		entity quota.ClientEntity
	}
	var rows []protocol.DescribeLimitsResponseQuota
	at := map[key]int{}
	enforced := s.o.Quotas.enforced()
	for _, stored := range s.o.Metadata.Image().Quotas() {
		e := clientEntity(stored.Entity)
		if e == (quota.ClientEntity{}) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(stored.Values)) {
			at[key{name, e}] = len(rows)
			rows = append(rows, protocol.DescribeLimitsResponseQuota{
				Name: name, Value: stored.Values[name], Enforced: enforced[name] != nil,
				User: ShortName(e.User.Value), DefaultUser: e.User.Default, ClientID: ShortName(e.ClientID.Value), DefaultClientID: e.ClientID.Default,
			})
		}
	}
	for name, rates := range enforced {
		for _, u := range rates.Usage() {
			if i, listed := at[key{name, u.Entity}]; listed && u.PerSecond > 0 {
				addUsage(&rows[i], &u)
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b protocol.DescribeLimitsResponseQuota) int {
		return cmp.Compare(b.InUse/b.Value, a.InUse/a.Value)
	})
	return rows
}

func addUsage(row *protocol.DescribeLimitsResponseQuota, u *quota.Usage) {
	row.Groups++
	row.Overflow = row.Overflow || u.Overflow
	if u.PerSecond > row.InUse {
		row.InUse, row.BusiestUser, row.BusiestClientID = u.PerSecond, ShortName(u.Group.User), ShortName(u.Group.ClientID)
	}
}

// throttledRows counts the muted connections that pass f by user, client ID and cause, the longest wait first.
func (s *Server) throttledRows(f *filter) []protocol.DescribeLimitsResponseThrottled {
	type key struct{ user, clientID, cause string }
	var rows []protocol.DescribeLimitsResponseThrottled
	at := map[key]int{}
	for c := range s.o.Connections() {
		mute, muted := c.Muted()
		if !muted || f.listener != nil && c.Listener().Name != *f.listener || f.address != nil && !f.address.Contains(c.Remote().Addr()) {
			continue
		}
		id := c.Identity()
		k := key{id.Name, id.ClientID, mute.Cause}
		if _, listed := at[k]; !listed {
			at[k] = len(rows)
			rows = append(rows, protocol.DescribeLimitsResponseThrottled{User: ShortName(k.user), ClientID: ShortName(k.clientID), Cause: k.cause})
		}
		row := &rows[at[k]]
		row.Connections++
		row.RemainingMillis = max(row.RemainingMillis, time.Until(mute.Until).Milliseconds())
	}
	slices.SortStableFunc(rows, func(a, b protocol.DescribeLimitsResponseThrottled) int {
		return cmp.Compare(b.RemainingMillis, a.RemainingMillis)
	})
	return rows
}

// ShortName returns a user name or client ID as valid UTF-8. A name of more than 256 bytes is cut and ends in "…".
func ShortName(name string) string {
	const most = 256
	if len(name) <= most {
		return strings.ToValidUTF8(name, "\uFFFD")
	}
	return strings.ToValidUTF8(name[:most], "") + "…"
}
