package suites

import (
	"errors"
	"testing"

	"github.com/segmentio/kafka-go"

	"github.com/brokerlab/brokerlab/scenarios/labtest"
)

func TestReportingWritesOnlyFromItsRange(t *testing.T) {
	t.Parallel()
	lab := labtest.Start(t, `
		nodes:
		  broker:
		    kind: broker
		    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
		subnets: {office: {cidr: 10.20.0.0/24}}
		users: {reporting: {}}
		topics: {orders: {}}
		acls:
		  - {principal: "User:reporting", operation: DESCRIBE, resource: "Topic:orders"}
		  - {principal: "User:reporting", host: 10.20.0.0/28, operation: WRITE, resource: "Topic:orders"}`)
	writeFrom := func(address string) error {
		settings := lab.ClientSettings("office", address, "SSL", "reporting")
		transport := &kafka.Transport{Dial: settings.DialContext, TLS: settings.TLS}
		defer transport.CloseIdleConnections()
		writer := &kafka.Writer{
			Addr: kafka.TCP(settings.Seeds...), Transport: transport, Topic: "orders",
			BatchSize: 1, RequiredAcks: kafka.RequireAll,
		}
		defer writer.Close()
		return writer.WriteMessages(t.Context(), kafka.Message{Value: []byte("order")})
	}

	if err := writeFrom("10.20.0.7"); err != nil {
		t.Errorf("write from inside the range: %v", err)
	}
	err := writeFrom("10.20.0.77")
	if each, ok := errors.AsType[kafka.WriteErrors](err); !ok || !errors.Is(each[0], kafka.TopicAuthorizationFailed) {
		t.Errorf("write from outside the range: %v, want TOPIC_AUTHORIZATION_FAILED", err)
	}
}
