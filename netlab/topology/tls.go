package topology

import (
	"strings"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
)

// tls checks the TLS parameters of a lab file.
func (r *resolver) tls(f FileTLS) TLS {
	name := func(path, text string, parse func(string) (string, error)) string {
		if text == "" {
			return ""
		}
		parsed, err := parse(text)
		if err != nil {
			r.at(path, "%v", err)
		}
		return parsed
	}
	t := TLS{
		KeyType:     name("tls.key-type", f.KeyType, tlsparams.ParseKeyType),
		KeyExchange: name("tls.key-exchange", f.KeyExchange, tlsparams.ParseKeyExchange),
	}
	switch strings.ToLower(string(f.SessionResumption)) {
	case "true":
		t.SessionResumption = true
	case "false", "":
	default:
		r.at("tls.session-resumption", "invalid value %q: want true or false", f.SessionResumption)
	}
	return t
}
