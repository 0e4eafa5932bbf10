package aclsource

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

// comparison finds the doubts of a [Review].
type comparison struct {
	*Review

	before, after *reader
	areVersions   bool // the sides are versions of the same files, and not two forms of the same ACLs
	pairs         []*pair
	lostFiles     map[string]bool // the files that could be read on one side only
	reported      map[string]int  // the index of each file's doubt
}

// pair is a file on both sides. One of them may be nil.
type pair struct {
	before, after *input
	changed       bool
}

// latest returns the file to name in a message.
func (p *pair) latest() *input { return cmp.Or(p.after, p.before) }

// sides returns the files, with an empty one for that which is missing.
func (p *pair) sides() (before, after *input) {
	return cmp.Or(p.before, &input{}), cmp.Or(p.after, &input{})
}

func (c *comparison) run(ctx context.Context, change Change) error {
	c.before.options.optionalService = c.IsNew
	if len(change.Files) > 0 {
		c.pairFiles()
		c.readChangesFirst()
	}
	for _, side := range []*reader{c.before, c.after} {
		if err := side.read(ctx); err != nil {
			return err
		}
	}
	if len(change.Files) == 0 {
		c.keepACLs()
	}
	c.shareSettings()
	c.checkOldValues(change)
	for _, p := range c.pairs {
		c.compareGaps(p)
		c.comparePassages(p)
	}
	c.checkUses()
	c.compareKafkaUsers()
	c.dropLostFiles()
	c.compareEntries()
	slices.SortStableFunc(c.Doubts, func(a, b Doubt) int { return cmp.Compare(b.Weight, a.Weight) })
	return c.applyChange(change)
}

// keepACLs gives the new side the ACLs of the old one. New settings can change what any ACL does, so all must have been read.
func (c *comparison) keepACLs() {
	c.After.From = c.Before.From
	c.After.ACLs = c.Before.ACLs
	c.After.Entries = c.Before.Entries
	for _, text := range c.Before.Unread {
		c.doubt(Uncompared, text)
	}
}

func (c *comparison) doubt(weight Weight, text string) {
	c.Doubts = append(c.Doubts, Doubt{Text: text, Weight: weight})
}

// doubtFile reports a file once, with its most serious doubt.
func (c *comparison) doubtFile(in *input, weight Weight, text string) *Doubt {
	hasBroker := in.kind == filekind.Compose || in.kind == filekind.Settings
	if in.found() && len(in.roles) == 0 && !hasBroker {
		text += ". If nothing applies this file to the cluster, use " + in.excludeFlag()
	}
	i, isReported := c.reported[in.within]
	if !isReported {
		i = len(c.Doubts)
		c.reported[in.within] = i
		c.doubt(weight, text)
	}
	d := &c.Doubts[i]
	if weight > d.Weight {
		d.Text = text
		d.Weight = weight
	}
	return d
}

// pairFiles pairs the files by their path in the directory, or by their text if they were renamed. Two named files are a pair.
func (c *comparison) pairFiles() {
	old := map[string]*input{}
	for _, in := range c.before.inputs {
		old[in.within] = in
	}
	for _, in := range c.after.inputs {
		before := old[in.within]
		delete(old, in.within)
		c.pairs = append(c.pairs, &pair{before: before, after: in, changed: before == nil || !sameContent(before, in)})
	}
	for _, within := range slices.Sorted(maps.Keys(old)) {
		gone := old[within]
		isNewName := func(p *pair) bool {
			return p.before == nil && gone.isParsed() && p.after.isParsed() && sameContent(gone, p.after)
		}
		if i := slices.IndexFunc(c.pairs, isNewName); i >= 0 {
			c.pairs[i].before = gone
		} else {
			c.pairs = append(c.pairs, &pair{before: gone, changed: true})
		}
	}
}

// sameContent compares texts, so that line ends and encodings do not matter, or else bytes.
func sameContent(a, b *input) bool {
	if a.text != nil || b.text != nil || !a.found() {
		return a.special == b.special && bytes.Equal(a.text, b.text)
	}
	sum := hashFile(a.location)
	return sum != nil && bytes.Equal(sum, hashFile(b.location))
}

// hashFile returns the SHA-256 hash of a file, or nil if the file cannot be read.
func hashFile(name string) []byte {
	file, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close() //nolint:errcheck // the file is only read
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return nil
	}
	return sum.Sum(nil)
}

// readChangesFirst puts the changed files with ACLs first, and then their neighbours. Of two files for different clusters the later is
// refused, so this selects the cluster that has changed.
func (c *comparison) readChangesFirst() {
	hasChange := map[string]bool{}
	for _, p := range c.pairs {
		in := p.latest()
		if !p.changed || !in.found() || !in.isParsed() {
			continue
		}
		if in.kind == filekind.ACLs || filekind.HasACLs(in.text[:min(len(in.text), filekind.HeadBytes)]) {
			for name := in.within; name != "."; name = path.Dir(name) {
				hasChange[name] = true
			}
		}
	}
	nearness := func(in *input) (shared int) {
		for name := in.within; name != "."; name = path.Dir(name) {
			if hasChange[name] {
				shared++
			}
		}
		return shared
	}
	for _, side := range []*reader{c.before, c.after} {
		slices.SortStableFunc(side.inputs, func(a, b *input) int { return cmp.Compare(nearness(b), nearness(a)) })
	}
}

func refusedGaps(in *input) []gap {
	return slices.DeleteFunc(slices.Clone(in.gaps), func(g gap) bool { return !g.refused })
}

// weightOf returns the weight of a change that a gap may be about.
func weightOf(g gap) Weight {
	if g.refused {
		return Unreadable
	}
	return Uncompared
}

// compareGaps reports a file that was not read in full, if it has changed or if another file has changed how far it is read.
func (c *comparison) compareGaps(p *pair) {
	before, after := p.sides()
	gaps := slices.Concat(refusedGaps(after), refusedGaps(before), after.gaps, before.gaps)
	isLost := len(refusedGaps(before)) != len(refusedGaps(after))
	arePassages := !slices.ContainsFunc(gaps, func(g gap) bool { return !g.hasPassage })
	sameCode := arePassages && slices.EqualFunc(before.gaps, after.gaps, func(a, b gap) bool { return a.code == b.code })
	isTouched := p.changed && !sameCode
	isSame := !isTouched && !isLost && len(before.gaps) == len(after.gaps)
	if len(gaps) == 0 || isSame {
		return
	}
	in := p.latest()
	c.lostFiles[in.within] = isLost
	c.lostFiles[cmp.Or(p.before, in).within] = isLost
	text := gaps[0].message
	if p.changed {
		text = p.describe() + ", and was not read in full. " + text
	}
	c.doubtFile(in, weightOf(gaps[0]), text).Unchecked = len(after.gaps) > 0
}

// describe says how a file has changed.
func (p *pair) describe() string {
	switch {
	case p.before == nil:
		return p.after.name() + " is new"
	case p.after == nil:
		return p.before.name() + " is gone"
	case p.before.within != p.after.within:
		return p.after.name() + " was " + p.before.name()
	case p.after.text == nil, p.after.special:
		return p.after.name() + " has changed"
	}
	was := strings.Split(string(p.before.text), "\n")
	is := strings.Split(string(p.after.text), "\n")
	shorter := min(len(was), len(is))
	head := 0
	for head < shorter && was[head] == is[head] {
		head++
	}
	tail := 0
	for head+tail < shorter && was[len(was)-1-tail] == is[len(is)-1-tail] {
		tail++
	}
	place := p.after.place(head + 1)
	if last := len(is) - tail; last > head+1 {
		place += fmt.Sprint("-", last)
	}
	return place + " has changed"
}

// comparePassages reports the passages that only one side has.
func (c *comparison) comparePassages(p *pair) {
	before, after := p.sides()
	areVersions := c.areVersions || (p.before != nil && before.kind == after.kind)
	if c.IsNew {
		return
	}
	for _, sides := range [][2]*input{{after, before}, {before, after}} {
		in := sides[0]
		others := sides[1].comparedTexts()
		for _, own := range in.passages {
			// Against a cluster or an export, every file is new. Only those count then that may hide permissions.
			mayHidePermissions := own.weight > Minor && (in.bears || in.kind == filekind.Overlay)
			switch {
			case !areVersions && !mayHidePermissions:
			case own.line == 0 && p.changed:
				c.doubtFile(in, own.weight, p.describe()+": "+own.description)
			case own.line > 0 && !others[own.text]:
				c.doubtFile(in, own.weight, in.place(own.line)+" differs: "+own.description)
			}
		}
	}
}

func (in *input) comparedTexts() map[string]bool {
	texts := map[string]bool{}
	for _, p := range in.passages {
		texts[p.text] = true
	}
	for _, text := range in.evaluated {
		texts[text] = true
	}
	return texts
}
