package clients

import (
	"encoding/binary"
	"io"
	"net"
	"os/exec"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// anotherVendor lists private APIs with the keys 95 and 10010 in response to a connection's first request. It then ends the connection
// at the next one.
func anotherVendor(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	versions := kmsg.ApiVersionsResponse{Version: 3, FinalizedFeaturesEpoch: -1}
	versions.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 18, MaxVersion: 3}, {ApiKey: 95}, {ApiKey: 10010}}
	serve := func(conn *net.TCPConn) {
		defer conn.Close()
		var head [12]byte // the size, key, version and correlation ID
		if _, failed := io.ReadFull(conn, head[:]); failed != nil {
			return
		}
		response := versions.AppendTo(slices.Clone(head[8:]))
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...))
		_, _ = io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(head[:]))-8+1)
		_ = conn.CloseWrite()
		_, _ = io.Copy(io.Discard, conn)
	}
	go func() {
		for {
			conn, failed := l.Accept()
			if failed != nil {
				return
			}
			go serve(conn.(*net.TCPConn))
		}
	}()
	return l.Addr().String()
}

func (f *pushFixture) otherVendors(t *testing.T) {
	const timeout = "config.push.timeout.ms=120000"
	for setting, want := range map[string][]int{
		"client.id=unnamed":         {18},
		"config.push.api.key=95":    {18, 95},
		"config.push.api.key=10010": {18, 10010},
		"config.push.api.key=200":   {18},
	} {
		tap := startTap(t, anotherVendor(t))
		f.run(t, "consumer", "test.idle=", "bootstrap.servers="+tap.address, timeout, setting)
		if keys := tap.apiKeys(0); !slices.Equal(keys, want) {
			t.Errorf("requests with %s = %v, want %v", setting, keys, want)
		}
	}
}

func (f *pushFixture) movedKey(t *testing.T) {
	moved := startBroker(t, f.env, storePolicy, "push.config.api.key=200")
	r := f.run(t, "consumer", moved.pushSettings("PLAINTEXT", "moved", "test.idle=", "config.push.api.key=200")...)
	r.mustHaveLogged(t, pushed)
	moved.onePush(t, "moved")
}

func TestTheExampleScriptSendsNoPushToAnotherVendor(t *testing.T) {
	tap := startTap(t, anotherVendor(t))
	out, err := exec.CommandContext(t.Context(), "../../examples/push_config.py", tap.address, "orders", "acks=1").CombinedOutput()
	if err == nil || len(tap.sent()) != 1 {
		t.Fatalf("push_config.py = %v with %d connections, want a failure and one\n%s", err, len(tap.sent()), out)
	}
	if keys := tap.apiKeys(0); !slices.Equal(keys, []int{18}) {
		t.Errorf("requests = %v, want only ApiVersions", keys)
	}
}
