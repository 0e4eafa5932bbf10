package netlab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheEndOfALogShowsKafkasFatalError(t *testing.T) {
	const fatal = "[12:00] ERROR Exiting Kafka due to fatal exception during startup.\nConfigException: no cipher suites\n\tat frame\n"
	shutdown := strings.Repeat("[12:01] INFO shutting down\n", 40) + "last\n"
	if got := formatTail([]byte(fatal+shutdown), "log"); !strings.Contains(got, "ConfigException") {
		t.Errorf("the end of a log with a fatal error = %q, want that error", got)
	}
	if got := formatTail([]byte(shutdown), "log"); !strings.HasSuffix(got, "last") {
		t.Errorf("the end of another log = %q, want its last line", got)
	}
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, []byte(fatal+shutdown), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := logTailFrom(path, int64(len(fatal))); !strings.HasSuffix(got, "last") {
		t.Errorf("the end of a log after an earlier start's fatal error = %q, want its last line", got)
	}
}
