package aclsource

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
	"github.com/brokerlab/brokerlab/internal/acltools/gitbase"
	"github.com/brokerlab/brokerlab/internal/acltools/pathrefs"
)

// This file covers what the files of a review refer to outside of their directory.

// absolutePath is the path without links, except that a file of a directory may be one itself.
func (in *input) absolutePath() string {
	if !in.found() {
		return in.location
	}
	return filepath.Join(in.root, in.within)
}

// refersToNothing reports whether a file is documentation, or a list of ACLs that was read in full.
func (in *input) refersToNothing() bool {
	return in.kind == filekind.Document || (in.kind == filekind.ACLs && len(in.gaps) == 0)
}

// checkOutside reports each change since the base that is outside of the reviewed path, if a reviewed file refers to it or
// may take a variable from it.
func (c *comparison) checkOutside(ctx context.Context, base *gitbase.Base, path string) {
	reviewed := realPath(path)
	search := pathrefs.NewSearch(ctx, base, reviewed, func(name string) bool {
		fromReviewed, _ := filepath.Rel(reviewed, name) // all are absolute
		fromTop, _ := filepath.Rel(base.Top, name)
		isRead := !c.after.hasDirectory && slices.Contains(c.after.inputs[0].uses, name)
		return filepath.IsLocal(fromReviewed) || isRead || c.after.options.excludes(".", fromTop)
	})
	search.AnyKind = len(c.After.Unread) > 0
	report := func(changed, relation string) {
		name, _ := filepath.Rel(base.Top, changed)
		text := fmt.Sprintf("%s has changed, and %s: name a directory that has both. If it cannot affect access, use %s",
			name, relation, pathrefs.ExcludeFlag(name))
		if !filepath.IsLocal(name) {
			text = fmt.Sprintf("%s is outside of the repository, and %s: replace the link by a copy, or exclude it", changed, relation)
		}
		c.addDoubt(changed, Doubt{Text: text, Weight: Uncompared, Unchecked: true})
	}
	for _, in := range slices.DeleteFunc(slices.Clone(c.after.inputs), (*input).refersToNothing) {
		for _, changed := range search.From(in.absolutePath()) {
			report(changed, in.name()+" refers to it")
		}
	}
	if o := &c.after.options; o.Properties != "" && !o.hasPropertiesInside() && !o.replacesSettings {
		for _, changed := range search.At(realPath("."), o.Properties) {
			report(changed, "--properties gives both sides its new settings")
		}
	}
	for changed, variable := range search.Setters(ctx, c.after.openVariables()) {
		report(changed, "one of its versions sets $"+variable+", which the reviewed files use")
	}
}

// checkLeaving reports each file about access whose two versions refer to different places outside of their directories.
func (c *comparison) checkLeaving() {
	for _, p := range c.pairs {
		before, after := p.sides()
		isAboutAccess := after.bears || len(after.gaps)+len(after.passages) > 0
		isInBothDirectories := before.found() && after.found()
		if !isInBothDirectories || !isAboutAccess || after.refersToNothing() {
			continue
		}
		old := pathrefs.Leaving(before.root, before.absolutePath())
		if now := pathrefs.Leaving(after.root, after.absolutePath()); !slices.Equal(old, now) {
			text := fmt.Sprintf("%s refers to %s, which is outside of its directory and is not compared: "+
				"name directories that have both, or use --base", after.name(), slices.Concat(now, old)[0])
			c.addDoubt(after.within, Doubt{Text: text, Weight: Uncompared, Unchecked: true})
		}
	}
}
