package configpush

import (
	"fmt"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("client.config.max.bytes", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("is exact and counts bytes, not characters, over each protocol and after it is altered", Label(kip.ConfigPush), func(ctx SpecContext) {
		const key = "ключ"
		f := newFixture(ctx, storePolicy)
		// configOfSize returns a config whose key and value together have the given size in bytes. Most of its
		// characters take two, three or four bytes.
		configOfSize := func(size int) fleet.Config {
			// The three characters take 9 bytes together. Single-byte characters fill up the rest.
			text := strings.Repeat("й日𝄞", (size-len(key))/9)
			return fleet.Config{Key: key, Value: text + strings.Repeat("a", size-len(key)-len(text))}
		}
		const maxBytes = configpush.DefaultMaxBytes

		for _, login := range suitekit.Logins() {
			By(fmt.Sprintf("pushing over %s with client.config.max.bytes=%d", login.Listener, maxBytes))
			clients := f.Connect(ctx, f.pushingClient(login.Listener, login.User, configOfSize(maxBytes)),
				f.pushingClient(login.Listener, login.User, configOfSize(maxBytes+1)))
			Expect(clients.Records()[0].Push).To(BeZero(), "error code of a PushConfig of %d bytes", maxBytes)
			Expect(clients.Records()[1].Push).To(Equal(codeTooLarge),
				"error code of a first PushConfig of %d bytes (CONFIG_TOO_LARGE expected)", maxBytes+1)
			resp := sendPush(ctx, clients, configOfSize(maxBytes+1))
			Expect(resp.ErrorCode).To(Equal(codeTooLarge),
				"error code of a second PushConfig of %d bytes (CONFIG_TOO_LARGE expected)", maxBytes+1)
			Expect(stringOrEmpty(resp.ErrorMessage)).To(And(ContainSubstring("10241"), ContainSubstring("10240")),
				"error message of a PushConfig of %d bytes", maxBytes+1)
			// Both entries have the same key, and each counts in full toward the size of the push.
			resp = sendPush(ctx, clients, configOfSize(maxBytes/2+1), configOfSize(maxBytes/2))
			Expect(resp.ErrorCode).To(Equal(codeTooLarge),
				"error code of a PushConfig of %d bytes in two entries (CONFIG_TOO_LARGE expected; error message %q)",
				maxBytes+1, stringOrEmpty(resp.ErrorMessage))
		}

		By("the broker counted the pushes, and passed no oversized one to the policy")
		Expect(f.pushCount(ctx, "accepted")).
			To(Equal(len(suitekit.Logins())), "pushes that the broker counted as accepted")
		Expect(f.pushCount(ctx, "too_large")).
			To(Equal(3*len(suitekit.Logins())), "pushes that the broker counted as too_large")

		By("setting client.config.max.bytes=100")
		f.Set(ctx, "client.config.max.bytes=100")
		clients := f.Connect(ctx, f.pushingClient("PLAINTEXT", stage.Nobody, configOfSize(101)))
		Expect(clients.Records()[0].Push).
			To(Equal(codeTooLarge), "error code of a PushConfig of 101 bytes (CONFIG_TOO_LARGE expected)")
		Expect(sendPush(ctx, clients, configOfSize(100)).ErrorCode).
			To(BeZero(), "error code of a PushConfig of 100 bytes")

		By("deleting client.config.max.bytes restores the default")
		f.Unset(ctx, "client.config.max.bytes")
		Expect(sendPush(ctx, clients, configOfSize(maxBytes)).ErrorCode).
			To(BeZero(), "error code of a PushConfig of %d bytes", maxBytes)
	}, SpecTimeout(2*time.Minute))
})
