package serverconfig_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

const (
	bob    = "services:\n  kafka:\n    environment:\n      KAFKA_SUPER_USERS: User:bob\n"
	nobody = service + "      KAFKA_SUPER_USERS: User:nobody\n"
)

// composeProjects are projects in which Compose makes User:bob the super user, by the place that says so.
func composeProjects() map[string][]string {
	return map[string][]string{
		"compose.override.yaml:4": {"docker-compose.yml", nobody, "compose.override.yaml", bob},
		"prod.yaml:4": {
			"compose.yaml", nobody, "prod.yaml", bob, ".env", "COMPOSE_FILE=compose.yaml:prod.yaml\n", "compose.override.yaml", nobody,
		},
		"compose.yaml:12": {"compose.yaml", nobody + "---\n" + bob},
		"project.env:2": {
			"compose.yaml", service + "    env_file: project.env\n", ".env", "ADMIN=bob\n", "project.env", "ADMIN=dev\nKAFKA_SUPER_USERS=User:${ADMIN}\n",
		},
		"second.env:1": {
			"compose.yaml", service + "      B: ob\n    env_file: [first.env, second.env]\n",
			"first.env", "A=b\nB=x\n", "second.env", "KAFKA_SUPER_USERS=\"User:${A:-x}${B:-y}\"\n",
		},
		"kept.env:1": {
			"compose.yaml", nobody + "    env_file: kept.env\n", "kept.env", "KAFKA_SUPER_USERS=User:bob\n",
			"compose.override.yml", strings.Replace(bob, "User:bob", "!reset null", 1),
		},
		"base.yaml:4":    {"compose.yaml", service + "    extends: {file: base.yaml, service: kafka}\n", "base.yaml", bob},
		"compose.yaml:1": {"compose.yaml", "x-a: &a {KAFKA_SUPER_USERS: 'User:${UNSET_A:-bob}'}\n" + service + "      <<: *a\n"},
		"compose.yaml:5": {"compose.yaml", "services:\n  kafka:\n    image: apache/kafka\n    environment:\n      - KAFKA_SUPER_USERS=User:bob\n"},
	}
}

func TestComposeFilesAreMergedAsByCompose(t *testing.T) {
	t.Parallel()
	for where, files := range composeProjects() {
		c, err := serverconfig.Load(project(t, files...), nil)
		if err != nil {
			t.Errorf("%s: %v", where, err)
		} else if got := filepath.Base(c.Where("super.users")); c.SuperUsers != "User:bob" || got != where {
			t.Errorf("super.users = %s at %s, want User:bob at %s", c.SuperUsers, got, where)
		}
	}
}

func TestAnUnrelatedServiceDoesNotMatter(t *testing.T) {
	t.Parallel()
	for _, field := range []string{
		"env_file: absent.env", "extends: {file: absent.yaml, service: a}", "extends: {file: 'https://127.0.0.1:1/a.yaml', service: a}",
		"ports: ['${PORT}:80']", "image: ${IMAGE:?required}", "image: {{ image }}", "unknown: 1", "command: echo 'a", "volumes: ['${A:-./a}:/a:${MODE}']",
	} {
		if _, err := serverconfig.Load(project(t, "f", "version: '3'\n"+service+"  other:\n    "+field+"\n"), nil); err != nil {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestAComposeFileThatExpandsWithoutBoundIsRefused(t *testing.T) {
	t.Parallel()
	var aliases strings.Builder
	aliases.WriteString("x-0: &a0 [a]\n")
	for i := range 40 {
		fmt.Fprintf(&aliases, "x-%d: &a%d [*a%d, *a%d]\n", i+1, i+1, i, i)
	}
	for text, want := range map[string]string{
		aliases.String() + service:                                                                      "limit: 16 MiB",
		"x-a: &a [*a]\n" + service:                                                                      "limit: 16 MiB",
		strings.Repeat(service+"---\n", 200):                                                            "limit: 16 MiB",
		service + "    extends: {file: /dev/zero, service: a}\n":                                        "limit: 16 MiB",
		service + "    extends: {file: f, service: kafka}\n":                                            "Circular reference",
		service + "    extends: {file: [1], service: kafka}\n":                                          "must be a string",
		strings.Repeat(service+"networks: {n: {ipam: {config: [{subnet: [1]}]}}}\n---\n", 2):            "wrong type",
		service + "    user: !!int " + secret + "\n":                                                    "invalid Compose file",
		service + "      KAFKA_SUPER_USERS: " + strings.Repeat("${A:-", 200) + strings.Repeat("}", 200): "more than 100 variables",
	} {
		if _, err := serverconfig.Load(project(t, "f", text), nil); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), secret) {
			t.Errorf("%.300q: %.300v, want %q and no secret", text, err, want)
		}
	}
}

func TestTheTagOfAKnownImageNamesTheRelease(t *testing.T) {
	t.Parallel()
	for image, want := range map[string]string{
		"apache/kafka:3.9.1": "3.9.1", "docker.io/apache/kafka-native:4.1.0-rc2@sha256:0a": "4.1.0", "apache/kafka:${UNSET_A:-3.8.0}": "3.8.0",
		"bitnami/kafka:3.4": "3.4", "bitnamilegacy/kafka:4.0.0-debian-12-r10": "4.0.0", "bitnami/kafka:3": "3.x", "wurstmeister/kafka:2.13-2.8.1": "2.8.1",
		"quay.io/strimzi/kafka:0.45.0-kafka-3.9.0": "3.9.0", "confluentinc/cp-kafka:7.6.1": "3.6", "confluentinc/cp-server:6.2.0": "2.8",
		"confluentinc/confluent-local:8.1.0": "4.1", "confluentinc/cp-enterprise-kafka:5.5.3": "2.5", "confluentinc/cp-kafka:4.1.2": "1.1",
		"apache/kafka:latest": "", "apache/kafka:4": "", "apache/kafka:${UNSET_A}": "", "mine/kafka:3.9.1": "",
	} {
		c, err := serverconfig.Load(project(t, "f", strings.Replace(nobody, "apache/kafka", image, 1)+"      KAFKA_CFG_NODE_ID: 1\n"),
			[]string{"super.users="})
		if err != nil {
			t.Errorf("%s: %v", image, err)
		} else if c.Release.Version != want || !strings.HasSuffix(c.Release.Source, "f:3") {
			t.Errorf("%s: release %+v, want %q from line 3", image, c.Release, want)
		}
	}
}

func TestAMountedConfigurationIsRefusedWithTheFileThatTheBrokerReads(t *testing.T) {
	t.Parallel()
	for image, want := range map[string]string{
		"apache/kafka": "/opt/kafka/config/server.properties", "confluentinc/cp-kafka": "/etc/kafka/kafka.properties",
		"bitnami/kafka": "/opt/bitnami/kafka/config/server.properties",
	} {
		text := strings.Replace(service, "apache/kafka", image, 1) + "    volumes: [./a:/etc/kafka/server.properties]\n"
		if _, err := serverconfig.Load(project(t, "f", text), nil); !strings.HasSuffix(fmt.Sprint(err), "docker compose exec kafka cat "+want) {
			t.Errorf("%s: %v, want %s", image, err, want)
		}
	}
}

func TestAnImageSuppliesSettingsOfItsOwn(t *testing.T) {
	t.Parallel()
	path := project(t, "f", `services:
  kafka:
    image: bitnami/kafka:4.0
    volumes: [.:/run/secrets]
    environment:
      KAFKA_CFG_LISTENERS: SSL://:1,INTERNAL://:2
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: SSL:SSL,INTERNAL:SASL_PLAINTEXT
      KAFKA_TLS_CLIENT_AUTH: required
      KAFKA_TLS_CLIENT_AUTH_FILE: /run/secrets/auth
      KAFKA_CLIENT_USERS: ann
      KAFKA_CLIENT_PASSWORDS: a
      KAFKA_INTER_BROKER_USER: admin
      KAFKA_INTER_BROKER_PASSWORD_FILE: /run/secrets/password
`, "auth", "none\n", "password", "b\n")
	const jaas, module = "listener.name.internal.plain.sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required "
	got, _ := parse(t, path, serverconfig.Options{Local: true})
	if got["ssl.client.auth"] != "none" || got[jaas] != module+`username="admin" password="b" "user_admin"="b" "user_ann"="a";` {
		t.Errorf("Bitnami's settings = %q, want those of the files", got)
	}
	if _, err := serverconfig.Load(path, nil); !strings.Contains(fmt.Sprint(err), "f:9: ssl.client.auth: the value decides access and is not known: it is in the file") {
		t.Errorf("Load = %v, want that ssl.client.auth is not known", err)
	}
	c, err := serverconfig.Load(project(t, "f", "services:\n  k:\n    image: confluentinc/confluent-local\n    environment:\n"+
		"      KAFKA_LISTENERS: PLAINTEXT_HOST://:1,CONTROLLER://:2\n"), nil)
	if err != nil || len(c.Listeners) != 1 || len(c.Controllers) != 1 || c.Listeners[0].Protocol != "PLAINTEXT" {
		t.Errorf("confluent-local = %+v, %v, want one PLAINTEXT listener and a controller", c, err)
	}
}
