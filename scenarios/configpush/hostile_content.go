package configpush

import (
	"fmt"
	"time"
	"unicode"
	"unicode/utf8"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A push of hostile content", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("is stored, and escaped when it is shown", func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		hostileConfigs := []fleet.Config{
			{Key: "\x1b[2J\x1b]0;owned\x07", Value: "\x00\r\n\t"},
			{Key: "bidi", Value: "\u202egnp.exe\u2066"},
			{Key: "no utf-8", Value: "\xff\xfe\x80"},
			{Key: "\xc3\x28", Value: "'; DROP TABLE client; --"},
			{Key: "<script>alert(1)</script>", Value: "=cmd|' /C calc'!A0"},
			{Key: "unknown type", Value: "", Type: -128},
			{Key: "sasl.jaas.config", Value: "org.example.PlainLoginModule required password=\"hunter2\";"},
			{Key: "harmless", Value: "password=hunter2"},
			{Key: "ssl.key.password", Value: "hunter2", Type: 9}, // the type PASSWORD
		}

		By("pushing control characters, invalid UTF-8, injection attempts and secrets")
		g := f.pushingClient("SASL_SSL", "alice", hostileConfigs...)
		g.ClientID = "\x1b[31m\u202ered"
		client := f.Connect(ctx, g)
		Expect(client.Records()[0].Push).To(BeZero(), "error code of PushConfig")

		By("everything is stored and shown as printable text, and the secrets are redacted")
		rows := f.storedConfigs(ctx)
		Expect(rows).To(HaveLen(1), "clients with a stored configuration")
		Expect(rows[0].ClientID).To(Equal(`\x1b[31m\u202ered`), "client ID in DescribeClientConfigs")
		entries := rows[0].Configurations[0].Entries
		Expect(entries).To(HaveLen(len(hostileConfigs)), "stored config entries")
		for i := range entries {
			e := &entries[i]
			Expect(e.Key).To(Equal(configpush.Printable(hostileConfigs[i].Key)), "key of stored entry %d", i)
			for _, text := range []string{e.Key, e.Value} {
				Expect(utf8.ValidString(text)).To(BeTrue(), "whether the stored text %q is valid UTF-8", text)
				for _, r := range text {
					Expect(unicode.IsPrint(r)).To(BeTrue(), "whether %U in the stored text %q is printable", r, text)
				}
			}
			Expect(e.Type).To(Equal(hostileConfigs[i].Type), "config type of the stored key %q", e.Key)
			// Only the last three configs contain secrets.
			Expect(e.Redacted).
				To(Equal(i >= len(hostileConfigs)-3), "whether the value of the key %q is redacted", e.Key)
		}
		Expect(f.LogText()).
			NotTo(ContainSubstring("hunter2"), "the broker's log, which must not show a pushed password")
		Expect(fmt.Sprint(rows)).NotTo(ContainSubstring("hunter2"),
			"the DescribeClientConfigs response, which must not show a pushed password")
	}, SpecTimeout(time.Minute))

	It("with 100,000 keys is refused by default, and stored whole if the limit allows it", func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		manyConfigs := make([]fleet.Config, hugePushKeys())
		for i := range manyConfigs {
			manyConfigs[i] = fleet.Config{Key: fmt.Sprintf("key.number.%d.of.many", i), Value: "й"}
		}

		By("the default limit refuses the push")
		begin := time.Now()
		client := f.Connect(ctx, f.pushingClient("SASL_PLAINTEXT", "alice", manyConfigs...))
		Expect(client.Records()[0].Push).To(Equal(codeTooLarge),
			"error code of PushConfig with %d keys (CONFIG_TOO_LARGE expected)", len(manyConfigs))
		report.Attach(report.Figure{
			Name:  fmt.Sprintf("time to refuse %d keys", len(manyConfigs)),
			Value: milliseconds(time.Since(begin)), Unit: "ms",
		})

		By("a higher limit lets the broker store all of it")
		f.Set(ctx, "client.config.max.bytes=100000000")
		begin = time.Now()
		Expect(sendPush(ctx, client, manyConfigs...).ErrorCode).To(BeZero(),
			"error code of PushConfig with %d keys and client.config.max.bytes=100000000", len(manyConfigs))
		report.Attach(report.Figure{Name: "time to store them", Value: milliseconds(time.Since(begin)), Unit: "ms"})
		rows := f.storedConfigs(ctx)
		Expect(rows).To(HaveLen(1), "clients with a stored configuration")
		Expect(rows[0].Configurations[0].Entries).To(HaveLen(len(manyConfigs)), "stored config entries")
		Expect(f.Ping(ctx)).To(Succeed())
	}, SpecTimeout(2*time.Minute))
})
