package aclsource

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
)

// This file applies kafka-acls commands to the ACLs that have been read.

const (
	maxComparisons  = 5_000_000 // the filters of all removals times the ACLs that they are compared with
	maxDestinations = 100
)

// applyCommands applies the commands of a script. stored has the ACLs that the script has added.
func (r *reader) applyCommands(in *input, commands []aclscript.Command, stored map[acl.Binding]bool) error {
	destinations := r.destinations
	removals := r.removals
	for i := range commands {
		if err := r.apply(in, &commands[i], stored); err != nil {
			r.destinations = destinations
			r.removals = removals
			r.Entries = slices.DeleteFunc(r.Entries, func(e Entry) bool { return e.File == in.path && stored[e.Binding] })
			return err
		}
	}
	maps.Copy(r.addedByScripts, stored)
	return nil
}

func (r *reader) apply(in *input, c *aclscript.Command, stored map[acl.Binding]bool) error {
	if err := r.checkCluster(in, c); err != nil {
		return err
	}
	if c.Args.Has("remove") {
		return r.remove(in, c, stored)
	}
	return r.add(in, c, stored)
}

func (r *reader) add(in *input, c *aclscript.Command, stored map[acl.Binding]bool) error {
	for _, change := range c.Changes {
		for _, b := range change.Entries {
			unchecked := b
			unchecked.Host = acl.AnyHost // which hosts a broker accepts depends on its version
			if refused := acl.Validate(unchecked, 0); refused != nil {
				return fmt.Errorf("%s: a broker refuses this ACL: %s", in.place(c.Line), refused.Message)
			}
			in.addTarget(b, c)
			if !stored[b] {
				stored[b] = true
				r.Entries = append(r.Entries, Entry{aclfile.Entry{Binding: b, Line: c.Line}, in.path})
			}
		}
	}
	return nil
}

// addTarget records where a command of the text sends an ACL.
func (in *input) addTarget(b acl.Binding, c *aclscript.Command) {
	name := fmt.Sprint(targetOf(c), c.Args["command-config"])
	if in.isCommand() {
		name += " " + in.runBy[0].Name
	} else if in.owner != nil {
		name += " " + in.location
	}
	file := in.file()
	if file.targets == nil {
		file.targets = map[acl.Binding][]target{}
	}
	if !slices.ContainsFunc(file.targets[b], func(t target) bool { return t.name == name }) {
		file.targets[b] = append(file.targets[b], target{name, c.Line})
	}
}

// targetOf returns the words of a command that select its cluster. They may contain a password.
func targetOf(c *aclscript.Command) string {
	return fmt.Sprint(c.Prefix, c.Args["bootstrap-server"], c.Args["bootstrap-controller"], c.Args["authorizer-properties"])
}

// removal is a command with --remove.
type removal struct {
	script        *input
	place         string
	filters       []acl.Filter
	addedByScript map[acl.Binding]bool // the ACLs that its script adds
}

func (m *removal) matches(e Entry) bool {
	return slices.ContainsFunc(m.filters, func(f acl.Filter) bool { return f.Matches(e.Binding) })
}

// isOrdered reports whether it is known that an ACL is added before or after the removal. Named files run in their order.
func (m *removal) isOrdered(e Entry) bool {
	return m.script.isNamed() || (e.File == m.script.path && m.addedByScript[e.Binding])
}

// firstMatch returns the first ACL that the removal matches, or nil. If ordered is true, it searches only the ACLs that
// are known to be added before the removal, or known to be added after the removal. Otherwise it searches the ACLs
// whose order is unknown. It fails once the reader's total number of comparisons exceeds maxComparisons.
func (r *reader) firstMatch(remove *removal, ordered bool) (*Entry, error) {
	r.comparisons += len(remove.filters) * len(r.Entries)
	if r.comparisons > maxComparisons {
		return nil, fmt.Errorf("%s: removals times ACLs exceed the limit of %d: use the output of kafka-acls.sh --list", remove.place, maxComparisons)
	}
	isMatch := func(e Entry) bool { return remove.matches(e) && remove.isOrdered(e) == ordered }
	if i := slices.IndexFunc(r.Entries, isMatch); i >= 0 {
		return &r.Entries[i], nil
	}
	return nil, nil // no ACL matches
}

// remove deletes ACLs only if the command certainly does.
func (r *reader) remove(in *input, c *aclscript.Command, stored map[acl.Binding]bool) error {
	m := &removal{script: in, place: in.place(c.Line), addedByScript: stored}
	for _, change := range c.Changes {
		m.filters = append(m.filters, change.Filters()...)
	}
	r.removals = append(r.removals, m)
	first, err := r.firstMatch(m, true)
	if first == nil {
		in.addPassage(c.Line, Minor, "a removal of ACLs that only a running cluster can have", strings.Join(c.Words, " "))
		return err
	}
	guess := c.Guess
	if len(r.destinations) > 1 {
		guess = "the commands may address different clusters"
	}
	if guess != "" {
		return fmt.Errorf("%s: this removal of %s may not take effect, because %s: delete both in a copy, or use the output of kafka-acls.sh --list",
			m.place, first.Text(), guess)
	}
	r.Entries = slices.DeleteFunc(r.Entries, func(e Entry) bool {
		removed := m.matches(e) && m.isOrdered(e)
		if removed {
			delete(stored, e.Binding)
		}
		return removed
	})
	return nil
}

// checkRemovals refuses a script that removes an ACL of another, unless their order is known.
func (r *reader) checkRemovals() {
	for _, m := range r.removals {
		file := m.script.file()
		if m.script.isNamed() || file.err != nil {
			continue
		}
		var e *Entry
		e, file.err = r.firstMatch(m, false)
		if e != nil {
			file.err = fmt.Errorf("%s: this removes %s, and it is not known which runs first: give the scripts to acls export in their order", m.place, e.Text())
		}
	}
}

// destination is where a command is sent.
type destination struct{ file, place, servers, prefix string }

// hosts returns the host names that mean the same on every machine.
func (d destination) hosts() (hosts []string) {
	for server := range strings.SplitSeq(d.servers, ",") {
		host := server[:max(strings.LastIndexByte(server, ':'), 0)]
		isLocal := slices.Contains([]string{"", "localhost", "127.0.0.1", "[::1]"}, host)
		if !isLocal && !strings.Contains(host, "$") {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// isSame reports whether two commands have the same servers. A local address is another one in another container.
func (d destination) isSame(other destination) bool {
	sameContainer := d.prefix == other.prefix || d.prefix == "" || other.prefix == ""
	return d.servers == other.servers && (sameContainer || len(d.hosts()) > 0)
}

// isOtherCluster reports whether two commands name brokers, or ZooKeeper servers, and have none in common.
func (d destination) isOtherCluster(other destination) bool {
	own := d.hosts()
	others := other.hosts()
	if len(own) == 0 || len(others) == 0 {
		return false
	}
	sameKind := strings.Contains(own[0], "=") == strings.Contains(others[0], "=") // as in zookeeper.connect=HOST
	return sameKind && !slices.ContainsFunc(own, func(host string) bool { return slices.Contains(others, host) })
}

// checkCluster refuses commands for different hosts. It warns of other differences, which one cluster often has too.
func (r *reader) checkCluster(in *input, c *aclscript.Command) error {
	servers := strings.Join(slices.Concat(c.Args["bootstrap-server"], c.Args["authorizer-properties"]), ",")
	d := destination{in.name(), in.place(c.Line), servers, c.Prefix}
	for _, other := range r.destinations {
		switch {
		case d.isSame(other):
			if other.file != d.file && strings.Contains(d.servers, "$") {
				r.warn(fmt.Sprintf("%s: %.100q is assumed to be the same cluster in all scripts: if it is not, name the scripts of one", other.place, d.servers))
			}
			return nil
		case len(r.destinations) > maxDestinations, d.isOtherCluster(other):
			return fmt.Errorf("%s: the commands address %.100q and, at %s, %.100q: keep those of one cluster in a copy, with one address",
				d.place, d.servers, other.place, other.servers)
		}
	}
	r.destinations = append(r.destinations, d)
	if first := r.destinations[0]; len(r.destinations) > 1 {
		r.warn(fmt.Sprintf("%s: %.100q and, at %s, %.100q are assumed to be one cluster: if they are two, keep the commands of one",
			d.place, d.servers, first.place, first.servers))
	}
	return nil
}
