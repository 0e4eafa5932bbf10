package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
)

// loadProperties writes text to a temporary client.properties file and loads that file.
func loadProperties(t *testing.T, text string) (*ClientConfig, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return LoadClientConfig(path)
}

func TestClientPropertiesBecomeOptions(t *testing.T) {
	c, err := loadProperties(t, `
# as kafka-acls.sh takes it
bootstrap.servers = a:9092, [::1]:9093
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
   username="alice" password="s3:cr\\"et";
client.id=operator
request.timeout.ms=5000
socket.connection.setup.timeout.ms=2000
ssl.truststore.location=/nowhere
`)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Bootstrap) != 2 || c.Bootstrap[1] != "[::1]:9093" || c.RequestTimeout != 5*time.Second || len(c.Warnings) != 0 {
		t.Errorf("config = %+v", c)
	}
	want := Security{Protocol: "SASL_PLAINTEXT", Mechanism: "SCRAM-SHA-512", Username: "alice", Password: `s3:cr"et`}
	if c.Security != want {
		t.Errorf("security = %+v, want %+v", c.Security, want)
	}
	cl, err := kgo.NewClient(append(c.Options, kgo.SeedBrokers("127.0.0.1:1"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if id, ok := cl.OptValue(kgo.ClientID).(string); !ok || id != "operator" {
		t.Errorf("client id = %v", cl.OptValue(kgo.ClientID))
	}
	mechanisms, ok := cl.OptValue(kgo.SASL).([]kgosasl.Mechanism)
	if !ok || len(mechanisms) != 1 || mechanisms[0].Name() != "SCRAM-SHA-512" {
		t.Errorf("sasl = %v", cl.OptValue(kgo.SASL))
	}
	if d := cl.OptValue(kgo.DialTimeout); d != 2*time.Second {
		t.Errorf("dial time-out = %v", d)
	}
}

func TestAllPropertyErrorsAreReportedTogether(t *testing.T) {
	_, err := loadProperties(t, "security.protocol=SASL_TLS\nrequest.timeout.ms=soon\nsocket.connection.setup.timeout.ms=-1\nsasl.mechanism=GSSAPI\n")
	if err == nil {
		t.Fatal("a wrong file is no error")
	}
	for _, want := range []string{"client.properties", "security.protocol: invalid value \"SASL_TLS\"", "request.timeout.ms: invalid value \"soon\"", "socket.connection.setup.timeout.ms: -1", "sasl.mechanism: GSSAPI"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error lacks %q:\n%v", want, err)
		}
	}
}

func TestSASLNeedsAMatchingLoginModule(t *testing.T) {
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for name, c := range map[string]struct{ text, want string }{
		"no mechanism":   {"", "GSSAPI is not supported"},
		"no login":       {"sasl.mechanism=PLAIN", "must be set"},
		"broken login":   {"sasl.mechanism=PLAIN\nsasl.jaas.config=what", "sasl.jaas.config:"},
		"two logins":     {"sasl.mechanism=PLAIN\nsasl.jaas.config=" + module + "; " + module + ";", "2 login modules"},
		"another module": {"sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=" + module + " username=a password=b;", "needs a org.apache.kafka.common.security.scram"},
		"nobody":         {"sasl.mechanism=PLAIN\nsasl.jaas.config=" + module + " password=b;", "no username"},
		"bearer":         {"sasl.mechanism=OAUTHBEARER", "OAUTHBEARER is not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := loadProperties(t, "security.protocol=SASL_PLAINTEXT\n"+c.text)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error = %v, want %q", err, c.want)
			}
		})
	}
}

func TestUnknownKeysAreWarnings(t *testing.T) {
	c, err := loadProperties(t, "sasl.mechanizm=PLAIN\nmy.key=1\ngroup.id=g\n")
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(c.Warnings, "\n")
	if want := "my.key is not supported and is ignored\nsasl.mechanizm is not supported and is ignored; did you mean sasl.mechanism?"; got != want {
		t.Errorf("warnings = %q, want %q", got, want)
	}
}

func TestErrorNamesTheMissingFile(t *testing.T) {
	if _, err := ClientOptions(filepath.Join(t.TempDir(), "absent.properties")); err == nil || !strings.Contains(err.Error(), "absent.properties") {
		t.Errorf("error = %v", err)
	}
}

func TestClientFilesAreReadAsJavaReadsThem(t *testing.T) {
	const head = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	const login = `username="alice" password="secret";`
	for name, c := range map[string]struct {
		text, password string
		warnings       int
	}{
		"continued with CRLF":       {head + "\\\r\n  " + login + "\r\n", "secret", 0},
		"ruler":                     {"==========\n" + head + login + "\n-----\n", "secret", 0},
		"trailing backslash":        {head + login + `\`, "secret", 0},
		"single quotes":             {head + `username='alice' password='secret';`, "secret", 0},
		"PLAIN with SCRAM's module": {strings.Replace(head, "plain.Plain", "scram.Scram", 1) + login, "secret", 0},
		"escape":                    {head + `username="alice" password="gr\u00fcn";`, "grün", 0},
		"UTF-8":                     {head + `username="alice" password="grün";`, "grÃ¼n", 1},
	} {
		got, err := loadProperties(t, c.text)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got.Protocol != "SASL_PLAINTEXT" || got.User != "alice" || got.Subject != "" || got.Security.Password != c.password || len(got.Warnings) != c.warnings {
			t.Errorf("%s: config = %+v", name, got)
		}
	}
}

func TestClientConfigNamesTheSubjectOfItsCertificate(t *testing.T) {
	const store = "ssl.keystore.type=PEM\nssl.keystore.location=../internal/keystore/testdata/client.pem\n"
	for protocol, want := range map[string]string{"SSL": "CN=alice,O=brokerlab", "PLAINTEXT": ""} {
		c, err := loadProperties(t, store+"security.protocol="+protocol)
		if err != nil || c.Subject != want || c.User != "" {
			t.Errorf("%s: %+v, %v, want subject %q", protocol, c, err, want)
		}
	}
}

func TestADelegationTokenIsNotAUser(t *testing.T) {
	c, err := loadProperties(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="id" password="hmac" tokenauth="true";`)
	if err != nil || c.User != "" || c.Security.Username != "id" {
		t.Errorf("config = %+v, %v, want no user", c, err)
	}
}

func TestAMisquotedPasswordIsNotInTheError(t *testing.T) {
	_, err := loadProperties(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="x"hunter2";`)
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("error = %v, want one without the password", err)
	}
}
