package gatefile_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// drawnField is an entry of a mapping of a deployment, with two different values.
type drawnField struct {
	section, name, first, second string
	isHarmless                   bool
	value                        string // "" if the file lacks the field
}

// deploymentFields has each field of Strimzi's listeners that any listener of type loadbalancer may have, and those of
// a Compose service. MARKER is a secret.
func deploymentFields() map[string][]drawnField {
	field := func(section, name, first, second string) drawnField {
		return drawnField{section: section, name: name, first: first, second: second}
	}
	harmless := func(section, name, first, second string) drawnField {
		return drawnField{section: section, name: name, first: first, second: second, isHarmless: true}
	}
	const internal = "service.beta.kubernetes.io/azure-load-balancer-internal"
	strimzi := []drawnField{
		field("listener", "networkPolicyPeers", "[{podSelector: {matchLabels: {security.example/token: web}}}]", "[{podSelector: {}}]"),
		field("configuration", "class", "a", "b"),
		field("configuration", "externalTrafficPolicy", "Local", "Cluster"),
		field("configuration", "loadBalancerSourceRanges", "[10.0.0.0/8]", "[10.0.0.0/8, 0.0.0.0/0]"),
		field("configuration", "ipFamilies", "[IPv4, IPv6]", "[IPv6, IPv4]"),
		field("configuration", "createBootstrapService", "true", "false"),
		field("configuration", "advertisedHostTemplate", `"k{nodeId}.invalid"`, "localhost"),
		field("configuration", "brokerCertChainAndKey", "{secretName: MARKER1, key: k}", "{secretName: MARKER2, key: k}"),
		field("configuration", "perBrokerAnnotationsTemplate", "{labels: MARKER1}", "{labels: MARKER2}"),
		field("bootstrap", "alternativeNames", "[kafka.invalid]", "[other.invalid]"),
		field("bootstrap", "loadBalancerIP", "10.0.0.1", "10.0.0.2"),
		field("bootstrap", "annotations", "{"+internal+`: "true"}`, "{"+internal+`: "false"}`),
		field("broker", "advertisedPort", "9094", "443"),
		field("broker", "annotations", "{example.com/header: Bearer MARKER}", "{example.com/header: Basic MARKER}"),
		field("authentication", "clientSecret", "{secretName: MARKER1, key: k}", "{secretName: MARKER1, key: MARKER2}"),
		field("authorization", "supportsAdminApi", "true", "false"),
		field("authorization", "url", `"https://opa.invalid/?k=MARKER1"`, `"https://opa.invalid/?k=MARKER2"`),
		field("perPodService", "annotations", "{a: marker.example.com}", "{a: marker.example.org}"),
		field("externalBootstrapService", "annotations", "{a: 10.0.0.0/8, password: MARKER}", "{a: 0.0.0.0/0, password: MARKER}"),
		harmless("configuration", "finalizers", "[a]", "[b]"),
		harmless("configuration", "perBrokerLabelsTemplate", "{a: b}", "{a: c}"),
		harmless("bootstrap", "labels", "{a: b}", "{a: c}"),
		harmless("broker", "labels", "{a: b}", "{a: c}"),
		harmless("perPodService", "labels", "{a: b}", "{a: c}"),
	}
	compose := []drawnField{
		field("service", "volumes", `["./data:/tmp/kafka-logs", "./password:/run/pin"]`, `["./data:/data", "./password:/run/pin"]`),
		field("service", "mem_limit", "8g", "9g"),
		field("service", "ports", `["127.0.0.1:9094:9094"]`, `["9094:9094"]`),
		field("service", "hostname", "kafka1", "token.invalid"),
		field("service", "container_name", "kafka1", "broker"),
		field("service", "network_mode", "bridge", "host"),
		field("service", "networks", "{a: {aliases: [k], driver_opts: {o: MARKER}}}", "{a: {driver_opts: {o: MARKER}}}"),
		harmless("service", "labels", "{a: b}", "{a: c}"),
		harmless("service", "restart", "always", "on-failure"),
	}
	return map[string][]drawnField{"strimzi": strimzi, "compose": compose}
}

// inventField returns a field that Strimzi does not have, with a secret at some depth.
func inventField(r *rand.Rand, number int) drawnField {
	form := pick(r, "%s", "%s Bearer MARKER", "[a, %s]", "{x: {y: %s}}", "[{x: 1}, {labels: %s}]", "{name: %s}", "{type: %s}")
	return drawnField{
		section: pick(r, "listener", "configuration", "bootstrap", "broker", "authentication", "authorization", "perPodService"),
		name:    fmt.Sprint(pick(r, "future", "example.com/option", "with space "), number),
		first:   fmt.Sprintf(form, "MARKER1"),
		second:  fmt.Sprintf(form, "MARKER2"),
	}
}

func drawFields(r *rand.Rand, format string) []drawnField {
	fields := deploymentFields()[format]
	if format == "strimzi" {
		for i := range 6 {
			fields = append(fields, inventField(r, i))
		}
	}
	for i := range fields {
		fields[i].value = pick(r, "", fields[i].first)
	}
	return fields
}

// withOtherField adds, changes or removes a field.
func withOtherField(r *rand.Rand, c drawnConfig, isHarmless bool) drawnConfig {
	c.fields = slices.Clone(c.fields)
	for {
		f := &c.fields[r.IntN(len(c.fields))]
		if f.isHarmless != isHarmless {
			continue
		}
		if f.value != "" && r.IntN(2) == 0 {
			f.value = ""
		} else {
			f.value = f.second
		}
		return c
	}
}

// fieldsIn returns the entries of a section, followed by more.
func (c drawnConfig) fieldsIn(section string, more ...string) []string {
	var entries []string
	for _, f := range c.fields {
		if f.section == section && f.value != "" {
			entries = append(entries, f.name+": "+f.value)
		}
	}
	return append(entries, more...)
}

func (c drawnConfig) strimziSections() string {
	mapping := func(section string, more ...string) string {
		return "{" + strings.Join(c.fieldsIn(section, more...), ", ") + "}"
	}
	configuration := mapping("configuration", "bootstrap: "+mapping("bootstrap"), "brokers: ["+mapping("broker", "broker: 0")+"]")
	listeners := mapping("listener", fmt.Sprintf("name: apps, port: %d, tls: true, type: loadbalancer", c.port),
		"authentication: "+mapping("authentication", "type: tls"), "configuration: "+configuration)
	if c.laterListener != "" {
		listeners += ", {name: later, port: 9100, type: internal, tls: true, authentication: " + c.laterListener + "}"
	}
	return fmt.Sprintf("    authorization: %s\n    listeners: [%s]\n"+
		"    template: {perPodService: {metadata: %s}, externalBootstrapService: {metadata: %s}}\n",
		mapping("authorization", "type: simple"), listeners, mapping("perPodService"), mapping("externalBootstrapService"))
}

// withLaterListener adds a listener. If isClosed, no client can connect to it.
func withLaterListener(r *rand.Rand, c drawnConfig, isClosed bool) drawnConfig {
	const limit = "listener.name.%s.max.connections=0"
	name := "later"
	if c.format == "strimzi" {
		name = "later-9100"
		c.laterListener = pick(r, "null", "{type: tls}", "{type: scram-sha-512}")
	} else {
		c.properties = strings.NewReplacer(
			"INTERNAL://:", "LATER://:9100,INTERNAL://:", "INTERNAL://k", "LATER://k.invalid:9100,INTERNAL://k",
			"INTERNAL:PLAINTEXT", "LATER:"+pick(r, "PLAINTEXT", "SSL", "SASL_SSL")+",INTERNAL:PLAINTEXT",
		).Replace(c.properties)
	}
	if isClosed {
		c.properties = edited(c.properties, fmt.Sprintf(limit, name))
	}
	return c
}

// checkLaterListener tests that a gate stays stopped after the differences of a new listener were accepted, until it has
// that listener's groups or its waiver.
func checkLaterListener(t *testing.T, seed uint64, usesLab bool) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	before := drawConfig(r, []string{"properties", "compose", "strimzi"}[seed%3])
	isClosed := seed/3%2 == 1
	g := newGate(t, before.String())
	g.write("config", withLaterListener(r, before, isClosed).String())
	g.accept(g.plan().Untested.Differences.Edits())
	p := g.plan()
	g.expectNoMarker(p, nil)
	if len(p.Untested.Differences) > 0 || len(p.Unchecked) != 1 || len(p.IdleListeners) != 1 {
		t.Fatalf("BROKERLAB_SEED=%d: unchecked = %q, want only the listener", seed, p.Unchecked)
	}
	accepted := g.Text
	g.replace("accepted:\n", "accepted:\n"+p.IdleListeners[0].Waiver)
	g.expectNothingUnchecked()
	g.Text = accepted
	g.addToSections(p.IdleListeners[0].Groups)
	g.expectNothingUnchecked()
	if usesLab && isClosed {
		g.write("gate.yaml", string(g.Text)+"    timeout: 3s\n")
		g.run(1)
	} else if usesLab {
		g.run(0)
	}
}

func TestAListenerThatIsAddedLaterNeedsClientsOrAWaiver(t *testing.T) {
	forEachSeed(t, 24, 6, checkLaterListener)
}
