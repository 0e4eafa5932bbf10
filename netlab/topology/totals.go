package topology

// Limits of a whole lab. Each count in a file has its own limit, but a short file can still multiply them.
const (
	maxNodes           = 250 // each has a namespace and a process
	maxPools           = 8   // the ranges of one "from", each of which gives every generated subnet a prefix
	maxTotalPartitions = 100_000
	maxTotalClients    = 5_000_000
	maxRoutes          = 1_000_000 // pairs of a group's source range and a node that it connects to
)

// clientTotals adds up the client groups of a scenario.
type clientTotals struct{ clients, routes int }

func (t clientTotals) exceeded() bool { return t.clients > maxTotalClients || t.routes > maxRoutes }

// addToTotals counts a group, and reports whether the scenario is still within its limits.
func (r *resolver) addToTotals(path string, c *Clients) bool {
	r.totals.clients += min(max(c.Count, 0), maxClients) // another count has been reported already
	r.totals.routes += len(c.origins) * max(len(c.To), 1)
	switch {
	case r.totals.clients > maxTotalClients:
		r.errorAt(path+".count", "with group %s, the file has %d clients: want at most %d in all groups",
			c.Name, r.totals.clients, maxTotalClients)
	case r.totals.routes > maxRoutes:
		r.errorAt(path, "with group %s, the file has %d pairs of a source range and a node: want at most %d in all groups",
			c.Name, r.totals.routes, maxRoutes)
	}
	return !r.totals.exceeded()
}
