package kit

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// KafkaClusterID is the cluster ID that [Kafka.Format] writes.
const KafkaClusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// Kafka is an installed release of Apache Kafka.
type Kafka struct {
	Libs string // the absolute path of the directory with its jars
	Java string // the program that runs it
}

// FindKafka looks for a release in BROKERLAB_KAFKA_DIR if that is set. Otherwise it looks in the repository's
// build/kafka, and then in the user's cache directory. It does not look for Java.
func FindKafka(version string) (Kafka, error) {
	dirs := []string{os.Getenv("BROKERLAB_KAFKA_DIR")}
	if dirs[0] == "" {
		dirs = []string{"../build/kafka", "../../build/kafka"} // tests run in e2e, or in a directory of it
		if cache, err := os.UserCacheDir(); err == nil {
			dirs = append(dirs, filepath.Join(cache, "brokerlab", "kafka"))
		}
	}
	for _, dir := range dirs {
		libs := filepath.Join(dir, version, "libs")
		if jars, _ := filepath.Glob(filepath.Join(libs, "kafka_*-"+version+".jar")); len(jars) > 0 {
			abs, err := filepath.Abs(libs)
			return Kafka{Libs: abs, Java: "java"}, err
		}
	}
	return Kafka{}, fmt.Errorf("no Apache Kafka %s in %s: make kafka fetches it", version, strings.Join(dirs, " or "))
}

// NeedKafka is like [FindKafka], but skips tb if the release or Java is not installed.
func NeedKafka(tb testing.TB, version string) Kafka {
	tb.Helper()
	kafka, err := FindKafka(version)
	if err == nil {
		_, err = exec.LookPath("java")
	}
	if err != nil {
		tb.Skip("missing dependency:", err)
	}
	return kafka
}

// QuickJVM returns JVM options that shorten the start and avoid extra GC and compiler work on other CPUs.
func QuickJVM() []string {
	return []string{"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-Djava.awt.headless=true"}
}

// Command returns the command line that runs a main class of the release, such as kafka.Kafka.
func (k Kafka) Command(jvmOptions []string, class string, args ...string) []string {
	return slices.Concat([]string{k.Java}, jvmOptions, []string{"-cp", k.Libs + "/*", class}, args)
}

// Format formats the data directories of a server.properties file. args are further flags of kafka-storage.sh format.
func (k Kafka) Format(ctx context.Context, propertiesFile string, args ...string) error {
	line := k.Command(QuickJVM(), "kafka.tools.StorageTool", "format", "-t", KafkaClusterID, "-c", propertiesFile)
	line = append(line, args...)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...) //nolint:gosec // runs an installed Kafka release
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("format Kafka's storage: %w\n%s", err, out)
	}
	return nil
}

// Start formats the storage of a node, starts it and waits until it is ready. It returns the node's process ID and its
// output. The node is killed when the test ends. jvmOptions must make Kafka log at level INFO. wrapper, if given, is a
// command that executes its further arguments.
func (k Kafka) Start(tb testing.TB, propertiesFile string, jvmOptions []string, wrapper ...string) (int, *Log) {
	tb.Helper()
	if err := k.Format(tb.Context(), propertiesFile); err != nil {
		tb.Fatal(err)
	}
	line := slices.Concat(wrapper, k.Command(jvmOptions, "kafka.Kafka", propertiesFile))
	cmd := exec.CommandContext(tb.Context(), line[0], line[1:]...) //nolint:gosec // runs an installed Kafka release
	log := &Log{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		_ = cmd.Wait() // the test's context is cancelled before cleanups run, which kills Kafka
		if tb.Failed() {
			tb.Logf("the end of Kafka's log:\n%s", LastLines(log.String(), LogTailLines))
		}
	})
	Eventually(tb, "Kafka starts", func() bool { return strings.Contains(log.String(), "Kafka Server started") })
	return cmd.Process.Pid, log
}
