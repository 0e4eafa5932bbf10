package kafkahome

import (
	"errors"
	"strings"
	"testing"
)

func TestFetchDistinguishesAnUnreachableRepositoryFromOtherFailures(t *testing.T) {
	const (
		metadata = "[WARNING] Could not transfer metadata org.apache.maven.plugins/maven-metadata.xml from/to m (https://repo): "
		artifact = "[ERROR] Failed to execute goal on project kafka-home: Could not transfer artifact a:b:pom:1 from/to m (https://repo): "
		noPlugin = "\n[ERROR] No plugin found for prefix 'dependency' in the current project -> [Help 1]"
	)
	for _, c := range []struct {
		log         string
		unreachable bool
		shown       string
	}{
		{metadata + "transfer failed for https://repo/maven-metadata.xml" + noPlugin, true, "https://repo"},
		{metadata + "repo: Temporary failure in name resolution" + noPlugin, true, "name resolution"},
		{artifact + "Connect to repo:443 failed: Connection refused", true, "Connection refused"},
		{metadata + "status code: 401, reason phrase: Unauthorized (401)" + noPlugin, false, "401"},
		{artifact + "Checksum validation failed", false, "Checksum"},
		{metadata + "transfer failed\n[ERROR] No space left on device", false, "No space"},
	} {
		fakeMaven(t, "cat <<'END'\n"+c.log+"\nEND\nexit 1")
		_, err := Fetch(t.Context(), t.TempDir(), "4.4.0", nil)
		if err == nil || errors.Is(err, ErrUnreachable) != c.unreachable || !strings.Contains(err.Error(), c.shown) {
			t.Errorf("Fetch after %q = %v, want unreachable: %t, and %q", c.log, err, c.unreachable, c.shown)
		}
	}
}
