package configpush

import (
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/gbytes"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A client with config.push.allowed.keys", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("pushes only the listed keys, and warns of sensitive ones", Label(kip.ConfigPush), func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)

		By("the list replaces the built-in one, and is not pushed itself")
		Expect(f.pushAllowedKeys(ctx, "acks,linger.ms").storedKeys).
			To(ConsistOf("acks", "linger.ms"), "keys stored with config.push.allowed.keys=acks,linger.ms")

		By("a list that names itself is pushed")
		Expect(f.pushAllowedKeys(ctx, "acks,config.push.allowed.keys").storedKeys).
			To(ConsistOf("acks", "config.push.allowed.keys"),
				"keys stored with config.push.allowed.keys=acks,config.push.allowed.keys")

		By("a sensitive key and a sensitive value are left out")
		attempt := f.pushAllowedKeys(ctx, "acks,bootstrap.servers,client.rack", kgo.Rack("a password=hunter2"))
		Expect(attempt.storedKeys).
			To(ConsistOf("acks"), "keys stored with config.push.allowed.keys=acks,bootstrap.servers,client.rack")
		Expect(attempt.warnings).To(And(ContainSubstring("bootstrap.servers"), ContainSubstring("client.rack")),
			"warnings in the client's log")
	}, SpecTimeout(time.Minute))

	It("sends no push if all keys are sensitive, or if it would be too large", Label(kip.ConfigPush), func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		Expect(f.pushAllowedKeys(ctx, "acks").requests).
			To(Equal(1), "PushConfig requests sent with config.push.allowed.keys=acks")

		By("all keys are sensitive")
		Expect(f.pushAllowedKeys(ctx, "bootstrap.servers,sasl.jaas.config").requests).
			To(BeZero(), "PushConfig requests sent with config.push.allowed.keys=bootstrap.servers,sasl.jaas.config")

		By("the key and its value exceed the broker's default limit")
		longID := strings.Repeat("x", configpush.DefaultMaxBytes)
		attempt := f.pushAllowedKeys(ctx, "transactional.id", kgo.TransactionalID(longID))
		Expect(attempt.requests).To(BeZero(), "PushConfig requests sent with an oversized transactional.id")
		Expect(attempt.warnings).To(ContainSubstring("too large"), "warnings in the client's log")
	}, SpecTimeout(time.Minute))
})

// pushAttempt holds the effects of one client's attempt to push.
type pushAttempt struct {
	requests   int      // the number of PushConfig requests that the client sent
	warnings   string   // the client's log at the level WARN
	storedKeys []string // the keys that the broker stored for the client
}

// pushAllowedKeys connects a franz-go client with this value of config.push.allowed.keys. The value is also its client
// ID, which tells the clients of a spec apart.
func (f *fixture) pushAllowedKeys(ctx SpecContext, allowedKeys string, options ...kgo.Opt) pushAttempt {
	GinkgoHelper()
	config, err := push.ParseConfig(map[string]string{"config.push.allowed.keys": allowedKeys})
	Expect(err).NotTo(HaveOccurred())
	traffic := &recorder{}
	log := gbytes.NewBuffer()
	options = append(options, kgo.ClientID(allowedKeys), kgo.WithHooks(push.New(config)),
		kgo.WithLogger(kgo.BasicLogger(log, kgo.LogLevelWarn, nil)))
	Expect(f.newRecordedClient("PLAINTEXT", stage.Nobody, traffic, options...).Ping(ctx)).To(Succeed())

	attempt := pushAttempt{requests: traffic.pushCount(), warnings: string(log.Contents())}
	clients := f.storedConfigs(ctx)
	for i := range clients {
		if clients[i].ClientID != allowedKeys {
			continue
		}
		for _, entry := range clients[i].Configurations[0].Entries {
			attempt.storedKeys = append(attempt.storedKeys, entry.Key)
		}
	}
	return attempt
}
