package kip

import "testing"

func TestAListOfKIPsIsReadInAnyOrderAndCase(t *testing.T) {
	for text, want := range map[string]string{
		"":                               "",
		"KIP-1015":                       "kip-1015",
		"kip-1329=93, kip-1276,kip-1015": "kip-1015,kip-1276,kip-1329=93",
		"kip-1329=95,kip-1329=95":        "kip-1329=95",
	} {
		if got, err := ParseImplemented(text); err != nil || got.String() != want {
			t.Errorf("ParseImplemented(%q) = %v, %v, want %s", text, got, err, want)
		}
	}
}

func TestAKIPThatCannotBeTestedAsWrittenIsRefused(t *testing.T) {
	for _, text := range []string{
		"kip-1324", "kip-1329", "kip-1329=", "kip-1329=x", "kip-1329=0", "kip-1329=3", "kip-1329=32768", "kip-1015=1", "1015",
		"kip-1015,", "kip-1329=95,kip-1329=96",
	} {
		if got, err := ParseImplemented(text); err == nil {
			t.Errorf("ParseImplemented(%q) = %v, want an error", text, got)
		}
	}
}
