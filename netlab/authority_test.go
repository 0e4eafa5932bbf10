package netlab

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/principal"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAUsersCertificateHasTheBytesOfAHexValue(t *testing.T) {
	t.Parallel()
	const dn = "1.2.840.113549.1.9.1=#160f626f62406578616d706c652e636f6d,2.5.4.5=#0c023432,CN=bob"
	lab, err := topology.Parse("lab.yaml", []byte("name: x\nnodes: {b: {kind: broker}}\nusers: {bob: {dn: '"+dn+"'}}"))
	if err != nil {
		t.Fatal(err)
	}
	h := home(t.TempDir())
	if err = h.material(lab); err != nil {
		t.Fatal(err)
	}
	if got := principal.Subject(pair(t, h.path("tls", userPEM("bob"))).Leaf.RawSubject); got != dn {
		t.Errorf("subject = %s, want %s", got, dn)
	}
}
