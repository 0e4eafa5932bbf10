package topology

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// numbered repeats a format for the numbers from 1 to n.
func numbered(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i+1)
	}
	return text.String()
}

func TestEachTotalOfAFileIsAcceptedUpToItsLimit(t *testing.T) {
	t.Parallel()
	const (
		broker = "nodes: {b: {kind: broker}}\n"
		steps  = "steps: [{connect: c1, until: {connected: 1}}]\n"
	)
	for name, c := range map[string]struct {
		most, limit int
		file        func(n int) string
	}{
		"nodes": {maxNodes, maxNodes, func(n int) string { return "nodes:\n" + numbered(n, "  b%d: {kind: broker}\n") }},
		"ranges": {maxPools, maxPools, func(n int) string {
			return "subnets:\n  s:\n    count: 2\n    from:\n" + numbered(n, "      - 10.%d.0.0/16\n")
		}},
		"partitions": {100, maxTotalPartitions, func(n int) string {
			return broker + "topics:\n" + numbered(n, "  t%d: {partitions: 1000}\n")
		}},
		"clients": {5, maxTotalClients, func(n int) string {
			return broker + steps + "subnets: {dc: {cidr: 10.1.0.0/16}}\nclients:\n" + numbered(n, "  c%d: {count: 1000000}\n")
		}},
		"routes": {10, maxRoutes, func(n int) string {
			return "brokers: 100\nsubnets: {s: {count: 1000, from: 10.0.0.0/8}}\n" + steps +
				"clients:\n" + numbered(n, "  c%d: {count: 1000, from: s}\n")
		}},
	} {
		if _, err := Parse("test.yaml", []byte("name: test\n"+c.file(c.most))); err != nil {
			t.Errorf("%s at the limit = %v, want a lab", name, err)
		}
		_, err := Parse("test.yaml", []byte("name: test\n"+c.file(c.most+1)))
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "test.yaml:") || !strings.Contains(got, "at most "+strconv.Itoa(c.limit)) {
			t.Errorf("%s above the limit = %v, want the line and the limit of %d", name, err, c.limit)
		}
	}
}

func TestEveryWholeNumberOfAFileHasAMaximumInTheSchema(t *testing.T) {
	t.Parallel()
	noCounts := []string{"accepted-version", "rule"}
	var visit func(reflect.Type)
	visit = func(typ reflect.Type) {
		switch typ.Kind() {
		case reflect.Map, reflect.Slice, reflect.Pointer:
			visit(typ.Elem())
		case reflect.Struct:
			for field := range typ.Fields() {
				key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
				isCount := field.Type.Kind() == reflect.Int && key != "" && !slices.Contains(noCounts, key)
				if isCount && !strings.Contains(field.Tag.Get("jsonschema"), "maximum=") {
					t.Errorf("the key %s of %s has no maximum", key, typ.Name())
				}
				visit(field.Type)
			}
		default:
		}
	}
	visit(reflect.TypeFor[File]())
}
