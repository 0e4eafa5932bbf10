package connbench

import (
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// TLSInfo holds the TLS parameters of a run.
type TLSInfo struct {
	ClientKeyType string `json:"clientKeyType,omitempty"` // of the clients' certificate; absent without one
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

// String states the parameters in one line. It returns "not recorded" for nil.
func (t *TLSInfo) String() string {
	if t == nil {
		return notRecorded
	}
	if len(t.Handshakes) == 0 {
		return "no handshake was completed"
	}
	clientKey := ""
	if t.ClientKeyType != "" {
		clientKey = ", client key " + t.ClientKeyType
	}
	parts := make([]string, len(t.Handshakes))
	for i, h := range t.Handshakes {
		parts[i] = fmt.Sprintf("%s, broker key %s%s, key exchange %s, %s, resumption %s (%s of %s resumed)",
			h.Version, h.KeyType, clientKey, h.KeyExchange, h.CipherSuite,
			t.resumptionText(), number(h.Resumed), number(h.Count))
	}
	return strings.Join(parts, "; ")
}

func (t *TLSInfo) resumptionText() string {
	if t.Resumption {
		return "on"
	}
	return "off"
}

// TLSText returns [TLSInfo.String] of the run, or "" if its protocol has no TLS.
func (r *Result) TLSText() string {
	if !fleet.Protocol(r.Target.Protocol).TLS() {
		return ""
	}
	return r.TLS.String()
}
