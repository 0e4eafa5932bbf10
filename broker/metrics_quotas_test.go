package broker

import "testing"

func TestUserLabelsAreSanitizedAsInKafka(t *testing.T) {
	const name, want = "CN=a b+*~_-.,é", "CN%3Da%20b%2B%2A%7E_-.%2C%C3%A9"
	if got := sanitizeUser(name); got != want {
		t.Errorf("sanitizeUser(%q) = %q, want %q", name, got, want)
	}
}
