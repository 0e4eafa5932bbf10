package hostile

import (
	"bytes"
	"crypto/tls"
	"math/rand/v2"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Clients that send garbage", Label("hostile"), func() {
	It("are closed with the right reason, before and after authentication", func(ctx SpecContext) {
		f := newFixture(ctx)
		const connections = 100
		hello, err := fleet.ClientHello(&tls.Config{InsecureSkipVerify: true}) //nolint:gosec // an attacker does not verify the broker
		Expect(err).NotTo(HaveOccurred())
		noise := make([]byte, 4096)
		source := rand.NewChaCha8([32]byte{byte(GinkgoRandomSeed())})
		_, _ = source.Read(noise) // reading from ChaCha8 never fails
		httpRequest := []byte("GET / HTTP/1.1\r\nHost: broker\r\n\r\n")
		metadata := kmsg.NewPtrMetadataRequest()
		metadata.Version = 1
		unknownAPI := withLengthPrefix(requestHeader(9999, 0))
		unknownVersion := withLengthPrefix(requestHeader(3, 99))       // Metadata v99
		noiseFrame := withLengthPrefix(append([]byte{0xff}, noise...)) // 0xff makes the API key negative

		f.runAttacks(ctx,
			attack{
				name:        "HTTP on a plaintext listener",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "oversize_frame",
				run:         send(httpRequest),
			},
			attack{
				name:        "HTTP on a TLS listener",
				listener:    "SSL",
				connections: stage.Scale(connections),
				closeReason: "plaintext_on_tls",
				run:         send(httpRequest),
			},
			attack{
				name:        "Kafka on a TLS listener",
				listener:    "SSL",
				connections: stage.Scale(connections),
				closeReason: "plaintext_on_tls",
				run:         send(encodeRequest(metadata)),
			},
			attack{
				name:        "SSH on a TLS listener",
				listener:    "SASL_SSL",
				connections: stage.Scale(connections),
				closeReason: "plaintext_on_tls",
				run:         send([]byte("SSH-2.0-OpenSSH_9.2\r\n")),
			},
			attack{
				name:        "TLS on a plaintext listener",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "tls_on_plaintext",
				run:         send(hello),
			},
			attack{
				name:        "TLS on a SASL listener without TLS",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "tls_on_plaintext",
				run:         send(hello),
			},
			attack{
				name:        "a frame of noise",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(noiseFrame),
			},
			attack{
				name:        "noise where a TLS record should be",
				listener:    "SSL",
				connections: stage.Scale(connections),
				closeReason: "tls_failed",
				// The five bytes are the header of a TLS handshake record of 200 bytes.
				run: send(append([]byte{22, 3, 1, 0, 200}, noise[:200]...)),
			},
			attack{
				name:        "noise into a TLS session",
				listener:    "SSL",
				connections: stage.Scale(connections),
				closeReason: "tls_failed",
				run: func(a *attackConn) error {
					if err := overTLS(send(nil))(a); err != nil {
						return err
					}
					// The five bytes are the header of a TLS application data record of 256 bytes.
					_, err := a.Write(append([]byte{23, 3, 3, 1, 0}, noise[:256]...))
					return err
				},
			},
			attack{
				name:        "a frame of noise inside TLS",
				listener:    "SSL",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         overTLS(send(noiseFrame)),
			},
			attack{
				name:        "an API that does not exist",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(unknownAPI),
			},
			attack{
				name:        "a version that does not exist",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(unknownVersion),
			},
			attack{
				name:        "a request before authentication",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(encodeRequest(metadata)),
			},
			attack{
				name:        "a wrong password",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "authentication_failed",
				run:         afterLogin("wrong", send(nil)),
			},
			attack{
				name:        "a wrong password, inside TLS",
				listener:    "SASL_SSL",
				connections: stage.Scale(connections),
				closeReason: "authentication_failed",
				run:         overTLS(afterLogin("wrong", send(nil))),
			},
			attack{
				name:        "noise for a password",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "authentication_failed",
				run:         afterLogin(string(bytes.ReplaceAll(noise, []byte{0}, []byte{1})), send(nil)),
			},
			attack{
				name:        "noise after authentication",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         afterLogin(f.bobPassword(), send(noiseFrame)),
			},
			attack{
				name:        "an unknown API after authentication, inside TLS",
				listener:    "SASL_SSL",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         overTLS(afterLogin(f.bobPassword(), send(unknownAPI))),
			},
		)
	}, SpecTimeout(stage.Within(4*time.Minute)))
})
