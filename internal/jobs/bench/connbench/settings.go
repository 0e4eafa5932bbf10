package connbench

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Difference is a setting that changes the figures and is not the same in all compared runs.
type Difference struct {
	Setting string   `json:"setting"` // one of [SettingNames]
	Values  []string `json:"values"`  // for each run
}

// Informational reports whether a baseline stays comparable despite the difference. That holds for configs and JVM
// options, because checking their effect is what a baseline is for.
func (d *Difference) Informational() bool { return d.Setting == "configs" || d.Setting == "jvm" }

// notRecorded is the value of a setting that a run does not state.
const notRecorded = "not recorded"

// setting describes one aspect of a run. Its value is "" where the setting does not apply.
type setting struct {
	name  string
	value func(*Result) string
}

// settings returns the settings that runs are compared by. Addresses and PIDs are left out, because they change from
// lab to lab.
func settings() []setting {
	return []setting{
		{"product", func(r *Result) string { return r.Target.Product }},
		{"servers", func(r *Result) string { return strconv.Itoa(len(r.Target.Servers)) }},
		{"proxy", func(r *Result) string {
			if len(r.Target.Proxies) == 0 {
				return "none"
			}
			return r.Target.Proxies[0].Name
		}},
		{"protocol", (*Result).protocolSetting},
		{"tls", (*Result).tlsSetting},
		{"limits", (*Result).limitsSetting},
		{"heap", (*Result).heapSetting},
		{"jvm", func(r *Result) string { return r.Target.jvmText() }},
		{"configs", (*Result).configsSetting},
		{"steps", func(r *Result) string {
			return strings.ReplaceAll(strings.Trim(fmt.Sprint(r.Load.Steps), "[]"), " ", ",")
		}},
		{"load", (*Result).loadSetting},
		{"warm-up", func(r *Result) string { return strconv.Itoa(r.Load.WarmUp) }},
		{"memory", (*Result).memorySetting},
		{"host", func(r *Result) string { return fmt.Sprintf("%d CPUs, %s", r.Host.CPUs, r.Host.Arch) }},
	}
}

// SettingNames returns the settings that a [Difference] can be about.
func SettingNames() []string {
	var names []string
	for _, s := range settings() {
		names = append(names, s.name)
	}
	return names
}

// UnrecordedSettings returns the settings that apply to r and that it does not state.
func (r *Result) UnrecordedSettings() []string {
	var names []string
	for _, s := range settings() {
		if s.value(r) == notRecorded {
			names = append(names, s.name)
		}
	}
	return names
}

func differences(runs []Named) []Difference {
	all := []Difference{}
	for _, s := range settings() {
		d := Difference{Setting: s.name}
		distinct := map[string]bool{}
		// Earlier releases recorded neither the heap nor the TLS parameters.
		mayBeUnrecorded := s.name == "heap" || (s.name == "tls" && allUseDefaultTLS(runs))
		for _, r := range runs {
			value := s.value(r.Result)
			assumedEqual := value == notRecorded && mayBeUnrecorded
			if value != "" && !assumedEqual {
				distinct[value] = true
			}
			d.Values = append(d.Values, cmp.Or(value, unknownValue))
		}
		if len(distinct) > 1 {
			all = append(all, d)
		}
	}
	return all
}

func (r *Result) protocolSetting() string {
	text := r.Target.Protocol
	if r.Target.MutualTLS {
		text += " with client certificates"
	}
	return strings.TrimSpace(text + " " + r.Target.Mechanism)
}

// tlsSetting returns the negotiated parameters, without the counts of handshakes.
func (r *Result) tlsSetting() string {
	switch {
	case r.TLSText() == "":
		return ""
	case r.TLS == nil || len(r.TLS.Handshakes) == 0:
		return notRecorded
	}
	var all []string
	for _, h := range r.TLS.Handshakes {
		all = append(all,
			fmt.Sprintf("%s, broker key %s, key exchange %s, %s", h.Version, h.KeyType, h.KeyExchange, h.CipherSuite))
	}
	slices.Sort(all)
	return fmt.Sprintf("%s, client key %s, resumption %s",
		strings.Join(all, " and "), cmp.Or(r.TLS.ClientKeyType, "none"), r.TLS.resumptionText())
}

// allUseDefaultTLS reports whether all recorded TLS parameters are those that the first release always used.
func allUseDefaultTLS(runs []Named) bool {
	isNonDefault := func(h fleet.Handshakes) bool {
		return h.KeyType != tlsparams.DefaultKeyType || h.KeyExchange != "x25519"
	}
	return !slices.ContainsFunc(runs, func(r Named) bool {
		t := r.Result.TLS
		return t != nil && (t.Resumption || slices.ContainsFunc(t.Handshakes, isNonDefault))
	})
}

// shownLimits returns the limits without the per-address overrides that change nothing for the clients. A lab adds such
// an override, so that no limit keeps Kafka from its own controller.
func (r *Result) shownLimits() []LimitValue {
	hasDefault := slices.ContainsFunc(r.Limits, func(l LimitValue) bool { return l.Key == MaxPerIP })
	onLoopback := slices.ContainsFunc(r.Target.Servers, isLoopback)
	return slices.DeleteFunc(slices.Clone(r.Limits), func(l LimitValue) bool {
		unlimited := l.Name == MaxPerIP && l.Value >= math.MaxInt32
		mayBeClient := onLoopback || !l.hostAddr().IsLoopback()
		exemptsClient := hasDefault && mayBeClient
		return unlimited && !exemptsClient
	})
}

// isLoopback reports whether HOST:PORT names this machine's loopback interface. It resolves no name.
func isLoopback(server string) bool {
	address, _ := netip.ParseAddrPort(server) // an error leaves it invalid
	return address.Addr().IsLoopback() || strings.HasPrefix(server, "localhost:")
}

func (r *Result) limitsSetting() string {
	all := make([]string, 0, len(r.Limits))
	for _, l := range r.shownLimits() {
		all = append(all, l.setting())
	}
	if len(all) == 0 && !r.LimitsKnown() {
		return notRecorded
	}
	slices.Sort(all)
	return cmp.Or(strings.Join(all, ", "), "none")
}

func (r *Result) memorySetting() string {
	switch s := r.Peak(); {
	case s == nil || s.Storm == nil:
		return ""
	case s.Settled == nil:
		return "read at the end of each step"
	case s.Settled.Heap != nil:
		return "read when idle, after a garbage collection"
	}
	return "read when idle"
}

func (r *Result) loadSetting() string {
	l := &r.Load
	text := fmt.Sprintf("--rate %g --parallel %d --timeout %gs", l.Rate, l.Parallel, l.TimeoutSecs)
	if l.Behaviour != "" {
		text += " --behaviour " + l.Behaviour
	}
	if l.EverySecs > 0 {
		text += fmt.Sprintf(" --every %gs", l.EverySecs)
	}
	if l.Remote {
		text += " --workers"
	}
	return text
}

func (r *Result) heapSetting() string {
	t := &r.Target
	switch {
	case t.MaxHeap > 0:
		return exactSize(t.MaxHeap)
	case strings.HasPrefix(t.Product, "kafka") || slices.Contains(t.Programs, "java"):
		return notRecorded
	}
	return ""
}

// exactSize formats bytes without rounding, so that two different heaps never have the same text.
func exactSize(bytes int64) string {
	rounded := textfmt.Bytes(bytes)
	units := []string{"B", "KiB", "MiB", "GiB"}
	for len(units) > 1 && bytes%1024 == 0 {
		bytes /= 1024
		units = units[1:]
	}
	if units[0] == "B" || units[0] == "KiB" && bytes > 1024 {
		return fmt.Sprintf("%s (%s %s)", rounded, number(int(bytes)), units[0])
	}
	return fmt.Sprintf("%d %s", bytes, units[0])
}

// configsSetting returns "" for a broker that the run did not start, and for a run of an earlier release.
func (r *Result) configsSetting() string {
	if r.Target.Configs == nil {
		return ""
	}
	return cmp.Or(r.Target.configsText(), "none")
}

func (t *TargetInfo) jvmText() string { return strings.Join(t.JVMOptions, " ") }

func (t *TargetInfo) configsText() string {
	var set configset.Set
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		set = append(set, configset.Config{Key: key, Value: t.Configs[key]})
	}
	return set.String()
}

// hideSecrets returns a copy of the configs without the values of secrets. It returns nil for nil.
func hideSecrets(configs map[string]string) map[string]string {
	recorded := maps.Clone(configs)
	for key, value := range configs {
		recorded[key] = configset.Config{Key: key, Value: value}.Shown().Value
	}
	return recorded
}
