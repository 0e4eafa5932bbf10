package pathrefs

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/gitbase"
)

// Changes has the beginnings of the old and the new version of changed files, by their absolute paths.
type Changes map[string][][]byte

// FindChanges returns the changes of a repository that matter. isCovered leaves a path out. Of the others, one matters
// unless both of its versions are harmless, and always if isNeeded reports it.
func FindChanges(ctx context.Context, base *gitbase.Base, isCovered, isNeeded func(path string) bool) Changes {
	changes := Changes{}
	names := slices.DeleteFunc(slices.Clone(base.Changed), func(name string) bool { return isCovered(filepath.Join(base.Top, name)) })
	oldTop, err := base.CopyCommitted(ctx, names)
	for _, name := range names {
		path := filepath.Join(base.Top, name)
		old, oldMatters := inspect(oldTop, name)
		now, nowMatters := inspect(base.Top, name)
		isUnknown := err != nil || old == nil && now == nil // such as a submodule that is gone
		matters := oldMatters || nowMatters
		if matters || isUnknown || isNeeded(path) {
			changes[path] = [][]byte{old, now}
		}
	}
	return changes
}

// inspect returns the beginning of a file below top, and whether it matters. A link or a submodule does, and a missing
// file does not.
func inspect(top, name string) (text []byte, matters bool) {
	path := filepath.Join(top, name)
	text = readHead(path)
	if text == nil {
		_, err := os.Lstat(path)
		return nil, !os.IsNotExist(err)
	}
	switch filekind.Of(name, text) {
	case filekind.Document:
		return text, filekind.ACLLine(string(text)) > 0
	case filekind.Source, filekind.OtherConfig:
		return text, filekind.IsNamedForACLs(name) || filekind.CodeMentionsAccess(string(text))
	default:
		return text, true
	}
}

// readHead returns the decoded beginning of a regular file, or nil. It follows no link, which could leave the repository.
func readHead(name string) []byte {
	resolved, _ := filepath.EvalSymlinks(name) // empty on an error
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() || resolved != name {
		return nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()                                                 //nolint:errcheck // the file is only read
	content, _ := io.ReadAll(io.LimitReader(file, filekind.HeadBytes)) // a part is better than nothing
	return append([]byte{}, textfile.Text(content)...)
}
