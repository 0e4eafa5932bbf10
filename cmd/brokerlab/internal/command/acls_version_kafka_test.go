//go:build linux

package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/testenv"
	"github.com/brokerlab/brokerlab/netlab/kafkahome"
)

// The ACLs are created on Kafka 4.3.0. Then 4.4.0 runs on the same data, first at the old metadata.version and then at its own.
func TestLongACLToolsAgreeWithKafkaAcrossAnUpgrade(t *testing.T) {
	testenv.Long(t, "it starts two releases of Apache Kafka")
	old, oldErr := kafkahome.Find("4.3.0")
	current, currentErr := kafkahome.Find("4.4.0")
	if err := errors.Join(oldErr, currentErr, kafkahome.CheckJava()); err != nil {
		t.Skip("missing dependency:", err)
	}
	server, controller := unusedAddress(t), unusedAddress(t)
	properties := fileOfLines(t, "server.properties",
		"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@"+controller, "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://"+server+",CONTROLLER://"+controller, "log.dirs="+filepath.Join(t.TempDir(), "data"),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
	if err := old.Format(t.Context(), properties, "4L6g3nShT-eMCtK--X86sw", ""); err != nil {
		t.Fatal(err)
	}
	file := fileOfLines(t, "acls.csv", aclCSVHeader,
		"User:ANONYMOUS,Topic,LITERAL,denied,Describe,Allow,*", "User:ANONYMOUS,Topic,LITERAL,denied,Describe,Deny,127.0.0.0/8",
		"User:ANONYMOUS,Topic,LITERAL,allowed,Describe,Allow,127.0.0.0/8", "User:ANONYMOUS,Topic,LITERAL,elsewhere,Describe,Deny,10.0.0.0/8")
	live := " --bootstrap-server " + server
	agree := func(want map[string]bool) {
		t.Helper()
		for topic, allowed := range want {
			gomega.NewWithT(t).Eventually(func() (bool, error) { return kafkaAllowsDescribe(t.Context(), server, topic) }).
				WithTimeout(2*time.Minute).WithPolling(200*time.Millisecond).Should(gomega.Equal(allowed), topic)
		}
		for topic, allowed := range want {
			status := 1
			if allowed {
				status = 0
			}
			checkACLCommand(t, "explain --allow-everyone --principal User:ANONYMOUS --host 127.0.0.1 --operation Describe --topic "+topic+live, status)
		}
	}

	stop := serveKafka(t, old, properties)
	agree(map[string]bool{"other": true})
	checkACLCommand(t, "import --yes --acls "+file+live, 0, "match nobody on Kafka 4.3", "4 created")
	agree(map[string]bool{"denied": true, "allowed": false, "elsewhere": false, "other": true})
	checkACLCommand(t, "lint"+live, 1, "Findings: 3 in 4 ACLs")
	checkACLCommand(t, "fold"+live, 2, "match nobody")
	checkACLCommand(t, "lint --kafka-version 4.4"+live, 2, "contradicts")
	stop()

	serveKafka(t, current, properties)
	upgraded := map[string]bool{"denied": false, "allowed": true, "elsewhere": false, "other": true}
	agree(upgraded)
	checkACLCommand(t, "lint"+live, 0, "Checked for Kafka 4.4 (from the cluster")
	more := fileOfLines(t, "more.csv", aclCSVHeader, "User:a,Topic,LITERAL,t,Read,Allow,10.0.0.0/8")
	checkACLCommand(t, "import --yes --acls "+more+live, 1, "cannot be created at metadata.version 4.3-IV0", "1 refused")

	if code, out, errs := runBrokerlab(t, "features", "--bootstrap-server", server, "upgrade", "--metadata", "4.4"); code != 0 {
		t.Fatalf("upgrade metadata.version: %s%s", out, errs)
	}
	gomega.NewWithT(t).Eventually(func() string {
		_, _, errs := runBrokerlab(t, "acls", "import", "--acls", more, "--bootstrap-server", server)
		return errs
	}).WithTimeout(time.Minute).Should(gomega.BeEmpty())
	checkACLCommand(t, "import --yes --acls "+more+live, 0, "1 created", "!warning")
	agree(upgraded)
}

func unusedAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// serveKafka starts a broker, which runs until stop is called or the test ends.
func serveKafka(t *testing.T, home kafkahome.Home, properties string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	args := home.JavaWith([]string{"-Xmx512m", "-XX:TieredStopAtLevel=1"}, kafkahome.Server, properties)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		cancel()
		_ = cmd.Wait() // it reports the signal
	}
	t.Cleanup(stop)
	return stop
}

// kafkaAllowsDescribe sends Metadata for a topic that does not exist. Kafka checks authorization before existence.
func kafkaAllowsDescribe(ctx context.Context, server, topic string) (bool, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(server))
	if err != nil {
		return false, err
	}
	defer cl.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil {
		return false, err
	}
	switch code := resp.Topics[0].ErrorCode; code {
	case kerr.UnknownTopicOrPartition.Code:
		return true, nil
	case kerr.TopicAuthorizationFailed.Code:
		return false, nil
	default:
		return false, fmt.Errorf("unexpected error code %d", code)
	}
}
