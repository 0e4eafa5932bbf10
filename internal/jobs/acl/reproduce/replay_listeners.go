package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

var listenerName = regexp.MustCompile(`^[A-Z0-9_.-]{1,100}$`)

// adaptListeners adds each listener that has clients in the snapshot to the config, unless it is there already, and
// sets ssl.client.auth to "requested" where the configured value cannot explain the clients' principals. It returns an
// error if a listener has an invalid name, or different protocols in the snapshot and the config.
func (r *replayPlanner) adaptListeners() error {
	hasListenerConfig := r.config.ListenersSet
	if !hasListenerConfig {
		r.config.Listeners, r.config.ListenersSet = nil, true
		r.addNote("the listeners are those of the snapshot: give --properties for the broker's own, with its mapping rules, super users and connection limits")
	}
	for _, name := range slices.Sorted(maps.Keys(r.seenListeners)) {
		observed := r.seenListeners[name]
		switch configured := r.listener(name); {
		case configured != nil && observed.protocol != "" && configured.Protocol != observed.protocol:
			return fmt.Errorf(
				"listener %s is %s in the snapshot and %s in the properties: give the properties of one of its brokers",
				name, observed.protocol, configured.Protocol,
			)
		case configured != nil:
			continue
		case !listenerName.MatchString(name):
			return fmt.Errorf(
				"invalid listener name %.100q in the snapshot: a lab takes up to 100 letters, digits and _ . -", name,
			)
		case hasListenerConfig:
			r.addNote("listener %s is not in the properties: its settings are taken from the snapshot", name)
		}
		l := principal.Listener{
			Name:       name,
			Protocol:   observed.protocol,
			Rules:      r.config.Rules,
			Mechanisms: slices.Sorted(slices.Values(observed.mechanisms)),
		}
		if l.Protocol == "" {
			l.Protocol = "PLAINTEXT"
			if observed.tls {
				l.Protocol = "SSL"
			}
			r.addNote("the snapshot does not have the protocol of listener %s: %s is assumed", name, l.Protocol)
		}
		l.ClientAuth = r.requiredClientAuth(l)
		r.config.Listeners = append(r.config.Listeners, serverconfig.Listener{Listener: l, Port: observed.port})
	}
	for i := range r.config.Listeners {
		r.adjustListener(&r.config.Listeners[i].Listener)
	}
	return nil
}

// listener returns the config's listener with that name, or nil.
func (r *replayPlanner) listener(name string) *principal.Listener {
	if i := slices.IndexFunc(r.config.Listeners, func(l serverconfig.Listener) bool { return l.Name == name }); i >= 0 {
		return &r.config.Listeners[i].Listener
	}
	return nil
}

// requiredClientAuth returns the strictest ssl.client.auth that gives the clients of an SSL listener their principals.
// It returns "" if the listener has another protocol, or no client with a known principal.
func (r *replayPlanner) requiredClientAuth(l principal.Listener) string {
	hasAnonymous, hasAuthenticated := false, false
	for _, c := range r.clients {
		if l.Protocol == "SSL" && c.listener == l.Name && c.principal != "" {
			hasAnonymous = hasAnonymous || c.principal == principal.Anonymous
			hasAuthenticated = hasAuthenticated || c.principal != principal.Anonymous
		}
	}
	switch {
	case hasAnonymous && hasAuthenticated:
		return principal.ClientAuthRequested
	case hasAuthenticated:
		return principal.ClientAuthRequired
	case hasAnonymous:
		return principal.ClientAuthNone
	}
	return ""
}

// adjustListener sets ssl.client.auth to "requested" if the configured value could not have given the listener's
// clients their principals. If a SASL listener's mechanism is unknown or there are several, it adds a note that names
// the mechanism that the clients use.
func (r *replayPlanner) adjustListener(l *principal.Listener) {
	current := cmp.Or(l.ClientAuth, principal.ClientAuthNone)
	required := r.requiredClientAuth(*l)
	if required != "" && current != required && current != principal.ClientAuthRequested {
		r.addNote("listener %s has clients that ssl.client.auth=%s does not explain: the lab has %s",
			l.Name, current, principal.ClientAuthRequested)
		l.ClientAuth = principal.ClientAuthRequested
	}
	if !l.SASL() || r.seenListeners[l.Name] == nil {
		return
	}
	switch mechanisms := l.LabMechanisms(); {
	case len(l.Mechanisms) == 0:
		r.addNote(
			"the SASL mechanism of listener %s is not known (connections list --wide has it): its clients use PLAIN",
			l.Name,
		)
	case len(mechanisms) > 1 && slices.Contains(mechanisms, "PLAIN"):
		r.addNote("listener %s has several SASL mechanisms: all of its clients use PLAIN", l.Name)
	case len(mechanisms) > 1:
		r.addNote("listener %s has several SASL mechanisms: all of its clients use %s", l.Name, mechanisms[0])
	}
}

// isNumericLimit reports whether a key is a number that decides which connections Apache Kafka admits.
func isNumericLimit(key string) bool {
	subject := keyclass.Of(key)
	isLimit := subject == keyclass.Limits || subject == keyclass.LimitSettings
	return isLimit && key != overridesKey && key != "max.ssl.connections"
}

const overridesKey = "max.connections.per.ip.overrides"

// addressLimit is an entry of [overridesKey].
type addressLimit struct {
	host, limit string     // as written in the config
	address     netip.Addr // the host without an IPv6 zone, which Kafka ignores here
}

// isNumber reports whether text consists of one or more decimal digits.
func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// addressLimits returns the entries of [overridesKey] that have an IP address and a number. It also returns how many
// other entries there are, such as those with a host name.
func (r *replayPlanner) addressLimits() (limits []addressLimit, unusableCount int) {
	isSeparator := func(c rune) bool { return c == ',' || c == ' ' }
	for _, entry := range strings.FieldsFunc(r.config.Properties[overridesKey], isSeparator) {
		host, limit, _ := strings.CutLast(entry, ":")
		if a, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil && isNumber(limit) {
			limits = append(limits, addressLimit{host, limit, a.Unmap().WithZone("")})
		} else {
			unusableCount++
		}
	}
	return limits, unusableCount
}

// copyLimits copies the connection limits from the properties to the lab. A remapped client address gets the per-IP
// override of the address that it replaces. Limits with a host name or a placeholder are left out, with a note.
func (r *replayPlanner) copyLimits(s *Setup) {
	var unusable []string
	for key, value := range r.config.Properties {
		switch config, known := kafkaconfig.Resolve(key); {
		case !known || !isNumericLimit(key):
		case config.Listener != "" && r.listener(strings.ToUpper(config.Listener)) == nil: // no such listener
		case isNumber(value):
			s.Config[key] = value
		default:
			unusable = append(unusable, key)
		}
	}
	limits, unusableCount := r.addressLimits()
	unusable = append(unusable, slices.Repeat([]string{overridesKey}, unusableCount)...)
	var entries, added []string
	replacedAddresses := slices.SortedFunc(maps.Keys(r.remappedAddresses), netip.Addr.Compare)
	for _, l := range limits {
		// Keep the entry for the replaced address too: the broker's own connections may come from that address.
		entries = append(entries, l.host+":"+l.limit)
		for _, replaced := range replacedAddresses {
			if replaced.WithZone("") == l.address {
				added = append(added, r.remappedAddresses[replaced].String()+":"+l.limit)
			}
		}
	}
	if len(entries) > 0 {
		s.Config[overridesKey] = strings.Join(append(entries, added...), ",")
	}
	r.noteCount(len(added), "clients with other addresses keep their limits, through new entries (%d) in %s: %s",
		overridesKey, listExamples(added))
	r.noteCount(len(unusable), "connection limits with a host name or a placeholder (%d) are not reproduced: %s",
		listExamples(unusable))
}
