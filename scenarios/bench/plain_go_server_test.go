package bench

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// comparisonEnv, when set to "ADDRESS KEYSTORE", makes the test binary run [serveGoroutines] instead of the tests.
const comparisonEnv = "BROKERLAB_BENCH_COMPARISON"

func TestMain(m *testing.M) {
	if plan := os.Getenv(comparisonEnv); plan != "" {
		address, store, _ := strings.Cut(plan, " ")
		fmt.Fprintln(os.Stderr, serveGoroutines(address, store))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// serveGoroutines runs a plain Go server: crypto/tls and one goroutine per connection. It treats every request as
// ApiVersions.
func serveGoroutines(address, store string) error {
	keyPair, err := tls.LoadX509KeyPair(store, store)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{keyPair}, MinVersion: tls.VersionTLS12}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go serveConnection(tls.Server(c, config))
	}
}

// serveConnection reads Kafka requests from c and sends an ApiVersions response to each, until an I/O error or an
// invalid size.
func serveConnection(c net.Conn) {
	defer c.Close()
	var size [4]byte
	for {
		if _, err := io.ReadFull(c, size[:]); err != nil {
			return
		}
		n := binary.BigEndian.Uint32(size[:])
		const minSize, maxSize = 8, 1 << 20 // bytes; the minimum holds the API key, version and correlation ID
		if n < minSize || n > maxSize {
			return
		}
		frame := make([]byte, n)
		if _, err := io.ReadFull(c, frame); err != nil {
			return
		}
		if _, err := c.Write(apiVersionsResponse(frame)); err != nil {
			return
		}
	}
}

// apiVersionsResponse returns a response, with its size prefix, to the ApiVersions request in frame. The response lists
// no APIs.
func apiVersionsResponse(frame []byte) []byte {
	version := int16(binary.BigEndian.Uint16(frame[2:]))
	correlationID := frame[4:8]
	resp := kmsg.ApiVersionsResponse{Version: version, FinalizedFeaturesEpoch: -1}
	const sizePrefix = 4 // bytes
	out := make([]byte, sizePrefix, 256)
	out = append(out, correlationID...)
	out = resp.AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-sizePrefix))
	return out
}
