package wire

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestShortenListDropsRepeatedEntriesInLinearTime(t *testing.T) {
	entries := make([]string, 6000)
	for i := range entries {
		entries[i] = strconv.Itoa(1000 + i)
	}
	want := strings.Join(entries, ",")
	list := want + strings.Repeat(", 6999", 2_000_000) // a search for each entry would take about half a minute
	began := time.Now()
	if got := ShortenList(list); got != want {
		t.Errorf("ShortenList = %d bytes, want the first %d", len(got), len(want))
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("ShortenList took %v", took)
	}
}
