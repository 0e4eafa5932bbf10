package condition

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
)

func scope() *Scope {
	return &Scope{
		Metrics: append(Metrics(),
			Metric{Name: "rate", Unit: PerSecond},
			Metric{Name: "limit", Names: []string{"none", "max.connections", "listener.name.*.max.connections"}}),
		Groups: []string{"orders", "eu.branches"}, Nodes: []string{"broker", "broker2"},
	}
}

func parse(t *testing.T, text string) Condition {
	t.Helper()
	c, err := scope().Parse(text)
	if err != nil {
		t.Fatalf("Parse(%q) = %v", text, err)
	}
	return c
}

func TestParseAcceptsCommonNotations(t *testing.T) {
	for _, c := range []struct {
		text, prefix, metric string
		op                   Op
		value                float64
	}{
		{"admission.p99<10s", "", "admission.p99", Less, 10},
		{" admission.max <= 1m 30s ", "", "admission.max", LessOrEqual, 90},
		{"connect.p50: < 250 µs", "", "connect.p50", Less, 250e-6},
		{"connected: 1500", "", "connected", Equal, 1500},
		{"failed==0", "", "failed", Equal, 0},
		{"refused!=0", "", "refused", NotEqual, 0},
		{"broker.rss<1.5GiB", "", "broker.rss", Less, 3 << 29},
		{"broker.rss<2Ki", "", "broker.rss", Less, 2 << 10},
		{"broker.rss<2Mi", "", "broker.rss", Less, 2 << 20},
		{"broker.rss<2Gi", "", "broker.rss", Less, 2 << 30},
		{"broker.rss<2Ti", "", "broker.rss", Less, 2 << 40},
		{"rate>=199.5/s", "", "rate", GreaterOrEqual, 199.5},
		{"limit=300", "", "limit", Equal, 300},
		{"eu.branches.handshake.p90>4s", "eu.branches", "handshake.p90", Greater, 4},
		{"broker.connections=3", "", "broker.connections", Equal, 3},
		{"broker.broker.connections=3", "broker", "broker.connections", Equal, 3},
		{"broker2.kernel.served.max<=7", "broker2", "kernel.served.max", LessOrEqual, 7},
	} {
		got := parse(t, c.text)
		if got.Prefix != c.prefix || got.Metric.Name != c.metric || got.Op != c.op || got.Value != c.value {
			t.Errorf("Parse(%q) = %+v, want %+v", c.text, got, c)
		}
	}
}

func TestParsePairGivesTheSameConditionAsParse(t *testing.T) {
	for pair, want := range map[[2]string]string{
		{"admission.p99", "< 45s"}: "admission.p99 < 45s", {"orders.connected", "500"}: "orders.connected = 500",
	} {
		if c, err := scope().ParsePair(pair[0], pair[1]); err != nil || c.String() != want {
			t.Errorf("ParsePair(%q) = %q, %v, want %q", pair, c.String(), err, want)
		}
	}
}

func TestInvalidConditionsAreRefusedWithARemedy(t *testing.T) {
	for text, want := range map[string]string{
		"admision.p99<10s":          "did you mean admission.p99?",
		"Connected=1":               "did you mean connected?",
		"ordres.connected=1":        "did you mean orders.connected?",
		"payments.connected=1":      `unknown client group "payments"; use one of orders, eu.branches`,
		"orders.kernel.tls=1":       `unknown node "orders"`,
		"payments.rate>1":           "rate takes no prefix here",
		"admission<10s":             "needs a percentile or .max",
		"admission.p95<1s":          "use .p50, .p90, .p99 or .max",
		"connected>99%":             "cannot be a percentage",
		"throughput>1":              "use one of connected, waiting",
		"admission.p99":             "in quotes",
		"admission.p99<10":          `invalid duration "10"`,
		"admission.p99<-1s":         "invalid duration",
		"admission.p99<":            "invalid duration",
		"connected=>5":              `invalid operator "=>"`,
		"connected>=1,000":          "invalid count",
		"connected>=1.000":          "invalid count",
		"connected>=10s":            "invalid count",
		"connected<NaN":             "invalid count",
		"connected>1 && failed=0":   "invalid count",
		"broker.rss<512":            "invalid size",
		"broker.rss<512Mbit":        "invalid size",
		"rate<Inf":                  "invalid rate",
		"limit=max.conections":      "did you mean max.connections?",
		"limit>max.connections":     "compare it with = or !=",
		"limit!=listener.name.x.ax": "unknown limit",
	} {
		if _, err := scope().Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) = %v, want an error with %q", text, err, want)
		}
	}
}

func TestAConditionPassesOnlyIfEveryPossibleValueSatisfiesIt(t *testing.T) {
	seen := []Observation{
		Exactly(4, ""), Exactly(5, ""), Exactly(6, ""), AtLeast(4, ""), AtLeast(5, ""), AtLeast(6, ""), Between(3, 5, ""),
		Unavailable("no"), Exactly(math.NaN(), ""),
	}
	letters := map[outcome.Outcome]string{outcome.Passed: "P", outcome.Failed: "F", outcome.Inconclusive: "?"}
	for op, want := range map[string]string{
		"<": "PFF?FF???", "<=": "PPF??FP??", ">": "FFP??PF??", ">=": "FPP?PP???", "=": "FPF??F???", "!=": "PFP??P???",
	} {
		c := parse(t, "connected"+op+"5")
		var got strings.Builder
		for _, o := range seen {
			got.WriteString(letters[c.Check(o).Outcome])
		}
		if got.String() != want {
			t.Errorf("outcomes of %s = %s, want %s", c.String(), &got, want)
		}
	}
}

func TestNamesAreComparedWhole(t *testing.T) {
	o := Exactly(300, "")
	if c := parse(t, "limit!=none"); c.Check(o).Outcome != outcome.Inconclusive {
		t.Errorf("%s without a name = %+v, want it not measured", c.String(), c.Check(o))
	}
	o.Name = "listener.name.ssl.max.connections"
	for text, want := range map[string]outcome.Outcome{
		"limit=listener.name.SSL.max.connections": outcome.Passed, "limit=max.connections": outcome.Failed, "limit!=none": outcome.Passed, "limit=300": outcome.Passed,
	} {
		if c := parse(t, text); c.Check(o).Outcome != want {
			t.Errorf("%s = %+v, want %s", text, c.Check(o), want)
		}
	}
}

func TestObservedValuesAreNotRoundedOntoTheThreshold(t *testing.T) {
	for _, c := range []struct {
		text string
		o    Observation
		want string
	}{
		{"admission.p99<=10s", Exactly(10.0004, ""), "10.0004s"},
		{"admission.p99<10s", AtLeast(0.15349, ""), "at least 153ms"},
		{"admission.p99<10s", Between(1.234, 2, ""), "1.23s to 2s"},
		{"broker.rss<1GiB", Exactly(44.5*(1<<20), ""), "44.5MiB"},
		{"connected>1", Exactly(123456, ""), "123456"},
		{"rate>1", Exactly(1839.4, ""), "1839/s"},
	} {
		if cond := parse(t, c.text); cond.Check(c.o).Observed != c.want {
			t.Errorf("%s observed %q, want %q", c.text, cond.Check(c.o).Observed, c.want)
		}
	}
}

func TestPercentilesCountWaitingClientsWithTheirWaitSoFar(t *testing.T) {
	s := Samples{Finished: slices.Repeat([]time.Duration{time.Second}, 90), Waiting: slices.Repeat([]time.Duration{3 * time.Second}, 10)}
	for percent, want := range map[int]Observation{
		50: Exactly(1, "clients"), 90: Exactly(1, "clients"), 99: AtLeast(3, "clients"), 100: AtLeast(3, "clients"),
	} {
		if got := s.Percentile(percent); !reflect.DeepEqual(got, want) {
			t.Errorf("Percentile(%d) = %+v, want %+v", percent, got, want)
		}
	}
	s = Samples{Finished: []time.Duration{4 * time.Second, 2 * time.Second}, Waiting: []time.Duration{time.Second}}
	if got, want := s.Percentile(50), Between(2, 4, "clients"); !reflect.DeepEqual(got, want) {
		t.Errorf("the median beside a client that has just begun = %+v, want %+v", got, want)
	}
	if got := (&Samples{}).Percentile(50); got.Measured {
		t.Errorf("the median of nothing = %+v, want it not measured", got)
	}
}

func FuzzAConditionThatIsReadPrintsAsItself(f *testing.F) {
	for _, seed := range []string{"admission.p99<10s", "orders.connected: 5", "limit!=none", "broker.rss <= 1 GiB"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := scope().Parse(text)
		if err != nil {
			return
		}
		if again := parse(t, c.String()); again.String() != c.String() || again.Value != c.Value {
			t.Errorf("Parse(%q) = %+v, want %+v", c.String(), again, c)
		}
	})
}
