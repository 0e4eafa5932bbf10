package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// maxQuotaRows bounds each list of client quotas in a DescribeLimits response.
const maxQuotaRows = 1_000

// describeQuotas returns the client quotas with their usage, and the throttled clients that match the listener and
// address of filter. Each list is cut at maxQuotaRows.
func (s *Server) describeQuotas(filter *connFilter) *protocol.DescribeLimitsResponseClientQuotas {
	quotas, throttled := s.quotaRows(), s.throttledRows(filter)
	return &protocol.DescribeLimitsResponseClientQuotas{
		QuotaCount: int32(len(quotas)), Quotas: quotas[:min(len(quotas), maxQuotaRows)],
		ThrottledCount: int32(len(throttled)), Throttled: throttled[:min(len(throttled), maxQuotaRows)],
	}
}

// quotaRows lists the quotas of users and client IDs with their usage, sorted by the used fraction of the quota,
// highest first.
func (s *Server) quotaRows() []protocol.DescribeLimitsResponseQuota {
	type key struct {
		name   string
		entity quota.ClientEntity
	}
	var rows []protocol.DescribeLimitsResponseQuota
	rowIndex := map[key]int{}
	enforced := s.opts.Quotas.enforced()
	for _, stored := range s.opts.Metadata.Image().Quotas() {
		entity := clientEntity(stored.Entity)
		if entity == (quota.ClientEntity{}) { // an IP quota
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(stored.Values)) {
			rowIndex[key{name, entity}] = len(rows)
			rows = append(rows, protocol.DescribeLimitsResponseQuota{
				Name: name, Value: stored.Values[name], Enforced: enforced[name] != nil,
				User: ShortName(entity.User.Value), DefaultUser: entity.User.Default,
				ClientID:        ShortName(entity.ClientID.Value),
				DefaultClientID: entity.ClientID.Default,
			})
		}
	}
	for name, rates := range enforced {
		for _, u := range rates.Usage() {
			if i, listed := rowIndex[key{name, u.Entity}]; listed && u.PerSecond > 0 {
				addUsage(&rows[i], &u)
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b protocol.DescribeLimitsResponseQuota) int {
		return cmp.Compare(b.InUse/b.Value, a.InUse/a.Value)
	})
	return rows
}

// addUsage adds one group of clients that falls under a quota to that quota's row. The row reports the rate of the
// busiest group.
func addUsage(row *protocol.DescribeLimitsResponseQuota, usage *quota.Usage) {
	row.Groups++
	row.Overflow = row.Overflow || usage.Overflow
	if usage.PerSecond > row.InUse {
		row.InUse = usage.PerSecond
		row.BusiestUser = ShortName(usage.Group.User)
		row.BusiestClientID = ShortName(usage.Group.ClientID)
	}
}

// throttledRows counts the muted connections that match the listener and address of filter, grouped by user, client ID
// and cause. The longest remaining wait comes first.
func (s *Server) throttledRows(filter *connFilter) []protocol.DescribeLimitsResponseThrottled {
	type key struct{ user, clientID, cause string }
	var rows []protocol.DescribeLimitsResponseThrottled
	rowIndex := map[key]int{}
	for conn := range s.opts.Connections() {
		mute, muted := conn.Muted()
		if !muted {
			continue
		}
		otherListener := filter.listener != nil && conn.Listener().Name != *filter.listener
		otherAddress := filter.address != nil && !filter.address.Contains(conn.Remote().Addr())
		if otherListener || otherAddress {
			continue
		}
		id := conn.Identity()
		k := key{id.Name, id.ClientID, mute.Cause}
		if _, listed := rowIndex[k]; !listed {
			rowIndex[k] = len(rows)
			rows = append(rows, protocol.DescribeLimitsResponseThrottled{
				User: ShortName(k.user), ClientID: ShortName(k.clientID), Cause: k.cause,
			})
		}
		row := &rows[rowIndex[k]]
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
	const maxBytes = 256
	if len(name) <= maxBytes {
		return strings.ToValidUTF8(name, "\uFFFD")
	}
	return strings.ToValidUTF8(name[:maxBytes], "") + "…"
}
