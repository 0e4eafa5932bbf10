package scenario

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// producerOn writes a scenario whose only broker has these configs, and returns its path.
func producerOn(t *testing.T, config string) string {
	t.Helper()
	return harness.WriteFile(t, t.TempDir(), "s.yaml", harness.OneTopic+harness.PlainSubnet+
		"nodes: {b: {kind: broker, config: {"+config+"}}}\nclients: {a: {count: 1, app: java-producer, topic: t}}\n"+untilWorking)
}

func TestALabLeavesTheDirectoryOfAnotherKafkaAlone(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		data := t.TempDir()
		harness.WriteFile(t, data, "meta.properties", "#\n#Tue Jan 05 02:43:07 UTC 2027\nnode.id=1\nversion=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n")
		for _, args := range [][]string{
			{producerOn(t, "log.dirs: "+data)},
			{producerOn(t, ""), "--set", "log.dirs=" + data},
			{producerOn(t, "metadata.log.dir: "+data)},
		} {
			r := harness.Run(t, "", harness.BinaryPath(t), append([]string{"run", target}, args...)...)
			if entries, err := os.ReadDir(data); r.Code != 2 || err != nil || len(entries) != 1 {
				t.Errorf("run %q = exit %d, and the directory has %v, %v; want 2 and no new file\n%s%s", args, r.Code, entries, err, r.Stdout, r.Stderr)
			}
		}
	})
}

func TestASecondRunUsesTheDirectoryOfTheFirst(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		data := filepath.Join(t.TempDir(), "data")
		file := producerOn(t, "log.dirs: "+data)
		for run := range 2 {
			code, r := harness.RunScenarios(t, file, target)
			if _, err := os.Stat(filepath.Join(data, "meta.properties")); code != 0 || err != nil {
				t.Fatalf("run %d = exit %d, %v, want 0 and data in the directory: %+v", run+1, code, err, r)
			}
		}
	})
}
