package target

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestLabNodesAreSelectedByWhatTheCommandSupports(t *testing.T) {
	const mixed, kafka, two = "b: {kind: broker, config: {node.id: 1}}, k: {kind: kafka, version: 4.4.0, config: {node.id: 2}}",
		"k: {kind: kafka, version: 4.4.0}", "a: {kind: broker, config: {node.id: 1}}, b: {kind: broker, config: {node.id: 2}}"
	const same = mixed + " " // a proxy broker can have the ID of a node of another cluster
	for _, tt := range []struct {
		lab  string
		s    Selection
		want string // queried, listed, IDs and notes; or the error
	}{
		{mixed, Selection{Kafka: KafkaProcesses}, "[b] [k] [] []"},
		{mixed, Selection{Kafka: KafkaProcesses, Nodes: []string{"2"}}, "[] [k] [] []"},
		{mixed, Selection{Kafka: KafkaProcesses, History: true}, "[b] [] [] [k runs Apache Kafka and is left out"},
		{mixed, Selection{Kafka: KafkaProcesses, History: true, Nodes: []string{"b", "k"}}, "Apache Kafka keeps no history"},
		{mixed, Selection{}, "[b] [] [] [k runs Apache Kafka and is left out (select it alone with --node k)"},
		{mixed, Selection{Nodes: []string{"k"}}, "[k] [k] [2] []"},
		{mixed, Selection{Nodes: []string{"b", "k"}}, "--node: k runs Apache Kafka"},
		{mixed, Selection{Nodes: []string{"x"}}, `--node: lab l has no broker "x": it has b (ID 1), k (ID 2)`},
		{mixed, Selection{Nodes: []string{"7"}}, "[b] [] [7] []"},
		{mixed, Selection{Nodes: []string{"7"}, Whole: true}, `--node: lab l has no broker "7"`},
		{mixed, Selection{Nodes: []string{"1", "2"}}, "--node: k runs Apache Kafka"},
		{same, Selection{Nodes: []string{"1"}}, "[b] [] [1] [k runs Apache Kafka and is left out"},
		{same, Selection{Nodes: []string{"1"}, Whole: true}, "--node: k runs Apache Kafka"},
		{kafka, Selection{}, "[k] [k] [] []"},
		{kafka, Selection{Kafka: NoKafka}, "lab l has no brokerlab broker"},
		{two, Selection{}, "a and b are in different clusters"},
		{two, Selection{Nodes: []string{"b"}}, "[b] [] [2] []"},
	} {
		plan, err := topology.Parse("lab.yaml", []byte("name: l\nnodes: {"+tt.lab+"}\n"))
		if err != nil {
			t.Fatal(err)
		}
		if tt.lab == same {
			plan.NodeNamed("k").Config["node.id"] = "1"
		}
		names := func(nodes []*topology.Node) (all []string) {
			for _, n := range nodes {
				all = append(all, n.Name)
			}
			return all
		}
		queried, listed, err := tt.s.choose(plan)
		got := fmt.Sprint(names(queried), names(listed), tt.s.IDs, tt.s.Notes)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("choose(%s) with %v = %s, want %s", tt.lab, tt.s.Nodes, got, tt.want)
		}
	}
}
