package acl

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

var (
	// Each seed runs lab init.
	expectationSeeds = harness.SeedPlan{Short: harness.SeedRange(1, 45), Long: 500, Full: 5000}
	// Each seed also builds a lab.
	mutationSeeds = harness.SeedPlan{Long: 200, Full: 500}
)

// initHostLab runs lab init, and returns the text of the lab file.
func initHostLab(t *testing.T, p hostPolicy) string {
	t.Helper()
	dir := t.TempDir()
	properties := "listeners=SASL_PLAINTEXT://:9092\nsasl.enabled.mechanisms=PLAIN\n" +
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" +
		fmt.Sprintf("allow.everyone.if.no.acl.found=%t\n", p.allowEveryone)
	file := filepath.Join(dir, harness.LabName("mutation")+".yaml")
	harness.Brokerlab(t, "lab", "init", "--acls", harness.WriteFile(t, dir, "acls.csv", p.csv()), "--kafka-version", "4.4",
		"--properties", harness.WriteFile(t, dir, "server.properties", properties), "-o", file).Expect(t, 0)
	return harness.ReadFile(t, file)
}

// applyTo makes the change in the acls of a lab file, as a user would in an editor.
func (m hostMutation) applyTo(lab string) string {
	lines := strings.Split(lab, "\n")
	i := slices.Index(lines, "acls:") + 1 + m.index
	if m.kind == "delete" {
		return strings.Join(slices.Delete(lines, i, i+1), "\n")
	}
	lines[i] = regexp.MustCompile(`host: [^,]+`).ReplaceAllString(lines[i], fmt.Sprintf("host: %q", m.after.acls[m.index].host()))
	return strings.Join(lines, "\n")
}

// asTopicRequest converts the fields of an expectation or a result, and reports whether they are about a topic.
func asTopicRequest(principal, from, resource, operation string) (topicRequest, bool) {
	topic, isTopic := strings.CutPrefix(resource, "Topic:")
	return topicRequest{strings.TrimPrefix(principal, "User:"), topic, operation, netip.MustParseAddr(from)}, isTopic
}

func TestAChangedHostContradictsAGeneratedExpectation(t *testing.T) {
	t.Parallel()
	seeds, _ := expectationSeeds.Seeds(t)
	for _, seed := range seeds {
		m := drawMutation(seed)
		var lab struct {
			Expect []struct {
				Principal, From, Resource string
				Operations                map[string]string
			}
		}
		harness.Must(t, yaml.Unmarshal([]byte(initHostLab(t, m.before)), &lab))
		isNoticed := false
		for _, e := range lab.Expect {
			for operation, decision := range e.Operations {
				r, isTopic := asTopicRequest(e.Principal, e.From, e.Resource, operation)
				if isTopic && m.before.allows(r) != (decision == "allow") {
					t.Errorf("seed %d: lab init expects %s for %v in\n%s", seed, decision, r, m.before.csv())
				}
				isNoticed = isNoticed || isTopic && m.before.allows(r) != m.after.allows(r)
			}
		}
		if !isNoticed {
			t.Errorf("seed %d: no expectation notices: %s", seed, m)
		}
	}
}

func TestCheckFailsAfterAGeneratedChangeOfAHost(t *testing.T) {
	t.Parallel()
	kit.Long(t, "it builds a lab for each change")
	harness.NeedRoot(t)
	seeds, _ := mutationSeeds.Seeds(t)
	for _, seed := range seeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			m := drawMutation(seed)
			file := harness.WriteFile(t, t.TempDir(), "changed.yaml", m.applyTo(initHostLab(t, m.before)))
			result := harness.Brokerlab(t, "check", file, "--format", "json")
			if result.Code != 1 {
				t.Fatalf("check = %d, want 1: %s%s", result.Code, m, result.Stderr)
			}
			// The change must be the only cause: every client could connect, and got the new decision.
			var report harness.CheckReport
			harness.Must(t, json.Unmarshal([]byte(result.Stdout), &report))
			for _, seen := range report.Results {
				r, isTopic := asTopicRequest(seen.Principal, seen.From, seen.Resource, seen.Operation)
				mayBeBypassed := m.after.allowEveryone && (r.operation == "CREATE" || r.operation == "DELETE")
				want := map[bool]string{true: "allow", false: "deny"}[m.after.allows(r)]
				if isTopic && !mayBeBypassed && seen.Seen != want {
					t.Errorf("result = %+v, want it seen as %s: %s", seen, want, m)
				}
			}
		})
	}
}

func TestCheckFailsAfterOneOfTwoAdjacentHostsBecameTheWildcard(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	dir := t.TempDir()
	acls := harness.WriteFile(t, dir, "h.csv", `KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host
User:alice,Topic,LITERAL,t,Write,Allow,10.1.0.16
User:alice,Topic,LITERAL,t,Write,Allow,10.1.0.17
`)
	file := filepath.Join(dir, harness.LabName("hosts")+".yaml")
	harness.Brokerlab(t, "lab", "init", "--acls", acls, "-o", file).Expect(t, 0)
	harness.Brokerlab(t, "check", file, "--require-coverage").Expect(t, 0)
	wider := strings.Replace(harness.ReadFile(t, file), "host: 10.1.0.16", `host: "*"`, 1)
	harness.Brokerlab(t, "check", harness.WriteFile(t, dir, "wider.yaml", wider), "--require-coverage").
		Expect(t, 1, "from 10.1.0.15", "from 10.1.0.18")
}
