package netlab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestANodeGetsOnlyDirectoriesThatAreUnusedOrALabs(t *testing.T) {
	t.Parallel()
	const kafkaMeta = "#\n#Tue Jan 05 02:43:07 UTC 2027\nnode.id=1\nversion=1\ncluster.id=real\n"
	root := t.TempDir()
	for path, content := range map[string]string{
		"real/meta.properties":             kafkaMeta,
		"zookeeper/meta.properties":        "version=0\nbroker.id=1\n",
		"no-meta/orders-0/0.log":           "",
		"reformatted/meta.properties":      kafkaMeta,
		"reformatted/brokerlab.properties": "cluster.id=lab\n",
		"marked/meta.properties":           kafkaMeta,
		"marked/brokerlab.properties":      kafkaMeta,
		"brokerlabs/meta.properties":       "#\nversion=1\ncluster.id=x\nnode.id=1\n",
		"volume/lost+found/file":           "",
		"volume/notes-1":                   "",
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, path)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, path), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("real", filepath.Join(root, "link")); err != nil {
		t.Fatal(err)
	}
	const both, neither = "broker kafka", ""
	for config, acceptedBy := range map[string]string{
		"":                                        both,
		"log.dirs: ROOT/new/below":                both,
		"log.dirs: ROOT/volume":                   both,
		"log.dirs: ROOT/marked":                   both,
		"log.dirs: relative":                      both,
		"log.dirs: ROOT/brokerlabs":               "broker",
		"log.dirs: ROOT/real":                     neither,
		"log.dirs: 'ROOT/new, ROOT/real/'":        neither,
		"log.dirs: '', log.dir: ROOT/real":        neither,
		"metadata.log.dir: ROOT/real":             neither,
		"log.dirs: ROOT/real/lab":                 neither,
		"log.dirs: ROOT/link/lab":                 neither,
		"log.dirs: ROOT/new/../link":              neither,
		"log.dirs: ../../../../../../..ROOT/real": neither,
		"log.dirs: ROOT/zookeeper":                neither,
		"log.dirs: ROOT/no-meta":                  neither,
		"log.dirs: ROOT/reformatted":              neither,
	} {
		for name, kind := range map[string]nodeKind{"broker": brokerKind{}, "kafka": kafkaKind{}} {
			lab := parseLab(t, "nodes: {b: {kind: "+name+", config: {"+strings.ReplaceAll(config, "ROOT", root)+"}}}")
			dir := labDir(t.TempDir())
			if err := kind.prepare(dir, &labState{Lab: lab}, &lab.Nodes[0], ""); err != nil {
				t.Fatal(err)
			}
			_, err := dir.checkedDataDirs(lab, &lab.Nodes[0])
			if want := strings.Contains(acceptedBy, name); (err == nil) != want {
				t.Errorf("a %s with %q: checkedDataDirs = %v, want it to be accepted: %t", name, config, err, want)
			}
		}
	}
}
