package fleet

import (
	"crypto/tls"
	"net/netip"
	"slices"
	"sync"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
)

// KeyExchanges returns the key exchange groups that clients offer, in order of preference.
func (t *TLS) KeyExchanges() []tls.CurveID {
	if t.KeyExchange != 0 {
		return []tls.CurveID{t.KeyExchange}
	}
	return []tls.CurveID{tls.X25519, tls.CurveP256}
}

// Negotiated holds the parameters that a client and a broker agreed on in a TLS handshake.
type Negotiated struct {
	Version     string `json:"version"`     // such as TLS 1.3
	KeyType     string `json:"keyType"`     // the key type of the broker's certificate, such as rsa-2048
	KeyExchange string `json:"keyExchange"` // such as x25519
	CipherSuite string `json:"cipherSuite"`
}

// Handshakes counts the completed TLS handshakes that negotiated the same parameters.
type Handshakes struct {
	Negotiated

	Count   int `json:"count"`
	Resumed int `json:"resumed"` // how many of them resumed a session
}

// AddHandshakes adds further handshake counts to totals, which has one entry for each set of parameters. It changes
// totals in place and returns the possibly extended slice.
func AddHandshakes(totals []Handshakes, additional ...Handshakes) []Handshakes {
	for _, h := range additional {
		i := slices.IndexFunc(totals, func(known Handshakes) bool { return known.Negotiated == h.Negotiated })
		if i < 0 {
			totals = append(totals, h)
			continue
		}
		totals[i].Count += h.Count
		totals[i].Resumed += h.Resumed
	}
	return totals
}

// tlsSessions holds a fleet's TLS sessions for resumption, and counts its handshakes. It is safe for concurrent use.
type tlsSessions struct {
	mu         sync.Mutex // guards the following fields
	caches     map[sessionKey]tls.ClientSessionCache
	handshakes []Handshakes
}

// sessionKey identifies the clients that may share TLS sessions. It includes the certificate and the CA, because a
// resumed session keeps the identity of the client that created it, and the broker sends no certificate to verify.
type sessionKey struct {
	target      netip.AddrPort
	certificate string
	ca          string
}

// cacheFor returns the session cache of g's clients, and creates it on first use. It returns nil if they do not resume
// sessions.
func (s *tlsSessions) cacheFor(g *Group) tls.ClientSessionCache {
	if !g.TLS.Resume {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.caches == nil {
		s.caches = map[sessionKey]tls.ClientSessionCache{}
	}
	key := sessionKey{g.Target, g.TLS.Certificate, g.TLS.CA}
	if s.caches[key] == nil {
		s.caches[key] = tls.NewLRUClientSessionCache(0)
	}
	return s.caches[key]
}

// countHandshake counts a completed handshake under its negotiated parameters.
func (s *tlsSessions) countHandshake(state *tls.ConnectionState) {
	h := Handshakes{Count: 1, Negotiated: Negotiated{
		Version: tls.VersionName(state.Version), KeyType: tlsparams.KeyTypeOf(state.PeerCertificates[0].PublicKey),
		KeyExchange: tlsparams.KeyExchangeOf(state.CurveID), CipherSuite: tls.CipherSuiteName(state.CipherSuite),
	}}
	if state.DidResume {
		h.Resumed = 1
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handshakes = AddHandshakes(s.handshakes, h)
}

// TakeHandshakes returns the TLS handshakes that were completed since the last call.
func (f *Fleet) TakeHandshakes() []Handshakes {
	f.sessions.mu.Lock()
	defer f.sessions.mu.Unlock()
	taken := f.sessions.handshakes
	f.sessions.handshakes = nil
	return taken
}

// Handshakes returns the TLS handshakes that all workers have completed since the last call.
func (w *Workers) Handshakes() ([]Handshakes, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "handshakes"} })
	var totals []Handshakes
	for i := range responses {
		totals = AddHandshakes(totals, responses[i].Handshakes...)
	}
	return totals, err
}
