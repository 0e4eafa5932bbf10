//go:build linux

package kernelcount_test

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/kernelcount"
)

// As root this broker counts with BPF programs, otherwise from the socket table. With kernel.accounting=require it would not start
// without the programs.
func ExampleOption() {
	cfg, err := broker.LoadConfig("", []string{"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=auto"}, true)
	if err != nil {
		panic(err)
	}
	b, err := broker.New(cfg, kernelcount.Option(cfg, nil))
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- b.Serve(ctx) }()

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()), admin.Versions(protocol.DefaultKeys()))
	if err != nil {
		panic(err)
	}
	counts, err := admin.New(client).DescribeKernel(ctx, admin.KernelFilter{})
	if err != nil {
		panic(err)
	}
	listener := &counts[0].Ports[0]
	fmt.Println(listener.ListenerName, listener.Address, "has connections:", listener.Gauge.Established > 0)

	client.Close()
	stop()
	if err := <-served; err != nil {
		panic(err)
	}
	// Output: PLAINTEXT 127.0.0.1 has connections: true
}
