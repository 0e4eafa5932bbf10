package kafkalog

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestATopicIsListedOnlyIfRequestsForAllTopicsAccountForIt(t *testing.T) {
	topic := allowedAt("09:15:04", "t")
	offsets := allowedAt("09:15:04", offsetsTopic)
	all := apache(request(3, client, `{"topics":null}`, "{}"))
	for name, c := range map[string]struct {
		log  string
		want Scope
	}{
		"alone":                              {topic, UnknownScope},
		"beside the offsets topic":           {topic + offsets, Listed},
		"more often than that":               {topic + offsets + topic, UnknownScope},
		"more often, under two rules":        {topic + offsets + strings.Replace(topic, "DefaultAllow", "SuperUser", 1), UnknownScope},
		"new, and named after a list":        {topic + offsets + topic + allowedAt("09:05:00", offsetsTopic), UnknownScope},
		"at another time":                    {allowedAt("09:20:00", "t") + offsets, UnknownScope},
		"beside another address's list":      {topic + strings.Replace(offsets, "10.0.0.7", "10.0.0.8", 1), UnknownScope},
		"for a reader of the offsets topic":  {topic + offsets + strings.Replace(offsets, "Metadata", "ListOffsets", 1), UnknownScope},
		"with a request for all":             {topic + all, Listed},
		"with a request log of another time": {topic + strings.Replace(all, "09:15", "08:15", 1), UnknownScope},
		"with a request for no topics":       {topic + strings.Replace(all, "null", "[]", 1), UnknownScope},
		"with a request that names it":       {topic + offsets + all + strings.Replace(all, "null", `[{"name":"t"}]`, 1), Named},
	} {
		equal(t, name, read(t, c.log).all()[0].Scope, c.want)
	}
}

// readLists reads a log in which each instance, with its own principal and address, lists all topics.
func readLists(tb testing.TB, instances, topics int) {
	tb.Helper()
	in, out := io.Pipe()
	defer in.Close()
	go func() {
		w := bufio.NewWriter(out)
		for i := range instances {
			own := strings.NewReplacer("ann", fmt.Sprint("app", i), "10.0.0.7", fmt.Sprintf("10.0.%d.%d", i/250, i%250))
			line := own.Replace(allowedAt("09:15:04", "%v"))
			fmt.Fprintf(w, line, offsetsTopic)
			for topic := range topics - 1 {
				fmt.Fprintf(w, line, topic)
			}
		}
		out.CloseWithError(w.Flush())
	}()
	log, err := Read(tb.Context(), []string{"-"}, in, Options{})
	if err != nil {
		tb.Fatal(err)
	}
	listed := 0
	for c := range log.Checks() {
		if c.Scope == Listed {
			listed++
		}
	}
	if listed != instances*topics {
		tb.Errorf("%d checks are listed, want %d", listed, instances*topics)
	}
}

func TestListsOfManyInstancesDoNotCountAsUses(t *testing.T) { readLists(t, 70, 3000) }

func TestLong500InstancesThatList10000TopicsFit(t *testing.T) {
	testenv.Long(t, "it reads five million lines")
	readLists(t, 500, 10_000)
}
