package gitbase

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// inRepository changes to a new repository, and runs a script after its first commit. The script may use the parent directory.
// The test fails if it leaves a temporary file.
func inRepository(t *testing.T, script string) {
	t.Helper()
	const start = `unset $(git rev-parse --local-env-vars)
export GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com
put() { mkdir -p "$(dirname "$1")"; printf %s "${2-}" >"$1"; }
commit() { git add -A; git commit -qm change; }
blob() { git hash-object -w --stdin; }
tree() { printf '%s %s %s\t%s\n' "$@" | git mktree; }
commit_tree() { git update-ref HEAD "$(git commit-tree -m tree "$1")"; }
git init -q repo; cd repo
put kafka/acls old; put other/acls other; commit
`
	t.Chdir(t.TempDir())
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	shell(t, start+script)
	t.Chdir("repo")
	t.Cleanup(func() {
		if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
			t.Errorf("temporary files = %v, %v, want none", left, err)
		}
	})
}

func shell(t *testing.T, script string) {
	t.Helper()
	testenv.NeedPrograms(t, "git")
	if out, err := exec.Command("bash", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func openHead(t *testing.T, path string) *Base {
	t.Helper()
	base, err := Open(t.Context(), "HEAD", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { base.Close() })
	return base
}

// files has the content of each file, or "-> TARGET" for a link.
type files map[string]string

func wantFiles(t *testing.T, directory string, want files) {
	t.Helper()
	got := files{}
	err := filepath.WalkDir(directory, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, _ := filepath.Rel(directory, path)
		if target, notLink := os.Readlink(path); notLink == nil {
			got[name] = "-> " + target
			return nil
		}
		content, err := os.ReadFile(path)
		got[name] = string(content)
		return err
	})
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("files = %q, %v, want %q", got, err, want)
	}
}

func TestCopyMatchesThePathAtTheRevision(t *testing.T) {
	old := files{"acls": "old"}
	for name, c := range map[string]struct {
		script, path, shown string
		want                files
	}{
		"edited":             {"put kafka/acls new; put kafka/more; git add -A", "kafka/", "kafka", old},
		"deleted":            {"rm -r kafka", "kafka", "kafka", old},
		"deleted file":       {"rm -r kafka", "kafka/acls", "kafka/acls", files{".": "old"}},
		"new":                {"put a/b/acls", "a/b", "a/b", nil},
		"new file":           {"put kafka/more", "kafka/more", "kafka/more", nil},
		"root":               {"", ".", ".", files{"kafka/acls": "old", "other/acls": "other"}},
		"second work tree":   {"git worktree add -q ../second; put kafka/acls new; commit", "../second/kafka", "kafka", old},
		"link from outside":  {`ln -s "$PWD/kafka" ../link`, "../link", "kafka", old},
		"link to a file":     {"ln -s repo/kafka/acls ../link", "../link", "kafka/acls", files{".": "old"}},
		"parent of a link":   {"ln -s repo/other ../link", "../link/../kafka", "kafka", old},
		"redirected link":    {"ln -s kafka live; commit; ln -sfn other live", "live", "kafka", old},
		"replaced by a link": {"rm -r kafka; ln -s other kafka", "kafka", "kafka", old},
		"unusual names":      {`put $':k*/a\n\t"é' x; commit`, ":k*", ":k*", files{"a\n\t\"é": "x"}},
		"links below":        {"ln -s ../../x kafka/out; commit", "kafka", "kafka", files{"acls": "old", "out": "-> ../../x"}},
		"like a repository":  {"git init -q --bare kafka", "kafka", "kafka", old},
	} {
		t.Run(name, func(t *testing.T) {
			inRepository(t, c.script)
			t.Setenv("GIT_DIR", "elsewhere")
			base := openHead(t, c.path)
			wantFiles(t, base.Path, c.want)
			if want := c.want == nil; base.Missing != want {
				t.Errorf("Missing = %v, want %v", base.Missing, want)
			}
			if got := base.Shown("in " + base.Path); got != "in HEAD:"+c.shown {
				t.Errorf("Shown = %q, want in HEAD:%s", got, c.shown)
			}
		})
	}
}

func TestFileIsCopiedWithTheFilesItMayReferTo(t *testing.T) {
	inRepository(t, "put app/.env A=1; ln -s ../kafka/acls app/compose.yml; commit; put app/.env A=2; rm -r other")
	directory := filepath.Dir(openHead(t, "app/compose.yml").Path)
	wantFiles(t, directory, files{".env": "A=1", "compose.yml": "-> ../kafka/acls"})
	wantFiles(t, filepath.Join(directory, "..", "other"), files{"acls": "other"})
}

func TestOnlyIgnoredFilesThatNeitherSideTracksAreListed(t *testing.T) {
	inRepository(t, `put kafka/gen/acls; put kafka/was.tmp; commit
put .gitignore $'*.tmp\ngen/\ncache/'; git rm -qr --cached kafka/gen kafka/was.tmp
for f in a.tmp staged.tmp gen/more cache/x/y new/acls new/b.tmp ../other/c.tmp; do put kafka/$f; done
git add -f kafka/staged.tmp`)
	for path, want := range map[string][]string{
		"kafka":          {"a.tmp", "cache", "gen/more", "new/b.tmp"},
		"kafka/gen":      {"more"},
		"kafka/gen/acls": nil,
		"kafka/new":      {"b.tmp"},
	} {
		if got := openHead(t, path).Ignored; !slices.Equal(got, want) {
			t.Errorf("Ignored of %s = %q, want %q", path, got, want)
		}
	}
}

func TestSubmodulesOfBothSidesAreListedAndNotCopied(t *testing.T) {
	inRepository(t, `for m in absent moved removed same staged; do git clone -q . kafka/$m; done; commit
for m in moved staged; do git -C kafka/$m commit -qm next --allow-empty; done
git clone -q . kafka/added; git add kafka/added kafka/staged; git rm -q --cached kafka/removed
rm -rf kafka/absent kafka/staged`)
	base := openHead(t, "kafka")
	want := []Submodule{{"absent", false}, {"added", true}, {"moved", true}, {"removed", true}, {"same", false}, {"staged", true}}
	if !slices.Equal(base.Submodules, want) {
		t.Errorf("Submodules = %v, want %v", base.Submodules, want)
	}
	wantFiles(t, base.Path, files{"acls": "old"})
}

func TestChangedPathsAreThoseOfTheWholeRepository(t *testing.T) {
	inRepository(t, `for f in same touched edited staged gone mode committed; do put other/$f old; done
ln -s same other/link; ln -s same other/redirected; put .gitignore '*.tmp'; commit; git tag base
put other/committed new; commit; git reset -q --soft base
touch other/touched; put other/edited new; put other/staged new; git add other/staged; rm other/gone
chmod +x other/mode; ln -sfn edited other/redirected; put other/added; put other/a.tmp`)
	want := []string{"other/added", "other/committed", "other/edited", "other/gone", "other/mode", "other/redirected", "other/staged"}
	if got := openHead(t, "kafka").Changed; !slices.Equal(got, want) {
		t.Errorf("Changed = %q, want %q", got, want)
	}
	shell(t, "git config core.fileMode false")
	if got := openHead(t, "kafka").Changed; slices.Contains(got, "other/mode") {
		t.Errorf("Changed without core.fileMode = %q, want no other/mode", got)
	}
}

func TestFilteredFileThatHasNotChangedIsCopiedFromTheWorkTree(t *testing.T) {
	inRepository(t, `git config filter.x.clean 'tr a-z A-Z'; put .gitattributes '*.jks filter=x'
put kafka/same.jks one; put kafka/edited.jks two; touch -d '1 hour ago' kafka/*.jks; commit
git config filter.x.clean 'touch ../ran; cat'; cp -p kafka/edited.jks ..; put kafka/edited.jks six; touch -r ../edited.jks kafka/edited.jks`)
	wantFiles(t, openHead(t, "kafka").Path, files{"acls": "old", "same.jks": "one", "edited.jks": "TWO"})
	shell(t, "test ! -e ../ran")
}

func TestFilteredFileThatIsAsNewAsTheIndexHasNotChanged(t *testing.T) {
	inRepository(t, `git config filter.x.clean base64; put .gitattributes '*.jks filter=x'; put kafka/a.jks one; commit
touch -r kafka/a.jks .git/index`)
	if got := openHead(t, "kafka").Changed; len(got) > 0 {
		t.Errorf("Changed = %q, want none", got)
	}
}

func TestFileOfATooLargeRevisionIsCopiedWithTheFilesBesideIt(t *testing.T) {
	inRepository(t, `put kafka/.env A=1; commit; t=$(tree 100644 blob $(head -c 600000 /dev/zero | blob) f)
for i in $(seq 10); do t=$(tree 040000 tree $t a 040000 tree $t b); done
commit_tree $(tree 040000 tree $(git rev-parse HEAD:kafka) kafka 040000 tree $t large); put kafka/acls new`)
	wantFiles(t, filepath.Dir(openHead(t, "kafka/acls").Path), files{"acls": "old", ".env": "A=1"})
}

func TestSparseCheckoutChangesNoPathThatItLeavesOut(t *testing.T) {
	inRepository(t, "git sparse-checkout set kafka")
	if got := openHead(t, "kafka").Changed; len(got) > 0 {
		t.Errorf("Changed = %q, want none", got)
	}
}

func TestNoProgramOfTheRepositoryRuns(t *testing.T) {
	inRepository(t, `put .gitattributes '* filter=x diff=x export-ignore'; commit; put kafka/acls new
put ../program $'#!/bin/sh\ntouch ../ran'; chmod +x ../program; mkdir -p .git/hooks
for hook in post-checkout post-index-change reference-transaction; do cp ../program .git/hooks/$hook; done
for key in filter.x.smudge filter.x.clean diff.x.textconv core.fsmonitor; do git config $key ../program; done`)
	wantFiles(t, openHead(t, "kafka").Path, files{"acls": "old"})
	shell(t, "test ! -e ../ran")
	shell(t, "git ls-files; test -e ../ran") // plain git does run it
}

func TestUncopyablePathIsRefusedWithAReason(t *testing.T) {
	const (
		partial   = `put kafka/acls new; commit; git config uploadpack.allowFilter true; git clone -qn "file://$PWD" ../clone --filter=`
		submodule = "git clone -q . sub; git add sub; rm -rf sub; mkdir sub; "
		doubled   = `; for i in $(seq $n); do t=$(tree 040000 tree $t a 040000 tree $t b); done; commit_tree $t`
		twice     = `t=$(git rev-parse HEAD:kafka); commit_tree $(tree 120000 blob $(printf b | blob) a 040000 tree $t a 040000 tree $t b)`
	)
	for name, c := range map[string]struct{ script, ref, path, want string }{
		"option":           {"", "--all", ".", "start with a dash"},
		"no repository":    {"rm -rf .git", "HEAD", ".", "is not in a git repository"},
		"empty .git":       {"mkdir kafka/.git", "HEAD", "kafka", "not a git repository"},
		"shallow clone":    {`put a; commit; git clone -q --depth 1 "file://$PWD" ../clone`, "HEAD^1", "../clone", "shallow clone"},
		"unknown ID":       {"", strings.Repeat("1", 40), ".", "shallow clone"},
		"range":            {"", "HEAD..HEAD", ".", "unknown git revision"},
		"negation":         {"", "^HEAD", ".", "unknown git revision"},
		"subtree":          {"", "HEAD:kafka", ".", "unknown git revision"},
		"unfetched blobs":  {partial + "blob:none", "HEAD^1", "../clone/kafka", "partial clone"},
		"unfetched trees":  {partial + "tree:0", "HEAD^1", "../clone/kafka", "partial clone"},
		"sparse checkout":  {"git sparse-checkout set kafka", "HEAD", ".", "sparse checkout lacks"},
		"misspelled path":  {"", "HEAD", "kafak", "neither the revision nor the work tree"},
		"ignored path":     {"put .gitignore out; put out/a/b/acls", "HEAD", "out/a/b", "git ignores it"},
		"in a submodule":   {submodule + "commit", "HEAD", "sub/kafka", "is a submodule"},
		"new submodule":    {submodule, "HEAD", "sub", "is a submodule"},
		"link loop":        {"ln -s a a; commit; rm a", "HEAD", "a", "too many levels"},
		"link out":         {"ln -s .. a; commit; rm a", "HEAD", "a", "out of the repository"},
		"absolute link":    {`ln -s "$PWD/kafka/acls" a; commit`, "HEAD", "a", "is absolute"},
		"name of a parent": {"commit_tree $(tree 040000 tree $(git rev-parse HEAD:kafka) ..)", "HEAD", ".", "invalid path"},
		"name used twice":  {twice, "HEAD", ".", "file exists"},
		"too many entries": {"n=40; t=$(git rev-parse HEAD:kafka)" + doubled, "HEAD", ".", "exceeds the limit"},
		"too many bytes":   {"n=10; t=$(tree 100644 blob $(head -c 600000 /dev/zero | blob) f)" + doubled, "HEAD", ".", "exceeds the limit"},
	} {
		t.Run(name, func(t *testing.T) {
			inRepository(t, c.script)
			if _, err := Open(t.Context(), c.ref, c.path); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Open = %v, want %q", err, c.want)
			}
		})
	}
}

func TestAMissingGitIsNamed(t *testing.T) {
	inRepository(t, "")
	t.Setenv("PATH", "")
	if _, err := Open(t.Context(), "HEAD", "."); err == nil || !strings.Contains(err.Error(), "install git") {
		t.Errorf("Open = %v, want the advice to install git", err)
	}
}
