package observe

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// pusher returns a Java client with KEY=VALUE configs. The value "?" is redacted.
func pusher(principal, clientID string, configs ...string) Pusher {
	var pushed protocol.DescribeClientConfigsResponseConfiguration
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		pushed.Entries = append(pushed.Entries, protocol.DescribeClientConfigsResponseEntry{Key: key, Value: value, Redacted: value == "?"})
	}
	return Pusher{DescribeClientConfigsResponseClient: &protocol.DescribeClientConfigsResponseClient{
		Principal: principal, ClientID: clientID, SoftwareName: "apache-kafka-java",
		Configurations: []protocol.DescribeClientConfigsResponseConfiguration{pushed},
	}}
}

func TestOnlyInstancesOfOneApplicationAreCompared(t *testing.T) {
	clients := []Pusher{
		pusher("User:a", "one", "buffer.memory=1", "acks=1", "client.id=one", "token=?"),
		pusher("User:a", "two", "buffer.memory=1", "acks=all", "client.id=two", "token=x"),
		pusher("User:a", "three", "buffer.memory=1", "acks=all"),
		pusher("User:a", "reader", "fetch.min.bytes=1"),
		pusher("User:b", "other", "buffer.memory=1"),
	}
	for by, want := range map[string][]string{
		"principal": {"acks: all 2", "acks: 1 1"},
		"software":  {"acks: all 2", "acks: (not pushed) 1", "acks: 1 1"},
		"client-id": nil,
	} {
		var got []string
		for _, d := range PushedDifferences(clients, by) {
			for _, v := range d.Values {
				got = append(got, fmt.Sprintf("%s: %s %d", d.Key, v.Text(), v.Instances))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("PushedDifferences(by %s) = %q, want %q", by, got, want)
		}
	}
}
