package configpush_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/configpush/push"
)

// watchKey is the broker property that names the client configuration to print.
const watchKey = "watch.policy.key"

// watcher is a policy that prints one configuration of each client.
type watcher struct {
	key atomic.Value // a string; Reconfigure may run during Process
}

func (w *watcher) Configure(properties map[string]string) error {
	if properties[watchKey] == "" {
		return errors.New(watchKey + " is missing")
	}
	w.key.Store(properties[watchKey])
	return nil
}

func (w *watcher) Reconfigure(properties map[string]string) error { return w.Configure(properties) }

func (w *watcher) Process(_ context.Context, p *configpush.Push) error {
	for _, e := range p.Entries {
		if e.Key == w.key.Load() {
			fmt.Printf("%s has %s=%s\n", p.Principal, e.Key, e.Value)
		}
	}
	return nil
}

func (*watcher) Close() error {
	fmt.Println("closed")
	return nil
}

// A program registers its policies once, before it loads a broker's configuration.
var registerWatcher = sync.OnceFunc(func() {
	configpush.Register("watcher", func() configpush.Policy { return &watcher{} })
	configpush.DeclareKeys(watchKey)
})

// A broker with a policy of its own, and a client that pushes to it.
func ExampleRegister() {
	registerWatcher()
	config, err := broker.LoadConfig("", []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=off",
		"client.config.policy.class.name=watcher", "watch.policy.key=client.rack",
	}, true)
	if err != nil {
		panic(err)
	}
	b, err := broker.New(config)
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- b.Serve(ctx) }()
	<-b.Ready()

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()), kgo.Rack("east"), kgo.WithHooks(push.New(push.Config{})))
	if err != nil {
		panic(err)
	}
	if err := client.Ping(ctx); err != nil {
		panic(err)
	}
	client.Close()

	stop()
	if err := <-served; err != nil {
		panic(err)
	}
	// Output:
	// User:ANONYMOUS has client.rack=east
	// closed
}
