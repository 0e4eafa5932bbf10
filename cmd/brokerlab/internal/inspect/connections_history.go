package inspect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// groupWindow is the period of rates and of growth. It ends with each broker's response, on that broker's clock.
const groupWindow = time.Minute

// member is a connection, open or closed, as grouping sees it. Its names are truncated as in a broker's history, so that a
// client's open and closed connections fall into one group.
type member struct {
	admin.ClientConnection

	clientID      string // "" if there is none, or the request does not return it
	reason, cause string // of a closed one
}

func memberOf(c *admin.ClientConnection, clientID *string) member {
	m := member{ClientConnection: *c}
	if kind, name, ok := strings.Cut(c.Principal, ":"); ok && protocol.Truncate(name) != name {
		m.Principal = kind + ":" + protocol.Truncate(name)
	}
	m.SoftwareName, m.SoftwareVersion = protocol.Truncate(c.SoftwareName), protocol.Truncate(c.SoftwareVersion)
	if clientID != nil {
		m.clientID = protocol.Truncate(*clientID)
	}
	return m
}

func (e *ended) member() *member {
	m := &member{ClientConnection: e.listed(), reason: e.Reason}
	if e.ClientID != nil {
		m.clientID = *e.ClientID
	}
	if f := failureOf(e.Reason, e.Failure); f != nil {
		m.cause = f.Cause
	}
	return m
}

// refused reports whether the broker closed the socket before admitting it.
func (e *ended) refused() bool { return e.ConnectionID == "" }

// recent reports whether a time on the broker's clock is within groupWindow.
func (e *ended) recent(millis int64) bool { return millis >= e.now-groupWindow.Milliseconds() }

// history is the closed connections of the brokers that returned them.
type history struct {
	rows []ended
	now  map[int32]int64 // each broker's clock
	ids  map[nodeConnection]bool
	// cut: a broker has dropped entries. cutRecently: some of those may be from within groupWindow.
	cut, cutRecently bool
}

type nodeConnection struct {
	node int32
	id   string
}

func historyOf(answers []*protocol.DescribeClosedConnectionsResponse) *history {
	h := &history{now: map[int32]int64{}, ids: map[nodeConnection]bool{}}
	for _, a := range answers {
		h.now[a.NodeID] = a.Time
		if a.CompleteSince != 0 {
			h.cut, h.cutRecently = true, h.cutRecently || a.CompleteSince >= a.Time-groupWindow.Milliseconds()
		}
		for i := range a.Connections {
			h.rows = append(h.rows, endedOf(a, i))
			h.ids[nodeConnection{a.NodeID, a.Connections[i].ConnectionID}] = true
		}
	}
	return h
}

// has reports whether a connection that was listed as open closed before the history was read.
func (h *history) has(m *member) bool { return h.ids[nodeConnection{m.NodeID, m.ConnectionID}] }

// covers reports whether there is a history from the broker of each connection.
func (h *history) covers(open []member) bool {
	return !slices.ContainsFunc(open, func(m member) bool { _, ok := h.now[m.NodeID]; return !ok })
}

// age is how long an open connection has existed, if its broker's clock is known.
func (h *history) age(m *member) (d time.Duration, ok bool) {
	now, ok := h.now[m.NodeID]
	return time.Duration(max(now-m.ConnectedSince, 0)) * time.Millisecond, ok
}

// noteDropped names the brokers whose history is incomplete. what is the subject of "complete since".
func noteDropped(env cli.Env, answers []*protocol.DescribeClosedConnectionsResponse, what string) error {
	for _, a := range answers {
		if a.CompleteSince == 0 {
			continue
		}
		_, err := fmt.Fprintf(env.Stderr, "brokerlab: broker %d keeps only the last %d of %d closed connections; %s complete since %s\n",
			a.NodeID, a.Capacity, a.Sequence, what, textfmt.Time(a.CompleteSince))
		if err != nil {
			return err
		}
	}
	return nil
}
