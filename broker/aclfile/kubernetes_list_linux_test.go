package aclfile

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// BenchmarkKubectlList reports the peak RSS of commands that read 63 MiB of KafkaUsers.
func BenchmarkKubectlList(b *testing.B) {
	binary := testenv.Binary(b)
	for _, output := range []string{"yaml", "json"} {
		file := filepath.Join(b.TempDir(), "users."+output)
		if err := os.WriteFile(file, []byte(kubectlList(b, output, 63<<20)), 0o600); err != nil {
			b.Fatal(err)
		}
		// A child's Maxrss starts at the peak of its parent, so reset that.
		debug.FreeOSMemory()
		if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
			b.Fatal(err)
		}
		for _, command := range []string{"export --to jsonl", "export --to strimzi", "lint"} {
			b.Run(output+"/"+command, func(b *testing.B) {
				var peak int64
				for b.Loop() {
					var stderr strings.Builder
					cmd := exec.Command(binary, append(strings.Fields("acls "+command), file)...)
					cmd.Stderr = &stderr
					if err := cmd.Run(); err != nil {
						b.Fatalf("%v: %s", err, &stderr)
					}
					peak = max(peak, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss<<10)
				}
				b.ReportMetric(float64(peak)/1e6, "peak-MB")
			})
		}
	}
}
