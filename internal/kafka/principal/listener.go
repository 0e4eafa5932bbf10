package principal

import (
	"fmt"
	"slices"
)

// Anonymous is the principal of a client that has not authenticated.
const Anonymous = "User:ANONYMOUS"

// The values of ssl.client.auth.
const (
	ClientAuthNone      = "none"
	ClientAuthRequested = "requested"
	ClientAuthRequired  = "required"
)

// Listener holds the settings that determine a client's principal on one listener.
type Listener struct {
	Name       string   // upper case
	Protocol   string   // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	ClientAuth string   // the effective ssl.client.auth; "" means none
	Rules      *Rules   // nil means DEFAULT
	Mechanisms []string // the enabled mechanisms of a SASL listener
}

// Credential is what a client has to authenticate with. A listener ignores the parts that it does not ask for.
type Credential struct {
	Subject      string // of a trusted certificate, as [Subject] prints it; "" is no certificate
	EmptySubject bool   // the client has a certificate although Subject is ""
	User         string // the name that SASL authenticates; "" is none
}

// TLS tells whether the listener is encrypted.
func (l Listener) TLS() bool { return l.Protocol == "SSL" || l.Protocol == "SASL_SSL" }

// SASL tells whether the listener's clients authenticate with SASL.
func (l Listener) SASL() bool { return l.Protocol == "SASL_PLAINTEXT" || l.Protocol == "SASL_SSL" }

// LabMechanisms returns the SASL mechanisms that a lab uses for the listener. A mechanism that a lab does not support
// is replaced by PLAIN, which accepts the widest range of user names. A listener without mechanisms also gets PLAIN.
func (l Listener) LabMechanisms() []string {
	var mechanisms []string
	for _, m := range l.Mechanisms {
		if m != "SCRAM-SHA-256" && m != "SCRAM-SHA-512" {
			m = "PLAIN"
		}
		if !slices.Contains(mechanisms, m) {
			mechanisms = append(mechanisms, m)
		}
	}
	if len(mechanisms) == 0 {
		return []string{"PLAIN"}
	}
	return mechanisms
}

// UsesCertificate tells whether a client certificate decides the principal. On SASL_SSL it never does.
func (l Listener) UsesCertificate() bool {
	return l.Protocol == "SSL" && (l.ClientAuth == ClientAuthRequested || l.ClientAuth == ClientAuthRequired)
}

// AdmitsAnonymous tells whether a client without any credential can connect, as [Anonymous].
func (l Listener) AdmitsAnonymous() bool {
	_, err := l.Principal(Credential{})
	return err == nil
}

// Principal returns the client's principal, "User:…", or an error that says why Kafka refuses the client. For a subject that
// the rules do not map, the error is an [*UnmappedError].
func (l Listener) Principal(c Credential) (string, error) {
	certified := c.Subject != "" || c.EmptySubject
	switch {
	case l.Protocol != "PLAINTEXT" && !l.TLS() && !l.SASL():
		return "", fmt.Errorf("listener %s has the invalid security protocol %q (allowed: PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL)", l.Name, l.Protocol)
	case l.TLS() && l.ClientAuth == ClientAuthRequired && !certified:
		return "", fmt.Errorf("listener %s requires a client certificate (ssl.client.auth=required)", l.Name)
	case l.SASL() && c.User == "":
		return "", fmt.Errorf("listener %s (%s) requires SASL authentication", l.Name, l.Protocol)
	case l.SASL():
		return "User:" + c.User, nil
	case !l.UsesCertificate() || !certified:
		return Anonymous, nil
	}
	name, err := l.Rules.Map(c.Subject)
	if err != nil {
		return "", err
	}
	return "User:" + name, nil
}
