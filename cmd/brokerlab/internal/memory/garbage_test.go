package memory

import "testing"

func TestOnlyALargeHeapThatAllocatesSlowlyIsCollectedEarly(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		live      uint64
		perSecond float64
		want      int
	}{
		"before the first collection": {0, 0, 100},
		"small and idle":              {5 * mib, 0, 100},
		"large and busy":              {100 * mib, 60 * mib, 100},
		"large and slow":              {100 * mib, 4 * mib, 4 * garbageSeconds},
		"huge and idle":               {1000 * mib, 0, minGCPercent},
	} {
		if got := gcPercent(c.live, c.perSecond); got != c.want {
			t.Errorf("%s: gcPercent = %d, want %d", name, got, c.want)
		}
	}
}
