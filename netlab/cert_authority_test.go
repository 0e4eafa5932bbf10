package netlab

import (
	"crypto/x509"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestUserCertificateKeepsHexEncodedDNValues(t *testing.T) {
	t.Parallel()
	const dn = "1.2.840.113549.1.9.1=#160f626f62406578616d706c652e636f6d,2.5.4.5=#0c023432,CN=bob"
	lab, err := topology.Parse("lab.yaml", []byte("name: x\nnodes: {b: {kind: broker}}\nusers: {bob: {dn: '"+dn+"'}}"))
	if err != nil {
		t.Fatal(err)
	}
	dir := labDir(t.TempDir())
	if _, err = dir.writeLabFiles(lab); err != nil {
		t.Fatal(err)
	}
	if got := principal.Subject(loadKeyPair(t, dir.path("tls", userPEMName("bob"))).Leaf.RawSubject); got != dn {
		t.Errorf("subject = %s, want %s", got, dn)
	}
}

func TestAllCertificatesOfALabHaveItsKeyType(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "ecdsa-p256", "tls: {key-type: rsa-2048}": "rsa-2048", "tls: {key-type: ecdsa-p384}": "ecdsa-p384"} {
		lab, err := topology.Parse("lab.yaml", []byte("name: x\nnodes: {b: {kind: broker}}\n"+text))
		if err != nil {
			t.Fatal(err)
		}
		dir := labDir(t.TempDir())
		if _, err = dir.writeLabFiles(lab); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{nodePEMName("b"), userPEMName("alice"), userPEMName("bob")} {
			id := loadKeyPair(t, dir.path("tls", name))
			ca, err := x509.ParseCertificate(id.Certificate[1])
			if err != nil {
				t.Fatal(err)
			}
			if got, issuer := tlsparams.KeyTypeOf(id.Leaf.PublicKey), tlsparams.KeyTypeOf(ca.PublicKey); got != want || issuer != want {
				t.Errorf("with %q, %s has a key of %s and a CA of %s, want %s", text, name, got, issuer, want)
			}
		}
	}
}
