//go:build linux

package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

const lintAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// lintedKafka is one node of Apache Kafka with the listeners IN (inter-broker), OPEN, APPS (SASL) and CO (controller).
type lintedKafka struct {
	*testkafka.Node

	t                          *testing.T
	id                         int
	in, open, apps, controller string
}

func newLintedKafka(t *testing.T, id int) *lintedKafka {
	t.Helper()
	node := testkafka.New(t, kafkahome.Default)
	node.DebugLoggers = []string{"authorizer"}
	free := testkafka.FreeAddresses(t, "127.0.0.1", 4) // lint takes an inter-broker listener there as private
	return &lintedKafka{Node: node, t: t, id: id, in: free[0], open: free[1], apps: free[2], controller: free[3]}
}

// start starts or restarts the node on its data. The settings replace those of the base.
func (k *lintedKafka) start(settings ...string) {
	k.t.Helper()
	const login = `.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="p" ` +
		`user_node="p" user_admin="p" user_ann="p" user_bob="p";`
	k.Start(append([]string{
		fmt.Sprint("node.id=", k.id), "controller.quorum.voters=1@" + k.controller,
		fmt.Sprintf("listeners=IN://%s,OPEN://%s,APPS://%s,CO://%s", k.in, k.open, k.apps, k.controller),
		"controller.listener.names=CO", "inter.broker.listener.name=IN", "listener.security.protocol.map=IN:PLAINTEXT,OPEN:PLAINTEXT,APPS:SASL_PLAINTEXT,CO:PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.in" + login, "listener.name.apps" + login, "listener.name.co" + login,
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1", "log.cleaner.dedupe.buffer.size=2097152",
	}, settings...)...)
}

func (k *lintedKafka) logged(text string) bool { return strings.Contains(k.Log(), text) }

func (k *lintedKafka) awaitLog(text string) {
	k.t.Helper()
	gomega.NewWithT(k.t).Eventually(func() bool { return k.logged(text) }, 3*time.Minute, time.Second).Should(gomega.BeTrue(), text)
}

// client connects as user, or anonymously if that is "".
func (k *lintedKafka) client(address, user string, options ...kgo.Opt) *kgo.Client {
	k.t.Helper()
	if user != "" {
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: "p"}.AsMechanism()))
	}
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(address))...)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(cl.Close)
	return cl
}

// awaitResult retries action until its error matches want, because ACLs take effect after a delay.
func (k *lintedKafka) awaitResult(description string, want error, action func(context.Context) error) {
	k.t.Helper()
	gomega.NewWithT(k.t).Eventually(func() error {
		ctx, cancel := context.WithTimeout(k.t.Context(), 10*time.Second)
		defer cancel()
		if err := action(ctx); !errors.Is(err, want) {
			return fmt.Errorf("got %w, want %w", err, want)
		}
		return nil
	}, 90*time.Second, 300*time.Millisecond).Should(gomega.Succeed(), description)
	k.t.Logf("%s: %v", description, want)
}

// createsACL creates the ACL of a CSV row.
func createsACL(cl *kgo.Client, row string) func(context.Context) error {
	return func(ctx context.Context) error {
		f := strings.Split(row, ",")
		c := kmsg.CreateACLsRequestCreation{Principal: f[0], ResourceName: f[3], Host: f[6]}
		err := errors.Join(c.ResourceType.UnmarshalText([]byte(f[1])), c.ResourcePatternType.UnmarshalText([]byte(f[2])),
			c.Operation.UnmarshalText([]byte(f[4])), c.PermissionType.UnmarshalText([]byte(f[5])))
		resp, errRequest := (&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{c}}).RequestWith(ctx, cl.SeedBrokers()[0])
		if err != nil || errRequest != nil {
			return errors.Join(err, errRequest)
		}
		return kerr.ErrorForCode(resp.Results[0].ErrorCode)
	}
}

func describesOrders(cl *kgo.Client) func(context.Context) error {
	return func(ctx context.Context) error {
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}, AllowAutoTopicCreation: true}).RequestWith(ctx, cl.SeedBrokers()[0])
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
}

func (k *lintedKafka) annConsumes(options ...kgo.Opt) func(context.Context) error {
	return func(ctx context.Context) error {
		cl := k.client(k.apps, "ann", append(options, kgo.ConsumeTopics("orders"))...)
		defer cl.Close()
		return cl.PollFetches(ctx).Err()
	}
}

// lint runs "acls lint" on the ACLs in the CSV rows, with the Kafka node's properties. It checks the exit status and
// the output.
func (k *lintedKafka) lint(rows []string, status int, texts ...string) {
	k.t.Helper()
	aclFile := fileOfLines(k.t, "acls.csv", append([]string{aclCSVHeader}, rows...)...)
	checkACLCommand(k.t, "lint --properties "+k.PropertiesFile+" "+aclFile, status, texts...)
}

func TestLongLintRulesHoldOnKafka(t *testing.T) {
	testenv.Long(t, "it starts Apache Kafka four times")
	const started, onCluster = "Kafka Server started", ",Cluster,LITERAL,kafka-cluster,"
	k := newLintedKafka(t, 1)
	acls := []string{"User:ann,Topic,LITERAL,orders,Read,Allow,*"}
	anonymous := k.client(k.open, "")

	k.start()
	k.lint(acls, 1, "open-cluster", "ignores all ACLs")
	k.awaitLog(started)
	k.awaitResult("without an authorizer, an anonymous client creates a topic", nil, describesOrders(anonymous))
	k.awaitResult("without an authorizer, creating an ACL", kerr.SecurityDisabled, createsACL(anonymous, acls[0]))

	k.start(lintAuthorizer, "allow.everyone.if.no.acl.found=true", "listener.security.protocol.map=IN:SASL_PLAINTEXT,OPEN:PLAINTEXT,APPS:PLAINTEXT,CO:PLAINTEXT")
	k.lint(acls, 1, "open-cluster", "the cluster resource has no ACL", "only the inter-broker listener IN", "!broker-lockout")
	k.awaitLog(started)
	k.awaitResult("without an ACL on the cluster, an anonymous client creates an ACL", nil, createsACL(anonymous, acls[0]))
	k.awaitResult("ann's topic on a listener for clients", kerr.TopicAuthorizationFailed, describesOrders(anonymous))
	k.awaitResult("ann's topic on the inter-broker listener", nil, describesOrders(k.client(k.in, "ann")))
	acls = append(acls, "User:node"+onCluster+"ClusterAction,Allow,*")
	k.awaitResult("the first ACL on the cluster", nil, createsACL(anonymous, acls[1]))
	k.lint(acls, 1, "!open-cluster", "listener CO (User:ANONYMOUS) lacks CLUSTER_ACTION")

	k.start(lintAuthorizer, "super.users=User:admin", "initial.broker.registration.timeout.ms=10000")
	k.lint(acls, 1, "listener CO (User:ANONYMOUS) lacks CLUSTER_ACTION")
	k.awaitLog("ClusterAuthorizationException")
	gomega.NewWithT(t).Eventually(k.Exited, 3*time.Minute).Should(gomega.BeClosed())
	if k.logged(started) {
		t.Error("Kafka started although its principal lacks CLUSTER_ACTION")
	}

	// A single controller needs no request to become the leader, so ACLs are enough.
	k.start(lintAuthorizer, "super.users=User:admin", "listener.security.protocol.map=IN:PLAINTEXT,OPEN:PLAINTEXT,APPS:SASL_PLAINTEXT,CO:SASL_PLAINTEXT")
	k.lint(acls, 1, "listener IN (User:ANONYMOUS) lacks CLUSTER_ACTION", "listener CO (User:node) lacks CREATE", "!open-cluster", "READ on a group")
	k.awaitLog(started)
	admin := k.client(k.apps, "admin")
	add := func(rows ...string) {
		for _, row := range rows {
			acls = append(acls, row)
			k.awaitResult("add "+row, nil, createsACL(admin, row))
		}
	}
	transaction := func(ctx context.Context) error {
		cl := k.client(k.apps, "admin", kgo.TransactionalID(fmt.Sprint("t", time.Now().UnixNano())))
		defer cl.Close()
		return errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(), cl.EndTransaction(ctx, kgo.TryCommit))
	}
	k.awaitResult("a record outside a transaction", nil, func(ctx context.Context) error {
		return admin.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()
	})
	k.awaitResult("a transaction without CREATE for the nodes", context.DeadlineExceeded, transaction)
	k.awaitLog("Auto topic creation failed for __transaction_state")
	add("User:node" + onCluster + "Create,Allow,*")
	k.awaitResult("a transaction without CLUSTER_ACTION between brokers is denied", nil, func(ctx context.Context) error {
		if err := transaction(ctx); err == nil || !k.logged("User:ANONYMOUS is Denied operation = CLUSTER_ACTION") {
			return fmt.Errorf("no denial, but: %w", err)
		}
		return nil
	})
	add("User:ANONYMOUS" + onCluster + "ClusterAction,Allow,*")
	k.awaitResult("a transaction with it", nil, transaction)
	k.lint(acls, 0, "READ on a group")
	k.awaitResult("a consumer without READ on its group", kerr.GroupAuthorizationFailed, k.annConsumes(kgo.ConsumerGroup("g")))
	k.awaitResult("a consumer that assigns partitions", nil, k.annConsumes())

	add("User:bob,Topic,LITERAL,idle,Write,Allow,*", "User:bob,Topic,LITERAL,idle,Delete,Allow,*")
	snapshot, err := os.ReadFile(k.LogFile)
	if err != nil {
		t.Fatal(err)
	}
	log := fileOfLines(t, "server.log", string(snapshot[:strings.LastIndexByte(string(snapshot), '\n')]))
	checkACLCommand(t, "lint --log "+log+" "+fileOfLines(t, "acls.csv", append([]string{aclCSVHeader}, acls...)...), 1, "WRITE on TOPIC idle unused", "DELETE on TOPIC idle unused", "Findings: 2 ")

	for _, name := range []string{"'bob'", "“bob”", "$USER", "bob;ann", "bob\u200b"} {
		add("User:" + name + ",Topic,LITERAL,orders,Read,Allow,*")
	}
	add("User:ann,Group,LITERAL,'g',Read,Allow,*", "User:*,Topic,LITERAL,orders,Read,Deny,*")
	k.awaitResult("a cancelled READ", kerr.TopicAuthorizationFailed, k.annConsumes())
	k.awaitResult("its implied DESCRIBE", nil, describesOrders(k.client(k.apps, "ann")))
	k.awaitResult("bob under mistyped principals", kerr.TopicAuthorizationFailed, describesOrders(k.client(k.apps, "bob")))
	k.awaitResult("a group under a quoted name", kerr.GroupAuthorizationFailed, k.annConsumes(kgo.ConsumerGroup("g")))
	k.lint(acls, 1, "only the implied DESCRIBE", "the quote is part", "not expanded", "not as a list", "invisible", "instead name g")

	for who, cl := range map[string]*kgo.Client{"anonymous": anonymous, "bob": k.client(k.apps, "bob")} {
		k.awaitResult(who+" creates an ACL without ALTER", kerr.ClusterAuthorizationFailed, createsACL(cl, acls[0]))
	}
	add("User:ANONYMOUS" + onCluster + "Alter,Allow,*")
	k.lint(acls, 1, "anonymous clients of OPEN")
	k.awaitResult("an anonymous client with ALTER creates an ACL", nil, createsACL(anonymous, acls[0]))
	add("User:*" + onCluster + "All,Allow,*")
	k.lint(acls, 1, "every client can create")
	k.awaitResult("any user creates an ACL", nil, createsACL(k.client(k.apps, "bob"), acls[0]))
}

func TestLongControllersOfAQuorumMustBeSuperUsers(t *testing.T) {
	testenv.Long(t, "it starts two nodes of Apache Kafka twice")
	a, b := newLintedKafka(t, 1), newLintedKafka(t, 2)
	acls := []string{"User:ann,Topic,LITERAL,orders,Write,Allow,*"}
	settings := []string{lintAuthorizer, "controller.quorum.voters=1@" + a.controller + ",2@" + b.controller}
	for _, k := range []*lintedKafka{a, b} {
		k.start(append(slices.Clone(settings), "allow.everyone.if.no.acl.found=true", "initial.broker.registration.timeout.ms=40000")...)
	}
	a.lint(acls, 1, "is not a super user")
	a.awaitLog("AuthorizerNotReadyException")
	gomega.NewWithT(t).Eventually(a.Exited, 3*time.Minute).Should(gomega.BeClosed())
	if a.logged("transition to Leader") || b.logged("transition to Leader") {
		t.Error("the controllers elected a leader")
	}
	for _, k := range []*lintedKafka{b, a} {
		k.start(append(slices.Clone(settings), "super.users=User:ANONYMOUS")...)
	}
	a.lint(acls, 1, "anonymous clients of OPEN", "!broker-lockout")
	a.awaitLog("Kafka Server started")
	if !a.logged("transition to Leader") && !b.logged("transition to Leader") {
		t.Error("no controller logged its election")
	}
	a.awaitResult("an anonymous super user creates an ACL", nil, createsACL(a.client(a.open, ""), acls[0]))
}

func TestLongKafkaGivesNoKerberosNameWithARealmOrAHost(t *testing.T) {
	testenv.Long(t, "it compiles and runs a Java program")
	program := fileOfLines(t, "Names.java", `import org.apache.kafka.common.security.kerberos.*;
		class Names { public static void main(String[] a) {
			for (int i = 0; i < a.length; i += 2) try {
				System.out.println("got " + KerberosShortNamer.fromUnparsedRules("EXAMPLE.COM", java.util.List.of(a[i])).shortName(KerberosName.parse(a[i + 1])));
			} catch (java.io.IOException e) { System.out.println(e.getMessage()); }
		} }`)
	home := testkafka.Need(t, kafkahome.Default)
	args := home.Java(program, "DEFAULT", "ann@EXAMPLE.COM", "DEFAULT", "app/host@EXAMPLE.COM",
		"RULE:[1:$1@$0]", "ann@EXAMPLE.COM", "RULE:[2:$1/$2]", "app/host@EXAMPLE.COM")
	out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
	for _, want := range []string{"got ann\n", "got app\n", "Non-simple name ann@EXAMPLE.COM", "Non-simple name app/host"} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("KerberosShortNamer = %s, %v, want %q", out, err, want)
		}
	}
}
