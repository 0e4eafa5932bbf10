package aclsource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/aclfile"
	"github.com/brokerlab/brokerlab/internal/acltools/aclscript"
)

// ScriptFormat is the name of the input format of shell scripts with kafka-acls commands.
const ScriptFormat = "script"

// readScript applies a script's commands to the ACLs of the files before it.
func (r *reader) readScript(in *input) error {
	script, err := aclscript.Read(in.name(), string(in.text))
	if err != nil {
		return err
	}
	r.Warnings, r.partial = append(r.Warnings, script.Warnings...), r.partial || script.Partial
	stored := map[acl.Binding]bool{}
	for _, c := range script.Commands {
		apply := r.add
		if c.Args.Has("remove") {
			apply = r.remove
		}
		if err := cmp.Or(r.checkCluster(in.name(), &c), apply(in, &c, stored)); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) add(in *input, c *aclscript.Command, stored map[acl.Binding]bool) error {
	for _, change := range c.Changes {
		for _, b := range change.Entries {
			unchecked := b
			unchecked.Host = acl.AnyHost // which hosts a broker accepts depends on its version
			if refused := acl.Validate(unchecked, 0); refused != nil {
				return fmt.Errorf("%s:%d: a broker refuses this ACL: %s", in.name(), c.Line, refused.Message)
			}
			if !stored[b] {
				stored[b], r.Entries = true, append(r.Entries, Entry{aclfile.Entry{Binding: b, Line: c.Line}, in.path})
			}
		}
	}
	return nil
}

const (
	maxComparisons  = 5_000_000 // the filters of all removals times the ACLs that they are compared with
	maxDestinations = 100
)

// removal is a command with --remove.
type removal struct {
	file, place string
	filters     []acl.Filter
}

func (m *removal) matches(e Entry) bool {
	return slices.ContainsFunc(m.filters, func(f acl.Filter) bool { return f.Matches(e.Binding) })
}

// firstMatch returns the first ACL that a removal deletes, or nil. With otherFiles it leaves out those of the removal's own file.
func (r *reader) firstMatch(m *removal, otherFiles bool) (*Entry, error) {
	if r.comparisons += len(m.filters) * len(r.Entries); r.comparisons > maxComparisons {
		return nil, fmt.Errorf("%s: removals times ACLs exceed the limit of %d: use the output of kafka-acls.sh --list", m.place, maxComparisons)
	}
	if i := slices.IndexFunc(r.Entries, func(e Entry) bool { return (!otherFiles || e.File != m.file) && m.matches(e) }); i >= 0 {
		return &r.Entries[i], nil
	}
	return nil, nil //nolint:nilnil // no ACL matches
}

// remove deletes ACLs only if the command certainly does.
func (r *reader) remove(in *input, c *aclscript.Command, stored map[acl.Binding]bool) error {
	m := &removal{file: in.path, place: fmt.Sprint(in.name(), ":", c.Line)}
	for _, change := range c.Changes {
		m.filters = append(m.filters, change.Filters()...)
	}
	if in.found {
		r.removals = append(r.removals, m)
	}
	first, err := r.firstMatch(m, false)
	if first == nil {
		return err
	}
	if len(r.destinations) > 1 {
		c.Guess = "the commands may address different clusters"
	}
	if c.Guess != "" {
		return fmt.Errorf("%s: this removal of %s may not take effect, because %s: delete both in a copy, or use the output of kafka-acls.sh --list", m.place, first.Text(), c.Guess)
	}
	r.Entries = slices.DeleteFunc(r.Entries, func(e Entry) bool {
		removed := (!in.found || e.File == in.path) && m.matches(e)
		if removed {
			delete(stored, e.Binding)
		}
		return removed
	})
	return nil
}

// checkRemovals refuses a script of a directory that removes an ACL of another file, whichever was read first.
func (r *reader) checkRemovals() error {
	for _, m := range r.removals {
		if e, err := r.firstMatch(m, true); err != nil {
			return err
		} else if e != nil {
			return fmt.Errorf("%s: this removes %s, and a directory does not say which file runs first: name the files in their order", m.place, e.Text())
		}
	}
	return nil
}

// destination is where a command is sent.
type destination struct{ file, place, servers, prefix string }

// hosts returns the host names that mean the same on every machine.
func (d destination) hosts() (hosts []string) {
	for server := range strings.SplitSeq(d.servers, ",") {
		if host := server[:max(strings.LastIndexByte(server, ':'), 0)]; !slices.Contains([]string{"", "localhost", "127.0.0.1", "[::1]"}, host) && !strings.Contains(host, "$") {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// checkCluster refuses commands for different hosts. It warns of other differences, which one cluster often has too.
func (r *reader) checkCluster(file string, c *aclscript.Command) error {
	place := fmt.Sprint(file, ":", c.Line)
	d := destination{file, place, strings.Join(slices.Concat(c.Args["bootstrap-server"], c.Args["authorizer-properties"]), ","), c.Prefix}
	for _, other := range r.destinations {
		a, b := other.hosts(), d.hosts()
		switch {
		case other.servers == d.servers && (other.prefix == d.prefix || d.prefix == "" || other.prefix == "" || len(a) > 0):
			warning := fmt.Sprintf("%s: %.100q is assumed to be the same cluster in all scripts: if it is not, name the scripts of one", other.place, d.servers)
			if other.file != file && strings.Contains(d.servers, "$") && !slices.Contains(r.Warnings, warning) {
				r.Warnings = append(r.Warnings, warning)
			}
			return nil
		case len(r.destinations) > maxDestinations, len(a) > 0 && len(b) > 0 && strings.Contains(a[0], "=") == strings.Contains(b[0], "=") && !slices.ContainsFunc(a, func(h string) bool { return slices.Contains(b, h) }):
			return fmt.Errorf("%s: the commands address %.100q and, at %s, %.100q: keep those of one cluster in a copy, with one address", place, d.servers, other.place, other.servers)
		}
	}
	if r.destinations = append(r.destinations, d); len(r.destinations) > 1 {
		first := r.destinations[0]
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s: %.100q and, at %s, %.100q are assumed to be one cluster: if they are two, keep the commands of one",
			place, d.servers, first.place, first.servers))
	}
	return nil
}
