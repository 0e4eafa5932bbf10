package stage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
)

func TestParseTargetRoundTripsAndRejectsInvalidNames(t *testing.T) {
	t.Setenv(kafkahome.Variable, t.TempDir())
	for text, want := range map[string]struct{ name, title string }{
		"":             {"broker", "brokerlab's broker"},
		"broker":       {"broker", "brokerlab's broker"},
		"brokerlab":    {"broker", "brokerlab's broker"},
		"kafka:3.7":    {"kafka:3.7.2", "Apache Kafka 3.7.2"},
		"kafka":        {"kafka:4.4.0", "Apache Kafka 4.4.0"},
		"kafka:4.3.0":  {"kafka:4.3.0", "Apache Kafka 4.3.0"},
		"kafka:4.10.1": {"kafka:4.10.1", "Apache Kafka 4.10.1"},
	} {
		p, err := ParseTarget(text)
		if err != nil || p.String() != want.name || p.Title() != want.title {
			t.Errorf("ParseTarget(%q) = %v, %q, %v, want %v", text, p, p.Title(), err, want)
		}
		if again, err := ParseTarget(p.String()); err != nil || again != p {
			t.Errorf("ParseTarget(%q) = %v, %v, want %v", p, again, err, p)
		}
	}
	for _, text := range []string{"redpanda", "kafka:", "kafka:4", "kafka:4.4.x", "kafka:../4.4.0", "broker:1", "brokerlab:1", "kafka:3.6", "Kafka", "kafka:3.6.2"} {
		if p, err := ParseTarget(text); !errors.Is(err, ErrTarget) {
			t.Errorf("ParseTarget(%q) = %v, %v, want an error", text, p, err)
		}
	}
}

func TestLacksNamesTheMissingFeatures(t *testing.T) {
	kafka := func(version string) Product { return Product{Kafka: version} }
	for _, test := range []struct {
		product Product
		needs   []Ability
		want    string
	}{
		{Product{}, []Ability{Listing, ConfigPush, MaxSSL, Ranges, Metrics}, ""},
		{Product{}, []Ability{FetchSessions}, "brokerlab's broker has no fetch sessions (KIP-227)"},
		{kafka("3.9.1"), []Ability{FetchSessions}, ""},
		{kafka("4.4.0"), nil, ""},
		{kafka("4.4.0"), []Ability{Ranges}, ""},
		{kafka("5.0.0"), []Ability{Ranges}, ""},
		{kafka("4.3.0"), []Ability{Ranges}, "Apache Kafka 4.3.0 has no CIDR ranges in ACLs (KIP-1276, since 4.4)"},
		{kafka("4.4.0"), []Ability{Listing, MaxSSL}, "Apache Kafka 4.4.0 has no request that lists connections (KIP-1329) and no max.ssl.connections (KIP-1015)"},
		{kafka("3.9.1"), []Ability{Ranges}, "Apache Kafka 3.9.1 has no CIDR ranges in ACLs (KIP-1276, since 4.4)"},
		{kafka("3.9.1"), []Ability{History}, "Apache Kafka 3.9.1 has no record of connect times or closed connections"},
		{kafka("4.4.0"), []Ability{"nonsense"}, `Apache Kafka 4.4.0 has no "nonsense" (unknown feature)`},
	} {
		labels := append([]string{"limits", "slow"}, Needs(test.needs...)...)
		if got := test.product.Lacks(labels); got != test.want {
			t.Errorf("Lacks(%v) of %v = %q, want %q", labels, test.product, got, test.want)
		}
	}
}

func TestASpecMayTakeLongerAgainstKafka(t *testing.T) {
	t.Setenv(TargetVariable, "")
	if got := Within(time.Minute); got != time.Minute {
		t.Errorf("Within(1m) = %v, want 1m", got)
	}
	t.Setenv(TargetVariable, "kafka")
	if got := Within(time.Minute); got < time.Minute+kafkaStartAllowance {
		t.Errorf("Within(1m) = %v against Kafka, want a start more", got)
	}
}

func TestATargetCanBeTheDirectoryOfARelease(t *testing.T) {
	t.Setenv(kafkahome.Variable, t.TempDir())
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"patched", "4.3.0"} {
		err := errors.Join(os.MkdirAll(name+"/libs", 0o700), os.WriteFile(name+"/libs/kafka_2.13-3.9.1.jar", nil, 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	patched := Product{Kafka: "3.9.1", Home: filepath.Join(dir, "patched")}
	for text, want := range map[string]Product{
		"kafka:patched":  patched,
		patched.String(): patched,
		"kafka:./4.3.0":  {Kafka: "3.9.1", Home: filepath.Join(dir, "4.3.0")},
		"kafka:4.3.0":    {Kafka: "4.3.0"},
	} {
		if p, err := ParseTarget(text); err != nil || p != want {
			t.Errorf("ParseTarget(%q) = %#v, %v, want %#v", text, p, err, want)
		}
	}
	if n := patched.Node(nil, nil); n.Home != patched.Home || n.Version != "" || patched.Name() != "kafka:3.9.1" {
		t.Errorf("%s has the node %+v, want kafka:3.9.1 in its directory", patched.Name(), n)
	}
	for _, text := range []string{"kafka:.", "kafka:patched/libs", "kafka:4.4.0-mine.tgz", "kafka:~/kafka"} {
		if p, err := ParseTarget(text); !errors.Is(err, ErrTarget) {
			t.Errorf("ParseTarget(%q) = %v, %v, want an error", text, p, err)
		}
	}
}

func TestAReleaseThatIsRemovedDuringARunIsNotReplacedByAnotherBroker(t *testing.T) {
	t.Setenv(TargetVariable, "kafka:"+filepath.Join(t.TempDir(), "removed"))
	if p := Target(); !p.IsKafka() || p.Find() == nil {
		t.Errorf("Target() = %#v, want an Apache Kafka that cannot be found", p)
	}
}

func TestABuildHasOnlyTheKIPsThatItIsSaidToHave(t *testing.T) {
	t.Setenv(TargetVariable, "kafka:4.3.0")
	t.Setenv(ImplementsVariable, "kip-1015,kip-1276")
	for need, want := range map[Ability]bool{MaxSSL: true, Ranges: true, Listing: false, ConfigPush: false, Metrics: false} {
		if got := Has(need); got != want {
			t.Errorf("Has(%s) = %v, want %v", need, got, want)
		}
	}
	for label, wantSkip := range map[string]bool{kip.TLSLimit: true, kip.Listing: false} {
		if reason := Target().Lacks([]string{kip.Beyond(label)}); (reason != "") != wantSkip {
			t.Errorf("Lacks(beyond %s) = %q, want a reason: %v", label, reason, wantSkip)
		}
	}
	if p, err := (Product{}).WithKIPs(kip.TLSLimit); err == nil {
		t.Errorf("WithKIPs() of brokerlab's broker = %v, want an error", p)
	}
}
