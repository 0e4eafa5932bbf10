package bench

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// report prints one sample as a benchmark result line, under the sub-benchmark name. b.ReportMetric would keep only the
// last round.
func report(b *testing.B, name string, value float64, unit string) {
	b.Helper()
	fmt.Fprintf(os.Stdout, "%s/%s\t1\t%.6g %s\n", b.Name(), name, value, unit)
}

// printProgress prints a comment line with the time of day.
func printProgress(format string, args ...any) {
	fmt.Fprintf(os.Stdout, "# %s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// fullOrShort returns full, or small with -short.
func fullOrShort[T any](full, small T) T {
	if testing.Short() {
		return small
	}
	return full
}

func micros(d time.Duration, n int) float64 { return float64(d.Nanoseconds()) / 1e3 / float64(n) }

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
