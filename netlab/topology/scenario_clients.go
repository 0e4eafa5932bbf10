package topology

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
)

// Limits of a client group.
const (
	maxClients     = 1_000_000
	ephemeralPorts = 28_232 // the size of Linux's default ephemeral port range, 32768 to 60999
	maxRecordSize  = 16 << 20
)

// ReconnectPresets returns the preset names that the "reconnect" key accepts.
func ReconnectPresets() []string { return []string{"never", "java", "librdkafka", "franz-go"} }

func (r *resolver) resolveClientGroup(name string, f *FileClients, lab *Lab) Clients {
	path := "clients." + name
	group := Clients{
		At: r.position(path), Name: name, Count: f.Count, ClientID: cmp.Or(f.ClientID, name), Push: toStringMap(f.Push),
	}
	if !regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,39}$`).MatchString(name) {
		r.errorAt(path, "invalid group name %.100q: want at most 40 letters, digits, hyphens and underscores", name)
	}
	if f.Count < 1 || f.Count > maxClients {
		r.errorAt(path+".count", "group %s needs a count from 1 to %d, not %d", name, maxClients, f.Count)
	}
	r.checkLength(path+".client-id", "client-id", f.ClientID)
	if f.Rate != "" || r.isWritten(path+".rate") {
		var ok bool
		if group.Rate, ok = parseInRange(strings.TrimSuffix(string(f.Rate), "/s"), 0.001, maxClients); !ok {
			r.errorAt(path+".rate", "invalid rate %.100q: want connections per second, from 0.001 to %d (example: 200)",
				f.Rate, maxClients)
		}
	}
	group.Parallel = f.Parallel
	hasParallel := f.Parallel != 0 || r.isWritten(path+".parallel")
	if hasParallel && (f.Parallel < 1 || f.Parallel > maxClients) {
		r.errorAt(path+".parallel", "parallel is %d: want 1 to %d", f.Parallel, maxClients)
	}
	r.resolveClientOrigin(path, f, &group, lab)
	r.resolveClientTargets(path, f, &group, lab)
	r.resolveExtraOriginTargets(path, &group, lab)
	group.Protocol = cmp.Or(r.optionalEnum(path, "protocol",
		f.Protocol, "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"),
		group.Listener.Protocol)
	r.resolveClientUser(path, f, &group, lab)
	r.resolveClientApp(path, f, &group)
	r.resolveClientBehaviour(path, f, &group, lab)
	r.resolveClientSASL(path, f, &group)
	group.Acks = r.optionalEnum(path, "acks", strings.Replace(string(f.Acks), "-1", "all", 1), "0", "1", "all")
	r.resolveClientSoftware(path, f.Software, &group)
	group.Lifetime = r.parseDuration(path, "lifetime", f.Lifetime, 0)
	group.Reconnect = r.resolveReconnect(path+".reconnect", f.Reconnect)
	group.SetupTimeout = r.parseDuration(path, "setup-timeout", f.SetupTimeout, 0)
	group.RequestTimeout = r.parseDuration(path, "request-timeout", f.RequestTimeout, 0)
	r.checkEphemeralPorts(path, &group)
	return group
}

// resolveClientSource resolves a client group's "from" key: a CIDR range or address inside a subnet, the name of a
// subnet (which selects its first prefix), or the name of an entry that generates several subnets. It defaults to the
// lab's only subnet.
func (r *resolver) resolveClientSource(path, from string, c *Clients, lab *Lab) {
	if from == "" {
		if len(lab.Subnets) != 1 {
			r.errorAt(path, "from is missing: want a subnet, or a CIDR range or address inside one")
			return
		}
		from = lab.Subnets[0].Name
	}
	sourceRange, err := netip.ParsePrefix(from)
	if a, addrErr := netip.ParseAddr(from); addrErr == nil {
		sourceRange, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	if err == nil && sourceRange != sourceRange.Masked() {
		r.errorAt(path+".from", "%s has host bits set: did you mean %s?", from, sourceRange.Masked())
		return
	}
	for i := range lab.Subnets {
		s := &lab.Subnets[i]
		for _, subnetPrefix := range s.Prefixes {
			switch {
			case s.Name == from:
				c.Subnet, c.From = s.Name, subnetPrefix
				return
			case err == nil && subnetPrefix.Bits() <= sourceRange.Bits() && subnetPrefix.Contains(sourceRange.Addr()):
				c.Subnet, c.From = s.Name, sourceRange
				return
			}
		}
	}
	if err == nil {
		r.errorAt(path+".from", "%s is not inside a subnet of the lab", from)
		return
	}
	if r.checkKnown(path+".from", "subnet", from, append(naturalKeys(r.generatedSubnets), lab.subnetNames()...)) {
		c.spreadOver(r.generatedSubnets[from])
	}
}

// resolveClientTargets resolves a client group's "to", "listener" and "port" keys into endpoints. By default the group
// connects to all brokers. An exec node, such as a load balancer, is assumed to forward to the listener of the first
// broker.
func (r *resolver) resolveClientTargets(path string, f *FileClients, c *Clients, lab *Lab) {
	brokers := lab.ClientBrokers()
	if len(brokers) == 0 {
		if len(r.problems) == 0 { // Otherwise the cause may be a node with an invalid kind, which has been reported.
			r.errorAt(path, "clients need a node of kind broker or kafka")
		}
		return
	}
	targets := []string(f.To)
	if len(targets) == 0 {
		targets = brokers
	}
	validTargets := append(lab.nodeNames(func(n *Node) bool { return n.Kind == Exec }), brokers...)
	for _, name := range targets {
		if !r.checkKnown(path+".to", "broker or exec node", name, validTargets) {
			continue
		}
		node := lab.NodeNamed(name)
		broker := node
		if node.Kind == Exec {
			broker = lab.NodeNamed(brokers[0])
		}
		l, ok := r.findClientListener(path, cmp.Or(c.Listener.Name, f.Listener), broker)
		if !ok {
			return
		}
		if c.Broker == "" {
			c.Broker, c.Listener = broker.Name, l
		}
		port := r.resolveClientPort(path, uint16(f.Port), l.Port, node)
		if a := node.Addr(c.From.Addr().Is6()); c.From.IsValid() && a.IsValid() {
			c.To = append(c.To, Endpoint{name, netip.AddrPortFrom(a, port)})
		} else if c.From.IsValid() {
			r.errorAt(path+".from", "node %s has no address of the family of %s", name, c.From)
		}
	}
}

// findClientListener returns the broker's listener with this name, ignoring case, or its first listener if name is
// empty. If there is none, it reports a problem and returns false.
func (r *resolver) findClientListener(path, name string, broker *Node) (Listener, bool) {
	var listenerNames []string
	for _, l := range broker.Listeners {
		if name == "" || strings.EqualFold(l.Name, name) {
			return l, true
		}
		listenerNames = append(listenerNames, l.Name)
	}
	r.errorAt(path+".listener", "node %s has no listener %.100q%s",
		broker.Name, name, suggest(strings.ToUpper(name), listenerNames))
	return Listener{}, false
}

// resolveClientPort returns the port that clients connect to at node. For a broker it is listenerPort. For an exec node
// it is explicitPort if that is set, else the node's only port if it has just one, and else listenerPort. It reports an
// explicit port for a broker, and an exec node with several ports of which none is listenerPort.
func (r *resolver) resolveClientPort(path string, explicitPort, listenerPort uint16, node *Node) uint16 {
	switch {
	case node.Kind != Exec && explicitPort != 0:
		r.errorAt(path+".port", "port is for exec nodes: at %s the listener decides the port", node.Name)
	case explicitPort != 0:
		return explicitPort
	case node.Kind != Exec || len(node.Ports) == 0 || slices.Contains(node.Ports, listenerPort):
	case len(node.Ports) == 1:
		return node.Ports[0]
	default:
		r.errorAt(path+".to", "port is missing: node %s listens on %v, and the listener's port is %d",
			node.Name, node.Ports, listenerPort)
	}
	return listenerPort
}

// resolveClientUser resolves a client group's "user" and "password" keys, and checks that they suit the listener's
// security protocol.
func (r *resolver) resolveClientUser(path string, f *FileClients, c *Clients, lab *Lab) {
	usesSASL := strings.HasPrefix(c.Protocol, "SASL")
	var userNames []string
	for _, u := range lab.Users {
		userNames = append(userNames, u.Name)
		if u.Name == f.User {
			c.User = u
		}
	}
	c.User.Password = cmp.Or(f.Password, c.User.Password)
	switch {
	case f.User != "" && !r.checkKnown(path+".user", "user", f.User, userNames), c.Broker == "":
		// The user or the broker is unknown, which has been reported already.
	case f.User == "" && usesSASL && !slices.Contains([]string{"silent", "half-hello", "half-sasl"}, f.Behaviour):
		r.errorAt(path, "user is missing: %s at listener %s needs SASL credentials", c.Protocol, c.Listener.Name)
	case f.User != "" && c.Listener.Protocol == "PLAINTEXT" && c.Protocol == "PLAINTEXT":
		r.errorAt(
			path+".user",
			"listener %s does not authenticate, so the clients would be anonymous: remove user, or set listener",
			c.Listener.Name,
		)
	case f.Password != "" && !usesSASL && !strings.HasPrefix(c.Listener.Protocol, "SASL"):
		r.errorAt(path+".password", "listener %s does not use SASL: remove password, or set listener", c.Listener.Name)
	}
}

// sendsRequests reports whether the clients keep sending requests once they are connected.
func (c *Clients) sendsRequests() bool {
	return slices.Contains([]string{"metadata", "produce", "consume"}, c.Behaviour)
}

// resolveClientBehaviour resolves a client group's "behaviour", "topic", "every" and "record-size" keys. It reports
// keys that have no effect with that behaviour.
func (r *resolver) resolveClientBehaviour(path string, f *FileClients, c *Clients, lab *Lab) {
	c.Behaviour = cmp.Or(c.Behaviour, f.Behaviour, "idle")
	c.Topic = f.Topic
	description, key := "behaviour "+c.Behaviour, ".behaviour"
	if c.App != nil {
		description, key = "app "+c.App.Name, ".app"
	}
	if !r.checkKnown(path+".behaviour", "behaviour", c.Behaviour, []string{"idle", "metadata", "produce", "consume", "silent", "half-hello", "half-sasl"}) {
		return
	}
	needsTopic := c.Behaviour == "produce" || c.Behaviour == "consume"
	sendsRequests := c.sendsRequests()
	for key, unused := range map[string]bool{
		"every": f.Every != "" && !sendsRequests, "topic": f.Topic != "" && !sendsRequests,
		"acks":        f.Acks != "" && c.Behaviour != "produce",
		"record-size": f.RecordSize != "" && c.Behaviour != "produce",
		"push":        len(f.Push) > 0 && !sendsRequests && c.Behaviour != "idle",
	} {
		if unused {
			r.errorAt(path+"."+key, "%s has no effect with %s", key, description)
		}
	}
	var topics []string
	for _, t := range lab.Topics {
		topics = append(topics, t.Name)
	}
	switch {
	case c.Behaviour == "half-sasl" && c.Broker != "" && !c.UsesSASL():
		r.errorAt(path+".behaviour", "behaviour half-sasl needs a SASL listener, and %s is %s",
			c.Listener.Name, c.Protocol)
	case needsTopic && f.Topic == "":
		r.errorAt(path+key, "%s needs a topic", description)
	case sendsRequests && f.Topic != "" && !slices.Contains(topics, f.Topic):
		r.errorAt(path+".topic", "topic %.300q is not created: add it to the key topics", f.Topic)
	}
	c.Every = r.parseDuration(path, "every", f.Every, time.Second)
	c.RecordSize = r.parseRecordSize(path+".record-size", cmp.Or(string(f.RecordSize), "100"))
}

func (r *resolver) parseRecordSize(path, text string) int {
	size := text
	if _, err := strconv.Atoi(text); err == nil {
		size += "B"
	}
	n, err := condition.Bytes.Parse(size)
	if err != nil || n < 1 || n > maxRecordSize {
		r.errorAt(path, "invalid record-size %.100q: want 1 to 16MiB (examples: 512, 4KiB)", text)
	}
	return int(n)
}

func (r *resolver) resolveClientSoftware(path, text string, c *Clients) {
	if text == "" {
		return
	}
	// word matches a software name or version that Kafka accepts.
	const word = `([A-Za-z0-9](?:[A-Za-z0-9.-]{0,200}[A-Za-z0-9])?)`
	m := regexp.MustCompile(`^` + word + `(?:[/: ]` + word + `)?$`).FindStringSubmatch(text)
	if m == nil {
		r.errorAt(path+".software",
			"invalid software %.100q: want NAME/VERSION in letters, digits, dots and hyphens (example: librdkafka/2.6.1)", text)
		return
	}
	c.Software, c.SoftwareVersion = m[1], cmp.Or(m[2], "unknown")
}

// resolveReconnect resolves the "reconnect" key, which is the name of a preset or a mapping with a custom backoff. The
// default is the preset "never".
func (r *resolver) resolveReconnect(path string, f FileReconnect) Reconnect {
	if f == (FileReconnect{}) && !r.isWritten(path) {
		return Reconnect{Preset: "never"}
	}
	if f.Preset != "" {
		r.checkKnown(path, "reconnect preset", f.Preset, ReconnectPresets())
		return Reconnect{Preset: f.Preset}
	}
	policy := Reconnect{Backoff: r.parseDuration(path, "backoff", f.Backoff, 0)}
	policy.Max = r.parseDuration(path, "max", f.Max, policy.Backoff)
	switch {
	case policy.Backoff == 0:
		r.errorAt(path, "reconnect needs one of %s, or a mapping with backoff", strings.Join(ReconnectPresets(), ", "))
	case policy.Max < policy.Backoff:
		r.errorAt(path+".max", "max %s is less than backoff %s", policy.Max, policy.Backoff)
	}
	number, isPercentage := strings.CutSuffix(cmp.Or(string(f.Jitter), "0"), "%")
	scale := 1.0
	if isPercentage {
		scale = 100
	}
	jitter, ok := parseInRange(number, 0, scale)
	if !ok {
		r.errorAt(path+".jitter", "invalid jitter %.100q: want 0%% to 100%%, or a fraction (examples: 20%%, 0.2)",
			f.Jitter)
	}
	policy.Jitter = jitter / scale
	return policy
}

// UsesSASL reports whether the clients get as far as sending a SASL handshake.
func (c *Clients) UsesSASL() bool {
	return strings.HasPrefix(c.Protocol, "SASL") && c.Behaviour != "silent" && c.Behaviour != "half-hello"
}

// resolveClientSASL resolves a client group's "mechanism", "token-lifetime" and "reauthenticate" keys.
func (r *resolver) resolveClientSASL(path string, f *FileClients, c *Clients) {
	c.Mechanism = r.optionalEnum(path, "mechanism",
		f.Mechanism, "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
	c.NoReauth = r.optionalEnum(path, "reauthenticate", string(f.Reauthenticate), "true", "false") == "false"
	c.TokenLifetime = r.parseDuration(path, "token-lifetime", f.TokenLifetime, 0)
	switch {
	case c.TokenLifetime%time.Second != 0:
		r.errorAt(path+".token-lifetime", "invalid token-lifetime %.100q: want whole seconds (examples: 5s, 1h)",
			f.TokenLifetime)
	case c.Mechanism != "" && f.Properties["sasl.mechanism"]+f.Properties["sasl.mechanisms"] != "":
		r.errorAt(path+".mechanism", "the properties name a mechanism too: remove it there")
	case c.Broker != "" && !strings.HasPrefix(c.Listener.Protocol, "SASL") && !c.UsesSASL() &&
		(c.Mechanism != "" || c.NoReauth):
		r.errorAt(path, "listener %s does not use SASL: remove mechanism and reauthenticate, or set listener",
			c.Listener.Name)
	}
}

// optionalEnum returns the one of validValues that text, the value of an optional key, equals, ignoring case. It
// returns "" if the key is absent. For an unknown value it reports a problem and returns "".
func (r *resolver) optionalEnum(path, key, text string, validValues ...string) string {
	if i := slices.IndexFunc(validValues, func(k string) bool { return strings.EqualFold(k, text) }); i >= 0 {
		return validValues[i]
	}
	if text != "" || r.isWritten(path+"."+key) {
		r.errorAt(path+"."+key, "%s is %.100q, and client groups have only %s",
			key, text, strings.Join(validValues, ", "))
	}
	return ""
}
