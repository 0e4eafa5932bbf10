package inspect

import (
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// failureOf returns a connection's failure, or nil if it has none. The cause is "unknown" where only an older broker
// reports none.
func failureOf(reason string, f *protocol.ConnectionFailure) *protocol.ConnectionFailure {
	switch reason {
	case "tls_failed", "authentication_failed", "plaintext_on_tls", "tls_on_plaintext", "oversize_frame":
		if f == nil {
			return &protocol.ConnectionFailure{Cause: "unknown", Detail: "this version of the broker does not report it"}
		}
	}
	return f
}

type jsonFailure struct {
	Cause             string  `json:"cause"`
	Detail            *string `json:"detail"`
	UnverifiedSubject *string `json:"unverifiedSubject"`
	UnverifiedUser    *string `json:"unverifiedUser"`
}

func jsonOfFailure(f *protocol.ConnectionFailure) *jsonFailure {
	if f == nil {
		return nil
	}
	doc := &jsonFailure{Cause: f.Cause, Detail: orNull(f.Detail)}
	switch f.ClaimedType {
	case protocol.ClaimedSubject:
		doc.UnverifiedSubject = &f.ClaimedName
	case protocol.ClaimedUser:
		doc.UnverifiedUser = &f.ClaimedName
	}
	return doc
}

// failureLines returns the indented lines that explain a failure, or "" for nil. The name is quoted to show its spaces.
func failureLines(f *protocol.ConnectionFailure) string {
	if f == nil {
		return ""
	}
	cause := textfmt.Shown(f.Cause)
	if f.Detail != "" {
		cause += ": " + textfmt.Shown(f.Detail)
	}
	text := hanging("  cause   ", cause)
	if f.ClaimedType == "" {
		return text
	}
	name := ""
	if f.ClaimedName != "" {
		name = textfmt.Shown(f.ClaimedName)
	}
	return text + hanging("  claims  ", "unverified "+textfmt.Shown(f.ClaimedType)+` "`+name+`"`)
}

// hanging returns lead and text in lines of a table's width, indented by the width of lead. Unlike [textfmt.PrintHanging], it keeps
// the spaces within a line and splits long words by display width.
func hanging(lead, text string) string {
	var lines strings.Builder
	for text != "" {
		line := text
		if room := textfmt.TableWidth - len(lead); textfmt.Width(text) > room {
			line = strings.TrimSuffix(textfmt.Truncate(text, room), "…")
			if space := strings.LastIndexByte(line, ' '); space > len(line)/2 {
				line = line[:space+1]
			}
		}
		lines.WriteString(lead + strings.TrimRight(line, " ") + "\n")
		lead, text = strings.Repeat(" ", len(lead)), text[len(line):]
	}
	return lines.String()
}
