package topology

import (
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
)

// resolveTLS resolves the "tls" key.
func (r *resolver) resolveTLS(f FileTLS) TLS {
	parseName := func(path, text string, parse func(string) (string, error)) string {
		if text == "" {
			return ""
		}
		parsed, err := parse(text)
		if err != nil {
			r.errorAt(path, "%v", err)
		}
		return parsed
	}
	t := TLS{
		KeyType:     parseName("tls.key-type", f.KeyType, tlsparams.ParseKeyType),
		KeyExchange: parseName("tls.key-exchange", f.KeyExchange, tlsparams.ParseKeyExchange),
	}
	switch strings.ToLower(string(f.SessionResumption)) {
	case "true":
		t.SessionResumption = true
	case "false", "":
	default:
		r.errorAt("tls.session-resumption", "invalid value %q: want true or false", f.SessionResumption)
	}
	return t
}
