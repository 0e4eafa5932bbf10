package fleet_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/vendormock"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// lingerPolicy is a config push policy that counts the pushed values of linger.ms.
type lingerPolicy struct {
	mu     sync.Mutex
	values map[string]int
}

func (*lingerPolicy) Configure(map[string]string) error   { return nil }
func (*lingerPolicy) Reconfigure(map[string]string) error { return nil }
func (*lingerPolicy) Close() error                        { return nil }

func (l *lingerPolicy) Process(_ context.Context, p *configpush.Push) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range p.Entries {
		if e.Key == "linger.ms" {
			l.values[fmt.Sprint(e.Value, " ", e.Type, " ", e.Default)]++
		}
	}
	return nil
}

func TestEachClientOfAGroupPushesItsOwnConfigs(t *testing.T) {
	g := NewWithT(t)
	policy := &lingerPolicy{values: map[string]int{}}
	// Make the policy's name unique, because the test may run again in this process.
	name := fmt.Sprintf("%s.%d", t.Name(), time.Now().UnixNano())
	configpush.Register(name, func() configpush.Policy { return policy })
	b := admintest.Real(t, []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir(),
		"client.config.policy.class.name=" + name, "client.config.max.bytes=100",
	})
	const count = 50
	group := fleet.Group{
		Name: "pushing", Count: count, Target: b.Addr("PLAINTEXT"), Protocol: fleet.Plaintext,
		Push: []fleet.Config{{Key: "linger.ms", Value: fleet.Number, Type: 5, Default: true}},
	}
	large := group
	large.Name, large.Count = "too large", 1
	large.Push = []fleet.Config{{Key: "x", Value: string(make([]byte, 100))}}
	w, err := fleet.OpenWorkers(t.Context(), []fleet.Plan{{Groups: []fleet.Group{group, large}}}, func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0])
		cmd.Env = append(os.Environ(), workerEnv+"=1")
		return cmd
	})
	g.Expect(err).NotTo(HaveOccurred())
	defer func() { g.Expect(w.Close()).To(Succeed()) }()
	records, err := w.Records()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(records).To(HaveLen(count + 1))
	for i := range records {
		r := &records[i]
		want := int16(0)
		if r.Group == large.Name {
			want = 137 // the error code for a push that exceeds client.config.max.bytes
		}
		if r.Outcome != fleet.Up || r.Push != want || r.Pushed == 0 || r.Pushed > r.Ready {
			t.Errorf("%s client %d = %s, error code %d after %v; want up, %d", r.Group, r.Index, r.Outcome, r.Push, r.Pushed, want)
		}
	}
	policy.mu.Lock()
	defer policy.mu.Unlock()
	g.Expect(policy.values).To(HaveLen(count))
	for i := range count {
		g.Expect(policy.values).To(HaveKeyWithValue(strconv.Itoa(i)+" 5 true", 1))
	}
	latencies, err := w.Latencies()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(latencies[fleet.PushLatency].TotalCount()).To(BeEquivalentTo(count + 1))
}

func TestClientsPushOnlyToBrokerlab(t *testing.T) {
	own := admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0", "client.config.policy.class.name=log"}).Addr("PLAINTEXT")
	vendor := vendormock.Start(t, func(string) string { return own.String() })
	for target, want := range map[netip.AddrPort]fleet.Outcome{own: fleet.Up, netip.MustParseAddrPort(vendor.Addr()): fleet.BadAnswer} {
		for _, hello := range []int16{-1, 0, 2, 4} {
			f, err := fleet.Open(t.Context(), fleet.Plan{Groups: []fleet.Group{{
				Name: "pushing", Count: 1, Target: target, Protocol: fleet.Plaintext, HelloVersion: hello,
				Push: []fleet.Config{{Key: "acks", Value: "1"}},
			}}})
			if err != nil {
				t.Fatal(err)
			}
			if r := f.Records()[0]; r.Outcome != want || (r.Pushed > 0) != (want == fleet.Up) {
				t.Errorf("client with HelloVersion %d = %s (%s), pushed after %v; want %s", hello, r.Outcome, r.Error, r.Pushed, want)
			}
			f.Close()
		}
	}
	if keys := vendor.PrivateRequests(); len(keys) > 0 {
		t.Errorf("requests with the vendor's private keys = %v, want none", keys)
	}
}
