//go:build linux

package kernelcount_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/kernelcount"
)

func TestEmbeddedBrokerHonoursKernelAccountingSetting(t *testing.T) {
	testenv.NeedRoot(t)
	for setting, want := range map[string]string{"require": "full exact", "off": "off unavailable"} {
		option := kernelcount.Option(&broker.Config{KernelAccounting: setting}, nil)
		b := admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=" + setting}, option)
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()), admin.Versions(protocol.DefaultKeys()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		counts, err := admin.New(client).DescribeKernel(t.Context(), admin.KernelFilter{})
		if err != nil {
			t.Fatal(err)
		}
		if c := counts[0]; c.Mode+" "+c.Exactness != want || (c.Group.Served > 0) != (setting == "require") {
			t.Errorf("DescribeKernel with %s = %+v, want %s", setting, c, want)
		}
	}
}

func TestRequireFailsTheStartWithoutBPFPrograms(t *testing.T) {
	t.Setenv("BROKERLAB_KERNEL_OFF", "bpf")
	cfg, err := broker.LoadConfig("", []string{"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=require"}, true)
	if err != nil {
		t.Fatal(err)
	}
	for want, options := range map[string][]broker.Option{"pass kernelcount.Option": nil, "forced off": {kernelcount.Option(cfg, nil)}} {
		if _, err := broker.New(cfg, options...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New with %d options = %v, want an error with %q", len(options), err, want)
		}
	}
}
