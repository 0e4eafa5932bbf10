package connbench_test

import (
	"crypto/tls"
	"net"
	"strconv"
	"testing"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
)

func TestFleetClientsGetTheKeyThatTheServerAsksFor(t *testing.T) {
	t.Parallel()
	const stores = "../../../../broker/internal/keystore/testdata/"
	b := admintest.Real(t, []string{
		"listeners=SSL://127.0.0.1:0", "security.inter.broker.protocol=SSL", "ssl.client.auth=requested", "ssl.keystore.type=PEM",
		"ssl.keystore.location=" + stores + "unusual/cn-only.pem", "ssl.truststore.location=" + stores + "trust.jks",
	})
	config, err := admin.NewClientConfig(map[string]string{
		"security.protocol": "SSL", "ssl.truststore.location": stores + "trust.jks",
		"ssl.keystore.location": stores + "unusual/two.jks", "ssl.keystore.password": "changeit",
	})
	if err != nil {
		t.Fatal(err)
	}
	addr := b.Addr("SSL")
	client, _, err := connbench.Prepare(t.Context(), new(net.Dialer).DialContext, "localhost:"+strconv.Itoa(int(addr.Port())), addr, config.Security.TLS)
	if err != nil {
		t.Fatal(err)
	}
	if pair, err := tls.X509KeyPair([]byte(client.Certificate), []byte(client.Key)); err != nil || pair.Leaf.Subject.CommonName != "alice" {
		t.Errorf("the fleet's certificate is not alice's: %v\n%s", err, client.Certificate)
	}
}
