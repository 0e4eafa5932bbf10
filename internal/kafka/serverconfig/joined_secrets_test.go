package serverconfig_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestAJoinedSecretIsCutAfterItsKey(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"max.connections.per.ip.overrides=10.0.0.1:5,", "max.connections.per.ip.overrides=10.0.0.1:5, ",
		"super.users=User:a;", "super.users=User:a", "listeners=PLAINTEXT://:9092,", "listeners=PLAINTEXT://:9092",
	} {
		for _, key := range []string{"example.password", "tls.key", "confluent.license", "ssl.key.password", "example.pin"} {
			for _, rest := range []string{
				"=MARKER", " = MARKER", ":MARKER", " MARKER", " : 1MARKER", ":/MARKER", ":42/MARKER", " 123456", ":123456",
				":\\\nMARKER", " \\\nMARKER",
			} {
				text := "node.id=1\n" + line + "\\\n  " + key + rest + "\n"
				file, err := serverconfig.Parse("f", []byte(text), serverconfig.Options{})
				if err != nil {
					t.Fatal(err)
				}
				config, err := serverconfig.FromFile("f", file, nil)
				if shown := fmt.Sprint(config, err); strings.Contains(shown, "MARKER") {
					t.Errorf("FromFile(%q) shows the secret: %s", text, shown)
				}
				file.CutJoinedSecrets()
				outer, start, _ := strings.Cut(line, "=")
				if got, want := file.Settings[outer].Value, start+key+"=..."; got != want {
					t.Errorf("%q is cut to %q, want %q", text, got, want)
				}
			}
		}
	}
}

func TestAJoinedPropertyIsCutWhateverItsName(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"max.connections.per.ip.overrides=10.0.0.1:5,", "super.users=User:a;", "super.users=User:a",
		"advertised.listeners=PLAINTEXT://a:9092, ",
		"log.dirs=/a,", "log.dirs=/a ", "log.dirs=", "zookeeper.connect=z:2181,", "max.connections=5",
	} {
		for _, rest := range []string{
			"a.header=MARKER", "a.header:MARKER", "a.header MARKER", "a.header : Bearer MARKER", "DB_PW=MARKER", "pw = MARKER",
			"a.header\\\n=MARKER", "DB_PW:MARKER", "password MARKER",
		} {
			file, err := serverconfig.Parse("f", []byte("node.id=1\n"+line+"\\\n "+rest), serverconfig.Options{})
			if err != nil {
				t.Fatal(err)
			}
			config, err := serverconfig.FromFile("f", file, nil)
			file.CutJoinedSecrets()
			key, _, _ := strings.Cut(line, "=")
			if shown := fmt.Sprint(config, err, file.Settings[key].Value); strings.Contains(shown, "MARKER") {
				t.Errorf("%q after %s is shown: %s", rest, line, shown)
			}
		}
	}
}

func TestAPropertyThatIsJoinedToAPathIsRefused(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"/", " "} {
		text := "log.dirs=/var/lib/kafka" + end + "\\\nlog.retention.hours=24\n"
		file, err := serverconfig.Parse("f", []byte(text), serverconfig.Options{})
		if err != nil {
			t.Fatal(err)
		}
		file.CutJoinedSecrets()
		if joined := file.Joined(); len(joined) != 1 || joined[0].Key != "log.dirs" {
			t.Errorf("joined = %v, want log.dirs of %q", joined, text)
		}
	}
}

func TestOnlyPEMLinesWithoutBackslashesAreLeftOut(t *testing.T) {
	t.Parallel()
	const key = "-----BEGIN PRIVATE KEY-----\nAB+/\nQw==\n-----END PRIVATE KEY-----"
	for pem, mistakes := range map[string]int{
		strings.ReplaceAll(key, "\n", " \\\n  "): 0,
		strings.ReplaceAll(key, "\n", `\n`):      0,
		key:                                      1,
		"\n" + key:                               1,
		strings.ReplaceAll(key, "\n", "\r\n"):    1,
		strings.ReplaceAll(key, "\n", "\\n\n"):   1,
		strings.Replace(key, "/\n", "/ \\\n", 1): 1,
		strings.Split(key, "\n-----END")[0]:      1,
		strings.Replace(key, "\n", "\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n", 1): 1,
	} {
		text := "node.id=1\nssl.keystore.key=" + pem + "\nlisteners=SSL://:9093\nport=9093\n"
		file, err := serverconfig.Parse("f", []byte(text), serverconfig.Options{})
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"listeners", "node.id", "port", "ssl.keystore.key"}
		if got := slices.Sorted(maps.Keys(file.Settings)); !slices.Equal(got, want) || len(file.Joined()) != mistakes {
			t.Errorf("Parse(%q) = %v with %v, want %v with %d mistakes", text, got, file.Joined(), want, mistakes)
		}
	}
}

func TestAJoinedSecretWithoutADotIsNoSuperUser(t *testing.T) {
	t.Parallel()
	config, err := serverconfig.Load(project(t, "f", "super.users=User:a\\\ndb_password: MARKER\n"), nil)
	if err == nil || strings.Contains(err.Error(), "MARKER") {
		t.Errorf("Load = %v, %v, want an error without the secret", config, err)
	}
}

func TestAListEntryThatIsNamedLikeASecretIsNotCut(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"max.connections.per.ip.overrides=10.0.0.1:5,\\\n vault.secret.example:100,\\\n app.token-service.svc:${env:LIMIT}",
		"zookeeper.connect=zk1:2181,\\\n zk.secret.example.com:2181/kafka",
		"controller.quorum.voters=1@a:9093,\\\n 2@b.token.example.com:9093",
		"listener.security.protocol.map=INTERNAL:SSL,\\\n TOKEN:SASL_SSL",
		"listener.security.protocol.map=\\\n SASL_SSL:SASL_SSL,\\\n MY_KEY : ssl",
		"listeners=\\\n SASL_SSL://:9092,\\\n MY_KEY://:9093",
		"controller.quorum.bootstrap.servers=\\\n a.example.com:9093,\\\n b.example.com:9093",
		"ssl.cipher.suites=\\\n TLS_AES_128_GCM_SHA256 ,\\\n TLS_AES_256_GCM_SHA384",
		"super.users=User:CN=admin,\\\n OID.2.5.4.97=abc,\\\n O=x;\\\n User:b",
		"ssl.principal.mapping.rules=RULE:^CN=(.*),\\\n OU=a$/$1/,\\\n DEFAULT",
		"max.connections.per.ip.overrides=10.0.0.1:100,\\\n svc.auth:100,\\\n gw.turkey:100",
		"super.users=User:CN=a,O=Acme \\\n Inc. Ltd,OU=at \\\n example.com shop,C=US",
		"sasl.oauthbearer.jwks.endpoint.url=https://idp/keys?\\\n appid=abc",
		"log.dirs=/data/\\\n env=prod/kafka",
		"advertised.listeners=A://a:9092,\\\n TOKEN://b.token.example.com:9093",
		"super.users=User:a;\\\n User:CN=vault.secret.example.com,OU=a,b.token team",
		"metric.reporters=a.b.Reporter,\\\n com.example.TokenReporter , \\\n com.example.SecretReporter ",
		"rsm.config.options=region=eu,\\\n s3.key.prefix=prod/,\\\n bucket=b",
		"sasl.jaas.config=\\\n com.example.TokenLoginModule required \\\n user=a;",
	} {
		file, err := serverconfig.Parse("f", []byte("node.id=1\n"+text), serverconfig.Options{})
		if err != nil {
			t.Fatal(err)
		}
		file.CutJoinedSecrets()
		if len(file.Warnings) > 0 {
			t.Errorf("%q: warnings = %q, want none", text, file.Warnings)
		}
	}
}
