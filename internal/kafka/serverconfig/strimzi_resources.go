package serverconfig

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/dustin/go-humanize"

	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Without -Xmx, Strimzi gives a broker's heap a share of its memory limit, up to a maximum.
const (
	strimziHeapPercent = 50
	strimziMaxHeap     = 5 << 30
)

// strimziResources reads the limits of the brokers of a Kafka resource. Its node pools may have limits of their own.
// A problem stays in the limits, because it does not concern access.
func strimziResources(resource kubefile.Node, all nodePools) (Resources, []Refusal) {
	var err error
	kafka := resource.Checked(&err).Get("spec", "kafka")
	pools := all.brokerSpecs(&err)
	if len(pools) == 0 {
		pools = []kubefile.Node{kafka}
	}
	r := poolResources(pools[0], kafka)
	refusals := r.refusals()
	for i := 1; i < len(pools); i++ {
		other := poolResources(pools[i], kafka)
		refusals = append(refusals, other.refusals()...)
		differ := fmt.Errorf("%s and %s: the brokers' node pools have different sizes", pools[0].Place(), pools[i].Place())
		r.Heap = sameLimit(r.Heap, other.Heap, differ)
		r.Memory = sameLimit(r.Memory, other.Memory, differ)
		r.heapPercent = min(r.heapPercent, other.heapPercent) // 0 unless all heaps follow the memory
		r.ipv4Only = r.ipv4Only && other.ipv4Only
	}
	r.readPoolJVMs(pools, resource)
	if stray := checkOwnMemory(pools, kafka); stray != nil && isV1(resource) {
		r.SetMemory(Limit{Err: stray})
	}
	if err != nil {
		return Resources{Heap: Limit{Err: err}, Memory: Limit{Err: err}}, nil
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

// poolResources reads the spec of a node pool. It inherits each whole section that it lacks from spec.kafka.
func poolResources(pool, kafka kubefile.Node) Resources {
	section := func(key string) kubefile.Node { return pool.Get(key).Or(kafka.Get(key)) }
	jvm := section("jvmOptions")
	r := Resources{
		Heap:   strimziLimit(jvm, "-Xmx", "512m", units.RAMInBytes),
		Memory: strimziLimit(section("resources").Get("limits"), "memory", "768Mi", parseQuantity),
	}
	if r.Heap == (Limit{}) {
		r.heapPercent = strimziHeapPercent
		r.largestHeap = strimziMaxHeap
		r.SetMemory(r.Memory)
	}
	r.readOtherOptions(jvm)
	r.checkTemplate(section("template"))
	return r
}

// checkOwnMemory returns an error if a pool relies on the memory limit of spec.kafka, a field that the API v1 lacks.
func checkOwnMemory(pools []kubefile.Node, kafka kubefile.Node) error {
	stray := kafka.Get("resources", "limits", "memory")
	i := slices.IndexFunc(pools, func(pool kubefile.Node) bool { return pool == kafka || !pool.Get("resources").Exists() })
	if i < 0 || !stray.Exists() {
		return nil
	}
	where := "the node pool at " + pools[i].Place()
	if pools[i] == kafka {
		where = "the node pools, which are not among the files"
	}
	return fmt.Errorf("%s: the API v1 has no spec.kafka.resources: Strimzi reads only those of %s", stray.Place(), where)
}

func strimziLimit(section kubefile.Node, key, example string, parse func(string) (int64, error)) Limit {
	n := section.Get(key)
	if !n.Exists() {
		return Limit{}
	}
	v := container.Variable{Name: key, Value: n.Text(), File: n.File, Line: n.Line}
	if anyPlaceholder.MatchString(n.Text()) {
		v.Unknown = "it is a placeholder; " + kubefile.AdviceRender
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
