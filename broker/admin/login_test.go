package admin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	plainOverTCP = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	plainLogin   = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	envProvider  = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	testStores   = "../internal/keystore/testdata/"
)

func TestCredentialsAreReadFromEverySource(t *testing.T) {
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(jaas, []byte("KafkaServer { x required; };\nKafkaClient {\n "+plainLogin+`username="filed" password="grün";`+"\n};\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+jaas)
	t.Setenv("PASSWORD", "secret")
	for text, want := range map[string]string{
		plainOverTCP: "filed:grün",
		plainOverTCP + "sasl.jaas.config=" + plainLogin + `username="inline" password="a";`:                                          "inline:a",
		plainOverTCP + envProvider + "sasl.jaas.config=" + plainLogin + `username="alice" password="${env:PASSWORD}";`:               "alice:secret",
		"security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=alice\nsasl.password=gr\"ü\\n\n":                     `alice:gr"ü\n`,
		"KAFKA_SECURITY_PROTOCOL=SASL_PLAINTEXT\nKAFKA_SASL_MECHANISM=PLAIN\nKAFKA_SASL_USERNAME=a\nKAFKA_SASL_PASSWORD=$PASSWORD\n": "a:secret",
	} {
		c, err := loadProperties(t, text)
		if err != nil || c.User+":"+c.Security.Password != want || c.Security.Mechanism != "PLAIN" || len(c.Warnings) > 0 {
			t.Errorf("%q = %+v, %v, want %s without warnings", text, c, err, want)
		}
	}
}

func TestLibrdkafkasPEMFilesBecomeTheTLSConfiguration(t *testing.T) {
	const text = "metadata.broker.list=a:1\nsecurity.protocol=ssl\nssl.ca.location=" + testStores + "ca.pem\n" +
		"ssl.certificate.location=" + testStores + "client.pem\nssl.key.location=" + testStores + "client.pem\n"
	for more, want := range map[string]string{
		"": "name true, chain true, warnings 0",
		"ssl.endpoint.identification.algorithm=none": "name false, chain true, warnings 0",
		"enable.ssl.certificate.verification=false":  "name false, chain false, warnings 1",
	} {
		c, err := loadProperties(t, text+more)
		if err != nil {
			t.Fatal(err)
		}
		s := c.Security.TLS
		got := fmt.Sprintf("name %t, chain %t, warnings %d", !s.InsecureSkipVerify, !s.InsecureSkipVerify || s.VerifyConnection != nil, len(c.Warnings))
		if got != want || s.RootCAs == nil || c.Subject != "CN=alice,O=brokerlab" || len(c.Bootstrap) != 1 {
			t.Errorf("%q: %s, %+v, want %s", more, got, c, want)
		}
	}
}

func TestAClientFileThatCannotBeHonouredIsRefused(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	t.Setenv("PASSWORD", "Hunter2")
	const kcat = "metadata.broker.list=a:1\nsecurity.protocol=ssl\n"
	for text, want := range map[string]string{
		kcat + "ssl.crl.location=a.crl":                              "ssl.crl.location: this librdkafka setting is not supported",
		kcat + "ssl.ca.locaton=a.pem":                                "did you mean ssl.ca.location?",
		kcat + "ssl.ca.location=absent.pem":                          "ssl.ca.location: open absent.pem",
		kcat + "ssl.ca.location=" + testStores:                       "openssl rehash",
		kcat + "ssl.key.location=" + testStores + "key.pem":          "ssl.key.location: ",
		kcat + "ssl.cipher.suites=HIGH:!aNULL":                       "ssl.cipher.suites: ",
		"security.protocol=sasl_ssl\nsasl.mechanisms=OAUTHBEARER":    "sasl.mechanisms: OAUTHBEARER is not supported",
		plainOverTCP + "sasl.password=Hunter2":                       "need each other",
		envProvider + "security.protocol=${env:PASSWORD}":            "(the value is from ${env:PASSWORD})",
		"KafkaClient {\n" + plainLogin + "password=\"Hunter2\";\n};": "name it with KAFKA_OPTS",
		"KAFKA_USERNAME=a\nKAFKA_PASSWORD=Hunter2\n":                 "without KAFKA_SECURITY_PROTOCOL",
		"services:\n  kafka:\n    image: a\n":                        "YAML",
	} {
		_, err := loadProperties(t, text)
		if said := fmt.Sprint(err); !strings.Contains(said, want) || strings.Contains(strings.ToLower(said), "hunter2") {
			t.Errorf("%q: %s, want %q and no secret", text, said, want)
		}
	}
}
