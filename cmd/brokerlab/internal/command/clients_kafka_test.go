//go:build linux

package command

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
)

func TestLongAClientWithThePushHookWorksOnKafka(t *testing.T) {
	testenv.Long(t, "it starts Apache Kafka")
	kafka := testkafka.New(t, "4.4.0")
	kafka.Start()
	server := kafka.Addr
	g := gomega.NewWithT(t)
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
