package keystore_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const password = "changeit"

func testdataPath(name string) string { return filepath.Join("testdata", name) }

func readTestdata(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(testdataPath(name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// oneLine joins the lines of a PEM text with spaces, as line continuations in a properties file do.
func oneLine(pem string) string { return strings.ReplaceAll(strings.TrimSpace(pem), "\n", " ") }

// loadIdentity returns the first key of a store.
func loadIdentity(s keystore.Store) (tls.Certificate, error) {
	ids, _, err := keystore.LoadIdentities(s)
	if err != nil {
		return tls.Certificate{}, err
	}
	return ids[0], nil
}

func loadTrust(s keystore.Store) (*x509.CertPool, error) {
	pool, _, err := keystore.LoadTrust(s)
	return pool, err
}

// testCAPool returns a pool with the CA certificate in testdata/ca.pem.
func testCAPool(t *testing.T) *x509.CertPool {
	t.Helper()
	pool, err := loadTrust(keystore.Store{Type: "PEM", Location: testdataPath("ca.pem")})
	if err != nil {
		t.Fatal(err)
	}
	return pool
}

func TestEveryKindOfKeyStoreLoads(t *testing.T) {
	t.Parallel()
	for what, s := range map[string]keystore.Store{
		"JKS":                         {Type: "JKS", Location: testdataPath("server.jks"), Password: password},
		"JKS by default":              {Location: testdataPath("server.jks"), Password: password},
		"JKS that is PKCS12":          {Type: "JKS", Location: testdataPath("server.p12"), Password: password},
		"JKS with a key password":     {Type: "jks", Location: testdataPath("keypass.jks"), Password: password, KeyPassword: "secret2"},
		"PKCS12":                      {Type: "PKCS12", Location: testdataPath("server.p12"), Password: password},
		"PKCS12 that is JKS":          {Type: "PKCS12", Location: testdataPath("server.jks"), Password: password},
		"PKCS12 and its key password": {Type: "pkcs12", Location: testdataPath("server.p12"), Password: password, KeyPassword: password},
		"PKCS12 with another entry":   {Type: "PKCS12", Location: testdataPath("mixed.p12"), Password: password},
		"PKCS12 of openssl":           {Type: "PKCS12", Location: testdataPath("openssl.p12"), Password: password},
		"PKCS12 of openssl -legacy":   {Type: "PKCS12", Location: testdataPath("openssl-legacy.p12"), Password: password},
		"PEM file":                    {Type: "PEM", Location: testdataPath("server.pem")},
		"encrypted PEM file":          {Type: "PEM", Location: testdataPath("server-encrypted.pem"), KeyPassword: "secret2"},
		"inline PEM":                  {Type: "PEM", Key: readTestdata(t, "key.pem"), Chain: readTestdata(t, "chain.pem")},
		"inline PEM on one line":      {Type: "PEM", Key: oneLine(readTestdata(t, "key.pem")), Chain: oneLine(readTestdata(t, "chain.pem"))},
		"inline encrypted PEM":        {Type: "PEM", Key: oneLine(readTestdata(t, "key-encrypted.pem")), Chain: readTestdata(t, "chain.pem"), KeyPassword: "secret2"},
		"inline PKCS#1":               {Type: "PEM", Key: readTestdata(t, "key-pkcs1.pem"), Chain: readTestdata(t, "chain.pem")},
	} {
		c, err := loadIdentity(s)
		if err != nil {
			t.Errorf("%s: LoadIdentity = %v", what, err)
			continue
		}
		if got, want := keystore.DistinguishedName(c.Leaf), `CN=localhost,OU=Eng\, Ops,O=brokerlab`; got != want || len(c.Certificate) != 2 {
			t.Errorf("%s: LoadIdentity = %d certificates, first of %s, want 2, %s", what, len(c.Certificate), got, want)
		}
		if _, err := c.Leaf.Verify(x509.VerifyOptions{Roots: testCAPool(t), DNSName: "localhost"}); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	if c, err := loadIdentity(keystore.Store{Type: "PEM", Location: testdataPath("client.pem")}); err != nil || keystore.DistinguishedName(c.Leaf) != "CN=alice,O=brokerlab" {
		t.Errorf("EC PRIVATE KEY: LoadIdentity = %v", err)
	}
}

func TestEveryKindOfTrustStoreLoads(t *testing.T) {
	t.Parallel()
	for what, s := range map[string]keystore.Store{
		"JKS":                    {Type: "JKS", Location: testdataPath("trust.jks"), Password: password},
		"JKS by default":         {Location: testdataPath("trust.jks"), Password: password},
		"JKS without a password": {Location: testdataPath("trust.jks")},
		"PKCS12":                 {Type: "PKCS12", Location: testdataPath("trust.p12"), Password: password},
		"JKS that is PKCS12":     {Type: "JKS", Location: testdataPath("trust.p12"), Password: password},
		"PEM":                    {Type: "PEM", Location: testdataPath("ca.pem")},
		"inline PEM":             {Type: "PEM", Certificates: readTestdata(t, "ca.pem")},
		"inline PEM on one line": {Type: "PEM", Certificates: oneLine(readTestdata(t, "chain.pem"))},
	} {
		pool, err := loadTrust(s)
		if err != nil {
			t.Errorf("%s: LoadTrust = %v", what, err)
			continue
		}
		c, err := loadIdentity(keystore.Store{Type: "PEM", Location: testdataPath("client.pem")})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Leaf.Verify(x509.VerifyOptions{Roots: pool, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	if pool, err := loadTrust(keystore.Store{Type: "JKS"}); pool != nil || err != nil {
		t.Errorf("LoadTrust of nothing = %v, %v, want nil, nil", pool, err)
	}
}

func TestErrorsNamePropertyFileAndReason(t *testing.T) {
	t.Parallel()
	garbage := filepath.Join(t.TempDir(), "garbage")
	if err := os.WriteFile(garbage, []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what  string
		store keystore.Store
		want  []string
	}{
		{"nothing", keystore.Store{}, []string{"ssl.keystore.location: ", "required"}},
		{"no password", keystore.Store{Location: testdataPath("server.jks")}, []string{"ssl.keystore.location: ", "ssl.keystore.password"}},
		{"password only", keystore.Store{Password: "x"}, []string{"ssl.keystore.password: "}},
		{"no such file", keystore.Store{Location: "/nowhere/x.jks", Password: "x"}, []string{"ssl.keystore.location=/nowhere/x.jks: no such file"}},
		{"a folder", keystore.Store{Location: "testdata", Password: "x"}, []string{"ssl.keystore.location=testdata: is a directory"}},
		{"unknown type", keystore.Store{Type: "BKS", Location: garbage, Password: "x"}, []string{"ssl.keystore.type: ", "BKS", "JKS, PKCS12 or PEM"}},
		{"pem in lower case", keystore.Store{Type: "pem", Location: garbage, Password: "x"}, []string{"ssl.keystore.type: "}},
		{"garbage", keystore.Store{Location: garbage, Password: "x"}, []string{garbage, "not a readable JKS or PKCS12"}},
		{"garbage as PEM", keystore.Store{Type: "PEM", Location: garbage}, []string{garbage, "no PEM block of type PRIVATE KEY"}},
		{"PEM as JKS", keystore.Store{Location: testdataPath("server.pem"), Password: "x"}, []string{"server.pem", "type to PEM"}},
		{"wrong JKS password", keystore.Store{Location: testdataPath("server.jks"), Password: "x"}, []string{"server.jks", "wrong password"}},
		{"wrong PKCS12 password", keystore.Store{Location: testdataPath("server.p12"), Password: "x"}, []string{"server.p12", "wrong password"}},
		{"wrong key password", keystore.Store{Location: testdataPath("keypass.jks"), Password: password, KeyPassword: "x"}, []string{"keypass.jks", `"server"`, "ssl.key.password"}},
		{"missing key password", keystore.Store{Location: testdataPath("keypass.jks"), Password: password}, []string{"keypass.jks", "ssl.key.password"}},
		{"another key password in PKCS12", keystore.Store{Location: testdataPath("server.p12"), Password: password, KeyPassword: "x"}, []string{"server.p12", "differs"}},
		{"trust store as key store", keystore.Store{Location: testdataPath("trust.jks"), Password: password}, []string{"trust.jks", "no private key"}},
		{"PKCS12 trust store as key store", keystore.Store{Location: testdataPath("trust.p12"), Password: password}, []string{"trust.p12", "no private key"}},
		{"encrypted without password", keystore.Store{Type: "PEM", Location: testdataPath("server-encrypted.pem")}, []string{"server-encrypted.pem", "ssl.key.password"}},
		{"encrypted with a wrong password", keystore.Store{Type: "PEM", Location: testdataPath("server-encrypted.pem"), KeyPassword: "x"}, []string{"server-encrypted.pem", "wrong password"}},
		{"password for a plain key", keystore.Store{Type: "PEM", Location: testdataPath("server.pem"), KeyPassword: "x"}, []string{"server.pem", "not encrypted"}},
		{"old encryption", keystore.Store{Type: "PEM", Key: readTestdata(t, "key-oldstyle.pem"), Chain: readTestdata(t, "chain.pem"), KeyPassword: "secret2"}, []string{"ssl.keystore.key: ", "openssl pkcs8"}},
		{"store password for PEM", keystore.Store{Type: "PEM", Location: testdataPath("server.pem"), Password: "x"}, []string{"ssl.keystore.password: "}},
		{"inline key as JKS", keystore.Store{Key: readTestdata(t, "key.pem"), Chain: readTestdata(t, "chain.pem")}, []string{"ssl.keystore.key: ", "PEM", "JKS"}},
		{"inline key without chain", keystore.Store{Type: "PEM", Key: readTestdata(t, "key.pem")}, []string{"ssl.keystore.certificate.chain"}},
		{"inline chain without key", keystore.Store{Type: "PEM", Chain: readTestdata(t, "chain.pem")}, []string{"ssl.keystore.certificate.chain: ", "ssl.keystore.key"}},
		{"inline and file", keystore.Store{Type: "PEM", Key: "x", Chain: "x", Location: "x"}, []string{"both"}},
		{"two keys", keystore.Store{Type: "PEM", Key: readTestdata(t, "key.pem") + readTestdata(t, "key.pem"), Chain: readTestdata(t, "chain.pem")}, []string{"ssl.keystore.key: ", "2"}},
		{"chain of another key", keystore.Store{Type: "PEM", Key: readTestdata(t, "key.pem"), Chain: readTestdata(t, "ca.pem")}, []string{"ssl.keystore.certificate.chain: ", "CN=Test CA,O=brokerlab", "does not match"}},
		{"no certificate", keystore.Store{Type: "PEM", Location: testdataPath("key.pem")}, []string{"key.pem", "CERTIFICATE"}},
	} {
		_, err := loadIdentity(c.store)
		checkError(t, c.what, err, c.want)
	}
	for _, c := range []struct {
		what  string
		store keystore.Store
		want  []string
	}{
		{"no such file", keystore.Store{Location: "/nowhere/x.jks", Password: "x"}, []string{"ssl.truststore.location=/nowhere/x.jks: no such file"}},
		{"wrong password", keystore.Store{Location: testdataPath("trust.jks"), Password: "x"}, []string{"trust.jks", "wrong password"}},
		{"PKCS12 without its password", keystore.Store{Location: testdataPath("trust.p12")}, []string{"trust.p12", "ssl.truststore.password"}},
		{"inline as JKS", keystore.Store{Certificates: readTestdata(t, "ca.pem")}, []string{"ssl.truststore.certificates: "}},
		{"damaged inline", keystore.Store{Type: "PEM", Certificates: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"}, []string{"ssl.truststore.certificates: certificate 1"}},
		{"password for PEM", keystore.Store{Type: "PEM", Location: testdataPath("ca.pem"), Password: "x"}, []string{"ssl.truststore.password: "}},
		{"unknown type", keystore.Store{Type: "X", Location: testdataPath("ca.pem")}, []string{"ssl.truststore.type: "}},
	} {
		_, err := loadTrust(c.store)
		checkError(t, "trust: "+c.what, err, c.want)
	}
}

// checkError fails the test unless err is a [*keystore.Error] whose message contains each of the wanted texts.
func checkError(t *testing.T, name string, err error, want []string) {
	t.Helper()
	if _, ok := errors.AsType[*keystore.Error](err); !ok {
		t.Errorf("%s: error %v is no *Error", name, err)
		return
	}
	for _, w := range want {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%s: error %q does not say %q", name, err, w)
		}
	}
}

// handshake runs a TLS handshake over loopback. It returns the server's connection state and the error of each side.
func handshake(t *testing.T, server, client *tls.Config) (state tls.ConnectionState, serverErr, clientErr error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	done := make(chan error, 1)
	go func() {
		c, acceptErr := l.Accept()
		if acceptErr != nil {
			done <- acceptErr
			return
		}
		defer func() { _ = c.Close() }()
		s := tls.Server(c, server)
		handshakeErr := s.Handshake()
		state = s.ConnectionState()
		if handshakeErr == nil {
			_, handshakeErr = s.Write([]byte("x"))
		}
		done <- handshakeErr
	}()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	clientTLS := tls.Client(c, client)
	// Wait for the server's byte: in TLS 1.3, a client learns only from a read that its certificate was refused.
	if _, clientErr = io.ReadFull(clientTLS, make([]byte, 1)); clientErr == nil {
		clientErr = clientTLS.CloseWrite()
	}
	serverErr = <-done
	return state, serverErr, clientErr
}

func serverOptions(clientAuth string) keystore.Options {
	return keystore.Options{
		Identity:   keystore.Store{Type: "PKCS12", Location: testdataPath("server.p12"), Password: password},
		Trust:      keystore.Store{Type: "JKS", Location: testdataPath("trust.jks"), Password: password},
		ClientAuth: clientAuth,
	}
}

func mustServer(t *testing.T, o keystore.Options) *tls.Config {
	t.Helper()
	c, warnings, err := keystore.ServerConfig(o)
	if err != nil || len(warnings) > 0 {
		t.Fatalf("ServerConfig = %v, %v", warnings, err)
	}
	return c
}

func mustClient(t *testing.T, o keystore.Options) *tls.Config {
	t.Helper()
	c, warnings, err := keystore.ClientConfig(o)
	if err != nil || len(warnings) > 0 {
		t.Fatalf("ClientConfig = %v, %v", warnings, err)
	}
	c.ServerName = "localhost"
	return c
}

func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ca := keystore.Store{Type: "PEM", Location: testdataPath("ca.pem")}
	alice := keystore.Store{Type: "PEM", Location: testdataPath("client.pem")}
	anonymous := mustClient(t, keystore.Options{Trust: ca, Endpoint: "https"})
	aliceClient := mustClient(t, keystore.Options{Trust: ca, Identity: alice, Endpoint: "HTTPS"})
	// This client presents a certificate that the server does not trust. GetClientCertificate is needed because
	// crypto/tls would not otherwise send a certificate whose issuer the server did not list.
	untrustedClient := mustClient(t, keystore.Options{Trust: ca, Endpoint: "https"})
	untrustedCert := selfSigned(t)
	untrustedClient.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &untrustedCert, nil }
	for _, c := range []struct {
		auth   string
		client *tls.Config
		want   string // the client's subject, or "-" if the handshake must fail
	}{
		{"none", anonymous, ""},
		{"none", aliceClient, ""},
		{"requested", anonymous, ""},
		{"requested", aliceClient, "CN=alice,O=brokerlab"},
		{"requested", untrustedClient, "-"},
		{"required", anonymous, "-"},
		{"required", aliceClient, "CN=alice,O=brokerlab"},
		{"required", untrustedClient, "-"},
	} {
		state, serverErr, clientErr := handshake(t, mustServer(t, serverOptions(c.auth)), c.client)
		subject := ""
		if len(state.PeerCertificates) > 0 {
			subject = keystore.DistinguishedName(state.PeerCertificates[0])
		}
		wantFailure := c.want == "-"
		if (serverErr != nil) != wantFailure || (clientErr != nil) != wantFailure || (!wantFailure && subject != c.want) {
			t.Errorf("ssl.client.auth=%s: subject %q, server error %v, client error %v, want %q", c.auth, subject, serverErr, clientErr, c.want)
		}
	}
}

func TestClientsCheckTheServersName(t *testing.T) {
	t.Parallel()
	server := mustServer(t, serverOptions("none"))
	ca := keystore.Store{Type: "PEM", Location: testdataPath("ca.pem")}
	named := mustClient(t, keystore.Options{Trust: ca, Endpoint: "https"})
	named.ServerName = "elsewhere"
	if _, _, err := handshake(t, server, named); err == nil {
		t.Error("a client with https takes a certificate of another name")
	}
	unnamed := mustClient(t, keystore.Options{Trust: ca})
	unnamed.ServerName = "elsewhere"
	if _, _, err := handshake(t, server, unnamed); err != nil {
		t.Errorf("a client without endpoint identification: %v", err)
	}
	untrusting := mustClient(t, keystore.Options{Trust: keystore.Store{Type: "PEM", Location: testdataPath("server-cert.pem")}})
	untrusting.RootCAs = x509.NewCertPool()
	untrusting.VerifyConnection = mustClient(t, keystore.Options{Trust: keystore.Store{Type: "PEM", Certificates: untrustedPEM(t)}}).VerifyConnection
	if _, _, err := handshake(t, server, untrusting); err == nil {
		t.Error("a client without endpoint identification takes a certificate of an unknown issuer")
	}
}

func TestProtocolsAndSuitesRestrictTheHandshake(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		what      string
		protocols []string
		suites    []string
		min, max  uint16
		warnings  int
		err       string
	}{
		{"nothing", nil, nil, tls.VersionTLS12, tls.VersionTLS13, 0, ""},
		{"both", []string{"TLSv1.2", "TLSv1.3"}, nil, tls.VersionTLS12, tls.VersionTLS13, 0, ""},
		{"1.3", []string{"TLSv1.3"}, nil, tls.VersionTLS13, tls.VersionTLS13, 0, ""},
		{"1.2", []string{"TLSv1.2"}, nil, tls.VersionTLS12, tls.VersionTLS12, 0, ""},
		{"1.1 and 1.2", []string{"TLSv1.1", "TLSv1.2"}, nil, tls.VersionTLS12, tls.VersionTLS12, 1, ""},
		{"1.1", []string{"TLSv1.1"}, nil, 0, 0, 1, "ssl.enabled.protocols: "},
		{"1.4", []string{"TLSv1.4"}, nil, 0, 0, 0, `ssl.enabled.protocols: unsupported protocol "TLSv1.4"`},
		{"a suite of 1.2", nil, []string{"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}, tls.VersionTLS12, tls.VersionTLS12, 0, ""},
		{"a suite of 1.3", nil, []string{"TLS_AES_256_GCM_SHA384"}, tls.VersionTLS13, tls.VersionTLS13, 1, ""},
		{"all suites of 1.3", nil, []string{"TLS_AES_256_GCM_SHA384", "TLS_AES_128_GCM_SHA256", "TLS_CHACHA20_POLY1305_SHA256"}, tls.VersionTLS13, tls.VersionTLS13, 0, ""},
		{"suites of both", nil, []string{"TLS_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}, tls.VersionTLS12, tls.VersionTLS13, 1, ""},
		{"one that Go lacks", nil, []string{"TLS_DHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}, tls.VersionTLS12, tls.VersionTLS12, 1, ""},
		{"only one that Go lacks", nil, []string{"TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"}, 0, 0, 1, "ssl.cipher.suites: none of these TLS 1.2"},
		{"a weak one by its old name", nil, []string{"SSL_RSA_WITH_3DES_EDE_CBC_SHA"}, tls.VersionTLS12, tls.VersionTLS12, 1, ""},
		{"a wrong name", nil, []string{"AES256-GCM-SHA384"}, 0, 0, 0, `ssl.cipher.suites: unsupported cipher suite "AES256-GCM-SHA384"`},
		{"suite and protocol at odds", []string{"TLSv1.2"}, []string{"TLS_AES_256_GCM_SHA384"}, 0, 0, 1, "ssl.cipher.suites: none"},
	} {
		o := serverOptions("none")
		o.EnabledProtocols, o.CipherSuites = c.protocols, c.suites
		got, warnings, err := keystore.ServerConfig(o)
		if len(warnings) != c.warnings {
			t.Errorf("%s: warnings %q, want %d", c.what, warnings, c.warnings)
		}
		if c.err != "" {
			if err == nil || !strings.HasPrefix(err.Error(), c.err) {
				t.Errorf("%s: error %v, want %q", c.what, err, c.err)
			}
			continue
		}
		if err != nil || got.MinVersion != c.min || got.MaxVersion != c.max {
			t.Errorf("%s: versions %x-%x, error %v, want %x-%x", c.what, got.MinVersion, got.MaxVersion, err, c.min, c.max)
			continue
		}
		client := mustClient(t, keystore.Options{Trust: keystore.Store{Type: "PEM", Location: testdataPath("ca.pem")}, Endpoint: "https"})
		client.CipherSuites = got.CipherSuites
		state, _, err := handshake(t, got, client)
		if err != nil || state.Version != c.max {
			t.Errorf("%s: handshake of version %x, error %v, want %x", c.what, state.Version, err, c.max)
		}
	}
}

func TestAServerConfigReportsAllProblems(t *testing.T) {
	t.Parallel()
	_, _, err := keystore.ServerConfig(keystore.Options{
		Identity: keystore.Store{Location: "/nowhere/a", Password: "x"}, Trust: keystore.Store{Location: "/nowhere/b", Password: "x"},
		ClientAuth: "maybe", CipherSuites: []string{"x"},
	})
	for _, want := range []string{"/nowhere/a", "/nowhere/b", "ssl.client.auth", "ssl.cipher.suites"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ServerConfig = %v, want %s named", err, want)
		}
	}
	_, _, err = keystore.ClientConfig(keystore.Options{Endpoint: "ldaps"})
	if err == nil || !strings.Contains(err.Error(), "ssl.endpoint.identification.algorithm") {
		t.Errorf("ClientConfig with ldaps = %v", err)
	}
}

// The stores are created during the test by the keytool that is installed on this machine.
func TestStoresCreatedByInstalledKeytoolLoad(t *testing.T) {
	testenv.SkipUnderRace(t, "it waits for a Java program")
	t.Parallel()
	if testing.Short() {
		t.Skip("starts several JVMs")
	}
	if _, err := exec.LookPath("keytool"); err != nil {
		t.Skip("missing dependency:", err)
	}
	dir := t.TempDir()
	for _, typeAndKeyArgs := range [][]string{{"JKS", "-keyalg", "EC", "-groupname", "secp384r1"}, {"PKCS12", "-keyalg", "RSA", "-keysize", "2048"}, {"PKCS12", "-keyalg", "Ed25519"}} {
		path := filepath.Join(dir, strings.Join(typeAndKeyArgs, ""))
		args := append([]string{"-genkeypair", "-alias", "a", "-dname", "CN=a, O=x", "-keystore", path, "-storepass", "pass1word", "-keypass", "pass1word", "-storetype"}, typeAndKeyArgs...)
		if out, err := exec.CommandContext(t.Context(), "keytool", args...).CombinedOutput(); err != nil {
			t.Fatalf("keytool: %v\n%s", err, out)
		}
		c, err := loadIdentity(keystore.Store{Location: path, Password: "pass1word"})
		if err != nil {
			t.Errorf("%v: %v", typeAndKeyArgs, err)
			continue
		}
		if got := keystore.DistinguishedName(c.Leaf); got != "CN=a,O=x" {
			t.Errorf("%v: subject %q, want CN=a,O=x", typeAndKeyArgs, got)
		}
	}
}

// Loading any content must not panic, and an identity that loads must have a certificate.
func FuzzStores(f *testing.F) {
	for _, name := range []string{"server.jks", "server.p12", "trust.jks", "trust.p12", "server.pem", "server-encrypted.pem", "openssl-legacy.p12"} {
		raw, err := os.ReadFile(testdataPath(name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw, strings.HasSuffix(name, ".pem"))
	}
	f.Fuzz(func(t *testing.T, content []byte, isPEM bool) {
		path := filepath.Join(t.TempDir(), "store")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		s := keystore.Store{Type: "JKS", Location: path, Password: password}
		if isPEM {
			s = keystore.Store{Type: "PEM", Location: path}
		}
		if c, err := loadIdentity(s); err == nil && c.Leaf == nil {
			t.Fatal("an identity without a certificate")
		}
		_, _ = loadTrust(s)
	})
}
