package broker_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
)

// Run an in-memory broker on a free port and produce a record to it.
func Example() {
	cfg, err := broker.LoadConfig("", []string{"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0"}, true)
	if err != nil {
		panic(err)
	}
	b, err := broker.New(cfg, broker.WithLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- b.Serve(ctx) }()
	<-b.Ready()

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()), kgo.AllowAutoTopicCreation())
	if err != nil {
		panic(err)
	}
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).First()
	fmt.Println("offset:", record.Offset, "error:", err)
	client.Close()

	stop()
	fmt.Println("stopped:", <-served)
	// Output:
	// offset: 0 error: <nil>
	// stopped: <nil>
}

// LoadConfig reports every invalid property at once.
func ExampleLoadConfig() {
	_, err := broker.LoadConfig("", []string{"kernel.accounting=maybe", "metrics.listener=9404"}, true)
	fmt.Println(err)
	// Output:
	// --set: kernel.accounting: "maybe" is not one of auto, require, off, lab:<socket>
	// --set: metrics.listener: invalid address "9404" (expected host:port)
}

// Run a shared engine for brokers 1 to 3. Each broker then sets engine.bootstrap.servers to the address given to Ready.
func ExampleServeEngine() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	err := broker.ServeEngine(ctx, broker.EngineConfig{
		Nodes:  3,
		Listen: "127.0.0.1:0",
		Ready: func(bootstrap, _ string) {
			host, _, _ := net.SplitHostPort(bootstrap)
			fmt.Println("listening on", host)
			stop()
		},
	})
	fmt.Println("stopped:", err)
	// Output:
	// listening on 127.0.0.1
	// stopped: <nil>
}
