package clients

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// application is a real client for which "brokerlab acls suggest" derives ACLs. Its name also serves as its user name,
// its group ID, its transactional ID, and the prefix of its topics' names.
type application struct {
	name, op   string
	clientName string   // a name from allClients, or "" for the Java program in testdata/applications
	topics     []string // the name suffixes of the topics that the application does not create itself
	flags      []string // additional flags for "brokerlab acls suggest"
	want       string   // the expected ACLs, in which NAME stands for the application's name

	// If set, the cluster resource gets an ACL before the application runs. Kafka then denies the cluster-wide
	// permissions, and goes on to check and log those of each topic.
	closedCluster bool
}

const (
	producerACLs = "Topic NAME Create, Topic NAME Write"
	consumerACLs = "Group NAME Read, Topic NAME Read"
)

func librdkafkaApplications() []application {
	return []application{
		{name: "rdproducer", clientName: "confluent-kafka", op: "produce", want: producerACLs},
		{name: "rdconsumer", clientName: "confluent-kafka", op: "consume", topics: []string{""}, want: consumerACLs},
	}
}

func javaApplications() []application {
	return []application{
		{name: "producer", clientName: "kafka-clients", op: "produce", want: producerACLs},
		{name: "transactional", clientName: "kafka-clients", op: "transact", topics: []string{""}, want: "Topic NAME Write, TransactionalId NAME Write"},
		{name: "consumer", clientName: "kafka-clients", op: "consume", topics: []string{""}, want: consumerACLs},
		{
			name: "streams", op: "streams", topics: []string{"", "-out"}, flags: []string{"--prefix", "transactional-id:streams-"},
			want: "Group NAME Read, Topic NAME Read, Topic NAME-all-repartition Create, Topic NAME-all-repartition Delete, " +
				"Topic NAME-all-repartition DescribeConfigs, Topic NAME-all-repartition Read, Topic NAME-all-repartition Write, " +
				"Topic NAME-counts-changelog Create, Topic NAME-counts-changelog DescribeConfigs, " +
				"Topic NAME-counts-changelog Read, Topic NAME-counts-changelog Write, Topic NAME-out Write, TransactionalId NAME- Write",
		},
		{name: "wideadmin", op: "admin", want: "Cluster kafka-cluster Delete, Topic NAME AlterConfigs, Topic NAME Create, Topic NAME Describe"},
		{name: "narrowadmin", op: "admin", closedCluster: true, want: "Topic NAME AlterConfigs, Topic NAME Create, Topic NAME Delete"},
	}
}

func TestSuggestedACLsAreSufficientAndEachIsNeeded(t *testing.T) { //nolint:tparallel // the subtests cannot run in parallel, because each replaces the ACLs of the same Kafka
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	proveSuggestions(t, kafkaVersion, librdkafkaApplications())
}

func TestLongSuggestedACLsAreSufficientForEveryApplication(t *testing.T) {
	kit.Long(t, "it runs Java applications many times on two releases of Apache Kafka")
	t.Parallel()
	for version, applications := range map[string][]application{
		kafkaVersion: javaApplications(),
		"3.9.1":      append(librdkafkaApplications(), javaApplications()...),
	} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			proveSuggestions(t, version, applications)
		})
	}
}

// closingACLs give every resource an ACL, which ends the effect of allow.everyone.if.no.acl.found. The first is for the cluster.
func closingACLs() []string {
	return onEveryResource("nobody", "Describe")
}

func onEveryResource(user, operation string) (rows []string) {
	for _, resource := range []string{"Cluster,LITERAL,kafka-cluster", "Topic,LITERAL,*", "Group,LITERAL,*", "TransactionalId,LITERAL,*"} {
		rows = append(rows, "User:"+user+","+resource+","+operation+",Allow,*")
	}
	return rows
}

// proveSuggestions runs each application without restrictions, then with the suggested ACLs, and on the current release without each.
func proveSuggestions(t *testing.T, version string, applications []application) {
	t.Helper()
	env := buildAll(t)
	var users []string
	commands := map[string][]string{}
	for _, a := range applications {
		users = append(users, a.name)
		if commands[a.clientName] == nil {
			commands[a.clientName] = a.build(t, env)
		}
	}
	k := startAuditedKafka(t, env, version, users)
	for _, a := range applications {
		if a.closedCluster {
			k.setACLs(t, closingACLs()[0])
		}
		a.mustWork(t, k, commands[a.clientName])
	}
	log := saveLog(t, "applications-"+version, k.logged())
	for _, a := range applications {
		t.Run(a.name, func(t *testing.T) {
			suggest := append([]string{"suggest", "--to", "ksm-csv", "--log", log, "--principal", "User:" + a.name}, a.flags...)
			rows := strings.Fields(k.acls(t, suggest...))[1:]
			a.checkACLs(t, rows)
			k.setACLs(t, slices.Concat(closingACLs(), rows)...)
			if missing := strings.Fields(k.acls(t, append(suggest, k.live()...)...)); len(missing) != 1 {
				t.Errorf("after the import, suggest = %q, want only a header", missing)
			}
			a.mustWork(t, k, commands[a.clientName])
			for i := 0; i < len(rows) && version == kafkaVersion; i++ {
				if strings.Contains(rows[i], ",DescribeConfigs,") {
					continue // for the result of CreateTopics: no log shows whether a client reads it, and Kafka logs no denial
				}
				t.Run("without "+rows[i], func(t *testing.T) {
					k.setACLs(t, slices.Concat(closingACLs(), rows[:i], rows[i+1:])...)
					if denial, _ := a.try(t, k, commands[a.clientName]); denial == "" {
						t.Error("no request was denied")
					} else {
						t.Log(denial)
					}
				})
			}
		})
	}
}

func (a *application) checkACLs(t *testing.T, rows []string) {
	t.Helper()
	var acls []string
	for _, row := range rows {
		cells := strings.Split(row, ",")
		acls = append(acls, cells[1]+" "+cells[3]+" "+cells[4])
	}
	slices.Sort(acls)
	if got, want := strings.Join(acls, ", "), strings.ReplaceAll(a.want, "NAME", a.name); got != want {
		t.Errorf("suggest = %s, want %s", got, want)
	}
}

// build returns the command line of the application's program.
func (a *application) build(t *testing.T, env *buildEnv) []string {
	t.Helper()
	if a.clientName != "" {
		command, err := env.command(client{name: a.clientName})
		if reason, missing := unavailableReason(err); missing {
			t.Skipf("missing dependency: %s: %s", a.clientName, reason)
		}
		must(t, err)
		return command
	}
	libs, err := kafkaLibs()
	must(t, err) // the jars must exist, because the Java client was built with them
	dir := t.TempDir()
	classpath := dir + ":" + mavenJar(t, env, "kafka-streams", kafkaVersion) + ":" + libs + "/*"
	_, err = runBuild(".", nil, "javac", "-proc:none", "-d", dir, "-cp", classpath, "testdata/applications/Applications.java")
	must(t, err)
	return append(javaCommand(), "-Dlog4j2.configurationFile="+filepath.Join(env.sourceDir, "java", "log4j2.properties"), "-cp", classpath, "Applications")
}

func (a *application) mustWork(t *testing.T, k *auditedKafka, command []string) {
	t.Helper()
	if denial, problem := a.try(t, k, command); denial+problem != "" {
		t.Fatalf("%s does not work: %s%s", a.name, denial, problem)
	}
}

// try runs the application, without the topics that it creates, until it ends or Kafka logs a denial.
func (a *application) try(t *testing.T, k *auditedKafka, command []string) (denial, problem string) {
	t.Helper()
	const records = 3
	var topics []string
	for _, suffix := range a.topics {
		topics = append(topics, a.name+suffix)
	}
	k.resetTopics(t, a.name, records, topics...)
	if a.clientName == "" {
		command = append(slices.Clone(command), t.TempDir()) // the state of Streams
	}
	from := len(k.log.String())
	p := startProgram(t, command, request{
		Op: a.op, Bootstrap: k.address, Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", User: a.name, Password: password,
		Topic: a.name, Group: a.name, TxID: a.name, ClientID: a.name, Count: records, TimeoutMS: 120_000,
	})
	ended := kit.WaitFor(kit.Timeout, func() bool {
		done := p.hasExited() || slices.ContainsFunc(p.output(), func(l *outputLine) bool { return l.Done })
		_, denial, _ = strings.Cut(k.log.String()[from:], "Principal = User:"+a.name+" is Denied ")
		// The log of a denial may reach the test after the error that it caused.
		return strings.Contains(denial, "\n") || done && !slices.ContainsFunc(p.output(), func(l *outputLine) bool {
			return strings.Contains(strings.ToLower(l.raw), "authoriz")
		})
	})
	_ = p.cmd.Process.Kill()
	<-p.done
	denial, _, _ = strings.Cut(denial, "\n")
	var said strings.Builder
	for _, l := range p.output() {
		said.WriteString(l.raw + "\n")
	}
	if !ended || !slices.ContainsFunc(p.output(), func(l *outputLine) bool { return l.OK }) || strings.Contains(said.String(), `"error"`) {
		problem = "\n" + said.String() + kit.LastLines(p.stderr.String(), kit.LogTailLines)
	}
	return denial, problem
}
