package kafkaagent

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
)

// Bounds on a response, after decompression.
const (
	maxResponseBytes = 512 << 20
	maxLineBytes     = 128 << 10
	maxLines         = 1_000_000
)

// line is one line of the agent's response. Exactly one field is set, and the last line has End or Failure.
type line struct {
	Listener *Listener `json:"listener"`
	Channel  *Channel  `json:"channel"`
	End      *Listing  `json:"end"`
	Failure  *failure  `json:"failure"`
}

type failure struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
}

func (f *failure) err() error {
	switch f.Kind {
	case "not-serving":
		return ErrNotServing
	case "unsupported":
		return fmt.Errorf("%w: %.300q", ErrUnsupported, f.Message)
	default:
		return fmt.Errorf("the agent failed: %.300q", f.Message)
	}
}

var errTruncated = errors.New("the agent's response is missing or incomplete: check that the JVM's /tmp has free space")

// decode reads a response: gzip of JSON lines.
func decode(r io.Reader) (Listing, error) {
	plain, err := gzip.NewReader(io.LimitReader(r, maxResponseBytes))
	if err != nil {
		return Listing{}, errTruncated
	}
	limited := &io.LimitedReader{R: plain, N: maxResponseBytes}
	lines := bufio.NewScanner(limited)
	lines.Buffer(nil, maxLineBytes)
	var (
		listeners []Listener
		channels  []Channel
	)
	for n := 1; lines.Scan(); n++ {
		if n > maxLines || limited.N == 0 {
			return Listing{}, fmt.Errorf("the agent's response exceeds %d lines or %d MiB", maxLines, maxResponseBytes>>20)
		}
		var l line
		invalid := json.Unmarshal(lines.Bytes(), &l) != nil
		switch {
		case invalid && lines.Err() != nil:
			return Listing{}, errTruncated
		case invalid:
		case l.Failure != nil:
			return Listing{}, l.Failure.err()
		case l.End != nil:
			l.End.Listeners, l.End.Channels = listeners, channels
			return *l.End, nil
		case l.Listener != nil && isPlain(l.Listener.Address):
			listeners = append(listeners, *l.Listener)
			continue
		case l.Channel != nil && l.Channel.valid():
			channels = append(channels, *l.Channel)
			continue
		}
		return Listing{}, fmt.Errorf("line %d of the agent's response is invalid", n)
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return Listing{}, fmt.Errorf("a line of the agent's response exceeds %d KiB", maxLineBytes>>10)
	}
	return Listing{}, errTruncated
}

func (c *Channel) valid() bool {
	known := c.PrincipalSource == FromBuilder || c.PrincipalSource == FromCertificate || c.PrincipalSource == FromSASLName
	return isPlain(c.Local) && isPlain(c.Remote) && (c.Principal != "" && known || c.Principal == "" && c.PrincipalSource == "")
}

func isPlain(a netip.AddrPort) bool {
	return a.IsValid() && a.Addr().Zone() == "" && !a.Addr().Is4In6()
}
