package inspect

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Quotas that were read from Apache Kafka have no usage: InUse is NaN, and ThrottledCount is negative.

// quotaTableRows is how many rows each quota table shows. JSON has all that the broker sent.
const quotaTableRows = 20

// jsonClientQuotas holds one broker's quotas for users and client IDs. Unknown values are null.
type jsonClientQuotas struct {
	// the total number of quotas, including those that are not listed
	QuotaCount     int32           `json:"quotaCount"`
	Quotas         []jsonQuota     `json:"quotas"`
	ThrottledCount *int32          `json:"throttledCount"`
	Throttled      []jsonThrottled `json:"throttled"`
}

type jsonQuota struct {
	Name     string             `json:"name"`
	Entity   map[string]*string `json:"entity"` // by type, user or client-id; null is the default
	Value    *float64           `json:"value"`
	Enforced bool               `json:"enforced"`
	Usage    *jsonQuotaUsage    `json:"usage"`
}

type jsonQuotaUsage struct {
	InUse           *float64 `json:"inUse"` // bytes per second of the busiest group
	Groups          int32    `json:"groups"`
	BusiestUser     *string  `json:"busiestUser"`
	BusiestClientID *string  `json:"busiestClientId"`
	Overflow        bool     `json:"overflow"`
	CountedBy       string   `json:"countedBy"`
}

type jsonThrottled struct {
	User        string `json:"user"`
	ClientID    string `json:"clientId"`
	Cause       string `json:"cause"`
	Connections int32  `json:"connections"`
	RemainingMs int64  `json:"remainingMs"`
}

// quotasToJSON converts a broker's client quotas and throttled clients for JSON output. It returns nil if the broker
// reports no client quotas.
func quotasToJSON(quotas *protocol.DescribeLimitsResponseClientQuotas) *jsonClientQuotas {
	if quotas == nil {
		return nil
	}
	doc := &jsonClientQuotas{QuotaCount: quotas.QuotaCount, Quotas: make([]jsonQuota, len(quotas.Quotas))}
	for i := range quotas.Quotas {
		q := &quotas.Quotas[i]
		doc.Quotas[i] = jsonQuota{Name: q.Name, Entity: map[string]*string{}, Value: finiteOrNull(q.Value), Enforced: q.Enforced}
		if q.User != "" || q.DefaultUser {
			doc.Quotas[i].Entity["user"] = orNull(q.User)
		}
		if q.ClientID != "" || q.DefaultClientID {
			doc.Quotas[i].Entity["client-id"] = orNull(q.ClientID)
		}
		if q.Enforced && !math.IsNaN(q.InUse) {
			doc.Quotas[i].Usage = &jsonQuotaUsage{
				finiteOrNull(q.InUse), q.Groups, orNull(q.BusiestUser), orNull(q.BusiestClientID), q.Overflow, protocol.CountedByBroker,
			}
		}
	}
	if quotas.ThrottledCount >= 0 {
		doc.ThrottledCount = &quotas.ThrottledCount
		doc.Throttled = make([]jsonThrottled, len(quotas.Throttled))
		for i, t := range quotas.Throttled {
			doc.Throttled[i] = jsonThrottled{t.User, t.ClientID, t.Cause, t.Connections, t.RemainingMillis}
		}
	}
	return doc
}

// writeQuotas writes the tables of client quotas and throttled clients, where they have rows.
func writeQuotas(text *strings.Builder, all *protocol.DescribeLimitsResponseClientQuotas) error {
	if all == nil {
		return nil
	}
	quotas := [][]string{{"QUOTA", "USER", "CLIENT ID", "VALUE", "IN USE", "BUSIEST"}}
	for i := range all.Quotas {
		q := &all.Quotas[i]
		quotas = append(quotas, []string{
			textfmt.Printable(q.Name), entityName(q.User, q.DefaultUser), entityName(q.ClientID, q.DefaultClientID), quotaValue(q), quotaUse(q), busiestGroup(q),
		})
	}
	throttled := [][]string{{"THROTTLED USER", "CLIENT ID", "BY", "CONNECTIONS", "TIME LEFT"}}
	for _, t := range all.Throttled {
		throttled = append(throttled, []string{
			textfmt.ShownName(t.User), textfmt.ShownName(t.ClientID), textfmt.Printable(t.Cause), strconv.Itoa(int(t.Connections)), textfmt.Age(time.Duration(t.RemainingMillis) * time.Millisecond),
		})
	}
	if err := writeFirstRows(text, quotas, all.QuotaCount, "quotas"); err != nil {
		return err
	}
	return writeFirstRows(text, throttled, all.ThrottledCount, "throttled clients")
}

// writeFirstRows writes a header and the first rows, and says how many of total that is.
func writeFirstRows(text *strings.Builder, rows [][]string, total int32, what string) error {
	shown := min(len(rows)-1, quotaTableRows)
	if shown == 0 {
		return nil
	}
	text.WriteByte('\n')
	l := textfmt.Layout{CutEnd: []string{"USER", "THROTTLED USER"}, CutMiddle: []string{"CLIENT ID", "BUSIEST"}}
	if err := l.Print(text, rows[:1+shown]); err != nil {
		return err
	}
	if shown < int(total) {
		fmt.Fprintf(text, "… %d of %d %s are shown (--format json has more)\n", shown, total, what)
	}
	return nil
}

// entityName quotes a name that looks like one of the table's own marks.
func entityName(name string, isDefault bool) string {
	const byDefault = "<default>"
	switch {
	case isDefault:
		return byDefault
	case name == byDefault:
		return strconv.Quote(name)
	}
	return textfmt.ShownName(name)
}

func quotaValue(q *protocol.DescribeLimitsResponseQuota) string {
	const plainBelow = 1e12
	text := strconv.FormatFloat(q.Value, 'g', 6, 64)
	if q.Value == math.Trunc(q.Value) && math.Abs(q.Value) < plainBelow {
		text = strconv.FormatFloat(q.Value, 'f', 0, 64)
	}
	if q.Name == protocol.ProducerByteRate || q.Name == protocol.ConsumerByteRate {
		return text + " B/s"
	}
	return text
}

func quotaUse(q *protocol.DescribeLimitsResponseQuota) string {
	switch {
	case !q.Enforced:
		return "not enforced"
	case math.IsNaN(q.InUse):
		return textfmt.Unknown
	}
	return strconv.FormatFloat(q.InUse, 'f', 0, 64) + " B/s"
}

// busiestGroup names the clients whose rate is shown, for an entity with a default: each of its groups gets the whole quota.
func busiestGroup(q *protocol.DescribeLimitsResponseQuota) string {
	if q.Groups <= 0 || !q.DefaultUser && !q.DefaultClientID {
		return textfmt.Unknown
	}
	name := q.BusiestUser + q.BusiestClientID
	switch {
	case name == "":
		name = "overflow group"
	case q.BusiestUser != "" && q.BusiestClientID != "":
		name = q.BusiestUser + ", " + q.BusiestClientID
	}
	return fmt.Sprintf("%s (of %d)", textfmt.Printable(name), q.Groups)
}
