package suites

import (
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/brokerlab/brokerlab/scenarios/labtest"
)

func TestAClosedProducerLeavesNoConnection(t *testing.T) {
	t.Parallel()
	lab := labtest.Start(t, `
		brokers: 3
		subnets: {office: {cidr: 10.20.0.0/24}}
		topics: {orders: {partitions: 3}}`)
	settings := lab.ClientSettings("office", "10.20.0.7", "SASL_SSL", "alice")

	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Net.Proxy.Enable = true
	config.Net.Proxy.Dialer = settings // opens the connections from 10.20.0.7
	config.Net.TLS.Enable = true
	config.Net.TLS.Config = settings.TLS
	config.Net.SASL.Enable = true
	config.Net.SASL.User = settings.Username
	config.Net.SASL.Password = settings.Password
	producer, err := sarama.NewSyncProducer(settings.Seeds, config)
	if err != nil {
		t.Fatal(err)
	}
	for range 30 {
		message := &sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder("order")}
		if _, _, err := producer.SendMessage(message); err != nil {
			t.Fatal(err)
		}
	}
	if len(lab.Connections()) == 0 {
		t.Fatal("the brokers list no connection of the producer")
	}

	if err := producer.Close(); err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(5 * time.Second)
	for open := lab.Connections(); len(open) > 0; open = lab.Connections() {
		if time.Now().After(deadline) {
			t.Fatalf("still open after Close: %+v", open)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
