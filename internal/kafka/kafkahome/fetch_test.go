package kafkahome

import (
	"errors"
	"os"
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

func TestFetchInstallsNothingIfAJarLacksItsPOM(t *testing.T) {
	for warning, named := range map[string]string{
		"org.apache.kafka:kafka-clients:jar:4.4.0 is missing, no dependency information available":                 "kafka-clients-4.4.0.pom",
		"org.apache.kafka:kafka_2.13:jar:4.4.0 is invalid, transitive dependencies (if any) will not be available": "kafka_2.13-4.4.0.pom",
		"org.apache.maven.plugins:maven-site-plugin:jar:3.3 is missing, no dependency information available":       "",
	} {
		fakeMaven(t, "echo '[WARNING] The POM for "+warning+"'; mkdir -p $out; touch $out/kafka_2.13-4.4.0.jar $out/kafka-clients-4.4.0.jar")
		dir := t.TempDir()
		_, err := Fetch(t.Context(), dir, "4.4.0", nil)
		installed, _ := os.ReadDir(dir)
		isRefused := err != nil && strings.Contains(err.Error(), named) && len(installed) == 0
		if isRefused != (named != "") || named == "" && err != nil {
			t.Errorf("Fetch after %q = %v, with the files %v; want a refusal only for the POM %q", warning, err, installed, named)
		}
	}
}

func TestFetchWorksForASudoUserWhomNothingKnows(t *testing.T) {
	sudoAsDirectoryUser(t, "", "")
	fakeMaven(t, "mkdir -p $out; touch $out/kafka_2.13-4.4.0.jar")
	if _, err := Fetch(t.Context(), t.TempDir(), "4.4.0", nil); err != nil {
		t.Errorf("Fetch = %v, want nil", err)
	}
}
