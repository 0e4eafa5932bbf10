package inspect

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

func TestSizesHaveOneDecimalFromAKibibyteUp(t *testing.T) {
	t.Parallel()
	for n, want := range map[uint64]string{0: "0 B", 1023: "1023 B", 1024: "1.0 KiB", 12_600: "12.3 KiB", 1000 << 10: "1000.0 KiB", 1 << 20: "1.0 MiB", 3 << 40: "3.0 TiB"} {
		if got := textfmt.Bytes(n); got != want {
			t.Errorf("byteCount(%d) = %q, want %q", n, got, want)
		}
	}
}
