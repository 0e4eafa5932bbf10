package serverconfig_test

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// clusterOf returns a Kafka resource. metadata is the content of a mapping.
func clusterOf(metadata string) string {
	return "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata: {" + metadata + "}\nspec:\n  kafka:\n    listeners: []\n"
}

// poolOf returns a node pool, whose replicas are on line 9.
func poolOf(name, cluster string, replicas int) string {
	return fmt.Sprintf("apiVersion: kafka.strimzi.io/v1\nkind: KafkaNodePool\nmetadata:\n  name: %s\n"+
		"  labels:\n    strimzi.io/cluster: %s\nspec:\n  roles: [broker]\n  replicas: %d\n", name, cluster, replicas)
}

type fileTexts map[string]string

// clusterDirectory writes the cluster "a" with three brokers, and then the further files.
func clusterDirectory(t *testing.T, further fileTexts) string {
	t.Helper()
	dir := t.TempDir()
	all := fileTexts{"kafka.yaml": clusterOf("name: a, namespace: prod"), "pool.yaml": poolOf("p", "a", 3)}
	maps.Copy(all, further)
	for name, text := range all {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// brokersAt returns the number of brokers with its place, or the error. Paths are relative to dir.
func brokersAt(dir, path string, o serverconfig.Options) string {
	file, err := serverconfig.Read(filepath.Join(dir, path), o)
	text := fmt.Sprint("error: ", err)
	if err == nil {
		text = fmt.Sprintln(file.CountBrokers())
	}
	return strings.ReplaceAll(text, dir+"/", "")
}

func TestAClusterHasThePoolsThatCarryItsLabel(t *testing.T) {
	t.Parallel()
	const three, five = "3 pool.yaml:9", "5 pool.yaml:9"
	second := poolOf("q", "a", 2)
	inNamespace := func(name string) string {
		return strings.Replace(second, "  labels", "  namespace: "+name+"\n  labels", 1)
	}
	for name, tc := range map[string]struct {
		files             fileTexts
		file, asDirectory string // the latter if it differs
	}{
		"one pool":              {file: three},
		"a second pool":         {files: fileTexts{"a.yml": second}, file: five},
		"its namespace":         {files: fileTexts{"q.yaml": inNamespace("prod")}, file: five},
		"another namespace":     {files: fileTexts{"q.yaml": inNamespace("test")}, file: three},
		"another cluster":       {files: fileTexts{"q.yaml": poolOf("p", "b", 2)}, file: three},
		"a subdirectory":        {files: fileTexts{"pools/q.yaml": second}, file: three, asDirectory: five},
		"a copy":                {files: fileTexts{"q.yaml": "# a copy\n" + poolOf("p", "a", 3)}, file: three},
		"two definitions":       {files: fileTexts{"q.yaml": poolOf("p", "a", 1)}, file: "at pool.yaml:1 and at q.yaml:1"},
		"a patch":               {files: fileTexts{"q.yaml": poolOf("p", "", 1)}, file: "at pool.yaml:1 and at q.yaml:1"},
		"a damaged pool":        {files: fileTexts{"q.yaml": second + "\tstorage: {}\n"}, file: "error: q.yaml:10:"},
		"another's damage":      {files: fileTexts{"q.yaml": poolOf("q", "b", 2) + "\tstorage: {}\n"}, file: three},
		"a directive":           {files: fileTexts{"q.yaml": second + "  {{- if .more }}\n  a: b\n"}, file: "error: q.yaml:10:"},
		"a cluster of its name": {files: fileTexts{"q.yaml": clusterOf("name: a") + "---\n" + poolOf("p", "a", 1)}, file: three, asDirectory: "(kafka.yaml:1 and q.yaml:1)"},
		"a cluster of its own":  {files: fileTexts{"q.yaml": clusterOf("name: b")}, file: three, asDirectory: "(a, b): choose one with --service"},
		"files that are not applied": {files: fileTexts{
			"q.yaml.bak": second, "README.md": second, ".old/q.yaml": second, "apply.sh": second, "test.py": second,
			"backup.tar": "\x00" + second,
		}, file: three},
		"unrelated files": {files: fileTexts{
			"broken.yaml": "apiVersion: v1\nkind: [\n", "values.yaml": "kind: KafkaNodePool\nreplicas: {{ x }\n", "data.json": "\x00\x01",
			"user.yaml": kafkaUser + "\tspec: {}\n",
		}, file: three},
	} {
		dir := clusterDirectory(t, tc.files)
		if tc.asDirectory == "" {
			tc.asDirectory = tc.file
		}
		for path, want := range map[string]string{"kafka.yaml": tc.file, ".": tc.asDirectory} {
			if got := brokersAt(dir, path, serverconfig.Options{}); !strings.Contains(got, want) {
				t.Errorf("%s: %s gives %q, want %q", name, path, got, want)
			}
		}
	}
}

func TestOneOfADirectorysClustersIsChosenByName(t *testing.T) {
	t.Parallel()
	dir := clusterDirectory(t, fileTexts{"b/kafka.yaml": clusterOf("name: b"), "b/pool.yaml": poolOf("p", "b", 7), "empty/a.txt": ""})
	for service, want := range map[string]string{"a": "3 pool.yaml:9\n", "b": "7 b/pool.yaml:9\n"} {
		if got := brokersAt(dir, ".", serverconfig.Options{Service: service}); got != want {
			t.Errorf("%s: %q, want %q", service, got, want)
		}
	}
	if got := brokersAt(dir, "empty", serverconfig.Options{}); !strings.Contains(got, "server.properties") {
		t.Errorf("a directory without a cluster: %q, want what to name instead", got)
	}
}

func TestPipesLinksAndHugeFilesBesideAClusterDoNotStopIt(t *testing.T) {
	t.Parallel()
	dir := clusterDirectory(t, fileTexts{"dump.json": `{"apiVersion": "v1"`})
	for _, err := range []error{
		syscall.Mkfifo(dir+"/pipe.yaml", 0o600), os.Truncate(dir+"/dump.json", 1<<36),
		os.Symlink("kafka.yaml", dir+"/link.yaml"), os.Symlink("gone", dir+"/current"), os.Symlink(".", dir+"/loop"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{"kafka.yaml", "link.yaml", "."} {
		if got := brokersAt(dir, path, serverconfig.Options{}); got != "3 pool.yaml:9\n" {
			t.Errorf("%s: %q, want three brokers", path, got)
		}
	}
}

func TestAResourceFromADescriptorHasNoNeighbours(t *testing.T) {
	t.Parallel()
	dir := clusterDirectory(t, nil)
	var paths []string
	for _, name := range []string{"kafka.yaml", "pool.yaml"} {
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close() //nolint:gocritic // both stay open for the test
		paths = append(paths, fmt.Sprint(file.Fd()))
	}
	if got := brokersAt("/dev/fd", paths[0], serverconfig.Options{}); got != "0 \n" {
		t.Errorf("%q, want no number of brokers", got)
	}
}

func TestANeighbourThatCannotBeReadIsReported(t *testing.T) {
	t.Parallel()
	dir := clusterDirectory(t, fileTexts{"private.yaml": ""})
	refusing := func(name string, err error) serverconfig.Options {
		return serverconfig.Options{Check: func(path string) error { return map[string]error{name: err}[filepath.Base(path)] }}
	}
	for _, path := range []string{"kafka.yaml", "."} {
		if got := brokersAt(dir, path, refusing("pool.yaml", fs.ErrPermission)); !strings.HasPrefix(got, "error: ") {
			t.Errorf("%s with a refused pool: %q, want an error", path, got)
		}
		if got := brokersAt(dir, path, refusing("pool.yaml", fs.ErrNotExist)); got != "0 \n" {
			t.Errorf("%s with a pool that is left out: %q, want no number of brokers", path, got)
		}
	}
	file, err := serverconfig.Read(dir+"/kafka.yaml", refusing("private.yaml", fs.ErrPermission))
	if err != nil || len(file.Warnings) != 1 {
		t.Errorf("with another refused file: %+v, %v, want one warning", file, err)
	}
}
