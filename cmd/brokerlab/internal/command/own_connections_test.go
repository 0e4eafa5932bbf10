package command

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// twoListeners starts a broker with the listener CLIENTS and the inter-broker listener INSIDE, and returns their addresses.
func twoListeners(t *testing.T, properties ...string) (clients, inside string) {
	t.Helper()
	b := admintest.Real(t, append([]string{
		"listeners=CLIENTS://127.0.0.1:0,INSIDE://127.0.0.1:0", "listener.security.protocol.map=CLIENTS:PLAINTEXT,INSIDE:PLAINTEXT",
		"inter.broker.listener.name=INSIDE",
	}, properties...))
	return b.Addr("CLIENTS").String(), b.Addr("INSIDE").String()
}

// takeSlots opens n connections that the broker has served, and keeps them until the test ends.
func takeSlots(t *testing.T, address string, n int) {
	t.Helper()
	for range n {
		cl, err := kgo.NewClient(kgo.SeedBrokers(address))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		if _, err := cl.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrApiVersionsRequest()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestACommandThatEvictsAClientSaysSo(t *testing.T) {
	t.Parallel()
	for held, want := range map[int]bool{4: false, 5: true} {
		clients, inside := twoListeners(t, "max.connections=5")
		takeSlots(t, clients, held)
		got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", inside)
		if got.code != 0 || strings.Count(got.out, "INSIDE") != 1 || strings.Contains(got.errout, "broker 1 exceeded max.connections=5") != want {
			t.Errorf("with %d clients: %+v, want one own connection and a note: %v", held, got, want)
		}
	}
}

func TestOneConnectionPerAddressIsEnoughToInspectABroker(t *testing.T) {
	t.Parallel()
	for _, args := range []string{
		"limits show", "limits watch --count 3 --interval 1ms", "connections list --group-by subnet", "connections list --wide",
		"kernel show", "kernel watch --count 3 --interval 1ms",
	} {
		_, inside := twoListeners(t, "max.connections.per.ip=1")
		if got := run(t, append([]string{"brokerlab"}, strings.Fields(args+" --bootstrap-server "+inside)...)...); got.code != 0 {
			t.Errorf("%s = %+v", args, got)
		}
	}
}

func TestARefusedSecondConnectionIsBlamedOnTheAddressLimit(t *testing.T) {
	t.Parallel()
	_, inside := twoListeners(t, "max.connections.per.ip=1")
	_, port, _ := net.SplitHostPort(inside)
	got := run(t, "brokerlab", "limits", "show", "--bootstrap-server", "localhost:"+port)
	if got.code != 1 || !strings.Contains(got.errout, "may have reached max.connections.per.ip") {
		t.Errorf("limits show = %+v, want exit 1 and the limit", got)
	}
}

func TestWaitingOnAFullListenerIsBlamedOnTheLimit(t *testing.T) {
	t.Parallel()
	_, inside := twoListeners(t, "max.connections=2")
	takeSlots(t, inside, 2)
	properties := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(properties, []byte("default.api.timeout.ms=1000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run(t, "brokerlab", "limits", "show", "--bootstrap-server", inside, "--command-config", properties)
	if got.code != 1 || !strings.Contains(got.errout, "at a connection limit") || !strings.Contains(got.errout, "stop a client") {
		t.Errorf("limits show = %+v, want exit 1, the limit and a next step", got)
	}
}

func TestAnUnknownListenerIsNamedWithTheExistingOnes(t *testing.T) {
	t.Parallel()
	_, inside := twoListeners(t)
	const want = "brokerlab: --listener: unknown listener \"NOPE\": the listeners are CLIENTS, INSIDE\n"
	for args, code := range map[string]int{
		"connections list": 2, "limits show": 2, "connections watch --count 1": 2,
		"connections list --closed": 0, "connections timeline": 1, // the listener may have been removed
	} {
		line := append([]string{"brokerlab"}, strings.Fields(args+" --bootstrap-server "+inside+" --listener")...)
		if got := run(t, append(line, "NOPE")...); got.code != code || !strings.Contains(got.errout, want) {
			t.Errorf("%s = %+v, want exit %d and %q", args, got, code, want)
		}
		if got := run(t, append(line, "inside")...); got.code != 0 || strings.Contains(got.errout, "unknown listener") {
			t.Errorf("%s with an existing listener = %+v", args, got)
		}
	}
	if got := run(t, "kafka-client-connections.sh", "--list", "--bootstrap-server", inside, "--listener", "NOPE"); got.code != 0 || got.errout != "" {
		t.Errorf("the script = %+v, want only an empty table", got)
	}
}

func TestAnInvalidCloseReasonIsRefusedWithTheValidOnes(t *testing.T) {
	t.Parallel()
	got := run(t, "brokerlab", "connections", "list", "--closed", "--reason", "nope", "--bootstrap-server", "127.0.0.1:1")
	if got.code != 1 || !strings.Contains(got.errout, strings.Join(protocol.CloseReasons(), ", ")) {
		t.Errorf("--reason nope = %+v, want exit 1 and the reasons", got)
	}
}
