package textfmt

import (
	"testing"
	"time"
)

func TestAgesHaveTwoUnits(t *testing.T) {
	t.Parallel()
	for millis, want := range map[int64]string{0: "0s", 12: "12ms", 1234: "1.2s", 61_000: "1m1s", 3_720_000: "1h2m", 90_000_000: "1d1h"} {
		if got := Age(time.Duration(millis) * time.Millisecond); got != want {
			t.Errorf("age(%d ms) = %s, want %s", millis, got, want)
		}
	}
}

func TestSizesHaveOneDecimalFromAKibibyteUp(t *testing.T) {
	t.Parallel()
	for n, want := range map[uint64]string{0: "0 B", 1023: "1023 B", 1024: "1.0 KiB", 12_600: "12.3 KiB", 1000 << 10: "1000.0 KiB", 1 << 20: "1.0 MiB", 3 << 40: "3.0 TiB"} {
		if got := Bytes(n); got != want {
			t.Errorf("byteCount(%d) = %q, want %q", n, got, want)
		}
	}
}
