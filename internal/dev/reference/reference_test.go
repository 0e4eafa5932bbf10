package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

func TestReferenceListsAPIsAndTheFieldsOfExtensionMessages(t *testing.T) {
	t.Parallel()
	var page strings.Builder
	if err := writeReference(t.Context(), &page, "../../.."); err != nil {
		t.Fatal(err)
	}
	for key, name := range protocol.DefaultKeys().Names() {
		if want := fmt.Sprintf("### %s, key %d\n", name, key); !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	for _, want := range []string{
		"| 0 | Produce | 3-13 | 3-13 | 3-13 |", "| 2 | ListOffsets | 1-10 | 1-10 | 1-11 |", "| 18 | ApiVersions |",
		// a field of a struct that is nested two levels deep
		"| &emsp;`TLS` | struct or absent |", "| &emsp;&emsp;`CipherSuite` | string | IANA name |",
		// a nested struct and one of its fields
		"| `Group` | struct | all ports together", "| &emsp;`ServedMax` | int64 |",
		"| `Cursor` | bytes or null |", "INVALID_REQUEST for an address filter",
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestGoErrorNamesConvertToKafkaNames(t *testing.T) {
	t.Parallel()
	for camel, want := range map[string]string{"InvalidRequest": "INVALID_REQUEST", "UnknownServerError": "UNKNOWN_SERVER_ERROR"} {
		if got := upperSnakeCase(camel); got != want {
			t.Errorf("upperSnakeCase(%q) = %q, want %q", camel, got, want)
		}
	}
}
