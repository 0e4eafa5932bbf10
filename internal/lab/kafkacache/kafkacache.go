// Package kafkacache makes Java's ahead-of-time cache for a release of Apache Kafka, once that is likely to pay off. It
// trains the cache in a lab of its own.
package kafkacache

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// startsThatRepay is how many starts of Kafka save about the time that training takes.
const startsThatRepay = 6

// Prepare makes the caches that are due, for the nodes that a command is about to start. A cache is due if an earlier
// command on this machine could have used it, or if this command repays it alone. So a new machine that runs one gate
// does not train. A lab works without a cache, so a failure is only written to the cache's [history].
func Prepare(ctx context.Context, nodes []*topology.Node, progress func(string)) {
	if netlab.Privileges() != nil {
		return
	}
	starts := map[string]int{}
	for _, n := range nodes {
		cache, isUsable := netlab.KafkaCache(ctx, n)
		if !isUsable || !cache.Home.IsStored() {
			continue
		}
		starts[cache.Stem]++
		repays := starts[cache.Stem] == startsThatRepay
		mayBeDue := repays || starts[cache.Stem] == 1
		if !mayBeDue || cache.Options() != nil {
			continue
		}
		h := readHistory(cache)
		if !h.wasWanted && h.write() != nil {
			continue // the directory would not take the cache either
		}
		if isDue := repays || h.wasWanted; isDue && h.failure == "" {
			phase := func(text string) {
				progress("making Java's cache for Kafka " + cache.Home.Version + ", so that later labs start faster: " + text)
			}
			h.noteResult(ctx, cache.Make(ctx, trainer{cache.Home, n.Env["JAVA_HOME"], phase}.train))
		}
	}
}

// Nodes returns the nodes of a lab, for [Prepare].
func Nodes(lab *topology.Lab) []*topology.Node {
	nodes := make([]*topology.Node, len(lab.Nodes))
	for i := range nodes {
		nodes[i] = &lab.Nodes[i]
	}
	return nodes
}

// history is a file in the place of a cache that does not exist. Its first line names the machine that last wanted the
// cache, and the rest is why that machine failed to make it. Another machine, such as a CI runner that has restored the
// directory, starts anew. So does the same machine after a reboot.
type history struct {
	path      string
	wasWanted bool
	failure   string
}

func readHistory(cache kafkahome.AOTCache) history {
	h := history{path: cache.Stem + ".wanted"}
	text, _ := os.ReadFile(h.path) // without the file, nobody has wanted the cache
	if machine, failure, _ := strings.Cut(string(text), "\n"); machine == thisMachine() {
		h.wasWanted, h.failure = true, failure
	}
	return h
}

func (h history) write() error {
	return outfile.Replace(h.path, []byte(thisMachine()+"\n"+h.failure), 0o644)
}

// noteResult keeps this machine from training again, if a training that nobody interrupted has failed.
func (h history) noteResult(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil || errors.Is(err, kafkahome.ErrAOTCacheBusy) {
		return
	}
	h.failure = err.Error() + "\n"
	_ = h.write() // otherwise the next command tries again
}

// thisMachine tells this boot from others, and this container from others.
func thisMachine() string {
	boot, _ := proc.BootID() // labs need /proc
	name, _ := os.Hostname()
	return name + " " + boot
}
