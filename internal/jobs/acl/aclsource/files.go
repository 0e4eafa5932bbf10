package aclsource

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
)

// Entry is an ACL with its file and line. File is "" and Line is 0 for the ACLs of a cluster.
type Entry struct {
	aclfile.Entry

	File string // the path as it was given; "-" is standard input
}

// Bindings returns the ACLs of entries.
func Bindings(entries []Entry) []acl.Binding {
	all := make([]acl.Binding, len(entries))
	for i := range entries {
		all[i] = entries[i].Binding
	}
	return all
}

// reader reads the files of a setup, and keeps what a comparison needs to know about them.
type reader struct {
	*Setup

	options      Options
	format       aclfile.Format
	set          *aclfile.Set
	inputs       []*input            // all input files, including the skipped ones
	byName       map[string][]*input // the inputs and the texts embedded in them, by base name
	callers      map[string][]*input // the texts with commands, by each word that they mention
	setters      func() *setters     // indexed at the first use, which is after readProcesses
	hasDirectory bool
	// withVariables is the first gap whose principal may come from a variable, or nil.
	withVariables *gap
	warned        map[string]bool

	candidates []candidate // the brokers defined in the files, one of which may supply the settings
	processes  []*process
	mountedAt  map[string][]int // the indexes of the processes that mount a location
	project    string           // the Compose file or Kubernetes namespace of the first container that adds ACLs
	kubernetes kubernetes
	labs       []labVersion

	destinations   []destination // the clusters that the commands in scripts are sent to
	targetNames    []string      // the variables that may select those clusters
	addedByScripts map[acl.Binding]bool
	removals       []*removal
	comparisons    int // how many times a removal's filter was compared with an ACL
}

// newReader finds and loads the files.
func newReader(o Options) (r *reader, err error) {
	r = &reader{
		Setup: &Setup{From: strings.Join(o.Files, ", ")}, options: o, set: aclfile.NewSet(), format: aclfile.Format(o.Format),
		warned: map[string]bool{}, addedByScripts: map[acl.Binding]bool{}, callers: map[string][]*input{},
	}
	r.setters = sync.OnceValue(r.indexSetters)
	if o.Format != "" && o.Format != ScriptFormat {
		if r.format, err = aclfile.ParseInputFormat(o.Format); err != nil {
			return nil, fmt.Errorf("%w, %s", err, ScriptFormat)
		}
	}
	err = r.loadInputs()
	return r, err
}

// readFiles sets Entries. Scripts come after all other files have been parsed, because containers give them their variables.
func (r *reader) readFiles() {
	r.applyFormat()
	r.parseLabs()
	r.parseComposeFiles()
	for _, in := range r.appliedInputs() {
		r.parse(in)
	}
	r.parsePods()
	r.markAccessFiles()
	r.readProcesses()
	for _, in := range r.inputs {
		if in.isApplied() {
			in.err = r.addEntries(in)
		}
		r.readEmbeddedScripts(in)
	}
	r.checkRemovals()
}

// isApplied reports whether a file is read by itself, and has not been refused.
func (in *input) isApplied() bool { return in.err == nil && in.partOf == "" && in.isParsed() }

func (r *reader) appliedInputs() []*input {
	return slices.DeleteFunc(slices.Clone(r.inputs), func(in *input) bool { return !in.isApplied() })
}

func (r *reader) byPath() map[string]*input {
	files := map[string]*input{}
	for _, in := range r.inputs {
		files[in.path] = in
	}
	return files
}

// texts returns the files, and the texts inside of them.
func (r *reader) texts() []*input {
	all := slices.Clone(r.inputs)
	for _, in := range r.inputs {
		all = append(all, in.embedded...)
	}
	return all
}

// applyFormat gives the files with ACLs the format that the user has stated.
func (r *reader) applyFormat() {
	for _, in := range r.appliedInputs() {
		switch {
		case r.format == "", in.kind == filekind.Lab, in.kind == filekind.Settings, in.kind == filekind.Compose:
		case in.isFromDirectory() && in.kind != filekind.ACLs && !filekind.HasACLs(in.text):
		case r.format == ScriptFormat:
			in.kind = filekind.Script
		case r.format == aclfile.Strimzi:
			in.kind = filekind.Manifest
		default:
			in.kind = filekind.ACLs
		}
	}
}

func (r *reader) parse(in *input) {
	switch in.kind {
	case filekind.Settings:
		r.addCandidates(in)
	case filekind.Manifest:
		in.err = r.parseManifest(in)
	case filekind.ACLs:
		in.err = r.parseACLs(in)
	default:
	}
}

var principalOption = regexp.MustCompile(`--(allow|deny)-principal`)

func (r *reader) parseACLs(in *input) error {
	file, err := r.loadACLs(in, r.format)
	if err == nil {
		in.addRole(roleACLs)
		r.storeEntries(in, file)
		return nil
	}
	hasCommands := principalOption.Match(in.text) && !bytes.Contains(in.text, []byte("ACLs for resource `"))
	if hasCommands && r.format == "" {
		return fmt.Errorf("%s has kafka-acls commands, but is not a shell script: copy them into a file NAME.sh, or use --from %s", in.name(), ScriptFormat)
	}
	return err
}

func (r *reader) storeEntries(in *input, file *aclfile.File) {
	in.entries = file.Entries
	r.KafkaUsers.Add(file.KafkaUsers)
	r.warn(file.Warnings...)
	if file.Partial {
		r.addGap(in, gap{message: file.Warnings[0], isOpaque: true})
	}
}

// addEntries adds the ACLs of a file to those of the files before it.
func (r *reader) addEntries(in *input) error {
	switch in.kind {
	case filekind.Lab:
		return r.readLab(in)
	case filekind.Script:
		return r.readScript(in)
	default:
	}
	r.Entries = slices.Grow(r.Entries, len(in.entries))
	for _, e := range in.entries {
		r.Entries = append(r.Entries, Entry{Entry: e, File: in.path})
	}
	in.entries = nil
	return nil
}

func (r *reader) readEmbeddedScripts(in *input) {
	for _, part := range in.embedded {
		if part.kind != filekind.Script {
			continue
		}
		if err := r.readScript(part); err != nil {
			r.refuse(part, err)
			if in.isNamed() && !r.options.Review {
				in.err = errors.Join(in.err, err)
			}
		}
	}
}

func (r *reader) warn(warnings ...string) {
	for _, text := range warnings {
		if !r.warned[text] {
			r.warned[text] = true
			r.Warnings = append(r.Warnings, text)
		}
	}
}

// addUncertain records that the ACLs may not be those that the files would apply, and warns of it.
func (r *reader) addUncertain(message string) {
	r.Uncertain = append(r.Uncertain, message)
	r.warn(message)
}

// addGap records that ACLs of a file may be missing, and warns of it.
func (r *reader) addGap(in *input, g gap) {
	in.hasUnreadParts = true
	file := in.file()
	file.gaps = append(file.gaps, g)
	r.indexUnread(in, g)
	r.warn(g.message)
}

// refuse makes a gap of a text that a reader has refused.
func (r *reader) refuse(in *input, err error) {
	first := firstLine(err)
	if !strings.HasPrefix(first, in.name()) {
		first = in.name() + ": " + first
	}
	r.addUncertain(first)
	r.addGap(in, gap{message: first, text: string(in.text), refused: true})
}

// refusals joins the errors of the files. With [Options.Review], those of a directory's files become gaps instead.
func (r *reader) refusals() error {
	const mostShown = 20
	var errs []error
	for _, in := range r.inputs {
		in.err = in.adviseOnSourcing(r.adviseHelm(in, in.err))
		switch {
		case in.err == nil:
		case !in.isFromDirectory():
			errs = append(errs, in.err)
		case r.options.Review:
			r.refuse(in, in.err)
		default:
			errs = append(errs, fmt.Errorf("%w\n%s seems to have ACLs, so it is not skipped: if it is not applied, use %s", in.err, in.path, pathrefs.ExcludeFlag(in.relPath)))
		}
	}
	if more := len(errs) - mostShown; more > 0 {
		errs = append(errs[:mostShown], fmt.Errorf("and %s that cannot be read", textfmt.Plural(more, "more file")))
	}
	return errors.Join(errs...)
}
