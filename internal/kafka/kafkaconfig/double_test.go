package kafkaconfig

import (
	"math"
	"testing"
)

func TestDoublePrintsAsJavaDoes(t *testing.T) {
	t.Parallel()
	for want, f := range map[string]float64{
		"0.0": 0, "-0.0": math.Copysign(0, -1), "10.0": 10, "-1.5": -1.5, "0.001": 1e-3, "9.99E-4": 0.000999,
		"9999999.0": 9_999_999, "1.0E7": 1e7, "2.147483648E9": 1 << 31, "1.7976931348623157E308": math.MaxFloat64,
		"NaN": math.NaN(), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1),
	} {
		if got := FormatDouble(f); got != want {
			t.Errorf("FormatDouble(%v) = %s, want %s", f, got, want)
		}
	}
}
