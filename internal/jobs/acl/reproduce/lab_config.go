package reproduce

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
)

// The listener and the super user with which the lab creates its ACLs.
const (
	adminListener = "LAB"
	adminUser     = "lab-admin"
)

// assumeListeners completes a configuration that has no listeners, such as that of a managed cluster. It adds listeners
// on which the ACLs' principals and the super users can authenticate, and an authorizer if there is none. A note lists
// these assumptions.
func (s *Setup) assumeListeners(config *serverconfig.Config) {
	superUsers, _ := acl.ParseSuperUsers(config.SuperUsers) // the error is ignored here, because newPolicy reports it
	principals := slices.Collect(maps.Keys(superUsers))
	for _, b := range slices.Concat(s.Rules, s.Omitted) {
		principals = append(principals, b.Principal)
	}
	config.Listeners, config.ListenersSet = nil, true
	var assumed []string
	add := func(protocol, clientAuth, purpose string) {
		l := principal.Listener{Name: protocol, Protocol: protocol, ClientAuth: clientAuth, Rules: config.Rules}
		config.Listeners = append(config.Listeners, serverconfig.Listener{Listener: l})
		assumed = append(assumed, protocol+" "+purpose)
	}
	add("SASL_SSL", principal.ClientAuthNone, "with passwords")
	if slices.ContainsFunc(principals, func(name string) bool { return strings.Contains(name, "=") }) {
		add("SSL", principal.ClientAuthRequired, "with client certificates")
	}
	if slices.Contains(principals, principal.Anonymous) {
		add("PLAINTEXT", principal.ClientAuthNone, "for "+principal.Anonymous)
	}
	if _, given := config.Properties["authorizer.class.name"]; config.Authorizer == "" && !given {
		config.Authorizer = broker.StandardAuthorizer
		assumed = append(assumed, "Kafka's StandardAuthorizer")
	}
	if config.SuperUsers == "" {
		assumed = append(assumed, "no super users")
	}
	if _, given := config.Properties[aclsource.AllowEveryoneKey]; !given {
		assumed = append(assumed, aclsource.AllowEveryoneKey+"=false (Amazon MSK's default is true)")
	}
	s.Notes = slices.DeleteFunc(s.Notes, func(note string) bool {
		return strings.HasSuffix(note, serverconfig.NoAccessSettings)
	})
	s.addNote("listeners is not set, as for a managed cluster. Assumed: %s. Give the cluster's own settings with lab init --properties or --set",
		strings.Join(assumed, "; "))
}

// servedFamilies returns the whole address families from which clients may reach the source's broker. Only a listener's
// IP address or a JVM option rules one out, because a name or a placeholder may stand for an address of either.
func servedFamilies(config *serverconfig.Config) []netip.Prefix {
	widest := *config
	widest.Listeners = slices.Clone(config.Listeners)
	servesIPv4 := false
	for i := range widest.Listeners {
		l := &widest.Listeners[i]
		if _, err := netip.ParseAddr(l.Host); err != nil {
			l.Host = "0.0.0.0" // both families
		}
		ipv4, _ := serverconfig.Families(l.Host, false)
		servesIPv4 = servesIPv4 || ipv4
	}
	switch {
	case !serverconfig.ServesIPv6(&widest):
		return []netip.Prefix{wholeFamily(netip.IPv4Unspecified())}
	case !servesIPv4:
		return []netip.Prefix{wholeFamily(netip.IPv6Unspecified())}
	}
	return families()
}

// copyAccessConfig copies the settings that decide access to the setup, with each listener's effective values, and adds
// the lab's admin listener and user. A listener whose port is 0 or taken gets another port. Besides these settings it
// copies only the keys of [keyclass.Features], so no secret reaches the lab file.
func (s *Setup) copyAccessConfig(config *serverconfig.Config) error {
	if !config.ListenersSet {
		advertised := strings.ToUpper(config.Properties["advertised.listeners"])
		onlyPlaintext := strings.HasPrefix(advertised, "PLAINTEXT://") && strings.Count(advertised, "://") == 1
		if advertised != "" && !onlyPlaintext {
			return errors.New("advertised.listeners names listeners, but listeners is not set (a container image may derive it): " +
				"give it with --set listeners=NAME://:PORT,…")
		}
		s.addNote("listeners is not set: the lab has Kafka's default, one PLAINTEXT listener")
	}
	s.Config = map[string]string{
		"authorizer.class.name": broker.StandardAuthorizer,
		"super.users":           strings.TrimPrefix(strings.TrimRight(config.SuperUsers, "; ")+";User:"+adminUser, ";"),
	}
	if config.AllowEveryone {
		s.Config["allow.everyone.if.no.acl.found"] = "true"
	}
	for key, value := range config.Properties {
		_, _, isPerListener := kafkaconfig.SplitListener(key)
		isLiteral := value != "" && !strings.ContainsAny(value, "${")
		if keyclass.Of(key) == keyclass.Features && !isPerListener && isLiteral {
			s.Config[key] = value
		}
	}
	if config.IgnoresACLs() || config.Authorizer == "" && !config.ListenersSet {
		others := slices.DeleteFunc(s.Notes, func(note string) bool { return note == aclsource.NoAuthorizer })
		s.Notes = slices.Insert(others, 0, serverconfig.IgnoredACLs) // a lab file keeps only the first notes
	} else if cmp.Or(config.Authorizer, broker.StandardAuthorizer) != broker.StandardAuthorizer {
		s.addNote("authorizer.class.name is %s: the lab has Kafka's StandardAuthorizer", config.Authorizer)
	}
	admin := serverconfig.Listener{
		Listener: principal.Listener{Name: adminListener, Protocol: "SASL_PLAINTEXT"}, Port: 9999,
	}
	for slices.ContainsFunc(config.Listeners, func(l serverconfig.Listener) bool { return l.Name == admin.Name }) {
		admin.Name += "_"
	}
	var protocols []string
	usedPorts := map[int]bool{0: true}
	for _, l := range append(slices.Clone(config.Listeners), admin) {
		for usedPorts[l.Port] {
			l.Port = max((l.Port+1)%(1<<16), 9092) // the next port, wrapping around, and at least Kafka's default
		}
		usedPorts[l.Port] = true
		s.Listeners = append(s.Listeners, fmt.Sprintf("%s://:%d", l.Name, l.Port))
		protocols = append(protocols, l.Name+":"+l.Protocol)
		s.copyListenerConfig(l.Listener)
	}
	s.Config["listener.security.protocol.map"] = strings.Join(protocols, ",")
	return nil
}

// copyListenerConfig writes a listener's TLS and SASL settings to the setup's config, and notes the mechanisms that
// PLAIN replaces.
func (s *Setup) copyListenerConfig(l principal.Listener) {
	prefix := serverconfig.Prefix(l.Name)
	if l.TLS() {
		s.Config[prefix+"ssl.client.auth"] = cmp.Or(l.ClientAuth, principal.ClientAuthNone)
	}
	if l.UsesCertificate() {
		// An empty value would select the lab's default rules, so "," stands for an empty list of rules.
		s.Config[prefix+"ssl.principal.mapping.rules"] = cmp.Or(l.Rules.String(), ",")
	}
	if !l.SASL() {
		return
	}
	mechanisms := l.LabMechanisms()
	s.Config[prefix+"sasl.enabled.mechanisms"] = strings.Join(mechanisms, ",")
	for _, m := range l.Mechanisms {
		switch {
		case m == "GSSAPI":
			s.addNote("listener %s: Kerberos (GSSAPI) is reproduced with passwords (PLAIN) and the same principals. The lab assumes that "+
				"sasl.kerberos.principal.to.local.rules yield the names in the ACLs", l.Name)
		case !slices.Contains(mechanisms, m):
			s.addNote("listener %s: %.40s is reproduced with passwords (PLAIN) and the same principals. The lab assumes that the "+
				"mechanism yields the names in the ACLs", l.Name, m)
		}
	}
}

// clientListeners returns all listeners except the admin listener, which is for the lab's own use.
func (p *policy) clientListeners() []principal.Listener {
	for i, l := range slices.Backward(p.listeners) {
		isOfPlan := p.isSuperUser("User:"+adminUser) && strings.TrimRight(l.Name, "_") == adminListener
		if isOfPlan || l.Name == labconfig.AdminListener {
			return slices.Delete(slices.Clone(p.listeners), i, i+1)
		}
	}
	return p.listeners
}
