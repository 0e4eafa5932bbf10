package fleet

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync"
	"time"
)

// chainVerifier verifies brokers' certificate chains as crypto/tls does, but skips the signature checks if a server
// presents the same chain as in its last successful verification. Each handshake still proves that the broker has the
// certificate's key. It is safe for concurrent use.
type chainVerifier struct {
	roots    *x509.CertPool
	verified sync.Map // the latest *verifiedChain of each server name
}

// verifiedChain holds the certificates that a broker presented, and the verified path from them to the CA.
type verifiedChain struct {
	presented, path []*x509.Certificate
}

// verify returns the error that crypto/tls would return for a server that presents this chain, or nil. It caches each
// server's latest verified chain. If the server presents the cached chain again, only the validity periods are checked.
func (v *chainVerifier) verify(serverName string, presented []*x509.Certificate, now time.Time) error {
	stored, _ := v.verified.Load(serverName)
	outsideValidity := func(c *x509.Certificate) bool { return now.Before(c.NotBefore) || now.After(c.NotAfter) }
	cached, ok := stored.(*verifiedChain)
	if ok && slices.EqualFunc(cached.presented, presented, (*x509.Certificate).Equal) &&
		!slices.ContainsFunc(cached.path, outsideValidity) {
		return nil
	}
	options := x509.VerifyOptions{
		Roots: v.roots, Intermediates: x509.NewCertPool(), DNSName: serverName, CurrentTime: now,
	}
	for _, c := range presented[1:] {
		options.Intermediates.AddCert(c)
	}
	paths, err := presented[0].Verify(options)
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: presented, Err: err}
	}
	v.verified.Store(serverName, &verifiedChain{presented, paths[0]})
	return nil
}

// tlsFor returns a copy of g's TLS configuration with the given server name. If the group has a CA, the copy verifies
// chains with the group's chainVerifier. The exception is a group that resumes sessions, because crypto/tls resumes
// only the sessions that it has verified itself.
func (g *preparedGroup) tlsFor(serverName string) *tls.Config {
	config := g.config.Clone()
	config.ServerName = serverName
	if verifier := g.verifier; verifier.roots != nil && !g.TLS.Resume {
		config.InsecureSkipVerify = true //nolint:gosec // VerifyConnection does the verification instead
		config.VerifyConnection = func(s tls.ConnectionState) error {
			return verifier.verify(serverName, s.PeerCertificates, time.Now())
		}
	}
	return config
}
