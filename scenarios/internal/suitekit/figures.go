package suitekit

import (
	"fmt"
	"math"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Round rounds v to one decimal place.
func Round(v float64) float64 { return math.Round(v*10) / 10 }

// FormatMillis formats a number of microseconds as milliseconds with one decimal place.
func FormatMillis(micros int64) string { return fmt.Sprintf("%.1f", float64(micros)/1000) }

// P99Millis returns the 99th percentile of a histogram of microseconds, in milliseconds. It returns 0 for nil.
func P99Millis(h *hdrhistogram.Histogram) float64 {
	if h == nil {
		return 0
	}
	return float64(h.ValueAtQuantile(99)) / 1000
}
