package serverconfig_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// project writes files, given as pairs of name and text, into a directory, and returns the path of the first.
func project(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		if err := os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, files[0])
}

// parse returns the values of a file, with "?" for one that is not known, and with DIR for its directory.
func parse(t *testing.T, path string, o serverconfig.Options) (values map[string]string, warnings string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file, err := serverconfig.Parse(path, content, o)
	if err != nil {
		t.Fatalf("Parse(%q) = %v", content, err)
	}
	values = map[string]string{}
	for key, s := range file.Settings {
		if values[key] = strings.ReplaceAll(strings.TrimSpace(s.Value), filepath.Dir(path), "DIR"); s.Unknown != "" {
			values[key] = "?"
		}
	}
	return values, strings.Join(file.Warnings, "\n")
}

// saved returns a text as editors and terminals save it.
func saved(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(crlf)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	return map[string]string{
		"clean": text, "CRLF": crlf, "byte order mark": "\ufeff" + crlf, "UTF-16": string(wide),
		"no last line end": strings.TrimSuffix(text, "\n"), "blank lines": "\n\n" + text + " \n\n",
	}
}

const wholeOutput = `  log.retention.hours=168 sensitive=false synonyms={DEFAULT_CONFIG:log.retention.hours=168}
  num.io.threads=8 sensitive=false synonyms={DEFAULT_CONFIG:num.io.threads=8}
`

const described = `$ kafka-configs.sh --bootstrap-server a:1 --describe --all --entity-type brokers
All configs for broker 1 are:
  listeners=SASL_SSL://:9093 sensitive=false synonyms={STATIC_BROKER_CONFIG:listeners=SASL_SSL://:9093, DEFAULT_CONFIG:listeners=PLAINTEXT://:9092}
  max.connections=5 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:max.connections=5, STATIC_BROKER_CONFIG:max.connections=9}
  log.retention.ms=null sensitive=false synonyms={STATIC_BROKER_CONFIG:log.retention.hours=1}
  config.providers.env.class=null sensitive=true synonyms={STATIC_BROKER_CONFIG:config.providers.env.class=null}
  broker.rack=null sensitive=false synonyms={}
  ssl.key.password=null sensitive=true synonyms={}
  ssl.keystore.password=null sensitive=true synonyms={STATIC_BROKER_CONFIG:ssl.keystore.password=null}
  super.users=null sensitive=true synonyms={STATIC_BROKER_CONFIG:super.users=null}
  allow.everyone.if.no.acl.found=null sensitive=true synonyms={}
` + wholeOutput

func TestEveryFormatGivesTheSamePropertiesHoweverItIsSaved(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text string
		want map[string]string
	}{
		"Apache's variables": {`#!/bin/sh
set -eu
CLUSTER_ID=abc
ADMIN=ops # a comment
export KAFKA_SUPER_USERS="User:${ADMIN};User:CN=Zo\u00eb"
KAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT://kafka:9092
KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:^CN=(\\w+)$/$1/
KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___256_SASL_JAAS_CONFIG='m required \
  password="a$b #c";'
KAFKA_SSL_KEY_PASSWORD=${env:KEY}
KAFKA_BROKER_RACK=$(hostname)
KAFKA_HEAP_OPTS=-Xmx1G
`, map[string]string{
			"cluster.id": "abc", "super.users": "User:ops;User:CN=Zoë", "ssl.principal.mapping.rules": `RULE:^CN=(\w+)$/$1/`,
			"advertised.listeners": "SASL_PLAINTEXT://kafka:9092", "listeners": "SASL_PLAINTEXT://0.0.0.0:9092", "broker.rack": "?",
			"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": `m required password="a$b #c";`, "ssl.key.password": "${env:KEY}",
		}},
		"Bitnami's variables": {`KAFKA_LISTENERS=SSL://:1,SASL_PLAINTEXT://:2
KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_MAX_CONNECTIONS=5
KAFKA_CLIENT_USERS=ann,bob
KAFKA_CLIENT_PASSWORDS=a;b
KAFKA_SUPER_USERS=User:ann
`, map[string]string{
			"listeners": "SSL://:1,SASL_PLAINTEXT://:2", "listener.name.sasl_plaintext.max.connections": "5", "super.users": "?",
			"ssl.client.auth": "required", "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
			"ssl.keystore.location":   "/opt/bitnami/kafka/config/certs/kafka.keystore.jks",
			"ssl.truststore.location": "/opt/bitnami/kafka/config/certs/kafka.truststore.jks",
			"plain.sasl.jaas.config":  `org.apache.kafka.common.security.plain.PlainLoginModule required "user_ann"="a" "user_bob"="b";`,
		}},
		"a Compose map with anchors": {`x-common: &common
  KAFKA_NODE_ID: 0
  KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND: true
x-kafka: &kafka
  image: apache/kafka:4.0.0
services:
  ui: {image: ui, environment: {KAFKA_CLUSTERS_0_NAME: a}}
  controller: {<<: *kafka, environment: {KAFKA_PROCESS_ROLES: controller}}
  broker:
    <<: *kafka
    environment:
      KAFKA_NODE_ID: 1
      <<: *common
      KAFKA_SUPER_USERS: User:${UNSET_A:-${UNSET_B-ops}}${UNSET_A:+x}
      KAFKA_SSL_PRINCIPAL_MAPPING_RULES: RULE:^CN=(.*)$$/$$1/
      KAFKA_BROKER_RACK:
`, map[string]string{
			"node.id": "1", "allow.everyone.if.no.acl.found": "true", "super.users": "User:ops",
			"ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/", "broker.rack": "?",
		}},
		"a Compose list of version 1": {
			"kafka:\n  image: bitnami/kafka\n  environment:\n  - KAFKA_CFG_SUPER_USERS=User:CN=a\n  - KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true\n",
			map[string]string{"super.users": "User:CN=a"},
		},
		"the output of kafka-configs.sh": {described, map[string]string{
			"listeners": "SASL_SSL://:9093", "max.connections": "5", "ssl.keystore.password": "?", "super.users": "?", "allow.everyone.if.no.acl.found": "?",
		}},
	} {
		for how, text := range saved(c.text) {
			if got, _ := parse(t, project(t, "f", text), serverconfig.Options{}); !cmp.Equal(got, c.want) {
				t.Errorf("%s, %s: (-got +want)\n%s", name, how, cmp.Diff(got, c.want))
			}
		}
	}
}

func TestOnlyAProcessThatRunsWithAFileReadsItsEnvironmentAndPasswordFiles(t *testing.T) {
	t.Setenv("BOSS", "alice")
	t.Setenv("RACK", "from the process")
	path := project(t, "compose.yaml", `services:
  kafka:
    image: confluentinc/cp-kafka
    env_file: [common.env, {path: absent.env, required: false}]
    volumes: [".:/etc/kafka/secrets:ro", "data:/var/lib/kafka"]
    environment:
      - KAFKA_NODE_ID=2
      - KAFKA_SUPER_USERS=User:$BOSS
      - KAFKA_BROKER_RACK=${RACK}
      - KAFKA_SSL_KEYSTORE_FILENAME=k.jks
      - KAFKA_SSL_KEYSTORE_CREDENTIALS=password
`, "common.env", "KAFKA_NODE_ID=1\nKAFKA_ADVERTISED_LISTENERS=SSL://a:1\n", ".env", "RACK=from .env\n", "password", "changeit\n")
	want := map[string]string{
		"node.id": "2", "advertised.listeners": "SSL://a:1", "listeners": "SSL://0.0.0.0:1", "ssl.keystore.location": "DIR/k.jks",
		"super.users": "?", "broker.rack": "from .env", "ssl.keystore.password": "?",
	}
	if got, _ := parse(t, path, serverconfig.Options{}); !cmp.Equal(got, want) {
		t.Errorf("for analysis: (-got +want)\n%s", cmp.Diff(got, want))
	}
	want["super.users"], want["broker.rack"], want["ssl.keystore.password"] = "User:alice", "from the process", "changeit"
	if got, _ := parse(t, path, serverconfig.Options{Local: true}); !cmp.Equal(got, want) {
		t.Errorf("for a broker: (-got +want)\n%s", cmp.Diff(got, want))
	}
	if _, err := serverconfig.Load(path, nil); err == nil || !strings.Contains(err.Error(), "compose.yaml:8: super.users: the value decides access and is not known: it needs the variable BOSS") {
		t.Errorf("Load = %v, want that BOSS is not known", err)
	}
	if c, err := serverconfig.Load(path, []string{"super.users=User:b"}); err != nil || c.SuperUsers != "User:b" {
		t.Errorf("Load with an override = %+v, %v", c, err)
	}
}

func TestOneOfSeveralBrokersIsChosenByName(t *testing.T) {
	t.Parallel()
	for text, names := range map[string][2]string{
		"services:\n  a: {environment: {KAFKA_LISTENERS: 'SSL://:1'}}\n  b: {environment: {KAFKA_LISTENERS: 'SSL://:2'}}\n": {"a", "b"},
		described + "All configs for broker 2 are:\n  listeners=SSL://:2 sensitive=false synonyms={}\n" + wholeOutput:       {"1", "2"},
	} {
		path, list := project(t, "f", text), names[0]+", "+names[1]
		if c, err := serverconfig.LoadService(path, names[1], nil); err != nil || c.Listeners[0].Port != 2 {
			t.Errorf("broker %s = %+v, %v, want port 2", names[1], c, err)
		}
		for _, service := range []string{"", "other"} {
			if _, err := serverconfig.LoadService(path, service, nil); err == nil || !strings.Contains(err.Error(), list) || !strings.Contains(err.Error(), "--service") {
				t.Errorf("service %q: %v, want the flag and %s", service, err, list)
			}
		}
	}
}

const service = "services:\n  kafka:\n    image: apache/kafka\n    environment:\n      KAFKA_LISTENERS: A_B://:1\n" +
	"      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: A_B:SSL\n"

func TestMissingInformationIsRefusedWithANextStep(t *testing.T) {
	t.Parallel()
	doubling := "A=" + secret + "\n" + strings.Repeat("A=$A$A\n", 60)
	for want, files := range map[string][]string{
		"f:10: super.users: the value decides access and is not known: kafka-configs.sh --describe hides it; supply the value with --set": {"f", described},
		"only a part of the output":         {"f", "All configs for broker 1 are:\n  listeners=SSL://:1 sensitive=false synonyms={}\n"},
		"f:2: the entry is cut off":         {"f", "All configs for broker 1 are:\n  super.users=null sensitive=true synonyms={STATIC_BR\nOKER_CONFIG:super.users=null}\n"},
		"described twice":                   {"f", described + described},
		"listeners is not a list":           {"f", "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nspec:\n  kafka:\n    replicas: 1\n"},
		"f:7: extends":                      {"f", service + "    extends: base\n"},
		"f:7: env_file":                     {"f", service + "    env_file: absent.env\n"},
		"my.properties, so its environment": {"f", service + "    volumes: [./my.properties:/etc/kafka/server.properties]\n"},
		"gets /etc/kafka/server.properties": {"f", service + "    configs: [{source: s, target: /etc/kafka/server.properties}]\n"},
		"gets /mnt/shared/config from":      {"f", service + "    volumes: [cfg:/mnt/shared/config]\n"},
		"a value that starts with *":        {"f", service + "    user: *secret\n"},
		"the service's command sets it":     {"f", service + "    command: start --override super.users=User:a\n"},
		"f:7: environment: a value must":    {"f", service + "      KAFKA_SUPER_USERS: [User:a]\n"},
		"already defined":                   {"f", service + "  other:\n    ports: []\n    ports: []\n"},
		"2 brokers (kafka, kafka2)":         {"f", service + "  kafka2: {extends: kafka}\n"},
		"sets no broker property":           {"f", "services:\n  k: {image: apache/kafka}\n"},
		"invalid Compose file":              {"f", "services:\n\tk: " + secret + "\n"},
		"f:2: the quote":                    {"f", "KAFKA_NODE_ID=1\nKAFKA_SSL_KEY_PASSWORD='" + secret + "\n"},
		"f:4: not a NAME=value line":        {"f", "KAFKA_NODE_ID='1\n'\n\n" + secret + " x\n"},
		"write a literal $ as $$":           {"f", "KAFKA_SUPER_USERS=User:a$" + secret + "\n"},
		"more than 16 MiB":                  {"f", doubling + "KAFKA_SUPER_USERS=$A\n"},
	} {
		_, err := serverconfig.Load(project(t, files...), nil)
		if said := fmt.Sprint(err); !strings.Contains(said, want) || strings.Contains(said, secret) {
			t.Errorf("%.300q: %.300s, want %q and no secret", files, said, want)
		}
	}
}

func TestAssumptionsAboutAContainerAreWarnings(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		service: "",
		service + "      KAFKA_SUPER_USERS: ${UNSET_A:-User:a}\n":               "assumes that UNSET_A is not set",
		service + "      KAFKA_LISTENER_NAME_A_B_SSL_CLIENT_AUTH: required\n":   "no effect on the listener A_B",
		service + "      KAFKA_CFG_SUPER_USERS: User:a\n":                       "only Bitnami's image",
		service + "      KAFKA_SUPER_USERS: User:Zoë\n":                         "ISO 8859-1",
		service + "      KAFKA_SUPER_USERS: |\n        User:a;\n        User:b": "each further line",
		service + "    command: ./run.sh\n":                                     "command is not read",
		strings.Replace(service, "apache/kafka", "mine", 1):                     "may have other defaults",
		strings.Replace(service, "image", "hostname", 1):                        "another Compose file",
	} {
		if _, got := parse(t, project(t, "f", text), serverconfig.Options{}); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: warnings %q, want %q", text, got, want)
		}
	}
}

func TestAKcatFileIsTheSameHoweverItIsSaved(t *testing.T) {
	t.Parallel()
	for how, text := range saved("sasl.password = grü\\n\\=x \n# a comment\nsasl.username=alice\n") {
		file, err := serverconfig.ParseClient("f", []byte(text))
		if err != nil || len(file.Settings) != 2 || strings.TrimSpace(file.Settings["sasl.password"].Value) != `grü\n=x` {
			t.Errorf("%s: %+v, %v", how, file, err)
		}
	}
}
