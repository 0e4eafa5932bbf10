package kit

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// NeedJavaHome returns the directory of an installed JDK of a feature release, or skips the test.
func NeedJavaHome(tb testing.TB, release int) string {
	tb.Helper()
	programs, _ := filepath.Glob("/usr/lib/jvm/*/bin/java")
	version := regexp.MustCompile(fmt.Sprintf(`"%d[."+]`, release))
	for _, java := range programs {
		if out, _ := exec.CommandContext(tb.Context(), java, "-fullversion").CombinedOutput(); version.Match(out) { //nolint:gosec // runs an installed Java
			return filepath.Dir(filepath.Dir(java))
		}
	}
	tb.Skipf("missing dependency: Java %d is not installed in /usr/lib/jvm", release)
	return ""
}

// JavaForSASL returns a java program on which a release of Kafka can log in with SASL. Kafka 3.7 and 3.8 need
// Subject.getSubject, which Java 23 disabled.
func JavaForSASL(tb testing.TB, kafkaVersion string) string {
	tb.Helper()
	if strings.HasPrefix(kafkaVersion, "3.7.") || strings.HasPrefix(kafkaVersion, "3.8.") {
		return filepath.Join(NeedJavaHome(tb, 17), "bin", "java")
	}
	return "java"
}
