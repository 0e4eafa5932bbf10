package pathrefs_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/gitbase"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
)

// workTree writes files into a new directory, and returns it as a repository that tracks all of them.
func workTree(t *testing.T, files map[string]string) *gitbase.Base {
	t.Helper()
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	base := &gitbase.Base{Top: top}
	for name, text := range files {
		path := filepath.Join(top, name)
		if err = os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err = os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		base.Tracked = append(base.Tracked, name)
	}
	return base
}

func TestSearchFindsAChangedFileOnlyIfAScriptMayUseIt(t *testing.T) {
	for script, isUsed := range map[string]bool{
		"bash ../shared/team-1.sh":                   true,
		"bash shared/team-1.sh":                      true, // from the root of the repository
		"bash ../shared/team-*.sh":                   true,
		"bash ../shared/team-${N}.sh":                true,
		`bash "$(dirname "$0")/../shared/team-1.sh"`: true,
		"bash /mnt/team-1.sh":                        true, // in a container
		"run-parts ../shared":                        true,
		"bash ../lib/all.sh":                         true,
		"bash ../shared/team-?.sh":                   true,
		"bash ../shared/team-[0-9].sh":               true,
		"bash ../shared/team-{1,2}.sh":               true,
		"bash ../shared/team-$(N).sh":                true,
		`bash "../shared/team-"$N.sh`:                true,
		`run("../shared/team-%d.sh")`:                true,
		"bash ../{shared,lib}/team-1.sh":             true,
		"bash ../shared/other-?.sh":                  false,
		"go run ../app/main.go":                      false, // source code is not followed
		"bash ../shared/other.sh":                    false,
		"bash ../shared/other*.sh":                   false,
		"# bash ../shared/team-1.sh":                 false,
		"cat ../README.md":                           false,
	} {
		base := workTree(t, map[string]string{
			"prod/run.sh": script, "lib/all.sh": "bash ../shared/team-1.sh", "README.md": "Run shared/team-1.sh",
			"shared/team-1.sh": "echo", "shared/other.sh": "echo", "app/main.go": `var x = "../shared/team-1.sh"`,
		})
		changed := filepath.Join(base.Top, "shared", "team-1.sh")
		var want []string
		if isUsed {
			want = []string{changed}
		}
		prod := filepath.Join(base.Top, "prod")
		search := pathrefs.NewSearch(base, pathrefs.Changes{changed: {nil, nil}}, prod, func(string) bool { return false })
		if got := slices.Collect(maps.Keys(search.From(filepath.Join(prod, "run.sh")))); !slices.Equal(got, want) {
			t.Errorf("From(%q) = %q, want %q", script, got, want)
		}
	}
}

func TestOnlyAnExistingPathOutsideLeavesADirectory(t *testing.T) {
	for script, leaves := range map[string]bool{
		"bash ../grant.sh": true, "bash ./grant.sh": false, "bash ../prod/grant.sh": false, "bash ../missing.sh": false,
	} {
		top := workTree(t, map[string]string{"prod/run.sh": script, "prod/grant.sh": "echo", "grant.sh": "echo"}).Top
		var want []string
		if leaves {
			want = []string{filepath.Join(top, "grant.sh")}
		}
		prod := filepath.Join(top, "prod")
		if got := pathrefs.Leaving(prod, filepath.Join(prod, "run.sh")); !slices.Equal(got, want) {
			t.Errorf("Leaving(%q) = %q, want %q", script, got, want)
		}
	}
}

func TestExcludeMatchesANameAtAnyDepthAndAPathFromTheTop(t *testing.T) {
	for _, c := range []struct{ pattern, excluded, kept string }{
		{"*.tf", "env/main.tf", "env/main.tfvars"},
		{"legacy", "env/legacy/a.sh", "env/legacy2/a.sh"},
		{"./revoke.sh", "revoke.sh", "env/revoke.sh"},
		{"env/*/test", "env/dev/test/a.sh", "env/dev/eu/test/a.sh"},
		{"env/**/test", "env/dev/eu/test/a.sh", "test/a.sh"},
		{"acls/dev", "dev/a.sh", "prod/a.sh"}, // with the name of the reviewed directory
	} {
		for path, want := range map[string]bool{c.excluded: true, c.kept: false} {
			if got := pathrefs.Excludes([]string{c.pattern}, []string{"acls"}, path); got != want {
				t.Errorf("Excludes(%q, %q) = %t, want %t", c.pattern, path, got, want)
			}
		}
	}
}
