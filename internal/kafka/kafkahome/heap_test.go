package kafkahome

import "testing"

func TestAHeapSizeIsReadAsJavaReadsIt(t *testing.T) {
	for text, want := range map[string]int64{
		"512m": 512 << 20, "512M": 512 << 20, "0512m": 512 << 20, "2g": 2 << 30, "1T": 1 << 40, "2048k": 2 << 20, "268435456": 256 << 20,
		"": 0, "512": 0, "1m": 0, "0g": 0, "-1g": 0, "1.5g": 0, "512MB": 0, "512MiB": 0, "512 m": 0, "-Xmx1g": 0, "1g -Da=b": 0, "1g\n": 0,
		"2048Ki": 2 << 20, "384Mi": 384 << 20, "2Gi": 2 << 30, "1Ti": 1 << 40, "268435456i": 0,
		"9999999999t": 0, "99999999999999999999": 0,
	} {
		got, err := ParseHeap(text)
		if got != want || (err != nil) != (want == 0) {
			t.Errorf("ParseHeap(%q) = %d, %v, want %d", text, got, err, want)
		}
	}
}
