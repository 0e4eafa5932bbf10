package clients

import (
	"regexp"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestLongMirrorMakerFollowsNewGroupsAndTopicsUnderSuggestedACLs(t *testing.T) {
	kit.Long(t, "it starts two clusters of Apache Kafka, and MirrorMaker 2 four times")
	env := buildAll(t)
	command := workerCommand(t, env, "org.apache.kafka.connect.mirror.MirrorMaker", "connect-mirror", "connect-mirror-client")
	// The users differ, so the ACLs that MirrorMaker copies give it no permission on the target.
	source := startTrial(t, env, "reader")
	target := startTrial(t, env, "writer")
	config := source.write(t, "mm2.properties", mirrorSettings(source, target)...)
	mustMirror := func(p *worker, topic, group string) {
		value := "for " + group
		end := source.produce(t, topic, value)
		source.commit(t, group, topic, end)
		p.await(t, "a record of "+topic+" is copied", target.receives(t, "A."+topic, value))
		p.await(t, group+" gets a checkpoint", target.receives(t, "A.checkpoints.internal", group))
	}

	source.addTopicAndGroup(t, "orders")
	p := startWorker(t, command, config, source, target)
	mustMirror(p, "orders", "logged-group")
	p.await(t, "heartbeats are copied", target.receives(t, "A.heartbeats", ""))
	p.await(t, "offsets are stored", target.receives(t, "mm2-offsets.A.internal", "orders"))
	p.stop(t)

	// The first start finds no checkpoints to read. suggest warns of that, and a second start shows the need.
	firstStart := saveLog(t, "mirror-target-first-start", beforeCheckpointsAreRead(target.logged()), requestLogger)
	target.suggest(t, firstStart).checkWarning(t, "writer", keepsState, true)
	p = startWorker(t, command, config, source, target)
	mustMirror(p, "orders", "restart-group")
	p.stop(t)
	source.endRecording(t, "mirror-source")
	target.endRecording(t, "mirror-target")

	// Literal ACLs hide a new topic, as suggest warns. Everything else goes on.
	source.restrict(t).checkWarning(t, "reader", listsAllTopics, true)
	target.restrict(t).checkWarning(t, "writer", keepsState, false)
	source.addTopicAndGroup(t, hiddenTopic)
	p = startWorker(t, command, config, source, target)
	mustMirror(p, "orders", "new-group")
	p.stop(t)

	// With prefixes it copies that topic, and one that appears while it runs.
	// The longer prefixes keep WRITE and CREATE off the other topics of the source.
	source.restrict(t, "--prefix", "topic:*", "--prefix", "topic:mm2-", "--prefix", "topic:heartbeats")
	target.restrict(t, "--prefix", "topic:A.")
	p = startWorker(t, command, config, source, target)
	mustMirror(p, hiddenTopic, "group-of-hidden-topic")
	source.addTopicAndGroup(t, "payments")
	mustMirror(p, "payments", "group-of-new-topic")
	p.stop(t)
}

// beforeCheckpointsAreRead returns the log up to MirrorMaker's first read of its checkpoints. A first start usually has
// none, but a task that is restarted reads those written so far.
func beforeCheckpointsAreRead(log string) string {
	read := regexp.MustCompile(`(?m)^.*User:writer is Allowed operation = READ .* Topic:LITERAL:A\.checkpoints\.internal `)
	if found := read.FindStringIndex(log); found != nil {
		return log[:found[0]]
	}
	return log
}

// mirrorSettings keeps MirrorMaker's defaults, except for intervals and replication factors.
func mirrorSettings(source, target *trial) []string {
	settings := []string{
		"clusters=A,B", "A->B.enabled=true", "A.bootstrap.servers=" + source.address, "B.bootstrap.servers=" + target.address,
		"replication.factor=1", "A.offset.flush.interval.ms=1000", "B.offset.flush.interval.ms=1000",
	}
	for _, topic := range []string{"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage"} {
		settings = append(settings, topic+".replication.factor=1")
	}
	for _, task := range []string{"refresh.topics", "refresh.groups", "sync.topic.configs", "sync.topic.acls", "emit.checkpoints"} {
		settings = append(settings, task+".interval.seconds=2")
	}
	return slices.Concat(settings, loginSettings("A.", "reader"), loginSettings("B.", "writer"))
}
