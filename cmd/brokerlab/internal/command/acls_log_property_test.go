package command

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// generatedLog is an authorizer log of random requests from the table of package aclneeds, decided by random ACLs. If
// the "complete" field is set, the log also has a controller's request, and the requests that each client sends at
// startup.
type generatedLog struct {
	random                                     *rand.Rand
	policy                                     audit.Policy
	authorizer                                 *acl.Authorizer
	complete, withRequestLog, withOffsetsTopic bool
	now                                        time.Time
	lines                                      []string
	// maps a log line to the permission that its request needs, as a CSV row
	required map[string]string
}

func pick[T any](g *generatedLog, all ...T) T { return all[g.random.IntN(len(all))] }

// generatedName looks like a name that changes at each start, so a literal ACL for it cannot replace a pattern.
const generatedName = "x-4711"

// doubtsOnlyTheGeneratedName reports whether nothing else makes the JSON result of diff inconclusive.
func doubtsOnlyTheGeneratedName(result string) bool {
	var r struct{ Unproven []string }
	if json.Unmarshal([]byte(result), &r) != nil || len(r.Unproven) == 0 {
		return false
	}
	isOther := func(doubt string) bool { return !strings.HasSuffix(doubt, ": "+generatedName) }
	return !slices.ContainsFunc(r.Unproven, isOther)
}

func generatedNames(kind acl.ResourceType) []string {
	switch kind {
	case acl.Cluster:
		return []string{acl.ClusterName}
	case acl.User:
		return []string{"User:a"}
	default:
		return []string{"orders", "orders-2", "pay", generatedName}
	}
}

func generateLog(seed uint64) *generatedLog {
	g := &generatedLog{random: rand.New(rand.NewPCG(seed, 0)), now: time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)}
	g.required = map[string]string{}
	g.complete = pick(g, true, false)
	g.withRequestLog = pick(g, true, false)
	g.withOffsetsTopic = pick(g, true, false)
	g.policy = audit.Policy{AllowEveryone: pick(g, true, false), SuperUsers: map[string]struct{}{"User:broker": {}}}
	for range 1 + g.random.IntN(16) {
		g.policy.Rules = append(g.policy.Rules, g.randomACL())
	}
	g.authorizer = g.policy.Authorizer()
	broker := acl.Query{Principal: "User:broker", Client: netip.MustParseAddr("10.9.0.1"), Name: acl.ClusterName}
	g.check(broker, "ListOffsets", aclneeds.Of(acl.Describe, acl.Topic), false)
	if g.complete {
		g.check(broker, "BrokerHeartbeat", aclneeds.Of(acl.ClusterAction, acl.Cluster), false)
	}
	rows := aclneeds.Requests()
	lists := slices.DeleteFunc(slices.Clone(rows), func(r aclneeds.Request) bool { return r.Variant != "for all topics" && r.API != "ListGroups" })
	g.send(rows[seed%uint64(len(rows))])
	for range g.random.IntN(25) {
		g.send(pick(g, pick(g, rows, rows, lists)...))
	}
	return g
}

func (g *generatedLog) randomACL() acl.Binding {
	kind := pick(g, acl.Topic, acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID)
	b := acl.Binding{
		Pattern:    acl.Pattern{Type: kind, Name: pick(g, generatedNames(kind)...), Kind: acl.Literal},
		Principal:  pick(g, "User:a", "User:b", acl.Everybody),
		Host:       pick(g, "*", "*", "10.0.0.7", "10.0.0.0/24"),
		Operation:  pick(g, acl.All, pick(g, acl.CheckedOperations(kind)...)),
		Permission: pick(g, acl.Allow, acl.Allow, acl.Allow, acl.Allow, acl.Deny),
	}
	if kind != acl.Cluster {
		b.Pattern = pick(g, b.Pattern, acl.Pattern{Type: kind, Name: "*", Kind: acl.Literal}, acl.Pattern{Type: kind, Name: "ord", Kind: acl.Prefixed})
	}
	return b
}

// send logs the checks of one request.
func (g *generatedLog) send(row aclneeds.Request) {
	g.now = g.now.Add(pick(g, 0, time.Second, 20*time.Second))
	q := acl.Query{Principal: pick(g, "User:a", "User:b", "User:c"), Client: netip.MustParseAddr(pick(g, "10.0.0.7", "10.0.0.8", "10.1.0.7"))}
	for _, c := range row.Checks {
		kind := acl.ResourceType(c.Resource)
		q.Name = acl.ClusterName
		if c.Or != nil && acl.ResourceType(c.Or.Resource) == acl.Cluster && g.check(q, row.API, c.Or.Permission, true) {
			continue
		}
		names := []string{pick(g, generatedNames(kind)...)}
		if c.Denial != aclneeds.Refuses && row.API != "CreateTopics" {
			names = generatedNames(kind)
		}
		if row.String() == "Metadata for all topics" && g.withOffsetsTopic {
			names = append(names, "__consumer_offsets")
		}
		for _, q.Name = range names {
			allowed := g.check(q, row.API, c.Permission, c.Denial == aclneeds.FiltersQuietly)
			if allowed && c.Denial == aclneeds.Refuses && c.Or == nil {
				g.required[g.lines[len(g.lines)-1]] = fmt.Sprintf("%s,%s,%s,%s,%s", q.Principal, q.Client, acl.Operation(c.Operation), kind, q.Name)
			}
			if allowed && g.complete {
				g.logStartupRequest(q, row.API, kind)
			}
		}
	}
	if g.withRequestLog && row.Variant == "for all topics" {
		g.add("DEBUG", fmt.Sprintf(`Completed request:{"isForwarded":false,"requestHeader":{"requestApiKey":%d,"requestApiVersion":9,"clientId":"c"},`+
			`"request":{"topics":null},"response":{},"connection":"10.9.0.1:9092-%s:40000-0","principal":%q}`, row.Key, q.Client, q.Principal))
	}
}

// logStartupRequest logs the requests, if any, that a real client sends before a request to api, such as Metadata
// before Produce. If such a request needs DESCRIBE and is denied, no real client would have continued, so the log is
// marked as incomplete.
func (g *generatedLog) logStartupRequest(q acl.Query, api string, kind acl.ResourceType) {
	startupAPI := map[string]string{"Produce": "Metadata", "Fetch": "ListOffsets"}[api]
	if kind == acl.Group && strings.HasSuffix(api, "Heartbeat") {
		startupAPI = "FindCoordinator"
		g.check(q, "JoinGroup", aclneeds.Of(acl.Read, kind), false)
	} else if kind == acl.TransactionalID && api == "Produce" {
		g.check(q, "InitProducerId", aclneeds.Of(acl.Write, kind), false)
		return
	}
	if startupAPI != "" && kind != acl.Cluster {
		g.complete = g.check(q, startupAPI, aclneeds.Of(acl.Describe, kind), false)
	}
}

func (g *generatedLog) check(q acl.Query, api string, p aclneeds.Permission, quiet bool) bool {
	q.Operation = acl.Operation(p.Operation)
	q.Type = acl.ResourceType(p.Resource)
	reason := g.authorizer.Reason(q)
	entry := fmt.Sprintf("Principal = %s is Allowed operation = %s from host = %s on resource = %s:LITERAL:%s for request = %s with resourceRefCount = 1 based on rule %s",
		q.Principal, q.Operation, q.Client, q.Type, q.Name, api, reason)
	if reason.Allowed {
		g.add("DEBUG", entry)
	} else if !quiet {
		g.add("INFO", strings.Replace(entry, "Allowed", "Denied", 1))
	}
	return reason.Allowed
}

func (g *generatedLog) add(level, message string) {
	g.lines = append(g.lines, fmt.Sprintf("[%s,000] %s %s", g.now.Format(time.DateTime), level, message))
}

// disagreement runs suggest on some lines, and then diff and lint on its output. It returns "" if they agree with it, and
// if it allows what the generated requests need.
func (g *generatedLog) disagreement(t *testing.T, lines, flags []string, complete bool) string {
	t.Helper()
	var old strings.Builder
	if _, err := aclfile.Export(&old, "jsonl", g.policy.Rules, aclfile.Options{}); err != nil {
		t.Fatal(err)
	}
	log := []string{"--log", fileOfLines(t, "a.log", lines...), "--kafka-version", "4.4"}
	code, suggested, errs := runBrokerlab(t, slices.Concat([]string{"acls", "suggest", "--to", "jsonl"}, log, flags)...)
	if code != 0 {
		return fmt.Sprintf("suggest = status %d\n%s", code, errs)
	}
	next := fileOfLines(t, "new.jsonl", suggested)
	const allowEveryone = "allow.everyone.if.no.acl.found="
	code, out, errs := runBrokerlab(t, append([]string{
		"acls", "diff", fileOfLines(t, "old.jsonl", old.String()), next,
		"--set", fmt.Sprint(allowEveryone, g.policy.AllowEveryone), "--new-set", allowEveryone + "false",
		"--format", "json",
	}, log...)...)
	passes := code == 0 || doubtsOnlyTheGeneratedName(out) && strings.Contains(suggested, generatedName)
	if code == 1 || complete && !passes || strings.Contains(out, `"effect": "unknown"`) {
		return fmt.Sprintf("diff = status %d\n%s%s%s", code, out, errs, &old)
	}
	if _, out, _ = runBrokerlab(t, append([]string{"acls", "lint", next, "--format", "json"}, log...)...); strings.Contains(out, `"unused"`) {
		return "lint = " + out
	}
	batch := []string{"principal,host,operation,resourceType,resourceName"}
	for _, line := range lines {
		if row := g.required[line]; row != "" {
			batch = append(batch, row)
		}
	}
	if code, out, errs = runBrokerlab(t, "acls", "explain", next, "--kafka-version", "4.4", "--batch", fileOfLines(t, "needs.csv", batch...)); code != 0 && len(batch) > 1 {
		return "a request fails under the suggestion:\n" + out + errs
	}
	return ""
}

func checkGeneratedLogs(t *testing.T, from, to uint64) {
	t.Helper()
	for seed := from; seed < to; seed++ {
		g := generateLog(seed)
		flags := strings.Fields(pick(g, "", "", "--hosts exact", "--hosts /24,/64", "--prefix topic:ord --prefix group:*"))
		problem := g.disagreement(t, g.lines, flags, g.complete)
		if problem == "" {
			continue
		}
		for i := len(g.lines) - 1; i > 0; i-- {
			fewer := slices.Delete(slices.Clone(g.lines), i, i+1)
			if still := g.disagreement(t, fewer, flags, false); still != "" {
				g.lines = fewer
				problem = still
			}
		}
		t.Fatalf("seed %d, flags %q: %s\n%s", seed, flags, problem, strings.Join(g.lines, "\n"))
	}
}

func TestDiffAndLintAcceptTheSuggestionForAnyLog(t *testing.T) {
	testenv.SkipUnderRace(t, "it only reads and compares files")
	t.Parallel()
	checkGeneratedLogs(t, 0, uint64(len(aclneeds.Requests())))
}

func TestLongDiffAndLintAcceptTheSuggestionForAnyLog(t *testing.T) {
	testenv.Long(t, "it generates thousands of logs")
	t.Parallel()
	checkGeneratedLogs(t, 1000, 4000)
}
