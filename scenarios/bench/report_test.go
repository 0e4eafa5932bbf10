package bench

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// report prints one sample as a benchmark result line, as if it came from a sub-benchmark with the given name.
// b.ReportMetric is not used, because it would keep only the last round's sample.
func report(b *testing.B, name string, value float64, unit string) {
	b.Helper()
	fmt.Fprintf(os.Stdout, "%s/%s\t1\t%.6g %s\n", b.Name(), name, value, unit)
}

// printProgress prints a comment line with the time of day.
func printProgress(format string, args ...any) {
	fmt.Fprintf(os.Stdout, "# %s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// fullOrShort returns its first argument in a normal run, and its second with the -short flag.
func fullOrShort[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

func micros(d time.Duration, n int) float64 { return float64(d.Nanoseconds()) / 1e3 / float64(n) }

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
