package view

import (
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
)

// EventDetail describes event e of connection c for display next to the event's time and name. previousTime is the time
// of the preceding event, in microseconds like e.At.
func EventDetail(c *protocol.DescribeConnectionTimelineResponseConnection, e *protocol.DescribeConnectionTimelineResponseEvent, previousTime int64) string {
	exactness := ""
	if e.Exactness != protocol.ExactnessExact {
		exactness = textfmt.Printable(e.Exactness) + ", "
	}
	switch e.Name {
	case protocol.EventAccepted:
		if previousTime < e.At {
			return exactness + textfmt.Micros(e.At-previousTime) + " in the accept queue"
		}
	case protocol.EventWaitedRate, protocol.EventWaitedSlot:
		return exactness + textfmt.Micros(e.Micros) + " for " + observe.LimitPhrase(e.Limit, e.Scope)
	case protocol.EventClosed:
		closer := "the " + c.ClosedBy
		if c.ClosedFor != "" {
			closer = c.ClosedFor
		}
		text := exactness + "by " + textfmt.Printable(closer) + ": " + textfmt.Printable(c.Reason)
		if e.Micros > 0 {
			text += ", held " + textfmt.Micros(e.Micros)
		}
		return text
	}
	if e.Limit != "" {
		return exactness + observe.LimitPhrase(e.Limit, e.Scope)
	}
	return strings.TrimSuffix(exactness, ", ")
}

// FailureLines returns the indented lines that explain a failure, or "" for nil. The name is quoted to show its spaces.
func FailureLines(f *protocol.ConnectionFailure) string {
	if f == nil {
		return ""
	}
	cause := textfmt.Printable(f.Cause)
	if f.Detail != "" {
		cause += ": " + textfmt.Printable(f.Detail)
	}
	text := textfmt.Hanging("  cause   ", cause)
	if f.ClaimedType == "" {
		return text
	}
	name := ""
	if f.ClaimedName != "" {
		name = textfmt.Printable(f.ClaimedName)
	}
	return text + textfmt.Hanging("  claims  ", "unverified "+textfmt.Printable(f.ClaimedType)+` "`+name+`"`)
}

// Software returns name/version, as far as they are known.
func Software(name, version string) string {
	switch {
	case name == "":
		return textfmt.Unknown
	case version == "":
		return textfmt.Printable(name)
	}
	return textfmt.Printable(name) + "/" + textfmt.Printable(version)
}

// RoundTrip formats a round-trip time in microseconds, of which 0 is unknown.
func RoundTrip(micros int64) string {
	if micros <= 0 {
		return textfmt.Unknown
	}
	return (time.Duration(micros) * time.Microsecond).String()
}
