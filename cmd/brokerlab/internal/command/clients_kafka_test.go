//go:build linux

package command

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/testenv"
	"github.com/brokerlab/brokerlab/netlab/kafkahome"
)

func TestLongAClientWithThePushHookWorksOnKafka(t *testing.T) {
	testenv.Long(t, "it starts Apache Kafka")
	kafka, err := kafkahome.Find("4.4.0")
	if err = errors.Join(err, kafkahome.CheckJava()); err != nil {
		t.Skip("missing dependency:", err)
	}
	server, controller := unusedAddress(t), unusedAddress(t)
	properties := fileOfLines(t, "server.properties",
		"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@"+controller, "controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://"+server+",CONTROLLER://"+controller, "log.dirs="+filepath.Join(t.TempDir(), "data"))
	g := gomega.NewWithT(t)
	g.Expect(kafka.Format(t.Context(), properties, "4L6g3nShT-eMCtK--X86sw", "")).To(gomega.Succeed())
	serveKafka(t, kafka, properties)
	g.Eventually(func() (bool, error) { return kafkaAllowsDescribe(t.Context(), server, "orders") }).
		WithTimeout(2 * time.Minute).WithPolling(200 * time.Millisecond).Should(gomega.BeTrue())

	hook := push.New(push.Config{})
	client, err := kgo.NewClient(kgo.SeedBrokers(server), kgo.WithHooks(hook), kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(time.Minute))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	defer client.Close()
	g.Expect(client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()).To(gomega.Succeed())
	if result, _ := hook.Result(); result.Outcome != push.Unsupported {
		t.Errorf("Result = %+v, want %s", result, push.Unsupported)
	}
}
