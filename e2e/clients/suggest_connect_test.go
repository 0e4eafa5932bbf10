package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestLongConnectCreatesConnectorsUnderSuggestedACLs(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka, and Kafka Connect twice")
	env := buildAll(t)
	command := workerCommand(t, env, "org.apache.kafka.connect.cli.ConnectDistributed", "connect-file")
	k := startTrial(t, env, "connect")
	k.addTopicAndGroup(t, "other")

	c := startConnect(t, k, command)
	c.copyFile(t, "first")
	steadyLog := saveLog(t, "connect-steady", c.steadyState(t), requestLogger)
	c.call(t, http.MethodDelete, "/connectors/sink", nil, http.StatusNoContent)
	c.stop(t)
	k.endRecording(t, "connect")

	t.Run("a log without the start proves nothing", func(t *testing.T) {
		s := k.suggest(t, steadyLog)
		s.checkWarning(t, "connect", lacksStart, true)
		k.checkDiff(t, steadyLog, s, 2)
	})

	k.restrict(t).checkWarning(t, "connect", lacksStart, false)
	k.addTopicAndGroup(t, "new")
	c = startConnect(t, k, command)
	c.copyFile(t, "second")
	c.stop(t)
}

// connectWorker is Kafka Connect in distributed mode.
type connectWorker struct {
	*worker
	kafka *trial
	url   string
}

func startConnect(t *testing.T, k *trial, command []string) *connectWorker {
	t.Helper()
	url := fmt.Sprint("http://127.0.0.1:", kit.FreePort())
	settings := []string{
		"bootstrap.servers=" + k.address, "listeners=" + url, "group.id=connect-cluster",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"config.storage.topic=connect-configs", "config.storage.replication.factor=1",
		"offset.storage.topic=connect-offsets", "offset.storage.replication.factor=1",
		"status.storage.topic=connect-status", "status.storage.replication.factor=1",
		"offset.flush.interval.ms=1000", "plugin.discovery=service_load",
	}
	for _, prefix := range []string{"", "producer.", "consumer.", "admin."} {
		settings = append(settings, loginSettings(prefix, "connect")...)
	}
	config := k.write(t, "connect.properties", settings...)
	c := &connectWorker{worker: startWorker(t, command, config, k), kafka: k, url: url}
	c.call(t, http.MethodGet, "/health", nil, http.StatusOK)
	return c
}

// call repeats a request until it gets the status. A worker refuses requests while it starts or rebalances.
func (c *connectWorker) call(t *testing.T, method, path string, config map[string]string, status int) {
	t.Helper()
	var body bytes.Buffer
	if config != nil {
		must(t, json.NewEncoder(&body).Encode(config))
	}
	rest := http.Client{Timeout: kit.Timeout}
	c.await(t, fmt.Sprint(method, " ", path, " returns ", status), func() bool {
		r, err := http.NewRequestWithContext(t.Context(), method, c.url+path, bytes.NewReader(body.Bytes()))
		must(t, err)
		r.Header.Set("Content-Type", "application/json")
		response, err := rest.Do(r)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return response.StatusCode == status
	})
}

// copyFile creates a source and a sink connector, and waits until a line has passed through both. The sink always has the same
// name, because that determines its group.
func (c *connectWorker) copyFile(t *testing.T, name string) {
	t.Helper()
	input := c.kafka.write(t, name+".in", name)
	output := c.kafka.write(t, name+".out")
	source := map[string]string{"connector.class": "FileStreamSource", "file": input, "topic": "lines"}
	sink := map[string]string{"connector.class": "FileStreamSink", "file": output, "topics": "lines"}
	c.call(t, http.MethodPut, "/connectors/"+name+"/config", source, http.StatusCreated)
	c.call(t, http.MethodPut, "/connectors/sink/config", sink, http.StatusCreated)
	c.await(t, "the sink writes the line", func() bool {
		copied, err := os.ReadFile(output)
		must(t, err)
		return strings.Contains(string(copied), name)
	})
	c.await(t, "the source stores its offset", c.kafka.receives(t, "connect-offsets", input))
	c.call(t, http.MethodGet, "/connectors/"+name+"/status", nil, http.StatusOK)
}

// steadyState returns what Kafka logs from now until the worker has sent a few heartbeats.
func (c *connectWorker) steadyState(t *testing.T) string {
	t.Helper()
	from := len(c.kafka.logged())
	c.await(t, "the worker sends heartbeats", func() bool {
		return strings.Count(c.kafka.logged()[from:], "Group:LITERAL:connect-cluster for request = Heartbeat") >= 2
	})
	return c.kafka.logged()[from:]
}
