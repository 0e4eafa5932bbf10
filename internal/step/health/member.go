package health

import (
	"cmp"
	"slices"
	"time"
)

// The events of a consumer that subscribes.

// Assigned reports an assignment, with the partitions that it adds. There may be none.
func (a *App) Assigned(now Instant, partitions []int) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.group.report.Rebalances++
	a.heartbeat(now, now, true)
	if a.isIdleMember() && len(partitions) > 0 { // nothing was due while it had none
		a.next = a.dueAfter(now)
		a.commits = lane{due: a.next, broker: a.commits.leader()}
	}
	for _, partition := range partitions {
		if l := &a.partitions[partition]; !l.owned {
			*l = lane{owned: true, due: now, served: now, broker: l.leader()}
			a.owns++
			a.group.spec.Owners.claim(partition, a.owns == 1)
		}
	}
}

// Revoked reports partitions that the consumer has given up or lost.
func (a *App) Revoked(now Instant, partitions []int) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	if a.isIdleMember() { // librdkafka revokes nothing after each failed attempt to join
		return
	}
	outage, _ := a.noteOutage(now)
	for _, partition := range partitions {
		a.release(now, partition)
	}
	if !a.isIdleMember() {
		return
	}
	a.heartbeats = lane{due: now + a.group.spec.Heartbeat} // it has to show again that it is a member
	a.heard = 0
	a.idleSince = 0
	// An outage lasts until the next successful heartbeat, so that heartbeat is due from the start of the outage.
	if outage.Wait > a.group.spec.OverdueAfter {
		a.heartbeats.due = now - outage.Wait
	}
}

// Heartbeat reports the response to a heartbeat.
func (a *App) Heartbeat(now, began Instant, ok bool) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.heartbeat(now, began, ok)
}

func (a *App) heartbeat(now, began Instant, ok bool) {
	if a.isIdleMember() {
		// A member without partitions has no commits whose delay would show an outage, so record the outage itself.
		if outage, _ := a.noteOutage(now); ok && outage.Request != "" {
			a.group.report.Delays = append(a.group.report.Delays, outage.Wait)
			a.group.report.noteDelay(outage)
		}
	}
	l := &a.heartbeats
	l.settle(now, min(began, l.due), max(began, l.began), ok)
	if !ok {
		a.heard = 0
		return
	}
	l.due = now + a.group.spec.Heartbeat
	a.idleSince = cmp.Or(a.idleSince, now)
	if a.heard <= a.group.workSince && began > a.group.workSince {
		a.heard = now
	}
}

// isHeard reports whether a member has had a heartbeat since [Group.ForgetWork], and the time to act on the assignment in it.
func (a *App) isHeard(now Instant) bool {
	const toAct = 500 * time.Millisecond
	return a.heard > a.group.workSince && now-a.heard > toAct
}

// awaitsShare reports whether a member without partitions may still get some. Another has to give them up first, at its next heartbeat.
func (a *App) awaitsShare(now Instant) bool {
	const heartbeats = 3
	isRecent := now-a.idleSince < heartbeats*a.group.spec.Heartbeat
	return a.isIdleMember() && isRecent && !a.group.spec.Owners.isSpread()
}

// Rebalancing reports that a heartbeat has told the consumer to join its group again. That is no error.
func (a *App) Rebalancing() {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.heartbeats.began = 0
	a.heard = 0
}

func (a *App) subscribes() bool { return a.group.spec.Owners != nil }

func (a *App) isIdleMember() bool { return a.subscribes() && a.owns == 0 }

// join is the start of a consumer that subscribes.
func (a *App) join(now Instant) {
	g := a.group
	a.heartbeats.due = now + g.spec.Heartbeat
	isFirst := !slices.ContainsFunc(g.apps, func(other *App) bool { return other != a && other.next != 0 })
	if isFirst {
		g.gapsRead = g.spec.Owners.begin(now)
	}
}

// release gives up a partition, which has not been read since the oldest round that the consumer has not finished.
func (a *App) release(now Instant, partition int) {
	if l := &a.partitions[partition]; l.owned {
		l.owned = false
		a.owns--
		a.group.spec.Owners.release(min(a.next, now), partition, a.owns == 0)
	}
}

// reportMembers adds who has not been heard, and the time that partitions have been without an owner, if any member is running.
func (g *Group) reportMembers(now Instant) {
	r := &g.report
	running := false
	for _, a := range g.apps {
		running = running || a.next != 0 && !a.stopped
		if !a.stopped && !a.isHeard(now) {
			r.Unheard++
		}
	}
	if !running {
		return
	}
	gaps, ended := g.spec.Owners.gaps(g.gapsRead)
	g.gapsRead += ended
	r.Unread = len(gaps) - ended
	room := max(mostListed/max(len(gaps), 1), 1)
	for _, gap := range gaps {
		until := cmp.Or(gap.until, now)
		r.noteDelay(Operation{Request: "Fetch", Partition: gap.partition, Wait: until - gap.since, Unowned: true})
		for due, n := gap.since, 0; due < until; due, n = due+g.spec.Every, n+1 {
			switch {
			case gap.until != 0:
				r.Delays = append(r.Delays, until-due)
			case n < room:
				r.Waiting = append(r.Waiting, until-due)
			default:
				r.Unlisted++
			}
		}
	}
}
