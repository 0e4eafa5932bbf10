package reproduce

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

// subject is a certificate subject as openssl takes it, and names that ACLs might have for it, right or wrong.
type subject struct {
	openssl string
	names   []string
}

func oddSubjects() []subject {
	return []subject{
		{"/O=Example/OU=Apps/CN=ann", []string{"CN=ann,OU=Apps,O=Example", "ann", "ann@apps", "CN=ann, OU=Apps, O=Example"}},
		{"/CN=Bob", []string{"CN=Bob", "Bob", "bob", "BOB"}},
		{"/O=Example/OU=Apps/CN=carl/emailAddress=c@example.com", []string{
			"1.2.840.113549.1.9.1=#160d63406578616d706c652e636f6d,CN=carl,OU=Apps,O=Example", "carl", "EMAILADDRESS=c@example.com,CN=carl,OU=Apps,O=Example",
		}},
		{"/C=DE/O=Acme, Inc./CN=Zoë", []string{`CN=Zoë,O=Acme\, Inc.,C=DE`, "Zoë", "zoë"}},
		{"/DC=com/DC=example/UID=dora/CN=svc.dora", []string{"CN=svc.dora,UID=dora,DC=example,DC=com", "svc.dora", "SVC.DORA"}},
		{"/O=Example/CN=ed+OU=Ops", []string{"CN=ed+OU=Ops,O=Example", "ed+OU=Ops", "ed"}},
		{"/serialNumber=42/CN=a=b", []string{`CN=a\=b,2.5.4.5=#13023432`, `a\=b`, "a"}},
	}
}

// generatedCluster is a random cluster: the server.properties of its one node, and its ACLs.
type generatedCluster struct {
	*rand.Rand

	lines     []string
	listeners []generatedListener // the listeners for clients; the last is the inter-broker listener
	subjects  []subject
	names     []string // the names of all SASL users, whose password is "secret"
	acls      []acl.Binding
}

type generatedListener struct {
	name, protocol, mechanism string
	port                      uint16
}

// oneOf returns a random choice.
func oneOf[T any](g *generatedCluster, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generatedCluster) set(key, value string) { g.lines = append(g.lines, key+"="+value) }

// maybeSet sets the property to a random one of the values in half of the calls, and otherwise leaves it unset.
func (g *generatedCluster) maybeSet(key string, values ...string) {
	if g.IntN(2) == 0 {
		g.set(key, oneOf(g, values...))
	}
}

// generate returns a random cluster and the text of its server.properties. The same seed gives the same cluster.
func generate(seed uint64) (g *generatedCluster, properties string) {
	g = &generatedCluster{Rand: rand.New(rand.NewPCG(seed, 22)), subjects: oddSubjects(), names: []string{"etl/worker1@EXAMPLE.COM"}}
	g.Shuffle(len(g.subjects), func(i, j int) { g.subjects[i], g.subjects[j] = g.subjects[j], g.subjects[i] })
	g.subjects = g.subjects[:4]
	for _, s := range g.subjects {
		g.names = append(g.names, s.names...)
	}
	g.generateACLs()
	super := javaprops.EscapeValue("User:" + oneOf(g, g.names...))
	g.set("super.users", "User:kafka;\\\n  User:CN=kafka"+oneOf(g, "", ";"+super, " ; "+super+";", ";User:Zoë", ";User:ANONYMOUS", ""))
	g.maybeSet("allow.everyone.if.no.acl.found", "true", "TRUE", "false")
	g.names = append(g.names, "kafka", "CN=kafka", "stranger", "ZoÃ«")
	g.generateListeners()
	g.lines = append(g.lines,
		"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@localhost:9090", "log.dirs=/var/lib/kafka",
		"ssl.keystore.type=PEM", "ssl.keystore.location=/etc/kafka/server.pem", "ssl.truststore.type=PEM", "ssl.truststore.location=/etc/kafka/ca.crt",
		"authorizer.class.name = org.apache.kafka.metadata.authorizer.StandardAuthorizer", "auto.create.topics.enable: false")
	return g, strings.ReplaceAll(strings.Join(g.lines, "\n")+"\n", "\n", oneOf(g, "\n", "\r\n"))
}

// generateListeners adds two or three client listeners with random security settings, and fixed listeners for brokers
// and controllers.
func (g *generatedCluster) generateListeners() {
	clientAuth := []string{"none", "requested", "required", "required"}
	rules := []string{
		"DEFAULT", "RULE:^CN=([^,]+).*$/$1/", "RULE:^CN=([^,]+).*$/$1/L,DEFAULT", "RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L, DEFAULT",
		"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U", "RULE:^CN=(.*?),OU=Apps,.*$/$1/,\\\n    RULE:^.*,CN=([^,]+),.*$/$1/,DEFAULT",
	}
	g.maybeSet("ssl.client.auth", clientAuth...)
	g.maybeSet("ssl.principal.mapping.rules", rules...)
	g.set("sasl.enabled.mechanisms", "PLAIN")
	for i := range 2 + g.IntN(2) {
		l := generatedListener{name: []string{"APPS", "PARTNERS", "LAB"}[i], port: uint16(9092 + i), mechanism: "PLAIN"}
		l.protocol = oneOf(g, "SSL", "SSL", "SSL", "SASL_SSL", "SASL_PLAINTEXT", "PLAINTEXT")
		prefix := "listener.name." + strings.ToLower(l.name) + "."
		g.maybeSet(oneOf(g, prefix, prefix, "listener.name."+l.name+".")+"ssl.client.auth", clientAuth...)
		g.maybeSet(prefix+"ssl.principal.mapping.rules", rules...)
		if g.IntN(2) == 0 {
			l.mechanism = oneOf(g, "SCRAM-SHA-256", "SCRAM-SHA-512")
			g.set(prefix+"sasl.enabled.mechanisms", l.mechanism)
		}
		g.listeners = append(g.listeners, l)
	}
	g.listeners = append(g.listeners, generatedListener{"INTERNAL", oneOf(g, "SSL", "SASL_PLAINTEXT"), "PLAIN", 9091})
	g.lines = append(g.lines, "listener.name.internal.ssl.client.auth=required", "listener.name.internal.ssl.principal.mapping.rules=DEFAULT",
		"inter.broker.listener.name=INTERNAL", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"controller.listener.names=CONTROLLER", "sasl.mechanism.controller.protocol=PLAIN")
	jaas := []string{`org.apache.kafka.common.security.plain.PlainLoginModule required username="kafka" password="secret"`}
	for _, name := range g.names {
		jaas = append(jaas, `"user_`+strings.ReplaceAll(name, `\`, `\\`)+`"="secret"`)
	}
	var listeners, advertised, protocols []string
	for _, l := range append(slices.Clone(g.listeners), generatedListener{"CONTROLLER", "SASL_PLAINTEXT", "PLAIN", 9090}) {
		listeners = append(listeners, fmt.Sprintf("%s://:%d", l.name, l.port))
		advertised = append(advertised, fmt.Sprintf("%s://kafka1:%d", l.name, l.port))
		protocols = append(protocols, l.name+oneOf(g, ":", ": ")+l.protocol)
		entry := "org.apache.kafka.common.security.scram.ScramLoginModule required"
		if l.mechanism == "PLAIN" {
			entry = strings.Join(jaas, " ")
		}
		g.set("listener.name."+strings.ToLower(l.name+"."+l.mechanism)+".sasl.jaas.config", javaprops.EscapeValue(entry+";"))
	}
	g.set("listeners", strings.Join(listeners, ","))
	g.set("advertised.listeners", strings.Join(advertised, ","))
	g.set("listener.security.protocol.map", strings.Join(protocols, ",\\\n  "))
}

// generateACLs adds distinct random ACLs. A choice that is listed several times is more likely.
func (g *generatedCluster) generateACLs() {
	for len(g.acls) < 40 {
		b := acl.Binding{
			Pattern: oneOf(g,
				acl.Pattern{Type: acl.Topic, Name: oneOf(g, "orders", "orders.eu", "app1", "*"), Kind: acl.Literal},
				acl.Pattern{Type: acl.Topic, Name: oneOf(g, "app", "orders.", "o"), Kind: acl.Prefixed},
				acl.Pattern{Type: oneOf(g, acl.Group, acl.TransactionalID), Name: oneOf(g, "app", "*"), Kind: oneOf(g, acl.Literal, acl.Prefixed)},
				acl.Pattern{Type: acl.Cluster, Name: acl.ClusterName, Kind: acl.Literal}),
			Principal: "User:" + oneOf(g, "*", "*", "ANONYMOUS", oneOf(g, g.names...), oneOf(g, g.names...), oneOf(g, g.subjects...).names[0]),
			Host: oneOf(g, "*", "*", "*", "10.20.0.0/16", "10.20.99.0/24", "10.20.0.17", "0.0.0.0/0",
				"2001:db8:20::/48", "2001:db8:20:0:0:0:0:17", "2001:db8:20::18"),
			Permission: oneOf(g, acl.Allow, acl.Allow, acl.Allow, acl.Deny),
		}
		b.Operation = oneOf(g, append(observableOperations(b.Type), acl.All, acl.All)...)
		if b.Permission == acl.Deny && b.Principal == acl.Everybody && b.Operation == acl.All {
			// denying everything to everyone from a wider range would leave few allowed requests to compare
			b.Host = "10.20.99.0/24"
		}
		if !slices.Contains(g.acls, b) {
			g.acls = append(g.acls, b)
		}
	}
}
