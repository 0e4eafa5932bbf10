package serverconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/dustin/go-humanize"
	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Without -Xmx, Strimzi gives a broker's heap a share of its memory limit, up to a maximum.
const (
	strimziHeapPercent = 50
	strimziMaxHeap     = 5 << 30
)

var poolKind = regexp.MustCompile(`\bkind["']?:\s*["']?KafkaNodePool\b`)

// strimziResources reads the limits of the brokers of a Kafka resource. Its node pools may have limits of their own.
// A problem stays in the limits, because it does not concern access.
func strimziResources(all nodePools, resource yaml.Node) (Resources, []Refusal) {
	s := &strimzi{name: all.file, err: all.err}
	kafka := s.get(resource, "spec", "kafka")
	pools := s.brokerPools(all)
	if len(pools) == 0 {
		pools = []yaml.Node{kafka}
	}
	r := s.poolResources(pools[0], kafka)
	refusals := r.refusals()
	for i := 1; i < len(pools); i++ {
		other := s.poolResources(pools[i], kafka)
		refusals = append(refusals, other.refusals()...)
		differ := fmt.Errorf("%s and %s: the brokers' node pools have different sizes", s.where(pools[0]), s.where(pools[i]))
		r.Heap = sameLimit(r.Heap, other.Heap, differ)
		r.Memory = sameLimit(r.Memory, other.Memory, differ)
		r.heapPercent = min(r.heapPercent, other.heapPercent) // 0 unless all heaps follow the memory
		r.ipv4Only = r.ipv4Only && other.ipv4Only
	}
	if s.err != nil {
		return Resources{Heap: Limit{Err: s.err}, Memory: Limit{Err: s.err}}, nil
	}
	return r, refusals
}

// sameLimit returns a, if both limits are known and equal.
func sameLimit(a, b Limit, differ error) Limit {
	if err := cmp.Or(a.Err, b.Err); err != nil || a.Value != b.Value {
		return Limit{Err: cmp.Or(err, differ)}
	}
	return a
}

// brokerPools returns the specs of the pools that have brokers.
func (s *strimzi) brokerPools(all nodePools) (specs []yaml.Node) {
	for _, pool := range all.pools {
		roles := s.get(*pool, "spec", "roles").Content
		if onlyControllers := len(roles) == 1 && roles[0].Value == "controller"; !onlyControllers {
			specs = append(specs, s.get(*pool, "spec"))
		}
	}
	return specs
}

// nodePools are the node pools that belong to a Kafka resource, or may because of a placeholder.
type nodePools struct {
	file  string
	pools []*yaml.Node
	err   error // why some may be missing; it may be about another cluster's pool
}

// readPools reads the node pools of a Kafka resource from the whole text of its file.
func readPools(name, text string, resource yaml.Node) nodePools {
	s := &strimzi{name: name}
	var pools []*yaml.Node
	cluster := s.get(resource, "metadata", "name").Value
	for _, pool := range s.find(text, poolKind, "KafkaNodePool") {
		label := s.get(*pool, "metadata", "labels", "strimzi.io/cluster").Value
		if label == cluster || anyPlaceholder.MatchString(label+cluster) {
			pools = append(pools, pool)
		}
	}
	return nodePools{file: name, pools: pools, err: s.err}
}

// poolResources reads the spec of a node pool. It inherits each whole section that it lacks from spec.kafka.
func (s *strimzi) poolResources(pool, kafka yaml.Node) Resources {
	section := func(key string) yaml.Node {
		if own := s.get(pool, key); own.Kind != 0 {
			return own
		}
		return s.get(kafka, key)
	}
	jvm := section("jvmOptions")
	r := Resources{
		Heap:   s.limit(jvm, "-Xmx", "512m", units.RAMInBytes),
		Memory: s.limit(s.get(section("resources"), "limits"), "memory", "768Mi", parseQuantity),
	}
	if r.Heap == (Limit{}) {
		r.heapPercent = strimziHeapPercent
		r.largestHeap = strimziMaxHeap
		r.SetMemory(r.Memory)
	}
	s.readOtherOptions(&r, jvm)
	s.checkTemplate(&r, section("template"))
	return r
}

// readOtherOptions reads jvmOptions apart from -Xmx. MaxRAMPercentage gives no heap: whether it replaces Strimzi's own
// share depends on the operator's version, which the file does not have.
func (s *strimzi) readOtherOptions(r *Resources, jvm yaml.Node) {
	options := s.mapping(jvm)
	for _, key := range slices.Sorted(maps.Keys(options)) {
		if key != "-Xmx" {
			r.checkUnread(s.where(options[key]), key)
		}
	}
	for _, property := range s.get(jvm, "javaSystemProperties").Content {
		if s.get(*property, "name").Value == ipv4StackProperty {
			r.ipv4Only = strings.EqualFold(s.get(*property, "value").Value, "true")
		}
	}
	flags := s.mapping(s.get(jvm, "-XX"))
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		value := flags[flag].Value
		option := "-XX:" + flag + "=" + value
		if sign, isSwitch := map[string]string{"true": "+", "false": "-"}[value]; isSwitch {
			option = "-XX:" + sign + flag
		}
		r.noteOption(s.where(flags[flag]), option)
		r.checkUnread(s.where(flags[flag]), option)
	}
}

// checkTemplate checks the variables that a template gives the broker's container.
func (s *strimzi) checkTemplate(r *Resources, template yaml.Node) {
	for _, variable := range s.get(template, "kafkaContainer", "env").Content {
		text := s.get(*variable, "name").Value + "=" + s.get(*variable, "value").Value
		r.checkUnread(s.where(*variable), text)
		r.checkUnreadOption(s.where(*variable), text)
	}
}

func (s *strimzi) limit(section yaml.Node, key, example string, parse func(string) (int64, error)) Limit {
	n := s.get(section, key)
	if n.Kind == 0 {
		return Limit{}
	}
	v := container.Variable{Name: key, Value: n.Value, File: s.name, Line: n.Line}
	if anyPlaceholder.MatchString(n.Value) {
		v.Unknown = "it is a placeholder; " + render
	}
	return parseLimit(v, example, parse)
}

// parseQuantity reads a size as Kubernetes does: 1G is 10^9 bytes, and 1Gi is 2^30.
func parseQuantity(text string) (int64, error) {
	if thousandths, found := strings.CutSuffix(text, "m"); found {
		n, err := strconv.ParseInt(thousandths, 10, 64)
		if bytes := n / 1000; err == nil && bytes >= 1<<20 {
			return bytes, nil
		}
		return 0, errors.New("m means thousandths of a byte")
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		return int64(n), nil
	}
	bytes, err := humanize.ParseBytes(text)
	return int64(bytes), err
}
