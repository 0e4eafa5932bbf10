package netlab

import (
	"context"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// CachedStarts says which starts of a lab's Kafka nodes use Java's ahead-of-time cache, if their release has one. The
// cache shortens a start and the first requests, and changes the process's memory.
type CachedStarts int

// The starts that use the cache.
const (
	NoStart    CachedStarts = iota
	FirstStart              // a restart then takes as long as that of a broker outside a lab
	EveryStart
)

// KafkaCache returns the ahead-of-time cache that suits a node, which may not exist yet. It returns false if the node
// is not Apache Kafka, or cannot use a cache.
func KafkaCache(ctx context.Context, n *topology.Node) (kafkahome.AOTCache, bool) {
	if n.Kind != topology.Kafka {
		return kafkahome.AOTCache{}, false
	}
	kafka, err := findKafkaHome(n)
	if err != nil {
		return kafkahome.AOTCache{}, false // the node's start reports it
	}
	return kafka.AOTCache(ctx, kafkaGetenv(n))
}

// cacheOptions returns the JVM options with which the node's next start uses the cache, or nil. The cache is looked up
// for each start, because the jars may have changed. The caller holds opMu.
func (p *nodeProcess) cacheOptions(ctx context.Context) []string {
	isFirstStart := p.exited == nil
	isWanted := p.cachedStarts == EveryStart || p.cachedStarts == FirstStart && isFirstStart
	if !isWanted {
		return nil
	}
	cache, isUsable := KafkaCache(ctx, p.node)
	if !isUsable {
		return nil
	}
	return cache.Options()
}

// withOptions returns a command line with more options after its program.
func withOptions(args, options []string) []string { return slices.Concat(args[:1], options, args[1:]) }
