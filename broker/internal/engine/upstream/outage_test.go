package upstream

import "testing"

func TestJavaHashMatchesStringHashCode(t *testing.T) {
	for key, want := range map[string]int32{"": 0, "g": 103, "hello": 99162322, "\U0001F600": 1772899, "polygenelubricants": -2147483648} {
		if got := javaHash(key); got != want {
			t.Errorf("javaHash(%q) = %d, want %d", key, got, want)
		}
	}
}
