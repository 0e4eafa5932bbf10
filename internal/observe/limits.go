package observe

import (
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// LimitOf finds a limit of the broker, or of a listener when that is not ""; nil where there is none.
func LimitOf(a *protocol.DescribeLimitsResponse, name, listener string) *protocol.DescribeLimitsResponseLimit {
	for i := range a.Limits {
		if l := &a.Limits[i]; l.Name == name && l.ListenerName == listener {
			return l
		}
	}
	return nil
}

// LimitPhrase names a limit and whose it is.
func LimitPhrase(name, scope string) string {
	if name == "" {
		return textfmt.Unknown
	}
	if scope == "" {
		return textfmt.Shown(name)
	}
	return textfmt.Shown(name) + " of the " + textfmt.Shown(scope)
}

// NextPhrase says what happens to a connection, for how long and because of which limit.
func NextPhrase(n *protocol.DescribeLimitsResponseNext) string {
	text := textfmt.Shown(n.Outcome)
	if n.Millis > 0 {
		text += ", " + textfmt.Age(time.Duration(n.Millis)*time.Millisecond) + " or more"
	}
	if n.Limit != "" {
		text += ": " + LimitPhrase(n.Limit, n.Scope)
	}
	return text
}
