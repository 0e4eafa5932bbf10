package inspect

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// listenersHelp describes the table of [listenerScreen].
const listenersHelp = `In a terminal, the screen is refreshed in place, and q quits. It begins with the listeners, full ones first. LIMIT is
the usage and value of the limit with the least room: the listener's max.connections, the broker's, or
max.ssl.connections (TLS). WAITING counts the accept queue and the socket that the acceptor holds. TREND shows the open
connections of the last samples.`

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

// write adds one sample to the trends and writes the table.
func (s *listenerScreen) write(text *strings.Builder, answers []*protocol.DescribeLimitsResponse) error {
	s.record(answers)
	var blocked, free [][]string
	for _, a := range answers {
		for i := range a.Listeners {
			l := &a.Listeners[i]
			limit := tightestLimit(a, l)
			state := listenerState(l, limit)
			row := []string{
				strconv.Itoa(int(a.NodeID)), textfmt.Shown(l.ListenerName), countText(l.Connections), limitUsage(limit), waitingText(a, l),
				textfmt.AtMost(overflows(&l.AcceptQueue)), state, sparkline(s.trends[listenerKey{a.NodeID, l.ListenerName}]),
			}
			if state == stateFull || state == stateRate {
				blocked = append(blocked, row)
			} else {
				free = append(free, row)
			}
		}
	}
	header := [][]string{{"NODE", "LISTENER", "OPEN", "LIMIT", "WAITING", "OVERFLOWS", "STATE", "TREND"}}
	return writeScreenTable(text, slices.Concat(header, blocked, free), 1)
}

// writeScreenTable writes an empty line and a table, unless the table has only its header.
func writeScreenTable(text *strings.Builder, rows [][]string, flexible ...int) error {
	if len(rows) <= 1 {
		return nil
	}
	text.WriteByte('\n')
	return textfmt.PrintTable(text, rows, flexible...)
}

func (s *listenerScreen) record(answers []*protocol.DescribeLimitsResponse) {
	now := map[listenerKey]int64{}
	for key := range maps.Keys(s.trends) {
		now[key] = kafkalimits.Unknown
	}
	for _, a := range answers {
		for i := range a.Listeners {
			now[listenerKey{a.NodeID, a.Listeners[i].ListenerName}] = a.Listeners[i].Connections
		}
	}
	trends := make(map[listenerKey][]int64, len(now))
	for key, open := range now {
		earlier := s.trends[key]
		trends[key] = append(earlier[max(len(earlier)+1-trendSamples, 0):], open)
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

// tightestLimit returns the limit on l's connections that has the least room left, or nil if none is set. Without usage, that is the
// smallest one.
func tightestLimit(a *protocol.DescribeLimitsResponse, l *protocol.DescribeLimitsResponseListener) *protocol.DescribeLimitsResponseLimit {
	var limits []*protocol.DescribeLimitsResponseLimit
	if !l.Protected {
		limits = append(limits, observe.LimitOf(a, kafkalimits.MaxConnections, ""))
		if l.TLS {
			limits = append(limits, observe.LimitOf(a, kafkalimits.MaxSSLConnections, ""))
		}
	}
	limits = slices.DeleteFunc(append(limits, observe.LimitOf(a, kafkalimits.MaxConnections, l.ListenerName)),
		func(limit *protocol.DescribeLimitsResponseLimit) bool {
			return limit == nil || limit.Value == protocol.NoLimit
		})
	if len(limits) == 0 {
		return nil
	}
	room := func(limit *protocol.DescribeLimitsResponseLimit) float64 {
		if math.IsNaN(limit.InUse) {
			return float64(limit.Value)
		}
		return float64(limit.Value) - limit.InUse
	}
	return slices.MinFunc(limits, func(x, y *protocol.DescribeLimitsResponseLimit) int { return cmp.Compare(room(x), room(y)) })
}

func limitUsage(limit *protocol.DescribeLimitsResponseLimit) string {
	if limit == nil {
		return "unlimited"
	}
	scope := textfmt.Shown(limit.Scope)
	if limit.Name == kafkalimits.MaxSSLConnections {
		scope = "TLS"
	}
	return quantity(limit, limit.InUse) + "/" + strconv.FormatInt(limit.Value, 10) + " " + scope
}

// The states of a listener that makes clients wait.
const (
	stateFull = "FULL"
	stateRate = "AT RATE"
)

func listenerState(l *protocol.DescribeLimitsResponseListener, limit *protocol.DescribeLimitsResponseLimit) string {
	switch {
	case l.Next.Outcome == protocol.NextWaitsForSlot, limit != nil && limit.InUse >= float64(limit.Value):
		return stateFull
	case l.Next.Outcome == protocol.NextWaitsForRate:
		return stateRate
	case l.Next.Outcome == protocol.NextAdmitted:
		return "admits"
	}
	return textfmt.Unknown
}

// waitingText counts the clients that wait at a listener. It is a lower bound if a part is not known, or if the accept queue is full,
// so that the kernel drops further clients.
func waitingText(a *protocol.DescribeLimitsResponse, l *protocol.DescribeLimitsResponseListener) string {
	q := &l.AcceptQueue
	waiting := q.Length
	if l.Held != nil {
		waiting++
	}
	switch {
	case q.Exactness == protocol.ExactnessUnknown && waiting == 0:
		return textfmt.Unknown
	case q.Exactness != protocol.ExactnessExact, q.Length > q.Backlog, kafkalimits.FromConfigs(a):
		return "≥" + strconv.FormatInt(waiting, 10)
	}
	return strconv.FormatInt(waiting, 10)
}
