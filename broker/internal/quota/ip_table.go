package quota

import (
	"maps"
	"net/netip"
	"time"
)

const (
	// sensorExpiryMs is how long an unused sensor is kept, as in Kafka (ConnectionQuotaEntity.java).
	sensorExpiryMs = int64(time.Hour / time.Millisecond)
	// maxSpareEntries bounds the unused entries that are kept for reuse.
	maxSpareEntries = 256
	// expiriesPerAdmission is the most expired sensors that one admission drops. An admission creates at most one
	// sensor, so expired sensors are dropped faster than new ones are created.
	expiriesPerAdmission = 2
	// shrinkThreshold is the peak number of addresses above which the map is rebuilt once most of them are gone. A Go
	// map never shrinks by itself.
	shrinkThreshold = 4096
	// entriesPerLock is how many addresses a scan handles before it briefly releases the lock.
	entriesPerLock = 1000
)

// ipEntry holds the state of one address. It exists while the address has connections or a sensor.
type ipEntry struct {
	addr   netip.Addr
	count  int
	sensor *ipSensor
}

// ipSensor measures the connection rate of one address. The sensors form a circular list, least recently used first.
type ipSensor struct {
	rate
	entry      *ipEntry
	lastUseMs  int64
	prev, next *ipSensor
}

// ipTable holds the addresses that have connections or a sensor, and the per-IP rate quotas. It is guarded by
// Connections.mu.
type ipTable struct {
	entries       map[netip.Addr]*ipEntry
	peakEntries   int // largest len(entries) since the map was created
	connected     int // number of entries with connections
	defaultRate   int
	rateOverrides map[netip.Addr]int
	sensors       ipSensor // sentinel of the circular list of sensors
	spare         []*ipEntry

	sharesOverrides bool // a [State] has rateOverrides, so a change must copy the map first
}

func (t *ipTable) init() {
	t.entries = map[netip.Addr]*ipEntry{}
	t.defaultRate = Unlimited
	t.rateOverrides = map[netip.Addr]int{}
	t.sensors.prev, t.sensors.next = &t.sensors, &t.sensors
}

// getOrCreate returns the entry of addr, creating it if needed. A new entry that gets neither a connection nor a sensor
// must be passed to dropIfUnused.
func (t *ipTable) getOrCreate(addr netip.Addr) *ipEntry {
	e := t.entries[addr]
	if e == nil {
		if n := len(t.spare); n > 0 {
			e = t.spare[n-1]
			t.spare = t.spare[:n-1]
		} else {
			e = &ipEntry{}
		}
		e.addr = addr
		t.entries[addr] = e
		t.peakEntries = max(t.peakEntries, len(t.entries))
	}
	return e
}

// dropIfUnused removes the entry if it has neither connections nor a sensor, and may keep the entry for reuse. It also
// rebuilds the map, to free memory, once the map has shrunk to less than a sixteenth of a large peak.
func (t *ipTable) dropIfUnused(e *ipEntry) {
	if e.count > 0 || e.sensor != nil {
		return
	}
	delete(t.entries, e.addr)
	*e = ipEntry{}
	if len(t.spare) < maxSpareEntries {
		t.spare = append(t.spare, e)
	}
	if t.peakEntries > shrinkThreshold && len(t.entries) < t.peakEntries/16 {
		t.entries = maps.Collect(maps.All(t.entries))
		t.peakEntries = len(t.entries)
	}
}

// rateLimit returns the rate quota of addr, and whether that is an override.
func (t *ipTable) rateLimit(addr netip.Addr) (perSecond int, override bool) {
	if len(t.rateOverrides) > 0 {
		if perSecond, override = t.rateOverrides[addr]; override {
			return perSecond, true
		}
	}
	return t.defaultRate, false
}

// touchSensor returns the sensor of an address, creating the sensor if needed, and moves it to the end of the circular
// list, as the most recently used.
func (t *ipTable) touchSensor(e *ipEntry, nowMs int64) *ipSensor {
	s := e.sensor
	if s == nil {
		s = &ipSensor{entry: e}
		e.sensor = s
	} else {
		s.prev.next, s.next.prev = s.next, s.prev // unlink s
		if nowMs-s.lastUseMs > sensorExpiryMs {   // The sensor has expired but was not dropped yet, so start it empty.
			s.rate = rate{}
		}
	}
	s.lastUseMs = nowMs
	sentinel := &t.sensors
	s.prev, s.next = sentinel.prev, sentinel
	sentinel.prev.next, sentinel.prev = s, s
	return s
}

// expireSensors drops up to maxDrops sensors that have been unused for over an hour. It returns true if it ran out of
// expired sensors, and false if it dropped maxDrops sensors, in which case more may remain.
func (t *ipTable) expireSensors(nowMs int64, maxDrops int) bool {
	for ; maxDrops > 0; maxDrops-- {
		s := t.sensors.next
		if s == &t.sensors || nowMs-s.lastUseMs <= sensorExpiryMs {
			return true
		}
		s.prev.next, s.next.prev = s.next, s.prev // unlink s
		s.entry.sensor = nil
		t.dropIfUnused(s.entry)
	}
	return false
}

// forEachIPEntry calls f for each entry, with q.mu held. It releases the lock periodically, so it may miss entries that
// are added or removed during the scan.
func (q *Connections) forEachIPEntry(f func(e *ipEntry)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	visited := 0
	for _, e := range q.ips.entries {
		f(e)
		visited++
		if visited%entriesPerLock == 0 {
			q.yieldLock()
		}
	}
}

// yieldLock briefly releases q.mu, so that other goroutines can take it.
func (q *Connections) yieldLock() {
	q.mu.Unlock()
	q.mu.Lock()
}
