package connbench

import (
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// TLSInfo is the TLS parameters of a run.
type TLSInfo struct {
	ClientKeyType string `json:"clientKeyType,omitempty"` // of the clients' certificate; absent: they have none
	Resumption    bool   `json:"resumption"`              // the clients offered to resume sessions
	// Handshakes are those of the steps, without the warm-up, as the clients observed them.
	Handshakes []fleet.Handshakes `json:"handshakes"`
}

func newTLSInfo(t *fleet.TLS) *TLSInfo {
	info := &TLSInfo{Resumption: t.Resume, Handshakes: []fleet.Handshakes{}}
	if pair, err := tls.X509KeyPair([]byte(t.Certificate), []byte(t.Key)); err == nil {
		info.ClientKeyType = tlsparams.KeyTypeOf(pair.Leaf.PublicKey)
	}
	return info
}

// String states the parameters in one line. It is "not recorded" for nil.
func (t *TLSInfo) String() string {
	if t == nil {
		return "not recorded"
	}
	if len(t.Handshakes) == 0 {
		return "no handshake was completed"
	}
	keys, resumption := "", "off"
	if t.ClientKeyType != "" {
		keys = ", client key " + t.ClientKeyType
	}
	if t.Resumption {
		resumption = "on"
	}
	parts := make([]string, len(t.Handshakes))
	for i, h := range t.Handshakes {
		parts[i] = fmt.Sprintf("%s, broker key %s%s, key exchange %s, %s, resumption %s (%s of %s resumed)",
			h.Version, h.KeyType, keys, h.KeyExchange, h.CipherSuite, resumption, number(h.Resumed), number(h.Count))
	}
	return strings.Join(parts, "; ")
}

// TLSText is [TLSInfo.String] of the run, or "" if its protocol has no TLS.
func (r *Result) TLSText() string {
	if !fleet.Protocol(r.Target.Protocol).TLS() {
		return ""
	}
	return r.TLS.String()
}

// countHandshakes adds the handshakes since the last step to s and to the result.
func (r *run) countHandshakes(s *Step) error {
	if r.result.TLS == nil {
		return nil
	}
	handshakes, err := r.workers.Handshakes()
	for _, h := range handshakes {
		s.Resumed += h.Resumed
	}
	r.result.TLS.Handshakes = fleet.AddHandshakes(r.result.TLS.Handshakes, handshakes...)
	return err
}
