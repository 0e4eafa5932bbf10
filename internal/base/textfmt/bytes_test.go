package textfmt

import "testing"

func TestSizesAreReadInPowersOf1024InEverySpelling(t *testing.T) {
	t.Parallel()
	for want, spellings := range map[int64][]string{
		0:         {"0", "0B", "0g"},
		100:       {"100", "100B", "100 b"},
		102:       {"0.1KiB"},
		64 << 10:  {"64k", "64kB", "64KB", "64Ki", "64KiB", "65536"},
		512 << 20: {"512m", "512M", "0512m", "512MB", "512Mi", "512MiB", "512mib", " 512  MiB\n", ".5g", "524288k"},
		3 << 29:   {"1.5g", "1.5 GB", "1.5Gi", "1.5GiB", "1536Mi"},
		1 << 40:   {"1T", "1Ti", "1TiB"},
	} {
		for _, text := range spellings {
			if got, err := ParseBytes(text); got != want || err != nil {
				t.Errorf("ParseBytes(%q) = %d, %v, want %d", text, got, err, want)
			}
		}
	}
}

func TestWhatIsNotASizeIsRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "GiB", ".", "1.2.3g", "-1G", "8 apples", "1e3", "0x10", "NaN", "1,5g", "1 000", "268435456i", "5iB", "1Mbit", "1MiB/s",
		"-Xmx1g", "1g -Da=b", "1024TiB", "9999999T", "99999999999999999999",
	} {
		if got, err := ParseBytes(text); err == nil {
			t.Errorf("ParseBytes(%q) = %d, want an error", text, got)
		}
	}
}

func TestSizesHaveOneDecimalFromAKibibyteUp(t *testing.T) {
	t.Parallel()
	for n, want := range map[float64]string{
		0: "0 B", 12.4: "12 B", 1023: "1023 B", 1024: "1.0 KiB", 10_230: "10.0 KiB", 12_600: "12.3 KiB", 1000 << 10: "1000.0 KiB",
		1 << 20: "1.0 MiB", 3 << 40: "3.0 TiB", -100: "-100 B", -12_600: "-12.3 KiB",
	} {
		if got := Bytes(n); got != want {
			t.Errorf("Bytes(%v) = %q, want %q", n, got, want)
		}
	}
}

func TestSizesForJavaAreWholeNumbers(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64]string{1 << 30: "1g", 3 << 29: "1536m", 2049 << 10: "2049k", 1288490188: "1288490188", 1 << 40: "1024g"} {
		if got := JavaBytes(n); got != want {
			t.Errorf("JavaBytes(%d) = %q, want %q", n, got, want)
		}
	}
}
