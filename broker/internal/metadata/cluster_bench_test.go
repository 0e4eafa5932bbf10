package metadata

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// appendMillionACLs appends a million ACLs to the log, 10,000 per entry.
func appendMillionACLs(b *testing.B, s *Store) {
	b.Helper()
	const entries, perEntry = 100, 10_000
	for n := range entries {
		records := make([]Record, perEntry)
		for i := range records {
			id := n*perEntry + i
			records[i] = AddACL{Binding: acl.Binding{
				Pattern:   acl.Pattern{Type: acl.Topic, Name: fmt.Sprint("topic-", id%5000), Kind: acl.Literal},
				Principal: fmt.Sprint("User:u-", id/5000%40), Host: fmt.Sprintf("10.%d.%d.0/24", id/200_000, id%256),
				Operation: acl.Read, Permission: acl.Allow,
			}}
			if id%2 == 1 { // every second ACL has a principal of its own, and a single address as its host
				r, _ := records[i].(AddACL)
				r.Name = fmt.Sprint("team-", id%300)
				r.Principal = fmt.Sprint("User:own-", id)
				r.Host = fmt.Sprintf("10.1.%d.%d", id/256%256, id%256)
				records[i] = r
			}
		}
		if err := s.Append(b.Context(), records...); err != nil {
			b.Fatal(err)
		}
	}
}

// joinEnv is the environment variable that makes a child process join a cluster. It holds the comma-separated bootstrap
// servers.
const joinEnv = "METADATA_TEST_JOIN"

// joinChild runs in a child process, and joins a cluster. It prints its number of ACLs, their digest, the milliseconds
// until the store was open and until it had joined, its CPU time in milliseconds, and its peak RSS in kB.
func joinChild(servers []string, stdout io.Writer) {
	ctx := context.Background()
	began := time.Now()
	s, err := Open(ctx, Options{NodeID: 2, Remote: &Remote{Servers: servers, Topic: sharedTopic}})
	if err != nil {
		printLine(stdout, "open", err)
		return
	}
	opened := time.Since(began)
	if err := s.Join(ctx, newRegistration(2), longSession); err != nil {
		printLine(stdout, "join", err)
		return
	}
	joined := time.Since(began)
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // cannot fail for this process
	// The peak RSS is read from /proc. Rusage.Maxrss is kept across exec, so it would be at least the parent's peak.
	// If the read fails, the peak RSS is missing from the output, and the parent reports that.
	status, _ := os.ReadFile("/proc/self/status")
	_, afterLabel, _ := strings.Cut(string(status), "VmHWM:")
	peakKB, _, _ := strings.Cut(afterLabel, "kB")
	printLine(stdout, s.ACLs().Len(), fmt.Sprintf("%x", s.Image().aclDigest), opened.Milliseconds(), joined.Milliseconds(),
		time.Duration(usage.Utime.Nano()+usage.Stime.Nano()).Milliseconds(), strings.TrimSpace(peakKB))
	_ = s.Leave(ctx) // errors do not matter, because the measurements have been printed
	_ = s.Close()
}

// BenchmarkJoin measures a process that joins a cluster with a million ACLs, both from the full log and from a
// snapshot.
func BenchmarkJoin(b *testing.B) {
	for name, thresholds := range map[string]snapshotThresholds{
		"log":      {entries: 1 << 40, bytes: 1 << 40},
		"snapshot": {entries: 100_000, bytes: 20 << 20},
	} {
		b.Run(name, func(b *testing.B) {
			c := newSharedCluster(b, 3)
			o := remoteOptions(c, 1)
			o.thresholds = thresholds
			first := open(b, o)
			appendMillionACLs(b, first)
			join(b, first, longSession)
			waitForRunningSnapshots(b, first)
			want := fmt.Sprintf("%d %x", first.ACLs().Len(), first.Image().aclDigest)
			var openMillis, joinMillis, cpuMillis, peakKB float64
			for b.Loop() {
				cmd := exec.CommandContext(b.Context(), os.Args[0])
				cmd.Env = append(os.Environ(), joinEnv+"="+strings.Join(c.ListenAddrs(), ","))
				cmd.Stderr = os.Stderr
				out, err := cmd.Output()
				if err != nil {
					b.Fatalf("%v: %s", err, out)
				}
				measurements, ok := strings.CutPrefix(string(out), want)
				var childOpenMillis, childJoinMillis, childCPUMillis, childPeakKB float64
				_, err = fmt.Sscan(measurements, &childOpenMillis, &childJoinMillis, &childCPUMillis, &childPeakKB)
				if !ok || err != nil {
					b.Fatalf("a child says %q, want %s first", out, want)
				}
				openMillis += childOpenMillis
				joinMillis += childJoinMillis
				cpuMillis += childCPUMillis
				peakKB = max(peakKB, childPeakKB)
			}
			b.ReportMetric(float64(first.ACLs().Len()), "rules")
			b.ReportMetric(float64(first.Image().snapshot.bytes>>20), "snapshot-MB")
			b.ReportMetric(openMillis/float64(b.N), "ms/open")
			b.ReportMetric(joinMillis/float64(b.N), "ms/join")
			b.ReportMetric(cpuMillis/float64(b.N), "cpu-ms")
			b.ReportMetric(peakKB*1024/1e6, "rss-MB")
		})
	}
}

// BenchmarkPropagation measures the time from a call of Append at one broker until the change is in another broker's
// image.
func BenchmarkPropagation(b *testing.B) {
	c := newSharedCluster(b, 3)
	writingStore := open(b, remoteOptions(c, 1))
	images := make(chan int64, 1<<16)
	o := remoteOptions(c, 2)
	o.Changed = func(i *Image) { images <- i.Offset() }
	open(b, o)
	var acknowledged, visible time.Duration
	for b.Loop() {
		began := time.Now()
		if err := writingStore.Append(b.Context(), alice()); err != nil {
			b.Fatal(err)
		}
		acknowledged += time.Since(began)
		for <-images < writingStore.Image().Offset() {
		}
		visible += time.Since(began)
	}
	b.ReportMetric(float64(acknowledged.Microseconds())/float64(b.N), "µs/acknowledged")
	b.ReportMetric(float64(visible.Microseconds())/float64(b.N), "µs/visible")
}
