package aclscript_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
)

// wantSameAsSingleReadings reads a script with each environment, through one reader and by itself.
func wantSameAsSingleReadings(t *testing.T, text string, starts []aclscript.Options) {
	t.Helper()
	reader := aclscript.NewReader("s.sh", text, 0)
	for _, o := range starts {
		got, err := reader.Read(o.Env, o.AnyUnknown)
		want, wantErr := aclscript.Read("s.sh", text, o)
		if !reflect.DeepEqual(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("Read(%v, %t) = %+v, %v, want %+v, %v, for\n%s", o.Env, o.AnyUnknown, got, err, want, wantErr, text)
		}
	}
}

func TestAReaderNoticesEachWayToUseAVariable(t *testing.T) {
	starts := []aclscript.Options{
		{},
		{AnyUnknown: true},
		{Env: map[string]string{"A": "a"}},
		{Env: map[string]string{"B": "b"}},
		{Env: map[string]string{"A": "a", "B": "b"}},
		{Env: map[string]string{"A": "a", "B": "c"}},
		{},
	}
	for _, text := range []string{
		`deploy "${B:-x}"`,
		`sh -c 'deploy "${B:-x}"'`,
		`name=B; deploy "${!name}"`,
		`if [ "${A:-}" = a ]; then deploy "$B"; fi`,
		`f() { deploy "$B"; }; (f)`,
	} {
		wantSameAsSingleReadings(t, text, starts)
	}
}

func TestAReaderAgreesWithSingleReadingsOfGeneratedScripts(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		starts := make([]aclscript.Options, 6)
		for i := range starts {
			starts[i].Env = map[string]string{}
			for _, name := range []string{"A", "B", "X", "UNUSED"} {
				if value := random.IntN(3); value > 0 {
					starts[i].Env[name] = fmt.Sprint("v", value)
				}
			}
		}
		text, _ := generate(seed)
		wantSameAsSingleReadings(t, text, starts)
	}
}

func TestEnvironmentsThatDifferInUnusedVariablesShareOneReading(t *testing.T) {
	reader := aclscript.NewReader("s.sh", `deploy "$STAGE"`, 0)
	first, _ := reader.Read(map[string]string{"STAGE": "prod", "TEAM": "a"}, false)
	second, err := reader.Read(map[string]string{"STAGE": "prod", "TEAM": "b"}, false)
	if err != nil || first != second {
		t.Errorf("the second Read = %p, %v, want the first result, %p", second, err, first)
	}
}
