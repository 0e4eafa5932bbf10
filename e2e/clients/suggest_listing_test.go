package clients

import (
	"regexp"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestLongClientsWorkUnderSuggestedACLsAfterANewTopicAndGroup(t *testing.T) {
	kit.Long(t, "it runs several clients twice on Apache Kafka")
	env := buildAll(t)
	existing := []string{""}
	applications := []application{
		// The producers run first, so their lists of all topics lack __consumer_offsets. Only the request log then shows
		// that they asked for all.
		{name: "jsproducer", clientName: "kafkajs", op: "produce", topics: existing, want: "Topic NAME Write"},
		{name: "saramaproducer", clientName: "sarama", op: "produce", topics: existing, want: "Topic NAME Write"},
		{name: "jsconsumer", clientName: "kafkajs", op: "consume", topics: existing, want: consumerACLs},
		{name: "saramaconsumer", clientName: "sarama", op: "consume", topics: existing, want: consumerACLs},
		{name: "creator", op: "create", want: "Topic NAME Create, Topic NAME DescribeConfigs"},
	}
	var users []string
	commands := map[string][]string{}
	for _, a := range applications {
		users = append(users, a.name)
		commands[a.name] = a.build(t, env)
	}
	k := startTrial(t, env, users...)
	k.resetTopics(t, "other", 0, "other-a", "other-b", "other-c")
	for _, a := range applications {
		a.mustWork(t, k.auditedKafka, commands[a.name])
	}
	k.endRecording(t, "clients")

	k.addTopicAndGroup(t, "new")
	t.Run("authorizer log", func(t *testing.T) {
		s := k.restrict(t)
		s.checkWarning(t, "jsproducer", mayListTopics, true)
		s.checkWarning(t, "saramaproducer", mayListTopics, true)
		s.checkWarning(t, "saramaconsumer", listsAllTopics, true)
		for _, a := range applications {
			if a.op != "produce" {
				a.checkACLs(t, s.rowsOf(a.name))
			}
			s.checkWarning(t, a.name, lacksStart, false)
			a.mustWork(t, k.auditedKafka, commands[a.name])
		}
	})
	t.Run("with the request log", func(t *testing.T) {
		s := k.suggest(t, k.bothLogs)
		k.setACLs(t, append(closingACLs(), s.rows...)...)
		for _, user := range []string{"jsproducer", "saramaproducer", "saramaconsumer"} {
			s.checkWarning(t, user, listsAllTopics, true)
		}
		for _, a := range applications {
			a.checkACLs(t, s.rowsOf(a.name))
			a.mustWork(t, k.auditedKafka, commands[a.name])
		}
	})
}

func TestLongConsumerGroupsToolShowsANewGroupUnderSuggestedACLs(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	k := startTrial(t, buildAll(t), "monitor")
	command := kafkaCommand(t, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
		"--describe", "--all-groups", "--timeout", "120000", "--bootstrap-server", k.address,
		"--command-config", k.write(t, "monitor.properties", loginSettings("", "monitor")...))
	mustShow := func(names ...string) {
		out, err := runBuild(k.dir, nil, command...)
		must(t, err)
		for _, name := range names {
			// The columns are group, topic, partition, committed offset, end offset and lag.
			row := regexp.MustCompile(`(?m)^` + name + ` +` + name + ` +0 +1 +1 +0 `)
			if !row.MatchString(out) {
				t.Fatalf("kafka-consumer-groups does not show the lag of %s:\n%s", name, kit.LastLines(out, kit.LogTailLines))
			}
		}
	}
	k.addTopicAndGroup(t, "orders")
	k.addTopicAndGroup(t, "payments")
	mustShow("orders", "payments")
	k.endRecording(t, "consumer-groups")

	s := k.restrict(t)
	monitor := application{want: "Group * Describe, Topic * Describe"}
	monitor.checkACLs(t, s.rows)
	k.addTopicAndGroup(t, "new")
	mustShow("orders", "payments", "new")
	k.mustHaveDeniedNothing(t)
}
