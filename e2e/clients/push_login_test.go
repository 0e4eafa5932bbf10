package clients

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
)

// oauthLogin starts a thread that refreshes the token, so pushJVM.run notices a login that is not released.
var oauthLogin = []string{
	"test.idle=", "sasl.mechanism=OAUTHBEARER",
	`sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="alice";`,
}

func (r *pushRun) logins() int {
	return strings.Count(strings.Join(r.log, "\n"), "Successfully logged in")
}

func (f *pushFixture) loginOnCaller(t *testing.T) {
	r := f.run(t, "static", f.pushSettings("SASL_SSL", "static", "sasl.mechanism=PLAIN", jaas("Push$HolderLogin", password))...)
	r.mustHaveLogged(t, pushed)
	r = f.run(t, "consumer", f.pushSettings("SASL_SSL", "woken", "test.idle=", "test.interrupt=", "sasl.mechanism=PLAIN", jaas("Push$WaitingLogin", password))...)
	if !r.Interrupted {
		t.Errorf("the login took the interrupt flag, log = %q", r.messages())
	}
}

func (f *pushFixture) sharedLogin(t *testing.T) {
	for _, kind := range []string{"producer", "consumer", "admin", "streams"} {
		r := f.run(t, kind, slices.Concat(f.pushSettings("SASL_SSL", "oauth", "application.id=oauth", "state.dir="+t.TempDir()), oauthLogin)...)
		if r.logins() != 1 || len(r.messages()) == 0 {
			t.Errorf("%s: logins = %d, log = %q, want one login and an attempt to push", kind, r.logins(), r.messages())
		}
	}
}

func (f *pushFixture) failedConstructor(t *testing.T) {
	const invalid = "bootstrap.servers=no-port"
	cases := [][]string{
		{"producer", invalid},
		{"consumer", invalid},
		{"consumer", invalid, "group.id=g", "group.protocol=consumer"},
		{"admin", "metric.reporters=brokerlab.ConfigPush,Push$Broken"},
		{"producer", "metric.reporters=brokerlab.ConfigPush,Push$Broken"},
	}
	if strings.HasPrefix(f.version, "4.") {
		cases = append(cases, []string{"share", invalid, "group.id=g"})
	}
	for _, c := range cases {
		r := f.run(t, c[0], slices.Concat(f.pushSettings("SASL_SSL", "unbuilt", "test.fails="), oauthLogin, c[1:])...)
		if !r.Failed || c[1] == invalid && r.logins() != 1 {
			t.Errorf("%v: failed = %v, logins = %d, want a constructor that fails after the login", c, r.Failed, r.logins())
		}
	}
}

// sensitiveKeys has a key for each rule of the broker, and keys that only resemble them.
func (f *pushFixture) sensitiveKeys(t *testing.T) {
	secret := strings.Fields(`bootstrap.servers a.sasl.b a.ssl.b a.security.b a.JAAS a.credentials a.token a.password a.passwd a.passphrase a.secret
		a.apikey a.api_key a.basic.auth.b a.key`)
	const similar = "a.keys, key.a, a.bootstrap.servers, a.ssl"
	r := f.run(t, "consumer", f.pushSettings("PLAINTEXT", "keys", "test.idle=", "config.push.allowed.keys="+strings.Join(secret, ",")+","+similar)...)
	r.mustHaveLogged(t, "not pushed: ["+strings.Join(secret, ", ")+"]", "does not define: ["+similar+"]")
}

// closingServer ends each connection without a response and without a reset.
func closingServer(t *testing.T) string {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, failed := l.AcceptTCP()
			if failed != nil {
				return
			}
			_ = conn.CloseWrite()
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	return l.Addr().String()
}
