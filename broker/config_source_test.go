package broker_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/brokerlab/brokerlab/broker"
)

const (
	envProvider = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	plainEntry  = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	jaasFile    = "KafkaServer {\n org.apache.kafka.common.security.scram.ScramLoginModule required;\n " + plainEntry + `user_all="a";` + "\n};\n" +
		"own.KafkaServer {\n " + plainEntry + `user_own="b";` + "\n};\n"
)

// canLogIn reports whether a PLAIN user can connect to a listener.
func canLogIn(t *testing.T, b *broker.Broker, listener, user, password string) bool {
	t.Helper()
	return client(t, b.Addr(listener), kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())).Ping(testContext(t)) == nil
}

func TestPlainUsersComeFromThePropertyThenTheListenersSectionThenKafkaServer(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+writeProperties(t, jaasFile))
	c := loadConfig(t, "listeners=ALL://:1,OWN://:2,INLINE://:3\nsasl.enabled.mechanisms=PLAIN\n"+plainJAASProperty("inline")+
		"listener.security.protocol.map=ALL:SASL_PLAINTEXT,OWN:SASL_PLAINTEXT,INLINE:SASL_PLAINTEXT\n")
	if got, want := fmt.Sprint(c.Listeners[0].Plain, c.Listeners[1].Plain, c.Listeners[2].Plain), "map[all:a] map[own:b] map[alice:alice-secret]"; got != want {
		t.Errorf("users = %s, want %s", got, want)
	}
}

func TestBrokerStartsFromComposeServiceWithMountedJAASFile(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	path := writeProperties(t, `services:
  other: {image: apache/kafka, environment: {KAFKA_LISTENERS: "PLAINTEXT://:0"}}
  kafka:
    image: apache/kafka
    volumes: [./jaas.conf:/etc/kafka/jaas.conf]
    environment:
      KAFKA_LISTENERS: SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_SUPER_USERS: User:${UNSET_BOSS}
      KAFKA_LOG_CLEANER_THREADS: ${UNSET_THREADS}
      KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/jaas.conf
`)
	if err := os.WriteFile(filepath.Join(filepath.Dir(path), "jaas.conf"), []byte(jaasFile), 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "server.properties:9: super.users: the value is not known: it needs the variable UNSET_BOSS, which is not set; supply it with --set super.users=VALUE"
	if _, err := broker.LoadServiceConfig(path, "kafka", nil, true); fmt.Sprint(err) != want {
		t.Errorf("LoadServiceConfig = %v, want %s", err, want)
	}
	cfg, err := broker.LoadServiceConfig(path, "kafka", []string{"super.users=User:a", "kernel.accounting=off"}, true)
	if err != nil {
		t.Fatal(err)
	}
	b := start(t, cfg)
	// An alteration of the listener's SASL settings keeps the file's users.
	if code, message := alterBrokerConfigs(dial(t, b.Addr("PLAINTEXT")), "1", map[string]*string{"listener.name.sasl_plaintext.sasl.enabled.mechanisms": new("PLAIN,SCRAM-SHA-256")}); code != 0 {
		t.Fatalf("alter = %d, %s", code, message)
	}
	if !canLogIn(t, b, "SASL_PLAINTEXT", "all", "a") || canLogIn(t, b, "SASL_PLAINTEXT", "own", "b") {
		t.Error("want only the user of KafkaServer to log in")
	}
}

func TestAProvidersSecretWorksAndIsNeverShown(t *testing.T) {
	t.Setenv("SECRET", "Hunter2")
	cfg := loadConfig(t, envProvider+"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=PLAIN\nkernel.accounting=off\n"+
		"plain.sasl.jaas.config="+plainEntry+`user_alice="${env:SECRET}";`+"\nssl.key.password=${env:SECRET}\nmy.plugin.token=${env:SECRET}\n")
	b := start(t, cfg)
	if !canLogIn(t, b, "SASL_PLAINTEXT", "alice", "Hunter2") {
		t.Error("alice cannot log in with the provider's password")
	}
	shown := slices.Clone(cfg.Warnings)
	for _, c := range describeBrokerConfigs(dial(t, b.Addr("PLAINTEXT")), "1") {
		shown = append(shown, *cmp.Or(c.Value, new("")))
		for _, s := range c.ConfigSynonyms {
			shown = append(shown, *cmp.Or(s.Value, new("")))
		}
	}
	for _, key := range []string{"num.io.threads", "listeners", "super.users", "inter.broker.listener.name", "authorizer.class.name", "engine.bootstrap.servers"} {
		_, err := broker.LoadConfig(writeProperties(t, envProvider+key+"=${env:SECRET}"), nil, false)
		if shown = append(shown, fmt.Sprint(err)); !strings.Contains(fmt.Sprint(err), "(the value is from ${env:SECRET})") {
			t.Errorf("%s: LoadConfig = %v, want the reference", key, err)
		}
	}
	if i := slices.IndexFunc(shown, func(text string) bool { return strings.Contains(strings.ToLower(text), "hunter2") }); i >= 0 {
		t.Errorf("the secret is shown: %s", shown[i])
	}
}

func TestCheckPropertiesDoesNotResolveProviders(t *testing.T) {
	t.Setenv("THREADS", "many")
	properties := map[string]string{
		"config.providers": "env", "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
		"num.io.threads": "${env:THREADS}",
	}
	where := func(string) string { return "f" }
	ours, err := broker.CheckProperties(properties, where)
	kafkas, kafkaErr := broker.CheckKafkaProperties(properties, nil, where)
	if err != nil || kafkaErr != nil || len(ours) != 1 || !strings.Contains(ours[0], "the value is not known") || !slices.Equal(ours, kafkas) {
		t.Errorf("checks = %q, %v and %q, %v, want one warning each", ours, err, kafkas, kafkaErr)
	}
}

func TestAZooKeeperEraFileEnforcesACLsAndWarns(t *testing.T) {
	t.Parallel()
	for _, class := range []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"} {
		c, err := broker.LoadConfig(writeProperties(t, "broker.id=-1\nzookeeper.connect=zk:2181\nzookeeper.set.acl=true\nhost.name=127.0.0.1\n"+
			"inter.broker.protocol.version=2.8\nauthorizer.class.name="+class), nil, true)
		if err != nil || c.Authorizer != broker.StandardAuthorizer || c.NodeID != 1 {
			t.Fatalf("LoadConfig = %+v, %v", c, err)
		}
		for _, want := range []string{class + " was removed", "in ZooKeeper are not read", "host.name: has no effect", "does not generate an ID"} {
			if !strings.Contains(strings.Join(c.Warnings, "\n"), want) {
				t.Errorf("warnings = %q, want %q", c.Warnings, want)
			}
		}
	}
}
