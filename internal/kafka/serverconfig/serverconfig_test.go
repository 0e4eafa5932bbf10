package serverconfig_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// secret is in every file of these tests, and must be in no message.
const secret = "hunter2"

func load(t *testing.T, text string, overrides ...string) (*serverconfig.Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s.properties")
	if err := os.WriteFile(path, []byte(text+"\nssl.key.password="+secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := serverconfig.Load(path, overrides)
	said := fmt.Sprint(err)
	if c != nil {
		said = strings.Join(c.Warnings, "\n")
	}
	if strings.Contains(strings.ToLower(said), secret) {
		t.Errorf("%q: a message has the secret: %s", text, said)
	}
	return c, err
}

func describe(c *serverconfig.Config) string {
	var all []string
	for _, l := range c.Listeners {
		all = append(all, fmt.Sprintf("%s=%s %s:%d %s %s %v", l.Name, l.Protocol, l.Host, l.Port, l.ClientAuth, l.Rules, l.Mechanisms))
	}
	return strings.Join(all, "; ")
}

func TestListenersAreResolvedAsKafkaResolvesThem(t *testing.T) {
	t.Parallel()
	const ssl, sasl = "listeners=SSL://:1\n", "listeners=SASL_SSL://:1\n"
	for _, c := range []struct{ text, want, warning string }{
		{"super.users=User:a", "PLAINTEXT=PLAINTEXT :9092 none DEFAULT []", ""},
		{ssl, "SSL=SSL :1 none DEFAULT []", ""},
		{sasl, "SASL_SSL=SASL_SSL :1 none DEFAULT [GSSAPI]", ""},
		{ssl + "ssl.client.auth=required ", "SSL=SSL :1 required DEFAULT []", ""},
		{ssl + "ssl.client.auth=required\nlistener.name.ssl.ssl.client.auth=none", "SSL=SSL :1 none DEFAULT []", ""},
		{ssl + "listener.name.SSL.ssl.client.auth=required", "SSL=SSL :1 none DEFAULT []", "must be in lower case"},
		{ssl + "listener.name.tls.ssl.client.auth=required", "SSL=SSL :1 none DEFAULT []", "there is no listener TLS"},
		{ssl + "listener.name.ssl.super.users=User:a", "SSL=SSL :1 none DEFAULT []", "cannot be set for one listener"},
		{ssl + "ssl.client.auht=required", "SSL=SSL :1 none DEFAULT []", "did you mean ssl.client.auth?"},
		{ssl + "listener.name.ssl.ssl.principal.mapping.rules=RULE:a/b/", "SSL=SSL :1 none RULE:a/b/ []", ""},
		{ssl + "ssl.principal.mapping.rules=RULE:CN=(?<cn>.*)/${cn}/", "SSL=SSL :1 none RULE:CN=(?<cn>.*)/${cn}/ []", ""},
		{ssl + "principal.builder.class=com.example.Mine", "SSL=SSL :1 none DEFAULT []", ":2: principal.builder.class: the custom"},
		{ssl + "listener.name.ssl.principal.builder.class=a.B", "SSL=SSL :1 none DEFAULT []", "a.B is not reproduced"},
		{ssl + "allow.everyone.if.no.acl.found=yes", "SSL=SSL :1 none DEFAULT []", "as false"},
		{sasl + "ssl.client.auth=required", "SASL_SSL=SASL_SSL :1 none DEFAULT [GSSAPI]", "only listener.name.sasl_ssl.ssl.client.auth counts"},
		{sasl + "listener.name.sasl_ssl.ssl.client.auth=required", "SASL_SSL=SASL_SSL :1 required DEFAULT [GSSAPI]", ""},
		{sasl + "sasl.enabled.mechanisms=A\nlistener.name.sasl_ssl.sasl.enabled.mechanisms=B, C", "SASL_SSL=SASL_SSL :1 none DEFAULT [B C]", ""},
		{"listeners=apps://[::1]:1\nlistener.security.protocol.map=Apps : ssl,", "APPS=SSL ::1:1 none DEFAULT []", ""},
		{"listeners=SSL://:1,C://:2\ncontroller.listener.names=c\nlistener.name.c.ssl.client.auth=${env:X}", "SSL=SSL :1 none DEFAULT []", ""},
		{"listeners=SSL://${env:HOST}:1,PLAINTEXT://b-{{ x | default('a', 1) }}.lan:2", "SSL=SSL :1 none DEFAULT []; PLAINTEXT=PLAINTEXT :2 none DEFAULT []", ""},
		{ssl + "ssl.keystore.password=${file:/p:k}\nlog.dirs={{ dirs }}", "SSL=SSL :1 none DEFAULT []", ""},
		{"\ufeff" + ssl + "super.users=User:a", "PLAINTEXT=PLAINTEXT :9092 none DEFAULT []", "byte order mark"},
		{`super.users="User:a"`, "PLAINTEXT=PLAINTEXT :9092 none DEFAULT []", "are part of the value"},
		{"super.users=User:a # ops", "PLAINTEXT=PLAINTEXT :9092 none DEFAULT []", "are part of the value"},
		{"num.io.threads=2", "PLAINTEXT=PLAINTEXT :9092 none DEFAULT []", "defaults are assumed"},
	} {
		got, err := load(t, c.text)
		if err != nil {
			t.Errorf("%q: %v", c.text, err)
			continue
		}
		if describe(got) != c.want || len(got.Warnings) != min(len(c.warning), 1) || !strings.Contains(strings.Join(got.Warnings, ""), c.warning) {
			t.Errorf("%q: %s with %q, want %s with %q", c.text, describe(got), got.Warnings, c.want, c.warning)
		}
	}
}

func TestTheAuthorizersSettingsAreReadAndOverridesWin(t *testing.T) {
	t.Parallel()
	c, err := load(t, "super.users=User:ops;\\\r\n  User:host$ \r\nallow.everyone.if.no.acl.found=TRUE\nauthorizer.class.name=${env:A}", "authorizer.class.name= a.B")
	if err != nil || c.SuperUsers != "User:ops;User:host$" || !c.AllowEveryone || c.Authorizer != "a.B" || c.ListenersSet {
		t.Errorf("Load = %+v, %v", c, err)
	}
}

func TestAValueThatDecidesAccessIsNeverGuessed(t *testing.T) {
	t.Parallel()
	for line, what := range map[string]string{
		"super.users=User:${env:BOSS}":                      "config provider",
		"super.users=${strimzifile:/a.properties:users}":    "config provider",
		"super.users=User:${BOSS:-" + secret + "}":          "placeholder",
		"super.users=User:$BOSS":                            "placeholder",
		"super.users=User:<your-admin>":                     "placeholder",
		"allow.everyone.if.no.acl.found={{ open }}":         "placeholder",
		"authorizer.class.name=<%= @authorizer %>":          "placeholder",
		"listeners=${env:LISTENERS}":                        "config provider",
		"listeners=SSL://${HOST}:1,${MORE}":                 "placeholder",
		"listeners={{ name }}://{{ host }}:1":               "placeholder",
		"listener.security.protocol.map=A:${P}":             "placeholder",
		"controller.listener.names=%CONTROLLER%":            "placeholder",
		"listener.name.ssl.ssl.client.auth=${env:AUTH}":     "config provider",
		"ssl.principal.mapping.rules=RULE:CN=(.*)/${NAME}/": "placeholder",
		"sasl.enabled.mechanisms=$(MECHANISMS)":             "placeholder",
	} {
		key, _, _ := strings.Cut(line, "=")
		_, err := load(t, "node.id=1\n"+line)
		for _, want := range []string{"s.properties:2: " + key + ": ", what, "--set " + key + "=VALUE"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: error %v, want %q", line, err, want)
			}
		}
	}
}

func TestInvalidSettingsAreRefusedWithTheirPlace(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"listeners=APPS://:1":                                 ":1: listeners: no security protocol defined for listener APPS",
		"listeners=SSL://:1,ssl://:2":                         "two of SSL",
		"listeners=SSL://:70000":                              "out of range",
		"super.users=User:a;\\":                               "runs into the next property",
		"listeners=SSL:1":                                     "unable to parse",
		"listeners=":                                          "no listener for clients",
		"listeners=SSL://:1,\\":                               "runs into the next property",
		"listener.security.protocol.map=PLAINTEXT:TLS":        "invalid security protocol",
		"listener.security.protocol.map=PLAINTEXT:SSL,\\":     "runs into the next property",
		"listeners=SSL://:1\nssl.client.auth=true":            `:2: ssl.client.auth: invalid value "true"`,
		"listeners=SASL_SSL://:1\nsasl.enabled.mechanisms=":   "at least one mechanism",
		"ssl.principal.mapping.rules=RULE:(/x/":               ":1: ssl.principal.mapping.rules: ",
		"ssl.principal.mapping.rules=DEFAULT,\\":              "runs into the next property",
		"process.roles=controller\nlisteners=CONTROLLER://:1": "KRaft controller",
	} {
		if _, err := load(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
	if _, err := serverconfig.Load("", []string{secret}); err == nil || strings.Contains(err.Error(), secret) {
		t.Errorf("an override without a key: error %v, want one without its text", err)
	}
}

func TestAnUnknownListenerIsAnErrorThatListsTheOthers(t *testing.T) {
	t.Parallel()
	c, err := serverconfig.FromMap(map[string]string{"listeners": " SSL://:1, PLAINTEXT://:2"})
	if err != nil {
		t.Fatal(err)
	}
	if l, found := c.Listener("plaintext"); found != nil || l.Port != 2 {
		t.Errorf("Listener(plaintext) = %+v, %v", l, found)
	}
	if _, err = c.Listener("x"); err == nil || !strings.Contains(err.Error(), "SSL, PLAINTEXT") {
		t.Errorf("Listener(x) = %v, want the names", err)
	}
}
