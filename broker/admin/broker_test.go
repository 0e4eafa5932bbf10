package admin_test

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// startBroker runs a broker until the test ends and returns the address of its PLAINTEXT listener.
func startBroker(t *testing.T) string {
	t.Helper()
	return admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0"}).Addr("PLAINTEXT").String()
}

func dialBroker(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), admin.Versions())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// connect opens a TCP connection to addr. If that fails, it marks the test as failed and returns nil.
func connect(t *testing.T, addr string) net.Conn {
	t.Helper()
	var d net.Dialer
	c, err := d.DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Error(err)
		return nil
	}
	return c
}

func TestPagesUnderChurnShowEachConnectionOnce(t *testing.T) {
	addr := startBroker(t)
	cl := admin.New(dialBroker(t, addr))
	const longLivedCount = 150
	longLivedAddrs := map[string]bool{}
	for range longLivedCount {
		c := connect(t, addr)
		if c == nil {
			t.FailNow()
		}
		t.Cleanup(func() { _ = c.Close() })
		longLivedAddrs[c.LocalAddr().String()] = true
	}
	for { // wait until the broker lists the long-lived connections and the admin client's own
		rows, err := cl.ListClientConnections(t.Context(), admin.ListFilter{})
		if err != nil {
			t.Fatal(err)
		}
		if len(rows) >= longLivedCount+1 {
			break
		}
	}

	done := make(chan struct{})
	var churn sync.WaitGroup
	for range 4 {
		churn.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if c := connect(t, addr); c != nil {
					_ = c.Close()
				}
			}
		})
	}
	defer churn.Wait()
	defer close(done)
	for _, pageSize := range []int32{1, 7, 0} {
		rows, err := cl.DescribeConnections(t.Context(), admin.DescribeFilter{PageSize: pageSize})
		if err != nil {
			t.Fatal(err)
		}
		timesListed := map[string]int{}
		longLivedListed := 0
		for i := range rows {
			timesListed[rows[i].ConnectionID]++
			_, remote, _ := strings.Cut(rows[i].ConnectionID, "-")
			remote, _, _ = strings.Cut(remote, "-")
			if longLivedAddrs[remote] {
				longLivedListed++
			}
		}
		for id, n := range timesListed {
			if n > 1 {
				t.Errorf("pages of %d show %s %d times", pageSize, id, n)
			}
		}
		if longLivedListed != longLivedCount {
			t.Errorf("pages of %d show %d of %d connections that were there all the time", pageSize, longLivedListed, longLivedCount)
		}
	}
}

func TestAKgoClientCanBeSharedWithKadm(t *testing.T) {
	cl := dialBroker(t, startBroker(t))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "beside"); err != nil {
		t.Fatal(err)
	}
	user := "User:ANONYMOUS"
	rows, err := admin.New(cl).ListClientConnections(t.Context(), admin.ListFilter{Principal: &user})
	if err != nil || len(rows) == 0 {
		t.Fatalf("ListClientConnections() = %d rows, %v", len(rows), err)
	}
	if r := rows[0]; r.NodeID != 1 || r.SoftwareName != "kgo" || r.ConnectedSince == 0 || r.SecurityProtocol != "PLAINTEXT" {
		t.Errorf("row = %+v", r)
	}
	kernel, err := admin.New(cl).DescribeKernel(t.Context(), admin.KernelFilter{})
	if err != nil || len(kernel) != 1 || kernel[0].NodeID != 1 || kernel[0].Mode != "off" {
		t.Errorf("DescribeKernel() = %+v, %v", kernel, err)
	}
}
