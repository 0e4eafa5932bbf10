package clients

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	requestLogger = "kafka.request.logger"

	// hiddenTopic is a new topic that an application is not meant to see.
	hiddenTopic = "hidden"

	// How the warnings of acls suggest start.
	listsAllTopics = "lists all topics"
	mayListTopics  = "only Metadata used these topics"
	keepsState     = "seems to keep its state in these topics"
	lacksStart     = "the logs lack its start"
)

// trial is a cluster whose users first have every permission, and later only what acls suggest derives from that time.
type trial struct {
	*auditedKafka
	open []string // the ACLs at the start

	// The values for --log, after endRecording.
	authorizerLog, bothLogs string
}

// startTrial starts an Apache Kafka on which the users have all permissions, and turns on its request log.
func startTrial(t *testing.T, env *buildEnv, users ...string) *trial {
	t.Helper()
	k := &trial{auditedKafka: startAuditedKafka(t, env, kafkaVersion, users)}
	for _, user := range users {
		k.open = append(k.open, onEveryResource(user, "All")...)
	}
	k.setACLs(t, k.open...)
	k.setRequestLogger(t, "DEBUG")
	return k
}

func (k *trial) setRequestLogger(t *testing.T, level string) {
	t.Helper()
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: requestLogger, Value: &level}},
	}}
	response, err := alter.RequestWith(t.Context(), k.client)
	must(t, err)
	if code := response.Resources[0].ErrorCode; code != 0 {
		t.Fatalf("set %s to %s: error code %d", requestLogger, level, code)
	}
}

func (k *trial) endRecording(t *testing.T, name string) {
	t.Helper()
	k.setRequestLogger(t, "WARN")
	text := k.logged()
	k.authorizerLog = saveLog(t, name, text, requestLogger)
	k.bothLogs = saveLog(t, name+"-with-requests", text)
}

// suggestion is the output of acls suggest.
type suggestion struct {
	rows   []string
	stderr string
}

func (k *trial) suggest(t *testing.T, log string, flags ...string) suggestion {
	t.Helper()
	args := []string{"acls", "suggest", "--to", "ksm-csv", "--super-users", "User:admin", "--log", log}
	out, stderr := k.env.brokerlab(t, 0, append(args, flags...)...)
	return suggestion{rows: strings.Fields(out)[1:], stderr: stderr}
}

func (s suggestion) rowsOf(user string) []string {
	return slices.DeleteFunc(slices.Clone(s.rows), func(row string) bool { return !strings.HasPrefix(row, "User:"+user+",") })
}

func (s suggestion) checkWarning(t *testing.T, user, warning string, want bool) {
	t.Helper()
	if got := strings.Contains("\n"+s.stderr, "\nwarning: User:"+user+": "+warning); got != want {
		t.Errorf("suggest warns %q for %s = %t, want %t\n%s", warning, user, got, want, s.stderr)
	}
}

// checkDiff checks the exit status of acls diff from the open ACLs to a suggestion.
func (k *trial) checkDiff(t *testing.T, log string, s suggestion, status int) {
	t.Helper()
	before := k.writeACLs(t, "open.csv", k.open)
	after := k.writeACLs(t, "suggested.csv", s.rows)
	k.env.brokerlab(t, status, "acls", "diff", before, after, "--log", log, "--super-users", "User:admin", "--kafka-version", kafkaVersion)
}

// restrict replaces the cluster's ACLs by the suggestion for its authorizer log.
func (k *trial) restrict(t *testing.T, flags ...string) suggestion {
	t.Helper()
	s := k.suggest(t, k.authorizerLog, flags...)
	t.Logf("suggest %v:\n%s\n%s", flags, strings.Join(s.rows, "\n"), s.stderr)
	t.Run("diff passes the suggestion", func(t *testing.T) {
		k.checkDiff(t, k.authorizerLog, s, 0)
	})
	t.Run("diff passes the suggestion with the request log", func(t *testing.T) {
		k.checkDiff(t, k.bothLogs, k.suggest(t, k.bothLogs, flags...), 0)
	})
	k.setACLs(t, slices.Concat(closingACLs(), s.rows)...)
	return s
}

func (k *trial) mustHaveDeniedNothing(t *testing.T) {
	t.Helper()
	for entry := range strings.Lines(k.logged()) {
		// OffsetFetch for all topics of a group omits a hidden topic, and Kafka logs that as a denial.
		omitted := strings.Contains(entry, "Topic:LITERAL:"+hiddenTopic+" for request = OffsetFetch ")
		if strings.Contains(entry, " is Denied operation = ") && !omitted {
			t.Fatalf("Kafka denied a request: %s", entry)
		}
	}
}

// addTopicAndGroup creates a topic with one record, and a group of the same name that has consumed it.
func (k *trial) addTopicAndGroup(t *testing.T, name string) {
	t.Helper()
	k.resetTopics(t, name, 1, name)
	k.commit(t, name, name, 1)
}

func (k *trial) commit(t *testing.T, group, topic string, offset int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	kit.Eventually(t, group+" commits an offset", func() bool {
		return k.admin.CommitAllOffsets(t.Context(), group, offsets) == nil
	})
}

// produce returns the offset after the new record.
func (k *trial) produce(t *testing.T, topic, value string) int64 {
	t.Helper()
	record, err := k.client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).First()
	must(t, err)
	return record.Offset + 1
}

// receives returns a condition for polling: a record of the topic has the text in its key or value. The topic need not exist yet.
func (k *trial) receives(t *testing.T, topic, text string) func() bool {
	t.Helper()
	consumer, err := kgo.NewClient(append(k.client.Opts(), kgo.ConsumeTopics(topic), kgo.MetadataMinAge(time.Second))...)
	must(t, err)
	t.Cleanup(consumer.Close)
	return func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return slices.ContainsFunc(consumer.PollFetches(ctx).Records(), func(r *kgo.Record) bool {
			return strings.Contains(string(r.Key), text) || strings.Contains(string(r.Value), text)
		})
	}
}
