package textfmt

import (
	"fmt"
	"math"
	"regexp"
	"strconv"

	"github.com/docker/go-units"
)

// sizePattern matches a size. Its groups are the number and the first letter of the unit.
var sizePattern = regexp.MustCompile(`(?i)\A\s*([\d.]+)\s*(?:([kmgt])i?)?b?\s*\z`)

// ParseBytes reads a size of a flag or a condition, in whole bytes. Every unit is a power of 1024, as for Java's -Xmx:
// 512m, 512MB, 512Mi and 512MiB are the same size. A number without a unit is a number of bytes.
func ParseBytes(text string) (int64, error) {
	if match := sizePattern.FindStringSubmatch(text); match != nil {
		n, err := units.RAMInBytes(match[1] + match[2])
		if inRange := n >= 0 && n < units.PiB; err == nil && inRange {
			return n, nil
		}
	}
	return 0, fmt.Errorf("invalid size %.100q: want a number with B, KiB, MiB, GiB or TiB, or with k, m, g or t, "+
		"below 1024TiB (examples: 512m, 1.5GiB)", text)
}

// Bytes formats a size in binary units, from 1 KiB up with one decimal. A size that is a difference may be negative.
func Bytes[N int | int64 | uint64 | float64](bytes N) string {
	format, size := "%.1f %s", math.Abs(float64(bytes))
	if size < units.KiB {
		format = "%.0f %s"
	}
	if bytes < 0 {
		format = "-" + format
	}
	return units.CustomSize(format, size, units.KiB, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"})
}

// JavaBytes formats a size as Java's -Xmx takes it, in the largest unit that loses nothing.
func JavaBytes(bytes int64) string {
	suffixes := []string{"", "k", "m", "g"}
	for len(suffixes) > 1 && bytes%units.KiB == 0 {
		bytes /= units.KiB
		suffixes = suffixes[1:]
	}
	return strconv.FormatInt(bytes, 10) + suffixes[0]
}
