package kubefile

import (
	"encoding/json"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// kubectlUser has the fields of a KafkaUser that was applied with kubectl and reconciled by Strimzi.
const kubectlUser = `- apiVersion: kafka.strimzi.io/v1
  kind: KafkaUser
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"kafka.strimzi.io/v1","kind":"KafkaUser","metadata":{"annotations":{"team":"R & D"},"labels":{"strimzi.io/cluster":"main"},"name":"NAME","namespace":"kafka"},"spec":{"authentication":{"type":"tls"},"authorization":{"acls":[{"operations":["Describe","Read","Write"],"resource":{"name":"NAME","type":"topic"}},{"operations":["Read"],"resource":{"name":"NAME","type":"group"}}],"type":"simple"}}}
      team: R & D
    creationTimestamp: "2026-01-05T10:00:00Z"
    generation: 1
    labels:
      strimzi.io/cluster: main
    name: NAME
    namespace: kafka
    resourceVersion: "123456"
    uid: 0b8f6a52-7c1e-4d3a-9f40-5e2d1c7b8a90
  spec:
    authentication:
      type: tls
    authorization:
      acls:
      - operations:
        - Describe
        - Read
        - Write
        resource:
          name: NAME
          type: topic
      - operations:
        - Read
        resource:
          name: NAME
          type: group
      type: simple
  status:
    conditions:
    - lastTransitionTime: "2026-01-05T10:00:01.123456789Z"
      status: "True"
      type: Ready
    observedGeneration: 1
    secret: NAME
    username: CN=NAME
`

// kubectlList returns a List of at least size bytes, in the layout of kubectl get -o yaml or -o json.
func kubectlList(tb testing.TB, output string, size int) string {
	tb.Helper()
	frame := "apiVersion: v1\nitems:\n%skind: List\nmetadata:\n  resourceVersion: \"\"\n"
	user := kubectlUser
	separator := ""
	if output == "json" {
		const indent = "        "
		var users []any
		if err := yaml.Unmarshal([]byte(user), &users); err != nil {
			tb.Fatal(err)
		}
		text, err := json.MarshalIndent(users[0], indent, "    ")
		if err != nil {
			tb.Fatal(err)
		}
		frame = "{\n    \"apiVersion\": \"v1\",\n    \"items\": [\n%s\n    ],\n" +
			"    \"kind\": \"List\",\n    \"metadata\": {\n        \"resourceVersion\": \"\"\n    }\n}\n"
		user = indent + string(text)
		separator = ",\n"
	}
	var items []string
	for size > 0 {
		item := strings.ReplaceAll(user, "NAME", fmt.Sprint("app-", len(items)))
		items = append(items, item)
		size -= len(item) + len(separator)
	}
	return fmt.Sprintf(frame, strings.Join(items, separator))
}

// describe returns all that a reader can see of the resources other than Lists.
func describe(resources iter.Seq2[Resource, *Error]) string {
	var out strings.Builder
	var write func(n *yaml.Node)
	write = func(n *yaml.Node) {
		fmt.Fprintf(&out, "%d: %d %d %s %q %d\n", n.Line, n.Kind, n.Style, n.Tag, n.Value, len(n.Content))
		for _, child := range n.Content {
			write(child)
		}
	}
	for r, err := range resources {
		if r.HasItems && !r.IsItem && findItemsKey(r.YAML()) != nil {
			continue
		}
		fmt.Fprintln(&out, r.Place(), r.Kind, r.IsItem, err)
		write(r.YAML())
	}
	return out.String()
}

func wantSameAsWhole(t *testing.T, text string) {
	t.Helper()
	got := describe(Read("f", []byte(text)))
	if want := describe(readWhole("f", []byte(text))); got != want {
		t.Fatalf("reading by item =\n%s\nwant\n%s\nfor\n%s", got, want, text)
	}
}

func TestAKubectlListIsReadByItem(t *testing.T) {
	t.Parallel()
	indented := "kind: KafkaUserList\nitems:\n  " + strings.ReplaceAll(kubectlUser+kubectlUser, "\n", "\n  ")
	for _, text := range []string{kubectlList(t, "yaml", 5000), kubectlList(t, "json", 5000), indented} {
		wantSameAsWhole(t, text)
		if items := splitList([]byte(text)); len(items) < 2 {
			t.Errorf("%.30q is split into %d items, want several", text, len(items))
		}
	}
}

func TestTextThatOnlyLooksLikeItemsIsNotSplit(t *testing.T) {
	t.Parallel()
	const user = "- {kind: KafkaUser, metadata: {name: ann}}\n"
	for _, text := range []string{
		"metadata: '\nitems:\n" + user + "'\nitems: []\n",
		"items:\n- kind: Secret\n  data: '\n" + user + "  '\n",
		"items: # items:\n" + user,
		"{kind: List,\nitems:\n" + user + "}",
		"items:\n" + user + "kind: Template\n",
		"%TAG !! tag:other:\n---\n!<tag:yaml.org,2002:str> kind: List\nitems:\n- kind: !!str Secret\n",
	} {
		wantSameAsWhole(t, text)
	}
}

func TestAnEditedListGivesTheSameResultByItemAndAsAWhole(t *testing.T) {
	t.Parallel()
	additions := []string{
		"", "# note", "---", "...", "-", "- 1", "- kind: Secret", "\t", "items:", "kind: List", "other: 1", "team: twice",
		"a: '", "'", "a: [", "]", "a: |+", "a: &x {b: c}", "<<: *x", "a: [&y b, *y]", "a: !tag b", "a: 'b\u2028 c'",
		`"items": [],`, `"kind": "Secret",`, `"other": 1,`, "null,", "{}",
	}
	random := rand.New(rand.NewPCG(1, 1))
	for _, output := range []string{"yaml", "json"} {
		original := strings.Split(kubectlList(t, output, 3500), "\n")
		split := 0
		for range 1000 {
			edited := slices.Clone(original)
			for range 1 + random.IntN(2) {
				at := random.IntN(len(edited))
				line := strings.Repeat("  ", random.IntN(4)) + additions[random.IntN(len(additions))]
				edited = slices.Replace(edited, at, at+random.IntN(2), line)
			}
			text := strings.Join(edited, "\n")
			wantSameAsWhole(t, text)
			if splitList([]byte(text)) != nil {
				split++
			}
		}
		if split < 50 {
			t.Errorf("%d %s files were split, want at least 50", split, output)
		}
	}
}

func FuzzAListGivesTheSameResultByItemAndAsAWhole(f *testing.F) {
	f.Add("items:\n- kind: KafkaUser\n  metadata:\n    name: a\n- kind: Secret\nkind: List\n")
	f.Add(`{"items":[{"kind":"KafkaUser","metadata":{"name":"a"}},{}],"kind":"List"}`)
	f.Fuzz(wantSameAsWhole)
}
