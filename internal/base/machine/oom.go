package machine

// OOMWatch tells whether the kernel's OOM killer has ended a process under a memory limit. The kernel counts kills per
// cgroup, so the caller must know by other means that its process has ended.
type OOMWatch struct {
	limit int64
	kills map[cgroup]int64 // at the start
}

// WatchOOM starts to count the kills from the innermost cgroup up to the one with the lowest limit.
func (g MemoryCgroups) WatchOOM() OOMWatch {
	w := OOMWatch{limit: g.lowestLimit().Limit, kills: map[cgroup]int64{}}
	for _, group := range g {
		w.kills[group] = group.oomKills()
		if group.readMemory().Limit == w.limit {
			break
		}
	}
	return w
}

// KilledUnder returns the memory limit if a process was killed since the start. It returns 0 if none was, if there is
// no limit, or if the cgroups have been removed.
func (w OOMWatch) KilledUnder() (limit int64) {
	for group, before := range w.kills {
		if group.oomKills() > before {
			return w.limit
		}
	}
	return 0
}

func (c cgroup) oomKills() int64 {
	return c.counters("memory.events")["oom_kill"] + c.counters("memory.oom_control")["oom_kill"] // v2 and v1
}
