//go:build linux

package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestTheDemoShowsThreeResultsWithoutALab(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	if err := show(t.Context(), &out); err != nil || strings.Count(out.String(), "✓") != 3 {
		t.Errorf("show = %v, want three results:\n%s", err, &out)
	}
}

func TestTheDemoFailsIfTheBrokerAllowsTooMuch(t *testing.T) {
	t.Parallel()
	for kip, config := range map[string]string{
		"KIP-1015": fmt.Sprint("max.ssl.connections=", tlsLimit+1),
		"KIP-1276": "super.users=User:ANONYMOUS",
	} {
		if err := show(t.Context(), io.Discard, config); err == nil || !strings.Contains(err.Error(), kip) {
			t.Errorf("show with %s = %v, want a failure of %s", config, err, kip)
		}
	}
}
