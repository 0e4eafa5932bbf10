package command

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/brokerlab/brokerlab/broker/admin/admintest"
)

func TestConfigsWarnsOfQuotasThatOnlyKafkaEnforces(t *testing.T) {
	t.Parallel()
	ours := admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0"}).Addr("PLAINTEXT").String()
	plain := admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0", "brokerlab.apis.enable=false"}).Addr("PLAINTEXT").String()
	other, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(other.Close)
	const both = "--add-config request_percentage=5,controller_mutation_rate=1,producer_byte_rate=9"
	for _, c := range []struct {
		server, change string
		warnings       int
	}{
		{ours, both, 2},
		{plain, both, 2},
		{ours, "--add-config producer_byte_rate=1,consumer_byte_rate=1", 0},
		{ours, "--delete-config request_percentage", 0},
		{other.ListenAddrs()[0], both, 0},
	} {
		got := run(t, append([]string{"brokerlab", "configs", "--bootstrap-server", c.server, "--alter", "--user", "alice"}, strings.Fields(c.change)...)...)
		if got.code != 0 || strings.Count(got.errout, "does not enforce") != c.warnings {
			t.Errorf("configs %s = %+v, want success and %d warnings", c.change, got, c.warnings)
		}
	}
}
