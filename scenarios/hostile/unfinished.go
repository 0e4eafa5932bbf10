package hostile

import (
	"crypto/tls"
	"encoding/binary"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Clients that stop in the middle", Label("hostile"), func() {
	It("are closed at the idle timeout, including 5,000 unfinished handshakes", Label(stage.Long), func(ctx SpecContext) {
		f := newFixture(ctx, "connections.max.idle.ms=4000")
		hello, err := fleet.ClientHello(&tls.Config{InsecureSkipVerify: true}) //nolint:gosec // an attacker does not verify the broker
		Expect(err).NotTo(HaveOccurred())
		handshake := suitekit.PlainHandshakeRequest()

		f.runAttacks(ctx,
			attack{
				name:        "no byte at all, on TLS",
				listener:    "SSL",
				connections: stage.Scale(1000),
				closeReason: "idle",
				run:         send(nil),
			},
			attack{
				name:        "half a ClientHello",
				listener:    "SSL",
				connections: stage.Scale(5000),
				closeReason: "idle",
				run:         send(hello[:len(hello)/2]),
			},
			attack{
				name:        "a ClientHello and nothing more",
				listener:    "SSL",
				connections: stage.Scale(1000),
				closeReason: "idle",
				run:         send(hello),
			},
			attack{
				name:        "a handshake and nothing more",
				listener:    "SSL",
				connections: stage.Scale(500),
				closeReason: "idle",
				run:         overTLS(send(nil)),
			},
			attack{
				name:        "half a length",
				listener:    "PLAINTEXT",
				connections: stage.Scale(1000),
				closeReason: "idle",
				run:         send([]byte{0, 0}),
			},
			attack{
				name:        "half a request",
				listener:    "PLAINTEXT",
				connections: stage.Scale(1000),
				closeReason: "idle",
				run:         send(append(binary.BigEndian.AppendUint32(nil, 4096), requestHeader(3, 1)...)),
			},
			attack{
				name:        "a SASL handshake without a token",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(1000),
				closeReason: "idle",
				run:         func(a *attackConn) error { return a.roundTrip(handshake) },
			},
			attack{
				name:        "a SASL handshake without a token, inside TLS",
				listener:    "SASL_SSL",
				connections: stage.Scale(500),
				closeReason: "idle",
				run:         overTLS(func(a *attackConn) error { return a.roundTrip(handshake) }),
			},
		)
	}, SpecTimeout(stage.Within(5*time.Minute)))
})
