// This file has the Go code that the manual of 0.10.0 shows in fragments, tables and sentences. It is only compiled.

package configpush_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/kernelcount"
	"github.com/brokerlab/brokerlab/scenarios/labtest"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func use(...any) {}

// examples/own-suites/README.md, "Connect your client"
func _(t *testing.T) {
	lab := labtest.Start(t, fmt.Sprintf(`
	nodes: {broker: {kind: broker, expose: [{port: %d, protocol: PLAINTEXT}]}}
	topics: {orders: {}}`, labtest.FreePort(t)))
	bootstrap := lab.LoopbackSettings("PLAINTEXT", "").Seeds[0]

	settings := lab.ClientSettings("office", "10.20.0.7", "SSL", "alice")
	settings.DialTimeout = time.Second
	use(kafka.Transport{Dial: settings.DialContext})
	use(bootstrap, settings.Mechanism, kgo.Dialer(settings.DialTLSContext))
	use(kafka.Dialer{DialFunc: settings.DialContext, TLS: settings.TLS})
}

// examples/own-suites/README.md, "Disturb the lab"
func _(ctx context.Context, lab *labtest.Lab) {
	node, err := lab.Node("broker")
	use(err, node.Restart(ctx), node.Stop(ctx), node.Kill(ctx), node.Start(ctx), node.Pause(ctx), node.Resume(ctx))
	use(lab.Cut(ctx, "broker", "office"), lab.Heal(ctx, "broker", "office"))
}

// examples/own-suites/README.md, "Ginkgo suites"
func _(ctx context.Context, s *stage.Stage) {
	use(stage.Subnet, stage.Link, stage.Broker, stage.Brokers, stage.Users, stage.Authorizer(), stage.Expose)
	use(s.Client, s.ClientSettings, s.LoopbackSettings, s.Group, s.Fleet)
	use(s.CreateTopic, s.Grant, s.Revoke, s.Set, s.Scram)
	use(s.Connections, s.AllConnections, s.Kernel)
	gomega.Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	s.NeedKernel(ctx)
	use(report.Attach, stage.AllowLeaks(), stage.NoTarget, stage.Long, stage.Needs(stage.Listing))
}

// docs/config-push.md, "Push from a franz-go client"
func _() {
	hook := push.New(push.Config{})
	client, err := kgo.NewClient(kgo.SeedBrokers("broker:9092"), kgo.WithHooks(hook))
	use(client, err, hook.Result)
}

// docs/safety.md and docs/inspect.md
func _(config *broker.Config) {
	use(admin.WithListKey(93), push.Config{Key: 95}, kernelcount.Option(config, nil))
}
