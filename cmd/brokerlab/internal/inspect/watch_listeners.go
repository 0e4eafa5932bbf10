package inspect

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// listenersHelp describes the table of [listenerScreen].
const listenersHelp = `In a terminal, the screen is refreshed in place, and q quits. It begins with the listeners, full ones first. LIMIT is
the usage and value of the limit with the least room: the listener's max.connections, the broker's, or
max.ssl.connections (TLS). WAITING counts the accept queue and the sockets that are held for a limit or a rate. TREND shows
the open connections of the last samples.`

// trendSamples is the width of a trend.
const trendSamples = 12

// listenerScreen is the table of listeners that the watch commands show in a terminal. Its zero value has no history.
type listenerScreen struct {
	trends map[listenerKey][]int64 // open connections, oldest first; kafkalimits.Unknown where there was no sample
}

type listenerKey struct {
	node int32
	name string
}

// write adds one sample to the trends and writes the table of listeners. Listeners that are full or rate-limited come
// first.
func (s *listenerScreen) write(text *strings.Builder, responses []*protocol.DescribeLimitsResponse) error {
	s.record(responses)
	var blockedRows, otherRows [][]string
	for _, resp := range responses {
		brokerUsage := (&observe.Reading{Limits: resp}).Broker()
		for i := range resp.Listeners {
			l := &resp.Listeners[i]
			usage := &brokerUsage.Listeners[i]
			state := listenerState(l, usage)
			row := []string{
				strconv.Itoa(int(resp.NodeID)), usage.Name, usage.Broker.String(), limitUsage(usage, brokerUsage.Totals), usage.Waiting.String(),
				textfmt.AtMost(formatOverflows(&l.AcceptQueue)), state, sparkline(s.trends[listenerKey{resp.NodeID, l.ListenerName}]),
			}
			if state == stateFull || state == stateRate {
				blockedRows = append(blockedRows, row)
			} else {
				otherRows = append(otherRows, row)
			}
		}
	}
	header := [][]string{{"NODE", "LISTENER", "OPEN", "LIMIT", "WAITING", "OVERFLOWS", "STATE", "TREND"}}
	const listenerColumn = 1 // truncated if the table is too wide
	return writeScreenTable(text, slices.Concat(header, blockedRows, otherRows), listenerColumn)
}

// writeScreenTable writes an empty line and a table, unless the table has only its header.
func writeScreenTable(text *strings.Builder, rows [][]string, flexible ...int) error {
	if len(rows) <= 1 {
		return nil
	}
	text.WriteByte('\n')
	return textfmt.PrintTable(text, rows, flexible...)
}

// record appends each listener's connection count to its trend, and keeps the latest [trendSamples] values. A known
// listener that is missing from the responses gets an unknown value.
func (s *listenerScreen) record(responses []*protocol.DescribeLimitsResponse) {
	latestCounts := map[listenerKey]int64{}
	for key := range maps.Keys(s.trends) {
		latestCounts[key] = kafkalimits.Unknown
	}
	for _, resp := range responses {
		for i := range resp.Listeners {
			latestCounts[listenerKey{resp.NodeID, resp.Listeners[i].ListenerName}] = resp.Listeners[i].Connections
		}
	}
	trends := make(map[listenerKey][]int64, len(latestCounts))
	for key, count := range latestCounts {
		earlier := s.trends[key]
		dropped := max(len(earlier)+1-trendSamples, 0) // the oldest values make room for the new count
		trends[key] = append(earlier[dropped:], count)
	}
	s.trends = trends
}

// sparkline draws counts from 0 to the highest of them. Only 0 gets the lowest bar.
func sparkline(counts []int64) string {
	bars := []rune("▁▂▃▄▅▆▇█")
	top, highest := int64(len(bars)-1), max(slices.Max(counts), 1)
	var line strings.Builder
	for _, n := range counts {
		if n == kafkalimits.Unknown {
			line.WriteByte(' ')
		} else {
			line.WriteRune(bars[(n*top+highest-1)/highest])
		}
	}
	return line.String()
}

// limitUsage is the usage and value of the limit with the least room, and whose limit that is.
func limitUsage(l *observe.Listener, totals []observe.Listener) string {
	tightest, scope := observe.Tightest(l, totals), protocol.ScopeBroker
	switch {
	case !tightest.Limit.Set():
		return "unlimited"
	case tightest == l:
		scope = protocol.ScopeListener
	case tightest.Limit.Name == observe.TLSLimit:
		scope = "TLS"
	}
	return fmt.Sprintf("%v/%d %s", tightest.Broker, tightest.Limit.Value, scope)
}

// The states of a listener that makes clients wait.
const (
	stateFull = "FULL"
	stateRate = "AT RATE"
)

func listenerState(l *protocol.DescribeLimitsResponseListener, usage *observe.Listener) string {
	switch {
	case usage.Full != "":
		return stateFull
	case l.Next.Outcome == protocol.NextWaitsForRate:
		return stateRate
	case l.Next.Outcome == protocol.NextAdmitted:
		return "admits"
	}
	return textfmt.Unknown
}
