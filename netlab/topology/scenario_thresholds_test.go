package topology_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestMeaninglessPercentagesAndPercentilesAreRefused(t *testing.T) {
	const head = "name: x\nnodes: {b: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nclients: {p1: {count: 5}}\n"
	for condition, valid := range map[string]bool{
		`errors: "< 0.5 %"`: true, `connected: 100%`: true, `connected: [">= 99%", "<= 5"]`: true, `p1.request.p99.9: "< 1s"`: true,
		`errors: "<= 100%"`: false, `errors: "< 101%"`: false, `errors: "< 0,5%"`: false, `errors: ["> 5%", "< 1%"]`: false,
		`records: "> 1%"`: false, `kernel.served: "> 1%"`: false, `request.p95: "< 1%"`: false, `errors.p95: "< 1s"`: false,
		`request.p999: "< 1s"`: false, `request.p0: "< 1s"`: false, `request.p099: "< 1s"`: false, `request.p9.9.9: "< 1s"`: false,
	} {
		_, err := topology.Parse("x.yaml", []byte(head+"steps: [{connect: p1, for: 1s, assert: {"+condition+"}}]"))
		if (err == nil) != valid {
			t.Errorf("Parse(%s) = %v, want valid = %v", condition, err, valid)
		}
	}
}
