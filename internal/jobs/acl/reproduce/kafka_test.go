package reproduce

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestExplainTheLabAndKafkaAgree(t *testing.T) {
	t.Run("seed 1 on 4.4.0", func(t *testing.T) { differential(t, 1, "4.4.0") })
	t.Run("seed 2 on 4.3.0", func(t *testing.T) { differential(t, 2, "4.3.0") })
}

// The seeds start at BROKERLAB_SEED, or else at 1. Each runs on two releases.
func TestLongExplainTheLabAndKafkaAgree(t *testing.T) {
	testenv.Long(t, "starts Kafka 12 times, and 60 times in make soak")
	t.Parallel()
	first := testenv.PositiveFromEnv(t, "BROKERLAB_SEED", 1)
	count := uint64(6)
	if os.Getenv("BROKERLAB_SOAK") == "1" {
		count = 30
	}
	count = testenv.PositiveFromEnv(t, "BROKERLAB_CASES", count)
	t.Logf("%d seeds from %d; to repeat one, set BROKERLAB_CASES=1 and BROKERLAB_SEED", count, first)
	for seed := first; seed < first+count; seed++ {
		for _, version := range []string{"4.4.0", "4.3.0"} {
			t.Run(fmt.Sprintf("seed %d on %s", seed, version), func(t *testing.T) {
				t.Parallel()
				differential(t, seed, version)
			})
		}
	}
}

// differential starts Apache Kafka from generated properties, with only their paths replaced. Every decision of the lab that
// lab init writes must hold on brokerlab and on that Kafka, and acls explain must agree with Kafka for random requests.
func differential(t *testing.T, seed uint64, version string) {
	t.Helper()
	home := testkafka.Need(t, version)
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("missing dependency:", err)
	}
	g, properties := generate(seed)
	defer func() {
		if t.Failed() {
			t.Log(properties)
		}
	}()
	name := fmt.Sprintf("seed%d-%s", seed, strings.ReplaceAll(version, ".", ""))
	in := initLab(t, name, g.acls, properties, "--kafka-version", version)
	file := must(topology.Load(in.lab))(t)
	book := must(Open(file))(t)
	status := 0
	if book.Coverage(passingResults(book)).Exercised == 0 { // as when no listener authenticates its clients
		status = 2
	}
	coverage := checkLabWithStatus(t, status, in.lab).Coverage
	for _, gap := range coverage.NotExercised {
		if gap.Kind == Untested {
			t.Errorf("%s is not exercised: %s", gap.Title(), gap.Reason)
		}
	}

	k := startRealKafka(t, home, uniqueLab(t, "kafka-"+name), g, properties, file)
	k.logins = findLogins(book.listeners, file.Users)
	results := must(book.check(t.Context(), k, nil))(t)
	requireAllPassed(t, "Kafka with the original properties", results)

	counts, identities := map[string]int{}, newRequestFinder(book.policy, book.clientListeners(), families())
	for _, l := range g.listeners {
		for _, c := range k.clientsFor(l) {
			if got := k.compareExplain(in, version, l, c, counts); identities.identityGaps[got] != nil {
				t.Errorf("%+v is %s on listener %s, but the lab says: %s", c, got, l.name, identities.identityGaps[got].Reason)
			}
		}
	}
	if counts["allow"] == 0 || counts["deny"] == 0 {
		t.Errorf("explain's answers = %v, want both decisions", counts)
	}
	t.Logf("lab: %d decisions, %s; explain: %v", len(results), coverage, counts)
}

// realKafka is an Apache Kafka broker that runs with a generated server.properties, as the cluster that a lab is to
// reproduce. Its lab only provides the network.
type realKafka struct {
	t       *testing.T
	cluster *generatedCluster
	dir     string
	lab     *netlab.Lab
	roots   *x509.CertPool
	logins  logins

	mu           sync.Mutex // guards certificates
	certificates map[string]tls.Certificate
}

// client is a credential: a subject as openssl takes it, a SASL user, both or neither.
type client struct{ subject, user string }

// startRealKafka starts Apache Kafka with the generated properties, in a new lab that has the addresses and subnets of
// labFile. It creates the certificates, users and ACLs, and closes the lab when the test ends.
func startRealKafka(t *testing.T, home kafkahome.Home, name string, g *generatedCluster, properties string, labFile *topology.Lab) *realKafka {
	t.Helper()
	k := &realKafka{t: t, cluster: g, dir: t.TempDir(), roots: x509.NewCertPool(), certificates: map[string]tls.Certificate{}}
	pathTo := func(name string) string { return filepath.Join(k.dir, name) }
	mustRun(t, "openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", pathTo("key.pem"))
	mustRun(t, "openssl", "req", "-x509", "-key", pathTo("key.pem"), "-subj", "/CN=ca", "-days", "2", "-out", pathTo("ca.crt"))
	caPEM := must(os.ReadFile(pathTo("ca.crt")))(t)
	k.roots.AppendCertsFromPEM(caPEM)
	addresses := labFile.Nodes[0].Addresses
	altNames := fmt.Sprintf("subjectAltName=DNS:kafka1,IP:%s,IP:%s", addresses[0], addresses[1])
	serverCertPEM := must(k.issue("/CN=kafka", "-addext", altNames))(t)
	keyPEM := must(os.ReadFile(pathTo("key.pem")))(t)
	writeTo(t, k.dir, "server.pem", string(keyPEM)+string(serverCertPEM))

	toTestPaths := strings.NewReplacer("/etc/kafka", k.dir, "/var/lib/kafka", pathTo("data"))
	propertiesPath := writeTo(t, k.dir, "server.properties", toTestPaths.Replace(properties))
	const clusterID = "MkU3OEVBNTcwNTJENDM2Qg"
	if err := home.Format(t.Context(), propertiesPath, clusterID, ""); err != nil {
		t.Fatal(err)
	}
	node := topology.Node{
		Name: "kafka1", Kind: topology.Exec, Addresses: addresses,
		Cmd: home.JavaWith([]string{"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}, kafkahome.Server, propertiesPath),
	}
	for _, l := range g.listeners {
		node.Ports = append(node.Ports, l.port)
	}
	network := &topology.Lab{Name: name, Nodes: []topology.Node{node}, Subnets: labFile.Subnets}
	k.lab = must(netlab.Up(t.Context(), network, netlab.Options{Binary: binaryPath(t), Temporary: true}))(t)
	t.Cleanup(func() { _ = k.lab.Close() })
	k.seed()
	return k
}

// seed waits until Kafka has started, and creates the SCRAM users and all ACLs. It creates the ACLs with CIDR hosts
// even on a release that does not support such hosts.
func (k *realKafka) seed() {
	t := k.t
	interBroker := k.cluster.listeners[len(k.cluster.listeners)-1]
	superUser := client{"/CN=kafka", "kafka"}
	options := must(k.clientOptions(interBroker, superUser, k.anyAddress()))(t)
	admin := must(kgo.NewClient(append(options, kgo.DisableClientMetrics())...))(t)
	defer admin.Close()
	err := waitUntilApplied(t.Context(), "its own registration", func() (bool, error) {
		// the error is ignored: Kafka refuses connections until it has started
		brokers, _ := kadm.NewClient(admin).ListBrokers(t.Context())
		return len(brokers) > 0, nil
	})
	var users []topology.User
	for _, name := range k.cluster.names {
		users = append(users, topology.User{Login: name, Password: "secret"})
	}
	for _, m := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		err = cmp.Or(err, seedSCRAM(t.Context(), admin, m, users))
	}
	p := must(newPolicy(&serverconfig.Config{Authorizer: broker.StandardAuthorizer}, k.cluster.acls, nil))(t)
	if err = cmp.Or(err, p.seedACLs(t.Context(), admin)); err != nil {
		t.Fatal(err)
	}
	must(p.waitForACLs(t.Context(), admin))(t)
}

// issue creates a certificate with the openssl command, so that OpenSSL and not Go chooses the ASN.1 string types of
// the subject.
func (k *realKafka) issue(subject string, flags ...string) ([]byte, error) {
	key := filepath.Join(k.dir, "key.pem")
	return exec.Command("openssl", append([]string{
		"req", "-new", "-key", key, "-CA", filepath.Join(k.dir, "ca.crt"), "-CAkey", key, "-days", "2", "-utf8", "-subj", subject,
		"-addext", "basicConstraints=CA:FALSE",
	}, flags...)...).Output()
}

// certificate returns the client certificate for a subject, and issues the certificate on first use.
func (k *realKafka) certificate(subject string) (tls.Certificate, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c, ok := k.certificates[subject]; ok {
		return c, nil
	}
	certPEM, err := k.issue(subject)
	key, errKey := os.ReadFile(filepath.Join(k.dir, "key.pem"))
	if err = cmp.Or(err, errKey); err != nil {
		return tls.Certificate{}, fmt.Errorf("certificate for %s: %w", subject, err)
	}
	k.certificates[subject], err = tls.X509KeyPair(certPEM, key)
	return k.certificates[subject], err
}

// clientOptions returns the options of a client that connects to listener l from the given address, with the
// credentials of c that the listener's protocol uses.
func (k *realKafka) clientOptions(l generatedListener, c client, from netip.Addr) ([]kgo.Opt, error) {
	dial := findSubnet(k.lab, from).Dialer(from)
	if strings.HasSuffix(l.protocol, "SSL") {
		config := &tls.Config{RootCAs: k.roots}
		if c.subject != "" {
			certificate, err := k.certificate(c.subject)
			if err != nil {
				return nil, err
			}
			config.Certificates = []tls.Certificate{certificate}
		}
		dial = tlsparams.WrapDial(dial, config)
	}
	brokerAddr := k.lab.Nodes()[0].Addr(from.Is6())
	options := []kgo.Opt{kgo.SeedBrokers(netip.AddrPortFrom(brokerAddr, l.port).String()), kgo.Dialer(dial)}
	if strings.HasPrefix(l.protocol, "SASL") && c.user != "" {
		options = append(options, kgo.SASL(labclient.Mechanism(l.mechanism, c.user, "secret")))
	}
	return options, nil
}

func (*realKafka) allowsChanges() bool { return true }
func (*realKafka) brokerID() int32     { return 1 }

// newClient connects with the subject and the user name that the generated lab has for a row.
func (k *realKafka) newClient(r *Row) (*probeClient, error) {
	found, err := k.logins.find(r.Principal, r.Listener)
	if err != nil {
		return nil, err
	}
	var c client
	if u := found.user; u != nil {
		name, errDN := topology.ParseDN(cmp.Or(u.DN, "CN="+u.Name))
		if errDN != nil {
			return nil, errDN
		}
		c.user = u.SASLName()
		// Write the subject as openssl takes it: /TYPE=VALUE, with + between the attributes of one RDN.
		escaper := strings.NewReplacer(`\`, `\\`, "/", `\/`, "+", `\+`)
		for _, rdn := range name {
			separator := "/"
			for _, a := range rdn {
				c.subject += separator + a.Type.String() + "=" + escaper.Replace(fmt.Sprint(a.Value))
				separator = "+"
			}
		}
	}
	i := slices.IndexFunc(k.cluster.listeners, func(l generatedListener) bool { return l.name == r.Listener })
	options, err := k.clientOptions(k.cluster.listeners[i], c, r.From)
	if err != nil {
		return nil, err
	}
	return newProbeClient(options...)
}

// anyAddress returns a random client address, often one at the edge of an ACL's range.
func (k *realKafka) anyAddress() netip.Addr {
	for {
		prefix := oneOf(k.cluster, k.lab.Subnets()...).Prefixes[0]
		edge := netip.MustParseAddr(oneOf(k.cluster, "10.20.0.17", "10.20.0.18", "10.20.98.255", "10.20.99.0", "10.20.99.255", "10.20.100.0", "2001:db8:20::17", "2001:db8:20::18"))
		if a := oneOf(k.cluster, edge, prefix.Addr().Next()); findSubnet(k.lab, a) != nil {
			return a
		}
	}
}

// clientsFor returns the clients to try on a listener. They include a client without credentials and, on the
// inter-broker listener, a super user.
func (k *realKafka) clientsFor(l generatedListener) []client {
	clients := []client{{}}
	switch {
	case l.name == "INTERNAL" && l.protocol == "SSL":
		clients = append(clients, client{subject: "/CN=kafka"})
	case l.name == "INTERNAL":
		clients = append(clients, client{user: "kafka"})
	}
	for _, s := range k.cluster.subjects {
		user := oneOf(k.cluster, s.names...)
		isASCII := utf8.RuneCountInString(user) == len(user) // SCRAM takes only ASCII names
		switch {
		case l.protocol == "SSL":
			clients = append(clients, client{subject: s.openssl})
		case l.protocol != "PLAINTEXT" && (l.mechanism == "PLAIN" || isASCII) && !strings.Contains(user, "="):
			clients = append(clients, client{s.openssl, user})
		}
	}
	return clients
}

// principalFlag returns the value that a user would pass to "acls explain" to identify a client: a principal, or a
// certificate subject as openssl prints or accepts it.
func (k *realKafka) principalFlag(c client) string {
	switch {
	case c.user != "":
		return "User:" + c.user
	case c.subject == "":
		return "User:ANONYMOUS"
	case k.cluster.IntN(2) == 0:
		return c.subject
	}
	certPEM := must(k.issue(c.subject))(k.t)
	path := writeTo(k.t, k.dir, "shown.crt", string(certPEM))
	printed := mustRun(k.t, "openssl", "x509", "-in", path, "-noout", "-subject", "-nameopt", "RFC2253").stdout
	return strings.TrimSpace(strings.TrimPrefix(printed, "subject="))
}

// compareExplain sends random requests of one client to Kafka and to "acls explain", and fails the test where their
// decisions differ. It adds each decision or refusal to counts. It returns the principal that "acls explain" reports,
// or "" if the client was refused.
func (k *realKafka) compareExplain(in inputs, version string, l generatedListener, c client, counts map[string]int) (name string) {
	const queriesPerAddress = 25
	t := k.t
	principalArg := k.principalFlag(c)
	var queries []acl.Query
	rows := [][]string{{"principal", "host", "operation", "resourceType", "resourceName", "listener"}}
	for _, from := range []netip.Addr{k.anyAddress(), k.anyAddress()} {
		for range queriesPerAddress {
			b := oneOf(k.cluster, k.cluster.acls...)
			q := acl.Query{Client: from, Type: b.Type, Name: b.Name, Operation: oneOf(k.cluster, observableOperations(b.Type)...)}
			if b.Type != acl.Cluster {
				q.Name = strings.Replace(b.Name, "*", "other", 1) + oneOf(k.cluster, "", "1")
			}
			// Skip CREATE on the cluster, because its probe also succeeds with CREATE on all topics.
			if q.Type != acl.Cluster || q.Operation != acl.Create {
				queries = append(queries, q)
				rows = append(rows, []string{principalArg, from.String(), q.Operation.String(), q.Type.String(), q.Name, l.name})
			}
		}
	}
	var batch strings.Builder
	if err := csv.NewWriter(&batch).WriteAll(rows); err != nil {
		t.Fatal(err)
	}
	explainRun := run(t, binaryPath(t), "acls", "explain", in.acls, "--properties", in.properties, "--kafka-version", version,
		"--batch", writeTo(t, k.dir, "batch.csv", batch.String()), "--format", "json")
	var explanations []struct {
		Principal string
		Allowed   bool
		Notes     []string
	}
	explainRefuses := explainRun.ExitCode() == 2 // the client cannot authenticate on this listener
	err := json.Unmarshal([]byte(explainRun.stdout), &explanations)
	if !explainRefuses && (err != nil || len(explanations) != len(queries)) {
		t.Fatalf("explain: exit %d: %s%s", explainRun.ExitCode(), explainRun.stdout, explainRun.stderr)
	}
	clients := map[netip.Addr]*probeClient{}
	defer func() {
		for _, s := range clients {
			s.close()
		}
	}()
	for i, q := range queries {
		if clients[q.Client] == nil {
			options := must(k.clientOptions(l, c, q.Client))(t)
			clients[q.Client] = must(newProbeClient(options...))(t)
		}
		probe := probeFor(q.Type, q.Name, q.Operation, k.brokerID())
		resp, errRequest := clients[q.Client].request(t.Context(), probe.request)
		if errRequest != nil || explainRefuses {
			if errRequest == nil || !explainRefuses {
				t.Errorf("%s on listener %s: Kafka's refusal is %v, but explain exits %d: %.600s", principalArg, l.name, errRequest, explainRun.ExitCode(), explainRun.stderr)
			}
			counts["refused"]++
			return ""
		}
		allowed := must(probe.decision(resp))(t)
		counts[decisionText(allowed)]++
		notes := strings.Join(explanations[i].Notes, " ")
		succeedsAnyway := strings.Contains(notes, "the request still succeeds") || strings.Contains(notes, probe.name+" still succeeds")
		if allowed != (explanations[i].Allowed || succeedsAnyway) {
			t.Errorf("%q: Kafka says %s, explain says %+v", rows[i+1], decisionText(allowed), explanations[i])
		}
	}
	return explanations[0].Principal
}
