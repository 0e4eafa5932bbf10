package aclmigration

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclcommand"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclimpact"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// pair is two generated sets of ACLs.
type pair struct {
	seed          uint64
	before, after []acl.Binding
	allowEveryone bool
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func drawACL(r *rand.Rand) acl.Binding {
	pattern := pick(r,
		acl.Pattern{Name: "a", Kind: acl.Literal}, acl.Pattern{Name: "ab", Kind: acl.Literal}, acl.Pattern{Name: "*", Kind: acl.Literal},
		acl.Pattern{Name: "a", Kind: acl.Prefixed}, acl.Pattern{Name: "ab", Kind: acl.Prefixed}, acl.Pattern{Name: "-$b 'c'", Kind: acl.Literal})
	pattern.Type = pick(r, acl.Topic, acl.Topic, acl.Topic, acl.Group)
	return acl.Binding{
		Pattern: pattern, Principal: pick(r, "User:ann", "User:CN=b, O=c", acl.Everybody),
		Host:      pick(r, "*", "10.0.0.1", "10.0.0.2", "10.0.0.0/30", "10.0.0.1/30", "10.0.0.0/8", "2001:db8::/32"),
		Operation: pick(r, acl.Read, acl.Delete, acl.Describe, acl.All), Permission: pick(r, acl.Allow, acl.Allow, acl.Deny),
	}
}

// drawPair draws ACLs that differ from an earlier one in a single field, so that they overlap and share commands.
func drawPair(seed uint64) pair {
	r := rand.New(rand.NewPCG(seed, 0))
	p := pair{seed: seed, allowEveryone: seed%2 == 1}
	all := []acl.Binding{drawACL(r)}
	for range 2 + r.IntN(16) {
		b, other := pick(r, all...), drawACL(r)
		switch r.IntN(6) {
		case 0:
			b.Pattern = other.Pattern
		case 1:
			b.Principal = other.Principal
		case 2:
			b.Host = other.Host
		case 3:
			b.Operation = other.Operation
		case 4:
			b.Permission = other.Permission
		default:
			b = other
		}
		all = append(all, b)
	}
	p.after = all[:1:1]
	for _, b := range all[1:] {
		side := r.IntN(3) // 1 is both
		if side <= 1 {
			p.before = append(p.before, b)
		}
		if side >= 1 {
			p.after = append(p.after, b)
		}
	}
	return p
}

// allQueries has a request for each class of principals, addresses and names that the generated ACLs tell apart.
func allQueries() (queries []acl.Query) {
	for _, principal := range []string{"User:ann", "User:CN=b, O=c", "User:other"} {
		for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.9.0.1", "2001:db8::1", "192.0.2.1"} {
			for _, name := range []string{"a", "ax", "ab", "abx", "-$b 'c'", "other"} {
				for _, op := range []acl.Operation{acl.Read, acl.Delete, acl.Describe, acl.AlterConfigs} {
					for _, t := range []acl.ResourceType{acl.Topic, acl.Group} {
						queries = append(queries, acl.Query{Principal: principal, Client: netip.MustParseAddr(address), Operation: op, Type: t, Name: name})
					}
				}
			}
		}
	}
	return queries
}

func (p pair) plan(t *testing.T) (*Migration, error) {
	t.Helper()
	before, err := aclsource.Load(t.Context(), aclsource.Options{
		KafkaVersion: "4.4", Overrides: []string{aclsource.AllowEveryoneKey + "=" + strconv.FormatBool(p.allowEveryone)},
	})
	if err != nil {
		t.Fatal(err)
	}
	after := *before
	before.ACLs, after.ACLs = p.before, p.after
	return New(Comparison{Sides: aclimpact.Sides{Before: before, After: &after}})
}

// opensOrCloses reports whether a name has ACLs on one side only.
func (p pair) opensOrCloses(queries []acl.Query) bool {
	return slices.ContainsFunc(queries, func(q acl.Query) bool {
		covers := func(b acl.Binding) bool { return b.Type == q.Type && b.Covers(q.Name) }
		return slices.ContainsFunc(p.before, covers) != slices.ContainsFunc(p.after, covers)
	})
}

// runScripts runs the scripts in bash, and returns for each the arguments of its calls of the tool.
func runScripts(t *testing.T, scripts []string) (calls [][]aclcommand.Args) {
	t.Helper()
	testenv.NeedPrograms(t, "bash")
	const stub = `kafka-acls.sh() { printf '%s\t' "$@"; echo; }` + "\n"
	shell := exec.CommandContext(t.Context(), "bash")
	shell.Env = []string{"PATH=" + t.TempDir(), "BOOTSTRAP=k:9092"}
	shell.Stdin = strings.NewReader(stub + "echo\n" + strings.Join(scripts, "echo\n"))
	out, err := shell.Output()
	if err != nil {
		t.Fatalf("bash = %v", err)
	}
	for line := range strings.Lines(string(out)) {
		if line == "\n" {
			calls = append(calls, nil)
			continue
		}
		args := aclcommand.Args{}
		for words := strings.Split(strings.TrimSuffix(line, "\t\n"), "\t"); len(words) > 0; words = words[1:] {
			name := strings.TrimPrefix(words[0], "--")
			if slices.Contains([]string{"add", "remove", "force"}, name) {
				args[name] = nil
			} else {
				words = words[1:]
				args[name] = append(args[name], words[0])
			}
		}
		calls[len(calls)-1] = append(calls[len(calls)-1], args)
	}
	return calls
}

func (p pair) authorizer(acls []acl.Binding) *acl.Authorizer {
	a := &acl.Authorizer{Index: acl.NewIndex(), AllowEveryone: p.allowEveryone}
	a.Index.Add(acls...)
	return a
}

// replay applies the calls one ACL at a time, because a command is not atomic, and checks each state on the way.
func (p pair) replay(calls []aclcommand.Args, queries []acl.Query) error {
	cluster, before, after := p.authorizer(p.before), p.authorizer(p.before), p.authorizer(p.after)
	shared := slices.DeleteFunc(slices.Clone(queries), func(q acl.Query) bool { return before.Authorize(q) != after.Authorize(q) })
	for _, args := range calls {
		_, changes, err := args.Plan()
		if err != nil {
			return fmt.Errorf("the tool refuses %v: %w", args, err)
		}
		for _, change := range changes {
			for i, filter := range change.Filters() {
				switch matched := cluster.Index.Select(filter); {
				case args.Has("add") && len(matched) == 0:
					cluster.Index.Add(change.Entries[i])
				case args.Has("remove") && args.Has("force") && len(matched) == 1:
					cluster.Index.Remove(matched...)
				default:
					return fmt.Errorf("an entry of %v matches %d stored ACLs", args, len(matched))
				}
				if j := slices.IndexFunc(shared, func(q acl.Query) bool { return cluster.Authorize(q) != after.Authorize(q) }); j >= 0 {
					return fmt.Errorf("%v changes the shared decision on %+v", args, shared[j])
				}
			}
		}
	}
	if stored := slices.Collect(cluster.Index.All()); len(without(stored, p.after))+len(without(p.after, stored)) > 0 {
		return fmt.Errorf("the cluster ends with %v", stored)
	}
	return nil
}

func checkPairs(t *testing.T, firstSeed, count uint64) {
	t.Helper()
	queries := allQueries()
	var pairs []pair
	var scripts []string
	for i := range count {
		p := drawPair(firstSeed + i)
		migration, err := p.plan(t)
		if mustRefuse := p.allowEveryone && p.opensOrCloses(queries); (err != nil) != mustRefuse {
			t.Fatalf("New(%+v) = %v, want a refusal: %t", p, err, mustRefuse)
		}
		if err == nil {
			pairs = append(pairs, p)
			scripts = append(scripts, migration.Script(""))
		}
	}
	calls := runScripts(t, scripts)
	commands := 0
	for i, p := range pairs {
		commands += len(calls[i])
		if err := p.replay(calls[i], queries); err != nil {
			t.Fatalf("seed %d: %v\nbefore: %v\n%s", p.seed, err, p.before, scripts[i])
		}
	}
	t.Logf("%d pairs: %d scripts with %d commands, and the others refused", count, len(pairs), commands)
}

func TestNoCommandChangesADecisionThatBothSidesShare(t *testing.T) {
	t.Parallel()
	checkPairs(t, 0, 600)
}

func TestLongNoCommandChangesADecisionThatBothSidesShare(t *testing.T) {
	testenv.Long(t, "it replays 20,000 migrations")
	checkPairs(t, 1000, 20_000)
}
