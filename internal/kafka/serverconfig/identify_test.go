package serverconfig_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestAFileOfAnotherKindIsNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ kind, text string }{
		{"empty", ""},
		{"empty", "\ufeff# only a comment\n"},
		{"JSON", "{\n \"listeners\": \"SSL://:9093\"\n}"},
		{"Strimzi", "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaConnect\nspec:\n  kafka:\n    listeners:\n      - name: tls\n"},
		{"Strimzi", "{\n  \"apiVersion\": \"kafka.strimzi.io/v1\",\n  \"kind\": \"KafkaUser\"\n}\n"},
		{"--describe", "Dynamic configs for broker 1 are:\n  max.connections=5 sensitive=false synonyms={}\n"},
		{"Kubernetes", "apiVersion: v1\nkind: ConfigMap\ndata:\n  server.properties: |\n    super.users=User:a\n"},
		{"Compose", "services:\n  kafka:\n    environment:\n      KAFKA_TOPIC: a\n"},
		{"YAML", "kafka:\n  super.users: User:a\n"},
		{"YAML", "listeners:\n- name: tls\n"},
		{"--describe", "  listeners=SSL://:9093 sensitive=false synonyms={}\n"},
		{"log", "[2025-01-01 10:00:00,000] INFO KafkaConfig values: \n\tlisteners = SSL://:9093\n"},
		{"ACL listing", "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=a, patternType=LITERAL)`:\n"},
		{"JAAS", "KafkaServer {\n org.apache.kafka.common.security.plain.PlainLoginModule required\n password=\"a\";\n};\n"},
		{"shell script", "#!/bin/sh\ncat >f <<EOF\nsuper.users=User:a\nEOF\n"},
		{"Dockerfile", "FROM apache/kafka\n"},
		{"environment", "KAFKA_HEAP_OPTS=-Xmx1G\n"},
		{"environment", "\ufeffexport KAFKA_BROKERS=a:1\r\n"},
		{"mixed in", "node.id=1\nKAFKA_AUTHORIZER_CLASS_NAME=a.B\n"},
		{"template", "{% if open %}\nallow.everyone.if.no.acl.found=true\n{% endif %}\n"},
		{"template", "listener.name.{{ name }}.ssl.client.auth=required\n"},
		{"Markdown", "Use:\n```\nsuper.users=User:a\n```\n"},
		{"Markdown", "# Setup\n```yaml\n" + kafkaResource + "```\n"},
		{"XML", "<?xml version=\"1.0\"?>\n<a/>"},
		{"PEM", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"},
		{"meta.properties", "version=1\nnode.id=1\ncluster.id=a\n"},
		{"Connect", "bootstrap.servers=a:1\nlisteners=HTTP://:8083\nkey.converter=a.B\n"},
		{"Schema Registry", "listeners=https://0.0.0.0:8081\nssl.client.auth=true\nkafkastore.topic=_schemas\n"},
		{"ZooKeeper", "dataDir=/tmp/zookeeper\nclientPort=2181\n"},
		{"logging", "log4j.rootLogger=INFO\n"},
		{"client", "security.protocol=SSL\nssl.truststore.location=a.jks\nrequest.timeout.ms=5\n"},
		{"client", "bootstrap.servers=a:1\ncompression.type=none\n"},
		{"without any broker property", "Dear reader,\nhello\n"},
	} {
		_, err := serverconfig.Parse("f", []byte(c.text), serverconfig.Options{})
		if other, ok := errors.AsType[*serverconfig.NotBrokerError](err); !ok || !strings.Contains(other.Kind, c.kind) || other.Next == "" {
			t.Errorf("%q: %v, want %s", c.text, err, c.kind)
		}
	}
}

func TestUntidyBrokerFilesAndFragmentsAreAccepted(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"super.users=User:a",
		"\ufeffsuper.users=User:a",
		"ssl.principal.mapping.rules=DEFAULT\nsecurity.protocol=SSL",
		"listeners=SSL://:1\nbootstrap.servers=a:1\nsasl.mechanism=PLAIN",
		"broker.id=1\nzookeeper.connect=zk:2181\nconfluent.balancer.enable=true",
		"node.id: 1\nsuper.users:\nlisteners: SSL://:1",
		"=====\n[kafka]\n  node.id=1\nKAFKA_HEAP_OPTS=-Xmx1G",
		"# services:\n#   image: x\n# {% if a %}\nnode.id=1",
		"super.users=User:a;\\\n  User:\\\n    b",
		"node.id=1\nssl.keystore.key=\\\n-----BEGIN PRIVATE KEY-----\\\nAAAA",
		"\\\n\nnode.id=1\n\\",
	} {
		if _, err := serverconfig.Parse("f", []byte(text), serverconfig.Options{}); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// Any content is refused with a reason, or has a key of a broker.
func FuzzParseFile(f *testing.F) {
	f.Add("\ufeff#\r\r\nnode.id=1\\\r")
	f.Add("services:\n  k:\n    environment: &e\n      KAFKA_LISTENERS: ${A:-${B}}\n")
	f.Add("export KAFKA_LISTENERS=\"a\nb\" # c\n")
	f.Add("All configs for broker 1 are:\n  listeners=a sensitive=false synonyms={}\n")
	f.Fuzz(func(t *testing.T, text string) {
		if file, err := serverconfig.Parse("f", []byte(text), serverconfig.Options{}); err == nil && len(file.Settings) == 0 {
			t.Errorf("%q is accepted without an entry", text)
		}
	})
}
