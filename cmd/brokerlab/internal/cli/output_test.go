package cli

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
)

func TestJSONLogEscapesTerminalControlCharacters(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	evil := "CN=\u009b2J\x1b[2J\u202e\x7f"
	slog.New(slog.NewJSONHandler(JSONWriter{&out}, nil)).Info("listed connections", slog.String("principal", evil))
	var line struct{ Principal string }
	if err := json.Unmarshal([]byte(out.String()), &line); err != nil || line.Principal != evil || strings.ContainsAny(out.String(), "\u009b\x1b\u202e\x7f") {
		t.Errorf("log line = %q, %v", out.String(), err)
	}
}
