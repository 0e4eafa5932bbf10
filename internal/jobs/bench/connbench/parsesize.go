package connbench

import (
	"fmt"
	"strconv"
	"strings"
)

// ParseSize parses a size such as 8GiB, 768Mi, 512m or 1073741824, in powers of 1024. GB and G are GiB.
func ParseSize(text string) (int64, error) {
	trimmed := strings.ToLower(strings.TrimSpace(text))
	unit := strings.TrimLeft(trimmed, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(trimmed, unit), 64)
	shift, isUnit := map[string]int{
		"": 0, "b": 0,
		"k": 10, "kb": 10, "ki": 10, "kib": 10,
		"m": 20, "mb": 20, "mi": 20, "mib": 20,
		"g": 30, "gb": 30, "gi": 30, "gib": 30,
		"t": 40, "tb": 40, "ti": 40, "tib": 40,
	}[strings.TrimSpace(unit)]
	const tooLarge = 1 << 50
	bytes := n * float64(int64(1)<<shift)
	inRange := bytes >= 1 && bytes < tooLarge
	if err == nil && isUnit && inRange {
		return int64(bytes), nil
	}
	return 0, fmt.Errorf("invalid size %q (example: 8GiB)", text)
}
