package acltraffic

import "testing"

func TestThePrefixOfAGeneratedNameHasNoRandomPart(t *testing.T) {
	const fixed = "(not generated)"
	for name, want := range map[string]string{
		"console-consumer-4711":                          "console-consumer-",
		"console-consumer-7":                             "console-consumer-",
		"anonymous.3f2a9c1e-0b7d-4c55-9e10-6a1f2b3c4d5e": "anonymous.",
		"3f2a9c1e-0b7d-4c55-9e10-6a1f2b3c4d5e":           "",
		"app-9f3e12345ab":                                "app-",
		"9f3e12345ab":                                    "",
		"worker48213":                                    "worker",
		"v2024":                                          "",
		"billing-v2":                                     fixed,
	} {
		got, isGenerated := generatedPrefix(name)
		if !isGenerated {
			got = fixed
		}
		if got != want {
			t.Errorf("generatedPrefix(%q) = %q, want %q", name, got, want)
		}
	}
}
