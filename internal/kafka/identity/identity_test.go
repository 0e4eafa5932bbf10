package identity

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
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

func TestKafkaIsNotTakenForBrokerlab(t *testing.T) {
	responses := recorded(t)
	if len(responses) == 0 {
		t.Fatal("there are no recorded responses")
	}
	for name, resp := range responses {
		if IsBrokerlab(resp) {
			t.Errorf("IsBrokerlab(%s) = true, want false", name)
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

func TestTheJarIdentifiesTheSameBrokers(t *testing.T) {
	libs := filepath.Join(testkafka.Need(t, "4.4.0").Folder, "libs")
	dir := t.TempDir()
	classpath := strings.Join([]string{dir, "../pushjar/push.jar", libs + "/*"}, ":")
	javac := exec.CommandContext(t.Context(), "javac", "-proc:none", "-cp", classpath, "-d", dir, "testdata/Identify.java")
	if out, err := javac.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}

	var inputs, want []string
	add := func(resp *kmsg.ApiVersionsResponse) {
		inputs = append(inputs, base64.StdEncoding.EncodeToString(resp.AppendTo(nil)))
		want = append(want, strconv.FormatBool(IsBrokerlab(resp)))
	}
	for _, resp := range recorded(t) {
		add(resp)
		resp.UnknownTags.Set(markerTag+1, []byte(markerValue))
		add(resp)
		resp.UnknownTags.Set(markerTag, []byte(markerValue[1:]))
		add(resp)
		Mark(resp)
		add(resp)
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
			t.Fatalf("the jar identifies brokerlab: %s, want %s (response %s)", got[i], want[i], inputs[i])
		}
	}
}
