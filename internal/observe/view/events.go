package view

import (
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// Happening is what there is to say of an event beside when it was.
func Happening(c *protocol.DescribeConnectionTimelineResponseConnection, e *protocol.DescribeConnectionTimelineResponseEvent, before int64) string {
	bound := ""
	if e.Exactness != protocol.ExactnessExact {
		bound = textfmt.Shown(e.Exactness) + ", "
	}
	switch e.Name {
	case protocol.EventAccepted:
		if before < e.At {
			return bound + textfmt.Micros(e.At-before) + " in the accept queue"
		}
	case protocol.EventWaitedRate, protocol.EventWaitedSlot:
		return bound + textfmt.Micros(e.Micros) + " for " + observe.LimitPhrase(e.Limit, e.Scope)
	case protocol.EventClosed:
		who := "the " + c.ClosedBy
		if c.ClosedFor != "" {
			who = c.ClosedFor
		}
		said := bound + "by " + textfmt.Shown(who) + ": " + textfmt.Shown(c.Reason)
		if e.Micros > 0 {
			said += ", held " + textfmt.Micros(e.Micros)
		}
		return said
	}
	if e.Limit != "" {
		return bound + observe.LimitPhrase(e.Limit, e.Scope)
	}
	return strings.TrimSuffix(bound, ", ")
}

// FailureLines returns the indented lines that explain a failure, or "" for nil. The name is quoted to show its spaces.
func FailureLines(f *protocol.ConnectionFailure) string {
	if f == nil {
		return ""
	}
	cause := textfmt.Shown(f.Cause)
	if f.Detail != "" {
		cause += ": " + textfmt.Shown(f.Detail)
	}
	text := textfmt.Hanging("  cause   ", cause)
	if f.ClaimedType == "" {
		return text
	}
	name := ""
	if f.ClaimedName != "" {
		name = textfmt.Shown(f.ClaimedName)
	}
	return text + textfmt.Hanging("  claims  ", "unverified "+textfmt.Shown(f.ClaimedType)+` "`+name+`"`)
}

// Software returns name/version, as far as they are known.
func Software(name, version string) string {
	switch {
	case name == "":
		return textfmt.Unknown
	case version == "":
		return textfmt.Shown(name)
	}
	return textfmt.Shown(name) + "/" + textfmt.Shown(version)
}

// RoundTrip formats a round-trip time in microseconds, of which 0 is unknown.
func RoundTrip(micros int64) string {
	if micros <= 0 {
		return textfmt.Unknown
	}
	return (time.Duration(micros) * time.Microsecond).String()
}
