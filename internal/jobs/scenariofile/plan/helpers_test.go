package plan

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Options are --target, --implements and --set.
type Options struct {
	Implemented kip.Implemented
	Target      *stage.Product
	Set         configset.Set
}

func withSet(t *testing.T, texts ...string) Options {
	t.Helper()
	set, err := configset.Parse(texts)
	if err != nil {
		t.Fatal(err)
	}
	return Options{Set: set}
}

// Load plans a file.
func Load(path string, o Options) (*Plan, error) {
	lab, err := topology.Load(path)
	if err == nil && o.Target != nil {
		lab, err = reproduce.Retarget(lab, *o.Target)
	}
	if err == nil && len(o.Set) > 0 {
		err = Set(path, lab, o.Set)
	}
	if err != nil {
		return nil, err
	}
	return New(path, lab, Flags{Set: o.Set.Map(), Implemented: o.Implemented})
}

// mustPlan plans the text of a file.
func mustPlan(t *testing.T, text string) *Plan {
	t.Helper()
	lab, err := topology.Parse("s.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	p, err := New("s.yaml", lab, Flags{})
	if err != nil {
		t.Fatal(err)
	}
	return p
}
