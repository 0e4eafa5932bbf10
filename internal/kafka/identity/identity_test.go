package identity

import (
	"encoding/base64"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
)

type api = kmsg.ApiVersionsResponseApiKey

// recorded returns the responses of real brokers, by product and configuration.
func recorded(t *testing.T) map[string]*kmsg.ApiVersionsResponse {
	t.Helper()
	text, err := os.ReadFile("testdata/responses.txt")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]*kmsg.ApiVersionsResponse{}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(strings.TrimSpace(line), " | ")
		body, err := base64.StdEncoding.DecodeString(fields[2])
		if err != nil {
			t.Fatal(err)
		}
		resp := &kmsg.ApiVersionsResponse{Version: 3}
		if err := resp.ReadFrom(body); err != nil {
			t.Fatal(err)
		}
		all[fields[0]+": "+fields[1]] = resp
	}
	return all
}

func TestReleasesWithoutAMarkerAreRecognizedAndKafkaIsNot(t *testing.T) {
	counts := map[bool]int{}
	for name, resp := range recorded(t) {
		want := strings.HasPrefix(name, "brokerlab ")
		counts[want]++
		if got := IsBrokerlab(resp); got != want {
			t.Errorf("IsBrokerlab(%s) = %t, want %t", name, got, want)
		}
	}
	if counts[true] == 0 || counts[false] == 0 {
		t.Errorf("responses = %v, want some of each kind", counts)
	}
}

func without(keys ...int16) func([]api) []api {
	return func(apis []api) []api {
		return slices.DeleteFunc(apis, func(a api) bool { return slices.Contains(keys, a.ApiKey) })
	}
}

func with(key, least, most int16) func([]api) []api {
	return func(apis []api) []api {
		return append(without(key)(apis), api{ApiKey: key, MinVersion: least, MaxVersion: most})
	}
}

func TestAListThatNoReleaseSendsIsNotRecognized(t *testing.T) {
	for name, change := range map[string]func([]api) []api{
		"WriteTxnMarkers":          with(27, 1, 2),
		"a third unknown key":      with(10000, 0, 0),
		"a later Fetch":            with(1, 4, 19),
		"an earlier Fetch":         with(1, 0, 18),
		"an earlier ApiVersions":   with(18, 0, 4),
		"a later DescribeLimits":   with(10004, 0, 1),
		"a later PushConfig":       with(95, 0, 1),
		"no DescribeQuorum":        without(55),
		"one private key missing":  without(10008),
		"no ListClientConnections": without(93, 95),
		"nothing":                  func([]api) []api { return nil },
	} {
		resp := recorded(t)["brokerlab 0.3.0: policy"]
		resp.ApiKeys = change(resp.ApiKeys)
		if IsBrokerlab(resp) {
			t.Errorf("IsBrokerlab() with %s = true, want false", name)
		}
	}
}

func TestTheMarkerIdentifiesABrokerWithAnyAPIs(t *testing.T) {
	sent := &kmsg.ApiVersionsResponse{Version: MinVersion, ApiKeys: []api{{ApiKey: 93}}}
	Mark(sent)
	resp := &kmsg.ApiVersionsResponse{Version: MinVersion}
	if err := resp.ReadFrom(sent.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	if !IsBrokerlab(resp) {
		t.Error("IsBrokerlab() with the marker = false, want true")
	}
	resp.UnknownTags.Set(markerTag, []byte("another vendor"))
	if IsBrokerlab(resp) {
		t.Error("IsBrokerlab() with another value of the tag = true, want false")
	}
}

// mutate makes up to two small changes to a response.
func mutate(r *rand.Rand, resp kmsg.ApiVersionsResponse) *kmsg.ApiVersionsResponse {
	resp.ApiKeys = slices.Clone(resp.ApiKeys)
	resp.UnknownTags = kmsg.Tags{}
	for range r.IntN(3) {
		picked := &resp.ApiKeys[r.IntN(len(resp.ApiKeys))]
		step := int16(2*r.IntN(2) - 1)
		switch r.IntN(5) {
		case 0:
			picked.MinVersion += step
		case 1:
			picked.MaxVersion += step
		case 2:
			resp.ApiKeys = without(picked.ApiKey)(resp.ApiKeys)
		case 3:
			key := []int16{0, 10000}[r.IntN(2)] + int16(r.IntN(100))
			resp.ApiKeys = with(key, 0, int16(r.IntN(2)))(resp.ApiKeys)
		default:
			resp.UnknownTags.Set(markerTag+uint32(r.IntN(2)), []byte(markerValue[r.IntN(2):]))
		}
	}
	return &resp
}

func TestTheJarIdentifiesTheSameBrokers(t *testing.T) {
	libs := filepath.Join(testkafka.Need(t, "4.4.0").Folder, "libs")
	dir := t.TempDir()
	classpath := strings.Join([]string{dir, "../pushjar/push.jar", libs + "/*"}, ":")
	javac := exec.CommandContext(t.Context(), "javac", "-proc:none", "-cp", classpath, "-d", dir, "testdata/Identify.java")
	if out, err := javac.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}

	const seed, mutations = 1, 1000
	r := rand.New(rand.NewPCG(seed, 0))
	originals := recorded(t)
	var inputs, want []string
	for _, name := range slices.Sorted(maps.Keys(originals)) {
		for range mutations {
			resp := mutate(r, *originals[name])
			inputs = append(inputs, base64.StdEncoding.EncodeToString(resp.AppendTo(nil)))
			want = append(want, strconv.FormatBool(IsBrokerlab(resp)))
		}
	}
	java := exec.CommandContext(t.Context(), "java", "-cp", classpath, "brokerlab.Identify")
	java.Stdin = strings.NewReader(strings.Join(inputs, "\n"))
	out, err := java.Output()
	got := strings.Fields(string(out))
	if err != nil || len(got) != len(want) {
		t.Fatalf("java = %d results, %v; want %d", len(got), err, len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("the jar identifies brokerlab: %s, want %s (seed %d, response %s)", got[i], want[i], seed, inputs[i])
		}
	}
}
