package kafkaversion

import (
	"archive/zip"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

func TestOldestRequestVersionsAreThoseOfTheReleases(t *testing.T) {
	for _, version := range []string{"4.3.0", "4.4.0"} {
		t.Run(version, func(t *testing.T) {
			home, err := kafkahome.Find(version)
			if err != nil {
				t.Skip("missing dependency:", err)
			}
			compareWithJar(t, version, filepath.Join(home.Folder, "libs", "kafka-clients-"+version+".jar"))
		})
	}
}

// compareWithJar checks a release against the request definitions in its kafka-clients jar.
func compareWithJar(t *testing.T, version, path string) {
	t.Helper()
	release, err := ParseRelease(version)
	if err != nil {
		t.Fatal(err)
	}
	jar, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer jar.Close()
	files, err := fs.Glob(jar, "common/message/*Request.json")
	if err != nil || len(files) < 80 {
		t.Fatalf("%s has %d request definitions, %v; want at least 80", path, len(files), err)
	}
	for _, file := range files {
		text, err := fs.ReadFile(jar, file)
		if err != nil {
			t.Fatal(err)
		}
		field := func(name string) string {
			return string(regexp.MustCompile(`"` + name + `"\s*:\s*"?(\w+)`).FindSubmatch(text)[1])
		}
		key, _ := strconv.ParseInt(field("apiKey"), 10, 16)
		api, name := kmsg.Key(key), strings.TrimSuffix(field("name"), "Request")
		if got := strconv.Itoa(int(release.Oldest[api])); got != field("validVersions") && !NodesOnly(api) {
			t.Errorf("oldest version of %s in %s = %s, want %s", name, version, got, field("validVersions"))
		}
		if got := RequestName(api); got != name {
			t.Errorf("RequestName(%d) = %s, want %s", api, got, name)
		}
	}
}

func TestOnlyKafka400RefusesTheFirstVersionsOfJoinGroup(t *testing.T) {
	for version, want := range map[string]int16{"4.0": 2, "4.0.0": 2, "4.0.1": 0, "4.1": 0, "4.4.0": 0} {
		if release, err := ParseRelease(version); err != nil || release.Oldest[kmsg.JoinGroup] != want {
			t.Errorf("ParseRelease(%s) accepts JoinGroup from v%d, %v; want v%d", version, release.Oldest[kmsg.JoinGroup], err, want)
		}
	}
}

func TestAReleaseWhoseRequestVersionsAreNotKnownIsRefused(t *testing.T) {
	for _, version := range []string{"", "4", "3.9.1", "4.0.9", "4.5", "8.0.0", "4.4-IV1"} {
		if _, err := ParseRelease(version); err == nil || !strings.Contains(err.Error(), "allowed: 4.0.0") {
			t.Errorf("ParseRelease(%q) = %v, want an error with the known releases", version, err)
		}
	}
}
