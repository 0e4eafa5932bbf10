package topology

import (
	"os"
	"path/filepath"
	"testing"
)

func TestExecNodeStartsInLabFileDirectoryOnlyIfItNamesAFileThere(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"lb.cfg", "my lb.cfg"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for cmd, want := range map[string]string{
		`[haproxy, -f, lb.cfg]`:          dir,
		`[haproxy, -f, my lb.cfg]`:       dir,
		`exec lb --config="./lb.cfg"`:    dir,
		`[haproxy, -f, /lb.cfg]`:         "",
		`[python3, -m, http.server]`:     "",
		`python3 -m http.server -d . 80`: "",
	} {
		lab, err := Parse(filepath.Join(dir, "lab.yaml"), []byte("name: x\nnodes:\n  lb:\n    kind: exec\n    cmd: "+cmd+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := lab.Nodes[0].Dir; got != want {
			t.Errorf("directory of %s = %q, want %q", cmd, got, want)
		}
	}
}
