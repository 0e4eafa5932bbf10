package reproduce

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// companyACLs returns n distinct ACLs, the same on every call. For every 5,000 ACLs there are 300 principals, 2,000
// topics and 40 CIDR ranges.
func companyACLs(n int) []acl.Binding {
	random := rand.New(rand.NewPCG(1, 2))
	principals := n * 300 / 5000
	topics := n * 2000 / 5000
	ranges := n * 40 / 5000
	const teams = 30
	acls := []acl.Binding{allowOn(acl.Topic, "*", "User:mirror", acl.Read)}
	added := map[acl.Binding]bool{}
	for i := 0; len(acls) < n; i++ {
		service := random.IntN(principals)
		topic := fmt.Sprintf("team%d.topic%d", i%topics%teams, i%topics)
		b := allowOn(acl.Topic, topic, fmt.Sprint("User:service", service), acl.Read)
		if service%4 == 0 { // a quarter of the services have certificates
			b.Principal = fmt.Sprintf("User:CN=service%d,OU=Apps,O=Example", service)
		}
		// Two thirds of the services are restricted to a range, and every eighth range is IPv6.
		if r := service % ranges; service%3 != 0 && r%8 == 0 {
			b.Host = fmt.Sprintf("2001:db8:%x::/64", r)
		} else if service%3 != 0 {
			b.Host = fmt.Sprintf("10.%d.%d.0/24", r/256, r%256)
		}
		switch { // mix in some DENY ACLs, some group ACLs, and about one writer per topic
		case i%100 == 0:
			b.Principal, b.Host, b.Permission = "User:mirror", "*", acl.Deny
		case i%16 == 1:
			b.Pattern = acl.Pattern{Type: acl.Group, Name: fmt.Sprintf("service%d.", service), Kind: acl.Prefixed}
		case i < topics:
			b.Operation = acl.Write
		}
		if !added[b] {
			added[b] = true
			acls = append(acls, b)
		}
	}
	return acls
}

// BenchmarkInitAndCheck runs lab init and check. CPU time is that of both commands, the lab's owner and its broker. Memory is the
// peak resident size of the larger command plus those of the owner and the broker.
func BenchmarkInitAndCheck(b *testing.B) {
	for _, n := range []int{5000, 50_000} {
		b.Run(fmt.Sprint(n, "ACLs"), func(b *testing.B) {
			acls := companyACLs(n)
			var cpu time.Duration
			var peak int64
			for b.Loop() {
				in, first := initLab(b, "bench", acls, productionProperties, "--kafka-version", "4.4")
				second := mustRun(b, binaryPath(b), "check", in.lab, "--keep", "--details=false", "--require-coverage")
				labCPU, labPeak := labUsage(b, in.lab)
				third := mustRun(b, binaryPath(b), "lab", "down", in.lab)
				cpu += labCPU
				for _, r := range []commandResult{first, second, third} {
					cpu += r.UserTime() + r.SystemTime()
					peak = max(peak, labPeak+r.SysUsage().(*syscall.Rusage).Maxrss<<10)
				}
			}
			b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/op")
			b.ReportMetric(float64(peak)/1e6, "peak-MB")
		})
	}
}

// labUsage returns the CPU time and the peak resident bytes of a running lab's processes.
func labUsage(b *testing.B, path string) (cpu time.Duration, peak int64) {
	b.Helper()
	file := must(topology.Load(path))(b)
	lab := must(netlab.Open(file.Name, netlab.Options{}))(b)
	defer lab.Close()
	status := must(lab.Inspect(b.Context()))(b)
	for _, pid := range []int{status.OwnerPID, status.Nodes[0].PID} {
		process := must(procfs.NewProc(pid))(b)
		cpu += time.Duration(must(process.Stat())(b).CPUTime() * float64(time.Second))
		peak += int64(must(process.NewStatus())(b).VmHWM)
	}
	return cpu, peak
}
