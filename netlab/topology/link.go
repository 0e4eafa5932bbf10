package topology

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits of a link's settings.
const (
	maxRTT         = time.Minute
	maxIdleTimeout = 24 * time.Hour
)

// FileLink is the network path between a subnet and the rest of the lab.
type FileLink struct {
	// The round-trip time that the link adds, half in each direction, such as 80ms. At most 1m. Default: 0.
	RTT Text `json:"rtt,omitempty"`
	// The maximum by which the round-trip time varies up or down, such as 5ms. It cannot exceed "rtt". Packets are
	// never reordered. Default: 0.
	Jitter Text `json:"jitter,omitempty"`
	// The percentage of packets lost in each direction, such as 0.5%. Default: 0.
	Loss Text `json:"loss,omitempty"`
	// A TCP connection that is silent for this long, such as 350s, is forgotten without notice to either end, as by a
	// firewall or a NAT gateway. At most 24h. Default: 0 (never).
	IdleTimeout Text `json:"idle-timeout,omitempty"`
	// What happens to later packets of a forgotten connection: "drop" discards them, and "reset" answers each with RST
	// as AWS's NAT gateway does. Default: drop.
	OnIdle string `json:"on-idle,omitempty" jsonschema:"enum=drop,enum=reset"`
}

// Link holds the settings of the path between a subnet and the router. The zero value adds no delay and drops nothing.
type Link struct {
	RTT         time.Duration `json:"rttNanos"`         // half in each direction
	Jitter      time.Duration `json:"jitterNanos"`      // the round-trip time is within RTT ± Jitter
	LossPercent float64       `json:"lossPercent"`      // 0 to 100, in each direction
	IdleTimeout time.Duration `json:"idleTimeoutNanos"` // for TCP connections; 0 for none
	// IdleReset makes the link respond with RST to the packets of a connection that has timed out.
	IdleReset bool `json:"idleReset,omitempty"`
}

// LinkChange is a partial update of a link's settings. Nil fields leave their setting unchanged.
type LinkChange struct {
	RTT         *time.Duration `json:"rttNanos,omitempty"`
	Jitter      *time.Duration `json:"jitterNanos,omitempty"`
	LossPercent *float64       `json:"lossPercent,omitempty"`
	IdleTimeout *time.Duration `json:"idleTimeoutNanos,omitempty"`
	IdleReset   *bool          `json:"idleReset,omitempty"`
}

// String returns the settings that are not zero, such as "rtt 80ms, loss 0.5%".
func (l Link) String() string {
	var parts []string
	if l.RTT != 0 {
		parts = append(parts, "rtt "+l.RTT.String())
	}
	if l.Jitter != 0 {
		parts = append(parts, "jitter "+l.Jitter.String())
	}
	if l.LossPercent != 0 {
		parts = append(parts, "loss "+strconv.FormatFloat(l.LossPercent, 'f', -1, 64)+"%")
	}
	if l.IdleTimeout != 0 {
		parts = append(parts, "idle-timeout "+l.IdleTimeout.String())
	}
	if l.IdleReset {
		parts = append(parts, "on-idle reset")
	}
	if len(parts) == 0 {
		return "no delay or loss"
	}
	return strings.Join(parts, ", ")
}

// Validate returns an error if a setting is out of range.
func (l Link) Validate() error {
	switch {
	case l.RTT < 0 || l.RTT > maxRTT:
		return fmt.Errorf("invalid rtt %s: want 0 to %s", l.RTT, maxRTT)
	case l.Jitter < 0 || l.Jitter > l.RTT:
		return fmt.Errorf("invalid jitter %s: want at most the link's rtt, which is %s", l.Jitter, l.RTT)
	case math.IsNaN(l.LossPercent) || l.LossPercent < 0 || l.LossPercent > 100:
		return fmt.Errorf("invalid loss %v%%: want 0%% to 100%%", l.LossPercent)
	case l.IdleTimeout < 0 || l.IdleTimeout > maxIdleTimeout:
		return fmt.Errorf("invalid idle-timeout %s: want 0 to %s", l.IdleTimeout, maxIdleTimeout)
	}
	return nil
}

// Apply returns l with the change applied, and an error if the result is invalid.
func (c LinkChange) Apply(l Link) (Link, error) {
	override(&l.RTT, c.RTT)
	override(&l.Jitter, c.Jitter)
	override(&l.LossPercent, c.LossPercent)
	override(&l.IdleTimeout, c.IdleTimeout)
	override(&l.IdleReset, c.IdleReset)
	if c.IdleReset != nil && l.IdleReset && l.IdleTimeout == 0 {
		return l, errors.New("on-idle reset has no effect without idle-timeout")
	}
	return l, l.Validate()
}

// override sets *dest to *value, unless value is nil.
func override[T any](dest, value *T) {
	if value != nil {
		*dest = *value
	}
}

// Change parses the settings that are not empty into a [LinkChange].
func (f FileLink) Change() (LinkChange, error) {
	var problems []error
	c := f.parse(func(_ string, err error) { problems = append(problems, err) })
	return c, errors.Join(problems...)
}

// parse converts f to a [LinkChange]. It calls onInvalid for each key with a bad value, and leaves that value out.
func (f FileLink) parse(onInvalid func(key string, err error)) LinkChange {
	parseDuration := func(key string, text Text, limit time.Duration, example string) *time.Duration {
		if text == "" {
			return nil
		}
		d, err := time.ParseDuration(strings.ReplaceAll(string(text), " ", ""))
		if err != nil || d < 0 || d > limit {
			onInvalid(key, fmt.Errorf("invalid %s %.100q: want a duration with a unit, from 0 to %s (example: %s)",
				key, text, limit, example))
			return nil
		}
		return &d
	}
	change := LinkChange{
		RTT:         parseDuration("rtt", f.RTT, maxRTT, "80ms"),
		Jitter:      parseDuration("jitter", f.Jitter, maxRTT, "5ms"),
		IdleTimeout: parseDuration("idle-timeout", f.IdleTimeout, maxIdleTimeout, "350s"),
	}
	if f.OnIdle == "drop" || f.OnIdle == "reset" {
		change.IdleReset = new(f.OnIdle == "reset")
	} else if f.OnIdle != "" {
		onInvalid("on-idle", fmt.Errorf("invalid on-idle %.100q: want drop or reset", f.OnIdle))
	}
	if f.Loss == "" {
		return change
	}
	number, hasPercentSign := strings.CutSuffix(string(f.Loss), "%")
	loss, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	// Require the percent sign for any value but 0, because a bare 0.5 could mean 50%.
	if err != nil || math.IsNaN(loss) || loss < 0 || loss > 100 || !hasPercentSign && loss != 0 {
		onInvalid("loss",
			fmt.Errorf("invalid loss %.100q: want 0%% to 100%%, with the percent sign (example: 0.5%%)", f.Loss))
		return change
	}
	change.LossPercent = &loss
	return change
}

// EnableLink makes sure that a subnet has a link, so that its settings can be changed while the lab runs. A new link
// adds no delay and drops nothing. EnableLink returns the subnet's link, or nil if the lab has no such subnet.
func (l *Lab) EnableLink(subnet string) *Link {
	i := slices.IndexFunc(l.Subnets, func(s Subnet) bool { return s.Name == subnet })
	if i < 0 {
		return nil
	}
	if l.Subnets[i].Link == nil {
		l.Subnets[i].Link = &Link{}
	}
	return l.Subnets[i].Link
}

// resolveLinkChange parses the settings at path and applies them to current. It returns the change and the resulting
// settings.
func (r *resolver) resolveLinkChange(path string, f FileLink, current Link) (LinkChange, Link) {
	valid := true
	change := f.parse(func(key string, err error) {
		valid = false
		r.errorAt(path+"."+key, "%v", err)
	})
	result, err := change.Apply(current)
	if valid && err != nil && result.Jitter > result.RTT {
		r.errorAt(path+".jitter", "%v", result.Validate())
	} else if valid && err != nil { // Each value is in range, so the only other error is "on-idle: reset" without an idle timeout.
		r.errorAt(path+".on-idle", "%v", err)
	}
	return change, result
}

// setLinks resolves the "link" key of the subnet entry at path, and gives each of the entry's subnets its own copy of
// the link. It does nothing if f is nil.
func (r *resolver) setLinks(path string, f *FileLink, subnets []Subnet) {
	if f == nil {
		return
	}
	_, link := r.resolveLinkChange(path+".link", *f, Link{})
	for i := range subnets {
		linkCopy := link
		subnets[i].Link = &linkCopy
	}
}
