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
