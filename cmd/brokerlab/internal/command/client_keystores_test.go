package command

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

const stores = "../../../../broker/internal/keystore/testdata/"

// The server's certificate has only a CN, the trust store no password, and the right key is not the first of its store.
func TestCommandsConnectWithStoresThatJavaAccepts(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, []string{
		"listeners=SSL://localhost:0", "security.inter.broker.protocol=SSL", "ssl.client.auth=required", "ssl.keystore.type=PEM",
		"ssl.keystore.location=" + stores + "unusual/cn-only.pem", "ssl.truststore.location=" + stores + "trust.jks",
	})
	client := writeProperties(t, "security.protocol=SSL", "ssl.truststore.location="+stores+"trust.jks",
		"ssl.keystore.location="+stores+"unusual/two.jks", "ssl.keystore.password=changeit")
	port := strconv.Itoa(int(b.Addr("SSL").Port()))
	target := []string{"--bootstrap-server", net.JoinHostPort("localhost", port), "--command-config", client}
	if got := run(t, append([]string{"brokerlab", "connections", "list"}, target...)...); got.code != 0 || !strings.Contains(got.out, "User:CN=alice") {
		t.Errorf("connections list = %+v, want alice's connection", got)
	}
	target[1] = b.Addr("SSL").String()
	if got := run(t, append([]string{"brokerlab", "connections", "list"}, target...)...); got.code != 1 || !strings.Contains(got.errout, "IP SANs") {
		t.Errorf("connections list by IP address = %+v, want the certificate refused", got)
	}
}
