package inspect

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// JSONLimits is the output of limits show --format json. Errors lists the brokers that failed.
type JSONLimits struct {
	Brokers []jsonBrokerLimits `json:"brokers"`
	Errors  []cli.JSONError    `json:"errors"`
}

type jsonBrokerLimits struct {
	NodeID    int32               `json:"nodeId"`
	Time      *string             `json:"time"`
	Limits    []jsonLimit         `json:"limits"`
	Listeners []jsonListenerState `json:"listeners"`
	// the total number of addresses, including those that are not listed
	AddressCount int32               `json:"addressCount"`
	Addresses    []jsonAddressLimits `json:"addresses"`
	ClientQuotas *jsonClientQuotas   `json:"clientQuotas"` // null if the broker reports none
}

// jsonLimit describes one limit. Value and HeadRoom are null if the limit is not set. A negative HeadRoom means that
// the limit is exceeded.
type jsonLimit struct {
	Name         string   `json:"name"`
	Scope        string   `json:"scope"`        // broker, listener or address
	ListenerName *string  `json:"listenerName"` // set if the scope is listener
	Unit         string   `json:"unit"`
	Value        *int64   `json:"value"`
	InUse        *float64 `json:"inUse"`
	HeadRoom     *float64 `json:"headRoom"`
	Source       string   `json:"source"`
	SetBy        *string  `json:"setBy"`
	CountedBy    string   `json:"countedBy"`
	Exactness    string   `json:"exactness"`
}

type jsonListenerState struct {
	ListenerName     string          `json:"listenerName"`
	SecurityProtocol string          `json:"securityProtocol"`
	Port             int32           `json:"port"`
	TLS              bool            `json:"tls"`
	Protected        bool            `json:"protected"`
	Connections      *int64          `json:"connections"`
	AcceptQueue      jsonAcceptQueue `json:"acceptQueue"`
	Held             *jsonHeld       `json:"heldByAcceptor"`
	Throttled        *int64          `json:"heldByRate"`
	Queued           *int64          `json:"queued"`
	// how Connections was counted; AcceptQueue has a CountedBy field of its own
	CountedBy string              `json:"countedBy"`
	Exactness string              `json:"exactness"`
	Blocked   jsonBlockedFraction `json:"acceptorBlocked"`
	Next      *jsonNext           `json:"next"`
}

type jsonAcceptQueue struct {
	Length    *int64  `json:"length"`
	Backlog   *int64  `json:"backlog"`
	Overflows *int64  `json:"overflows"`
	CountedBy string  `json:"countedBy"`
	Exactness string  `json:"exactness"`
	Why       *string `json:"why"`
}

// jsonHeld describes the socket that an acceptor holds while it waits for a slot or for a rate limit.
type jsonHeld struct {
	Address  string  `json:"address"`
	Since    *string `json:"since"`
	WaitsFor *string `json:"waitsFor"`
	Scope    *string `json:"scope"`
	DelayMs  int64   `json:"delayMs"`
}

// jsonBlockedFraction holds the fraction of time, from 0 to 1, that a listener's acceptor was blocked.
type jsonBlockedFraction struct {
	Mean           *float64 `json:"mean"`
	OneMinute      *float64 `json:"oneMinute"`
	FiveMinutes    *float64 `json:"fiveMinutes"`
	FifteenMinutes *float64 `json:"fifteenMinutes"`
}

// jsonNext describes what would happen to the next connection, and which limit would cause it.
type jsonNext struct {
	Outcome string  `json:"outcome"`
	Limit   *string `json:"limit"`
	Scope   *string `json:"scope"`
	Millis  int64   `json:"millis"`
}

type jsonAddressLimits struct {
	Address     string  `json:"address"`
	Connections *int64  `json:"connections"`
	Max         *int64  `json:"max"`
	MaxSource   string  `json:"maxSource"`
	MaxSetBy    *string `json:"maxSetBy"`
	// PerSecond is the address's current rate of new connections. It is null if the address has no rate limit, because
	// its rate is then not measured.
	PerSecond  *float64  `json:"perSecond"`
	Rate       *int64    `json:"rate"`
	RateSource string    `json:"rateSource"`
	RateOwn    bool      `json:"rateOwn"`
	CountedBy  string    `json:"countedBy"`
	Exactness  string    `json:"exactness"`
	Next       *jsonNext `json:"next"`
}

// limitsToJSON converts one broker's limits, listeners, addresses and client quotas for JSON output.
func limitsToJSON(resp *protocol.DescribeLimitsResponse) jsonBrokerLimits {
	doc := jsonBrokerLimits{
		NodeID: resp.NodeID, Time: textfmt.Timestamp(resp.Time), AddressCount: resp.AddressCount, Limits: make([]jsonLimit, len(resp.Limits)),
		Listeners: make([]jsonListenerState, len(resp.Listeners)), Addresses: make([]jsonAddressLimits, len(resp.Addresses)),
		ClientQuotas: quotasToJSON(resp.ClientQuotas),
	}
	for i := range resp.Limits {
		l := &resp.Limits[i]
		doc.Limits[i] = jsonLimit{
			Name: l.Name, Scope: l.Scope, ListenerName: orNull(l.ListenerName), Unit: l.Unit, Value: limitValue(l.Value), InUse: finiteOrNull(l.InUse),
			Source: l.Source, SetBy: orNull(l.SetBy), CountedBy: l.CountedBy, Exactness: l.Exactness,
		}
		if l.Value != protocol.NoLimit {
			doc.Limits[i].HeadRoom = finiteOrNull(float64(l.Value) - l.InUse)
		}
	}
	for i := range resp.Listeners {
		l := &resp.Listeners[i]
		doc.Listeners[i] = jsonListenerState{
			ListenerName: l.ListenerName, SecurityProtocol: l.SecurityProtocol, Port: l.Port, TLS: l.TLS, Protected: l.Protected,
			Connections: observe.CountOf(l.Connections).JSON(), AcceptQueue: acceptQueueToJSON(&l.AcceptQueue),
			Throttled: observe.CountOf(l.Throttled).JSON(), Queued: observe.CountOf(l.Queued).JSON(), Next: nextToJSON(&l.Next),
			Blocked: jsonBlockedFraction{finiteOrNull(l.Blocked), finiteOrNull(l.BlockedOneMinute), finiteOrNull(l.BlockedFiveMinutes), finiteOrNull(l.BlockedFifteenMinutes)},
		}
		doc.Listeners[i].CountedBy, doc.Listeners[i].Exactness = countedBy(resp, l.Connections)
		if h := l.Held; h != nil {
			doc.Listeners[i].Held = &jsonHeld{h.Address, textfmt.Timestamp(h.Since), orNull(h.WaitsFor), orNull(h.Scope), h.DelayMillis}
		}
	}
	for i := range resp.Addresses {
		addr := &resp.Addresses[i]
		doc.Addresses[i] = jsonAddressLimits{
			Address: addr.Address, Connections: observe.CountOf(addr.Connections).JSON(), Max: limitValue(addr.Max), MaxSource: addr.MaxSource, MaxSetBy: orNull(addr.MaxSetBy),
			Rate: limitValue(addr.Rate), RateSource: addr.RateSource, RateOwn: addr.RateOwn, Next: nextToJSON(&addr.Next),
		}
		doc.Addresses[i].CountedBy, doc.Addresses[i].Exactness = countedBy(resp, addr.Connections)
		if addr.Rate != protocol.NoLimit {
			doc.Addresses[i].PerSecond = finiteOrNull(addr.InUseRate)
		}
	}
	return doc
}

// acceptQueueToJSON converts the state of an accept queue for JSON output. Counts that are unknown become null.
func acceptQueueToJSON(q *protocol.DescribeLimitsResponseQueue) jsonAcceptQueue {
	known := q.Exactness != protocol.ExactnessUnknown
	return jsonAcceptQueue{
		ptrIf(known, q.Length), ptrIf(known, q.Backlog), ptrIf(q.Overflows >= 0, q.Overflows),
		q.CountedBy, q.Exactness, orNull(q.Why),
	}
}

// nextToJSON converts the predicted outcome for the next connection for JSON output. It returns nil if there is no
// prediction.
func nextToJSON(n *protocol.DescribeLimitsResponseNext) *jsonNext {
	return ptrIf(n.Outcome != "", jsonNext{n.Outcome, orNull(n.Limit), orNull(n.Scope), n.Millis})
}

// limitValue returns a pointer to n, or nil if n means that there is no limit.
func limitValue(n int64) *int64 { return ptrIf(n != protocol.NoLimit && n != kafkalimits.Unknown, n) }

// finiteOrNull returns a pointer to f, or nil if f is NaN or infinite, which JSON cannot represent.
func finiteOrNull(f float64) *float64 { return ptrIf(!math.IsNaN(f) && !math.IsInf(f, 0), f) }

// printLimits writes the brokers' limits as JSON or as tables. err holds the errors of the brokers that failed, and
// appears only in the JSON.
func (o *limitsOptions) printLimits(env cli.Env, responses []*protocol.DescribeLimitsResponse, err error) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, limitResponsesToJSON(responses, err))
	}
	var text strings.Builder
	if writeErr := writeLimits(&text, responses); writeErr != nil {
		return writeErr
	}
	_, err = io.WriteString(env.Stdout, text.String())
	noteUncounted(env, responses)
	return err
}

func limitResponsesToJSON(responses []*protocol.DescribeLimitsResponse, queryErr error) JSONLimits {
	return JSONLimits{mapSlice(responses, limitsToJSON), cli.JSONErrors(queryErr)}
}

// noteUncounted prints notes on standard error about gaps in the output: a per-IP limit for a host name, which is not
// resolved, and each accept queue that could not be counted exactly.
func noteUncounted(env cli.Env, responses []*protocol.DescribeLimitsResponse) {
	for _, resp := range responses {
		if kafkalimits.FromConfigs(resp) && len(resp.Addresses) > 0 && kafkalimits.IsHostName(resp.Addresses[0].Address) {
			fmt.Fprintf(env.Stderr, "brokerlab: broker %d has a limit for the host name %s, which is not resolved here: "+
				"the limit of an address without an override is unknown\n", resp.NodeID, textfmt.Printable(resp.Addresses[0].Address))
		}
		for i := range resp.Listeners {
			if q := &resp.Listeners[i].AcceptQueue; q.Why != "" {
				cli.Noting(env.Stderr)(fmt.Sprintf("broker %d: the accept queue of %s is %s: %s",
					resp.NodeID, textfmt.Printable(resp.Listeners[i].ListenerName), textfmt.Printable(q.Exactness), textfmt.Printable(q.Why)))
			}
		}
	}
}

// writeLimits writes the tables of each broker: its limits, listeners, held sockets, next connections, addresses and
// client quotas. It omits tables without rows.
func writeLimits(text *strings.Builder, responses []*protocol.DescribeLimitsResponse) error {
	for i, resp := range responses {
		if i > 0 {
			text.WriteByte('\n')
		}
		fmt.Fprintf(text, "broker %d, %s: %s\n", resp.NodeID, textfmt.Time(resp.Time), limitSources(resp))
		for _, table := range []struct {
			rows     [][]string
			flexible []int // the columns that may be truncated if the table is too wide
		}{
			{limitRows(resp), []int{1, 5}},   // OF, SET BY
			{listenerRows(resp), []int{0}},   // LISTENER
			{heldRows(resp), []int{0, 1}},    // LISTENER, HELD ADDRESS
			{nextRows(resp), []int{0, 1}},    // LISTENER, NEXT CONNECTION
			{addressRows(resp), []int{0, 5}}, // ADDRESS, NEXT CONNECTION
		} {
			if err := writeScreenTable(text, table.rows, table.flexible...); err != nil {
				return err
			}
		}
		if n := len(resp.Addresses); n < int(resp.AddressCount) {
			fmt.Fprintf(text, "… %d of %d addresses are shown (--addresses)\n", n, resp.AddressCount)
		}
		if err := writeQuotas(text, resp.ClientQuotas); err != nil {
			return err
		}
	}
	return nil
}

// limitRows returns the table of a broker's limits, with the usage and the source of each. The source of a listener's
// limit is marked "(broker's)" if the value comes from the broker-wide config of the same name.
func limitRows(resp *protocol.DescribeLimitsResponse) [][]string {
	rows := [][]string{{"LIMIT", "OF", "VALUE", "IN USE", "LEFT", "SET BY"}}
	for i := range resp.Limits {
		l := &resp.Limits[i]
		scope := l.ListenerName
		switch l.Scope {
		case protocol.ScopeAddress:
			scope = "each address"
		case protocol.ScopeBroker:
			scope = "broker"
		}
		source := textfmt.Printable(l.Source)
		if l.ListenerName != "" && l.SetBy == l.Name {
			source += " (broker's)"
		}
		rows = append(rows, []string{textfmt.Printable(l.Name), textfmt.Printable(scope), formatQuantity(l, float64(l.Value)), formatQuantity(l, l.InUse), formatHeadroom(l), source})
	}
	return rows
}

// formatQuantity formats n in the unit of the limit l. NaN becomes a dash, and [protocol.NoLimit] becomes "unlimited".
func formatQuantity(l *protocol.DescribeLimitsResponseLimit, n float64) string {
	switch {
	case math.IsNaN(n):
		return textfmt.Unknown
	case n == protocol.NoLimit:
		return "unlimited"
	case l.Unit != "connections/s":
		return strconv.FormatFloat(n, 'f', -1, 64)
	case n == math.Trunc(n):
		return strconv.FormatFloat(n, 'f', -1, 64) + "/s"
	}
	return strconv.FormatFloat(n, 'f', 1, 64) + "/s"
}

// formatHeadroom formats how much of a limit is still unused. It returns a dash if the limit is not set.
func formatHeadroom(l *protocol.DescribeLimitsResponseLimit) string {
	if l.Value == protocol.NoLimit {
		return textfmt.Unknown
	}
	return formatQuantity(l, float64(l.Value)-l.InUse)
}

// listenerRows returns the table of a broker's listeners, with their open and waiting connections.
func listenerRows(resp *protocol.DescribeLimitsResponse) [][]string {
	rows := [][]string{{"LISTENER", "PROTOCOL", "OPEN", "ACCEPT QUEUE", "OVERFLOWS", "HELD", "HELD BY RATE", "QUEUED", "BLOCKED"}}
	for i := range resp.Listeners {
		l := &resp.Listeners[i]
		rows = append(rows, []string{
			textfmt.Printable(l.ListenerName), textfmt.Printable(l.SecurityProtocol), observe.CountOf(l.Connections).String(), formatQueueLength(&l.AcceptQueue), formatOverflows(&l.AcceptQueue),
			heldCount(resp, l), observe.CountOf(l.Throttled).String(), observe.CountOf(l.Queued).String(), formatPercent(l.BlockedOneMinute),
		})
	}
	return rows
}

// heldCount formats the number of sockets that a listener's acceptor holds, which is 0 or 1. It returns a dash if the
// limits were derived from the broker's configs, which do not reveal that number.
func heldCount(resp *protocol.DescribeLimitsResponse, l *protocol.DescribeLimitsResponseListener) string {
	switch {
	case kafkalimits.FromConfigs(resp):
		return textfmt.Unknown
	case l.Held != nil:
		return "1"
	}
	return "0"
}

// formatQueueLength formats the length and the capacity of an accept queue, such as "3 of 50". It marks a lower bound
// with ≥, and returns a dash if the length is unknown.
func formatQueueLength(q *protocol.DescribeLimitsResponseQueue) string {
	switch q.Exactness {
	case protocol.ExactnessUnknown:
		return textfmt.Unknown
	case protocol.ExactnessLower:
		return fmt.Sprintf("≥%d of %d", q.Length, q.Backlog)
	}
	return fmt.Sprintf("%d of %d", q.Length, q.Backlog)
}

// formatOverflows formats how often an accept queue has overflowed. A negative count means unknown, and becomes a dash.
func formatOverflows(q *protocol.DescribeLimitsResponseQueue) string {
	return observe.Count{N: q.Overflows, Known: q.Overflows >= 0}.String()
}

// formatPercent formats a fraction as a percentage with one decimal, and NaN as a dash.
func formatPercent(fraction float64) string {
	const percentPerUnit = 100
	if math.IsNaN(fraction) {
		return textfmt.Unknown
	}
	return strconv.FormatFloat(fraction*percentPerUnit, 'f', 1, 64) + "%"
}

// heldRows returns the table of the sockets that acceptors hold, with the limit that each waits for.
func heldRows(resp *protocol.DescribeLimitsResponse) [][]string {
	rows := [][]string{{"LISTENER", "HELD ADDRESS", "FOR", "WAITS FOR"}}
	for i := range resp.Listeners {
		l := &resp.Listeners[i]
		h := l.Held
		if h == nil {
			continue
		}
		waits := observe.LimitPhrase(h.WaitsFor, h.Scope)
		if h.DelayMillis > 0 {
			waits += ", " + textfmt.Age(time.Duration(h.DelayMillis)*time.Millisecond) + " in total"
		}
		heldFor := textfmt.Age(time.Duration(resp.Time-h.Since) * time.Millisecond)
		rows = append(rows, []string{textfmt.Printable(l.ListenerName), textfmt.Printable(h.Address), heldFor, waits})
	}
	return rows
}

// nextRows returns the table of what would happen to the next connection on each listener. It has only a heading if the
// limits were derived from configs.
func nextRows(resp *protocol.DescribeLimitsResponse) [][]string {
	rows := [][]string{{"LISTENER", "NEXT CONNECTION"}}
	if kafkalimits.FromConfigs(resp) {
		return rows
	}
	for i := range resp.Listeners {
		rows = append(rows, []string{textfmt.Printable(resp.Listeners[i].ListenerName), observe.NextPhrase(&resp.Listeners[i].Next)})
	}
	return rows
}

// addressNextPhrase describes what would happen to the next connection from an address, like [observe.NextPhrase]. The
// broker's prediction considers only the per-IP limits, so a connection that passes these limits may still have to wait
// for the listener's limits.
func addressNextPhrase(n *protocol.DescribeLimitsResponseNext) string {
	if n.Outcome == protocol.NextAdmitted {
		return "depends on the listener"
	}
	unscoped := *n
	unscoped.Scope = ""
	return observe.NextPhrase(&unscoped)
}

// addressRows returns the table of client addresses, with the usage of their per-IP limits. A limit that was set for
// one particular address is marked "(own)".
func addressRows(resp *protocol.DescribeLimitsResponse) [][]string {
	rows := [][]string{{"ADDRESS", "OPEN", "MAX", "RATE", "MAX RATE", "NEXT CONNECTION"}}
	// formatQuantity takes the unit from a limit, so these two stand for a plain count and for a rate.
	plainCount := new(protocol.DescribeLimitsResponseLimit)
	perSecond := &protocol.DescribeLimitsResponseLimit{Unit: "connections/s"}
	for i := range resp.Addresses {
		addr := &resp.Addresses[i]
		maxConnections := formatQuantity(plainCount, float64(addr.Max))
		rate := textfmt.Unknown
		maxRate := formatQuantity(perSecond, float64(addr.Rate))
		if addr.Max == kafkalimits.Unknown {
			maxConnections = textfmt.Unknown
		}
		if addr.MaxSetBy != "" && addr.MaxSetBy != "max.connections.per.ip" {
			maxConnections += " (own)"
		}
		if addr.RateOwn {
			maxRate += " (own)"
		}
		if addr.Rate != protocol.NoLimit {
			rate = formatQuantity(perSecond, addr.InUseRate)
		}
		rows = append(rows, []string{textfmt.Printable(addr.Address), observe.CountOf(addr.Connections).String(), maxConnections, rate, maxRate, addressNextPhrase(&addr.Next)})
	}
	return rows
}

// limitSources returns a heading that explains where a broker's limits and usage counts come from.
func limitSources(resp *protocol.DescribeLimitsResponse) string {
	hasCount := func(l protocol.DescribeLimitsResponseListener) bool { return l.Connections != kafkalimits.Unknown }
	switch {
	case !kafkalimits.FromConfigs(resp):
		return "counted by the broker, exact; accept queues by the kernel"
	case slices.ContainsFunc(resp.Listeners, hasCount), resp.Limits[0].CountedBy == protocol.CountedByKernel:
		return "limits from its configs; usage from the kernel\n" +
			"It counts accepted sockets, and takes one per listener beyond a limit to be waiting for a slot."
	}
	return "limits from its configs; for usage, add --pid on its host"
}

// countedBy returns the source and the exactness of count, which is a number of connections in resp.
func countedBy(resp *protocol.DescribeLimitsResponse, count int64) (source, exactness string) {
	switch {
	case count == kafkalimits.Unknown:
		return kafkalimits.CountedByNobody, protocol.ExactnessUnknown
	case kafkalimits.FromConfigs(resp):
		return protocol.CountedByKernel, kafkalimits.ExactnessSockets
	}
	return protocol.CountedByBroker, protocol.ExactnessExact
}
