package keystore_test

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// unusualPath returns the path of a file in testdata/unusual.
func unusualPath(name string) string { return testdataPath(filepath.Join("unusual", name)) }

func testCA() keystore.Store { return keystore.Store{Type: "PEM", Location: testdataPath("ca.pem")} }

// loadCertPool returns a pool with the first certificate of each file.
func loadCertPool(t *testing.T, names ...string) *x509.CertPool {
	t.Helper()
	pool := x509.NewCertPool()
	for _, name := range names {
		block, rest := pem.Decode([]byte(readTestdata(t, name)))
		for block.Type != "CERTIFICATE" {
			block, rest = pem.Decode(rest)
		}
		pool.AppendCertsFromPEM(pem.EncodeToMemory(block))
	}
	return pool
}

// The expected sets are those of keytool -list: each trustedCertEntry, and the first certificate of each PrivateKeyEntry.
func TestAStoreWithKeysTrustsWhatJavaTrusts(t *testing.T) {
	t.Parallel()
	for store, want := range map[string][]string{
		"server.p12":                  {"server-cert.pem"},
		"openssl.p12":                 {"server-cert.pem"},
		"mixed.p12":                   {"server-cert.pem", "ca.pem"},
		"unusual/leaf-and-ca.p12":     {"client.pem", "ca.pem"},
		"unusual/chain-and-other.p12": {"server-cert.pem", "unusual/other-ca.pem"},
		"unusual/unprotected.p12":     {"ca.pem"},
	} {
		pool, warnings, err := keystore.LoadTrust(keystore.Store{Location: testdataPath(store), Password: password})
		if err != nil || len(warnings) > 0 || !pool.Equal(loadCertPool(t, want...)) {
			t.Errorf("%s: warnings %q, error %v, want exactly %v trusted", store, warnings, err, want)
		}
	}
}

func TestClientSelectsTheKeyThatTheServerAccepts(t *testing.T) {
	t.Parallel()
	for store, leftOut := range map[string]int{"two.jks": 1, "two.p12": 0} {
		client, warnings, err := keystore.ClientConfig(keystore.Options{
			Trust: testCA(), Identity: keystore.Store{Location: unusualPath(store), Password: password}, Endpoint: "https",
		})
		if err != nil || len(warnings) != leftOut || len(client.Certificates) != 2 {
			t.Fatalf("%s: warnings %q, error %v, want two keys and %d warnings", store, warnings, err, leftOut)
		}
		for range 2 {
			slices.Reverse(client.Certificates)
			state, err, _ := handshake(t, mustServer(t, serverOptions("required")), tlsparams.ForHost(client, "localhost"))
			if err != nil || keystore.DistinguishedName(state.PeerCertificates[0]) != "CN=alice,O=brokerlab" {
				t.Errorf("%s: error %v, want alice's certificate", store, err)
			}
		}
	}
}

func TestAKeyPasswordWithoutAKeyStoreIsIgnored(t *testing.T) {
	t.Parallel()
	client := mustClient(t, keystore.Options{Trust: testCA(), Identity: keystore.Store{KeyPassword: "left over"}, Endpoint: "https"})
	if _, _, err := handshake(t, mustServer(t, serverOptions("none")), client); err != nil {
		t.Error(err)
	}
}

func TestTheCommonNameCountsOnlyWithoutDNSNames(t *testing.T) {
	t.Parallel()
	client, _, err := keystore.ClientConfig(keystore.Options{Trust: testCA(), Endpoint: "https"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ store, host, refusal string }{
		{"cn-only.pem", "localhost", ""},
		{"cn-only.pem", "LocalHost", ""},
		{"cn-only.pem", "elsewhere", "valid for localhost, not elsewhere"},
		{"cn-and-ip.pem", "localhost", ""},
		{"cn-and-ip.pem", "127.0.0.1", ""},
		{"cn-and-ip.pem", "127.0.0.2", "not 127.0.0.2"},
		{"cn-and-dns.pem", "localhost", "valid for other.example, not localhost"},
		{"cn-address.pem", "127.0.0.1", "use SANs instead"},
		{"sha1.pem", "localhost", "SHA1"},
	} {
		server, _, err := keystore.ServerConfig(keystore.Options{Identity: keystore.Store{Type: "PEM", Location: unusualPath(c.store)}})
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = handshake(t, server, tlsparams.ForHost(client, c.host))
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s at %s: error %v, want %q", c.store, c.host, err, c.refusal)
		}
	}
	client.RootCAs = loadCertPool(t, "unusual/other-ca.pem")
	server := mustServer(t, keystore.Options{Identity: keystore.Store{Type: "PEM", Location: unusualPath("cn-only.pem")}})
	if _, _, err := handshake(t, server, tlsparams.ForHost(client, "localhost")); err == nil {
		t.Error("a certificate of an unknown CA was accepted by its common name")
	}
}

func TestSHA1AndNegativeSerialNumbersAreReported(t *testing.T) {
	t.Parallel()
	_, warnings, err := keystore.LoadIdentities(keystore.Store{Type: "PEM", Location: unusualPath("sha1.pem")})
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "CN=localhost is signed with SHA-1") {
		t.Errorf("SHA-1: warnings %q, error %v", warnings, err)
	}
	negative := keystore.Store{Type: "PEM", Location: unusualPath("negative.pem")}
	_, err = loadIdentity(negative)
	checkError(t, "key store", err, []string{"negative.pem", "serial number is negative"})
	_, err = loadTrust(negative)
	checkError(t, "the only trusted certificate", err, []string{"negative.pem", "serial number is negative"})
	pool, warnings, err := keystore.LoadTrust(keystore.Store{Location: unusualPath("negative.jks")})
	if err != nil || !pool.Equal(loadCertPool(t, "ca.pem")) || len(warnings) != 1 || !strings.Contains(warnings[0], "negative") {
		t.Errorf("one of two trusted certificates: warnings %q, error %v", warnings, err)
	}
}

func TestAnUnsupportedKeyIsNamedWithoutAConversion(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		store keystore.Store
		named string
	}{
		{keystore.Store{Location: "RSASSA-PSS.p12", Password: password}, "RSASSA-PSS keys"},
		{keystore.Store{Location: "RSASSA-PSS.jks", Password: password}, "RSASSA-PSS keys"},
		{keystore.Store{Location: "ML-DSA.p12", Password: password}, "ML-DSA keys"},
		{keystore.Store{Location: "Ed448.p12", Password: password}, "Ed448 keys"},
		{keystore.Store{Location: "Ed448.pem", Type: "PEM"}, "Ed448 keys"},
		{keystore.Store{Location: "Ed448-encrypted.pem", Type: "PEM", KeyPassword: password}, "Ed448 keys"},
		{keystore.Store{Location: "brainpool.p12", Password: password}, "elliptic curve"},
		{keystore.Store{Location: "brainpool.pem", Type: "PEM"}, "elliptic curve"},
	} {
		c.store.Location = unusualPath(c.store.Location)
		_, err := loadIdentity(c.store)
		checkError(t, c.store.Location, err, []string{c.named, "use an RSA"})
		if strings.Contains(fmt.Sprint(err), "keytool") {
			t.Errorf("LoadIdentities = %v, want no conversion", err)
		}
	}
}

func TestAnUnusableCAIsLeftOutOfATrustStore(t *testing.T) {
	t.Parallel()
	withCA := func(name string) keystore.Store {
		return keystore.Store{Type: "PEM", Certificates: readTestdata(t, "unusual/"+name) + readTestdata(t, "ca.pem")}
	}
	for _, c := range []struct {
		store   keystore.Store
		subject string
	}{
		{withCA("brainpool.pem"), "CN=brainpool"},
		{withCA("Ed448.pem"), "CN=Ed448"},
		{withCA("negative.pem"), "CN=localhost"},
		{keystore.Store{Location: unusualPath("brainpool-and-ca.jks")}, "CN=brainpool"},
	} {
		pool, warnings, err := keystore.LoadTrust(c.store)
		if err != nil || !pool.Equal(loadCertPool(t, "ca.pem")) || len(warnings) != 1 || !strings.Contains(warnings[0], c.subject) {
			t.Errorf("LoadTrust = warnings %q, error %v, want the other CA, and a warning with %s", warnings, err, c.subject)
		}
	}
	_, err := loadTrust(keystore.Store{Type: "PEM", Location: unusualPath("brainpool.pem")})
	checkError(t, "the only CA", err, []string{"CN=brainpool"})
}

func TestAFileThatIsNoStoreGetsAShortMessage(t *testing.T) {
	t.Parallel()
	const limit = 16 << 20
	write := func(content string, size int64) string {
		path := filepath.Join(t.TempDir(), "store")
		if err := errors.Join(os.WriteFile(path, []byte(content), 0o600), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for path, want := range map[string]string{
		"/dev/zero":                   "16 MiB",
		write("", limit+1):            "16 MiB",
		write("", limit):              "not a readable JKS or PKCS12 file",
		write("\x30\x03\x04\x01a", 5): "not a readable JKS or PKCS12 file",
	} {
		store := keystore.Store{Location: path, Password: password}
		_, keyErr := loadIdentity(store)
		_, trustErr := loadTrust(store)
		for _, err := range []error{keyErr, trustErr} {
			checkError(t, path, err, []string{path, want})
			if strings.Contains(fmt.Sprint(err), "{") {
				t.Errorf("error = %v, want no structures of Go", err)
			}
		}
	}
	_, err := loadIdentity(keystore.Store{Type: "PEM", Chain: "x", Key: "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----"})
	if err == nil || strings.Contains(err.Error(), "{") {
		t.Errorf("a PEM block without a key = %v, want an error without structures of Go", err)
	}
}

// runConversionHint runs the command at the end of the refusal's message in the directory dir, and writes the passwords
// to the command's standard input. It skips the test if the tool is not installed.
func runConversionHint(t *testing.T, dir string, refusal error, passwords ...string) {
	t.Helper()
	if refusal == nil {
		t.Fatal("the store was not refused")
	}
	command := regexp.MustCompile(`: ((keytool|openssl) .*)$`).FindStringSubmatch(refusal.Error())
	if command == nil {
		t.Fatalf("%q ends with no command", refusal)
	}
	commandLine, tool := command[1], command[2]
	if _, err := exec.LookPath(tool); err != nil {
		t.Skip("missing dependency:", err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", commandLine)
	cmd.Dir = dir
	cmd.Stdin = strings.NewReader(strings.Join(passwords, "\n") + "\n")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, the tools read passwords from standard input
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commandLine, err, out)
	}
}

func TestConversionHintConvertsTheStore(t *testing.T) {
	testenv.SkipUnderRace(t, "it waits for a Java program")
	t.Parallel()
	for _, c := range []struct {
		file      string
		from      keystore.Store
		trust     bool
		extension string
		to        keystore.Store
	}{
		{"unusual/PBE-SHA1-3DES.pem", keystore.Store{Type: "PEM", KeyPassword: password}, false, ".p12", keystore.Store{Type: "PKCS12", Password: password}},
		{"unusual/PBE-MD5-DES.pem", keystore.Store{Type: "PEM", KeyPassword: password}, false, ".p12", keystore.Store{Type: "PKCS12", Password: password}},
		{"unusual/server.jceks", keystore.Store{Type: "JCEKS", Password: password}, false, ".jks", keystore.Store{Password: password}},
		{"unusual/two-and-ca.p12", keystore.Store{Password: password}, true, ".jks", keystore.Store{Password: password}},
		{"unusual/keypass.p12", keystore.Store{Password: password, KeyPassword: "secret2"}, false, ".jks", keystore.Store{Password: password, KeyPassword: "secret2"}},
		{"unusual/secret.p12", keystore.Store{Password: password}, true, ".jks", keystore.Store{Password: password}},
		{"unusual/brainpool-and-ca.p12", keystore.Store{Password: password}, true, ".jks", keystore.Store{Password: password}},
		{"unusual/ca.der", keystore.Store{}, true, ".pem", keystore.Store{Type: "PEM"}},
		{"unusual/unmarked-rc2.p12", keystore.Store{Password: password}, true, ".pem", keystore.Store{Type: "PEM"}},
		{"unusual/unmarked.p12", keystore.Store{Password: password}, true, ".pem", keystore.Store{Type: "PEM"}},
	} {
		t.Run(filepath.Base(c.file), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			c.from.Location, c.to.Location = filepath.Join(dir, "ann's store.x"), filepath.Join(dir, "ann's store-converted"+c.extension)
			if err := os.WriteFile(c.from.Location, []byte(readTestdata(t, c.file)), 0o600); err != nil {
				t.Fatal(err)
			}
			load := func(s keystore.Store) (err error) {
				if c.trust {
					_, err = loadTrust(s)
				} else {
					_, err = loadIdentity(s)
				}
				return err
			}
			runConversionHint(t, dir, load(c.from), password, password, password, cmp.Or(c.from.KeyPassword, "no")) // keytool may ask whether to quit
			if err := load(c.to); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestConversionHintConvertsAnInlineKey(t *testing.T) {
	testenv.SkipUnderRace(t, "it waits for a Java program")
	t.Parallel()
	dir := t.TempDir()
	s := keystore.Store{Type: "PEM", Key: readTestdata(t, "key-oldstyle.pem"), Chain: readTestdata(t, "chain.pem"), KeyPassword: "secret2"}
	if err := os.WriteFile(filepath.Join(dir, "key.pem"), []byte(s.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := loadIdentity(s)
	runConversionHint(t, dir, err, "secret2", "secret2", "secret2")
	key, err := os.ReadFile(filepath.Join(dir, "key-converted.pem"))
	if err != nil {
		t.Fatal(err)
	}
	s.Key = string(key)
	if _, err := loadIdentity(s); err != nil {
		t.Error(err)
	}
}
