package kafkaconfig

import (
	"math"
	"strconv"
	"strings"
)

// FormatDouble formats a number as Java's Double.toString does: 1.0, 2.147483648E9, -Infinity.
func FormatDouble(f float64) string {
	const low, high = 1e-3, 1e7 // Java prints magnitudes in this range without an exponent
	switch magnitude := math.Abs(f); {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case f == 0 || magnitude >= low && magnitude < high:
		return withFraction(strconv.FormatFloat(f, 'f', -1, 64))
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'E', -1, 64), "E")
	n, _ := strconv.Atoi(exponent) // FormatFloat always writes a valid exponent
	return withFraction(mantissa) + "E" + strconv.Itoa(n)
}

func withFraction(digits string) string {
	if strings.Contains(digits, ".") {
		return digits
	}
	return digits + ".0"
}
