package kubefile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

const (
	kafkaJSON = `{"apiVersion":"kafka.strimzi.io/v1","kind":"Kafka","metadata":{"name":"a"}}`
	poolJSON  = `{"apiVersion":"kafka.strimzi.io/v1","kind":"KafkaNodePool","metadata":{"name":"p"}}`
	kafkaYAML = "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata:\n  name: a\n"
	poolYAML  = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaNodePool\nmetadata:\n  name: p\n"
)

// partsOf describes each part as "kind name place", or as "kind error".
func partsOf(text string) (parts []string) {
	for _, r := range kubefile.ClusterParts("f", []byte(text)) {
		if r.Err != nil {
			place, _, _ := strings.Cut(r.Err.Error(), ": ")
			parts = append(parts, r.Kind+" error "+place)
		} else {
			parts = append(parts, r.Kind+" "+r.Name()+" "+r.Place())
		}
	}
	return parts
}

func TestThePartsOfAClusterAreFoundInEveryForm(t *testing.T) {
	t.Parallel()
	lines := kafkaJSON + "\n" + poolJSON
	items := kafkaJSON + ",\n" + poolJSON
	onTwoLines := []string{"Kafka a f:1", "KafkaNodePool p f:2"}
	asDocuments := []string{"Kafka a f:1", "KafkaNodePool p f:6"}
	for name, tc := range map[string]struct {
		text string
		want []string
	}{
		"JSON lines":          {lines, onTwoLines},
		"an array":            {"[" + items + "]", onTwoLines},
		"a List":              {`{"kind":"List","items":[` + items + "]}", onTwoLines},
		"a List in a List":    {`{"kind":"List","items":[{"kind":"List","items":[` + items + "]}]}", onTwoLines},
		"escaped slashes":     {strings.ReplaceAll(lines, "/", `\/`), onTwoLines},
		"an escaped emoji":    {strings.ReplaceAll(lines, `"name"`, `"note":"\ud83d\ude00","name"`), onTwoLines},
		"documents":           {kafkaYAML + "---\n" + poolYAML, asDocuments},
		"space before colons": {strings.ReplaceAll(kafkaYAML+"---\n"+poolYAML, ":", " :"), asDocuments},
		"a damaged other":     {kafkaYAML + "---\n" + poolYAML + "---\nkind: [\n", asDocuments},
		"a damaged pool":      {kafkaYAML + "---\n" + poolYAML + "\tspec: {}\n", []string{"Kafka a f:1", "KafkaNodePool error f:10"}},
		"joined documents":    {poolYAML + kafkaYAML, []string{"KafkaNodePool error f:5", "Kafka error f:5"}},
		"cut-off JSON":        {kafkaJSON[:len(kafkaJSON)-1], []string{"Kafka error f:1"}},
		"a template":          {"a: b\n---\n" + strings.Replace(kafkaYAML, ": a", ": {{ .Name }}", 1), []string{"Kafka " + kubefile.Masked + " f:3"}},
		"another group":       {strings.Replace(kafkaYAML, "kafka.strimzi.io", "example.com", 1) + "# kafka.strimzi.io\n", nil},
	} {
		if got := partsOf(tc.text); !cmp.Equal(got, tc.want) {
			t.Errorf("%s: (-got +want)\n%s", name, cmp.Diff(got, tc.want))
		}
	}
}

func firstResource(t *testing.T, text string) kubefile.Resource {
	t.Helper()
	for r, err := range kubefile.Read("f", []byte(text)) {
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	t.Fatalf("%q has no resource", text)
	return kubefile.Resource{}
}

func TestALookupFollowsAliasesAndMergeKeys(t *testing.T) {
	t.Parallel()
	r := firstResource(t, "base: &base {a: 1, b: 2}\nlist: &list [x]\nspec:\n  <<: *base\n  b: 3\n  c: *list\n  d:\n")
	var got []string
	for key, n := range r.Get("spec").Members() {
		got = append(got, fmt.Sprint(key, "=", n.Text(), " ", n.Place(), " ", len(n.Items()), " ", n.Exists()))
	}
	want := []string{"a=1 f:1 0 true", "b=3 f:5 0 true", "c= f:2 1 true", "d= f:7 0 false"}
	if !cmp.Equal(got, want) {
		t.Errorf("(-got +want)\n%s", cmp.Diff(got, want))
	}
}

func TestACheckedNodeStoresItsFirstMistake(t *testing.T) {
	t.Parallel()
	r := firstResource(t, "scalar: x\ntwice:\n  a: 1\n  a: 2\nempty:\ncycle: &c {<<: *c}\n")
	for key, want := range map[string]string{"scalar": "f:1", "twice": "f:4", "empty": "<nil>", "missing": "<nil>", "cycle": "f:6"} {
		var err error
		r.Checked(&err).Get(key, "a", "b")
		if got := fmt.Sprint(err); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", key, got, want)
		}
	}
}

func TestAScalarHasTheSameValueInYAMLAndJSON(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"v: 5.24288e+06": "5242880", `{"v": 5.24288e+06}`: "5242880", "v: yes": "true", `{"v": true}`: "true",
		`v: "yes"`: "yes", `{"v": "yes"}`: "yes", `{"v": "1e3"}`: "1e3", `{"v": null}`: "",
	} {
		if got := firstResource(t, text).Get("v").Value(); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestAliasesCannotMakeAFileEndless(t *testing.T) {
	t.Parallel()
	lines := []string{"m0: &m0 {a: 1}\n"}
	for i := 1; i < kubefile.MaxDepth; i++ {
		lines = append(lines, fmt.Sprintf("m%d: &m%[1]d {<<: [%s]}\n", i, strings.Repeat(fmt.Sprintf("*m%d,", i-1), 20)))
	}
	merges := strings.Join(lines, "")
	if got := firstResource(t, merges).Get(fmt.Sprint("m", kubefile.MaxDepth-1), "a").Text(); got != "1" {
		t.Errorf("the merged field is %q, want 1", got)
	}
	var last *kubefile.Error
	for _, err := range kubefile.Read("f", []byte("&list {items: [*list]}")) {
		last = err
	}
	if last == nil || !last.IsLimit {
		t.Errorf("a List that has itself gives %v, want a limit", last)
	}
}
