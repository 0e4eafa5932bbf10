//go:build linux

package bench

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// benchTLS are the flags for TLS parameters. They override those of a lab.
type benchTLS struct {
	keyType     string
	keyExchange string
	resumption  *bool // nil: not given
}

func (o *benchTLS) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.Func("tls-key-type", "`type` of key that the target must have, and that --target creates: "+strings.Join(tlsparams.KeyTypes(), ", "),
		func(text string) (err error) {
			o.keyType, err = tlsparams.ParseKeyType(text)
			return err
		})
	f.Func("tls-key-exchange", "the only `group` that clients offer: "+strings.Join(tlsparams.KeyExchanges(), ", ")+
		" (default: the lab's, or x25519 and secp256r1)",
		func(text string) (err error) {
			o.keyExchange, err = tlsparams.ParseKeyExchange(text)
			return err
		})
	f.BoolFunc("tls-session-resumption", "let clients resume TLS sessions (default: the lab's, or false)", func(text string) error {
		on, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("invalid value %q: want true or false", text)
		}
		o.resumption = &on
		return nil
	})
}

// apply sets the TLS key exchange and session resumption of t's clients, from the flags or else from the lab. It fails
// if a --tls flag is given for a listener without TLS, or if a broker's key is not of the type of --tls-key-type.
func (o *benchTLS) apply(t *loadTarget) error {
	if !t.options.Protocol.TLS() {
		if *o != (benchTLS{}) {
			return cli.Usage(fmt.Sprintf("the --tls flags need a TLS listener, and the protocol is %s: choose one with --listener or --command-config",
				t.options.Protocol))
		}
		return nil
	}
	var labTLS topology.TLS
	if t.lab != nil {
		labTLS = t.lab.Topology().TLS
	}
	t.options.TLS.KeyExchange = tlsparams.Group(cmp.Or(o.keyExchange, labTLS.KeyExchange))
	t.options.TLS.Resume = *cmp.Or(o.resumption, &labTLS.SessionResumption)
	for i := range t.options.Targets {
		if err := o.checkKeyType(&t.options.Targets[i]); err != nil {
			return err
		}
	}
	return nil
}

func (o *benchTLS) checkKeyType(t *connbench.Target) error {
	if o.keyType == "" {
		return nil
	}
	block, _ := pem.Decode([]byte(t.Pin)) // connbench.Verify encoded it
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return fmt.Errorf("read the certificate of %s: %w", t.Name, err)
	}
	if has := tlsparams.KeyTypeOf(cert.PublicKey); has != o.keyType {
		return cli.Usage(fmt.Sprintf("--tls-key-type %s: the key of %s is %s, and a running broker keeps its certificate "+
			"(use --target, or tls.key-type in a lab file)", o.keyType, t.Name, has))
	}
	return nil
}
