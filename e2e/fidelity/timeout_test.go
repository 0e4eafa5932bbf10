package fidelity

import (
	"encoding/binary"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// receiveResponse makes a connection of p receive a CreateAcls response with these error codes.
func receiveResponse(t *testing.T, p *brokerProcess, codes ...int16) {
	t.Helper()
	req, resp := kmsg.NewPtrCreateACLsRequest(), kmsg.NewPtrCreateACLsResponse()
	req.Version, resp.Version = 1, 1
	for _, code := range codes {
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: code})
	}
	body := resp.AppendTo(make([]byte, 4)) // the four zero bytes are the correlation ID
	client, server := net.Pipe()
	defer client.Close()
	go func() {
		defer server.Close()
		_, _ = server.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}()
	if _, failure := (&conn{Conn: client, broker: p}).receive(req, responseTimeout); failure != "" {
		t.Fatalf("receive: %s", failure)
	}
}

func TestATimeoutOfKafkaAloneIsRecognized(t *testing.T) {
	timeout, refused := kerr.RequestTimedOut.Code, kerr.PolicyViolation.Code
	for name, c := range map[string]struct {
		brokerlab, kafka int16
		want             bool
	}{
		"Kafka times out":     {refused, timeout, true},
		"brokerlab times out": {timeout, refused, false},
		"both time out":       {timeout, timeout, false},
		"another error":       {0, refused, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := &brokerPair{brokerlab: newBrokerProcess("ours", ""), kafka: newBrokerProcess("kafka", "")}
			receiveResponse(t, b.kafka, timeout) // in an earlier case
			before := b.timeouts()
			receiveResponse(t, b.brokerlab, 0, c.brokerlab)
			receiveResponse(t, b.kafka, 0, c.kafka)
			if got := b.kafkaTimedOut(before); got != c.want {
				t.Errorf("kafkaTimedOut = %v, want %v", got, c.want)
			}
		})
	}
}
