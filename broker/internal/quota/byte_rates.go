package quota

import (
	"container/list"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// sensorBudget is the memory budget, in bytes, for the sensors of one [ByteRates]. It is enough for about 100,000
	// groups with short names.
	sensorBudget = 64 << 20
	// sensorCost is the estimated size in bytes of a sensor with the default window, without its user name and client
	// ID.
	sensorCost = 640
)

// ByteRates enforces one kind of client quota, producer_byte_rate or consumer_byte_rate (KIP-13). While any quota is
// set, it also measures the clients that have none. So a new quota counts what its clients sent just before, unless it
// changes their [Group]. It is safe for concurrent use.
//
// Each group is measured by a sensor. Clients can create any number of groups by changing their client IDs, so the
// sensors have a memory budget. When that is used up, sensors without recent use are dropped. If that frees too little,
// new groups whose quota comes from a default entity share one sensor per entity, and so share one quota. A new group
// without a quota is measured only while less than half of the budget is in use.
type ByteRates struct {
	window window
	start  time.Time
	budget int
	limits byteLimits

	mu       sync.Mutex // guards the fields below
	sensors  map[Group]*list.Element
	byUse    list.List // holds *byteSensor values, the least recently used first
	used     int       // bytes of the budget in use
	overflow map[ClientEntity]*byteSensor
}

// byteSensor measures the byte rate and the throttle time of one group, or of the groups that share an overflow sensor.
type byteSensor struct {
	group        Group
	bytes        rate
	throttleTime average
	lastUseMs    int64
}

// cost returns the estimated memory of the group's sensor, in bytes.
func (g Group) cost() int { return sensorCost + len(g.User) + len(g.ClientID) }

// NewByteRates returns a ByteRates without quotas.
func NewByteRates(w Window) *ByteRates {
	w = w.withDefaults()
	return &ByteRates{
		window: window{samples: w.Samples, sizeMs: w.Size.Milliseconds()}, start: time.Now(), budget: sensorBudget,
		sensors: map[Group]*list.Element{}, overflow: map[ClientEntity]*byteSensor{},
	}
}

// SetLimits changes the quotas of the given entities, in bytes per second. A quota of 0 is removed, and other entities
// keep theirs. The changes apply together, from the next request on. Measured rates are kept, except for the shared
// overflow sensors of entities that no longer have a quota.
func (b *ByteRates) SetLimits(limits map[ClientEntity]float64) {
	b.limits.set(limits)
	b.mu.Lock()
	defer b.mu.Unlock()
	for entity, limit := range limits {
		if limit == 0 {
			delete(b.overflow, entity)
		}
	}
}

// Record counts bytes that a client has sent, and returns its throttle time: how long it must pause for its rate to
// fall to the quota.
func (b *ByteRates) Record(user, clientID string, bytes int) time.Duration {
	const countIfThrottled = true
	return b.record(user, clientID, bytes, countIfThrottled)
}

// Reserve is like Record, for bytes that have not been sent yet. If it returns a throttle time above zero, the bytes
// are not counted, and the caller must not send them.
func (b *ByteRates) Reserve(user, clientID string, bytes int) time.Duration {
	const countIfThrottled = false
	return b.record(user, clientID, bytes, countIfThrottled)
}

// Burst returns the most bytes that a client with no recent traffic can transfer at once without being throttled. The
// second result is false if no quota applies to the client.
func (b *ByteRates) Burst(user, clientID string) (bytes float64, limited bool) {
	client, _ := b.limits.ofClient(user, clientID)
	// A rate is measured over at least samples-1 whole samples. Dividing by 1000 converts their length to seconds.
	return client.limit * float64(b.window.samples-1) * float64(b.window.sizeMs) / 1000, client.limited
}

// record counts bytes for a client and returns its throttle time. If the client is throttled, the bytes stay counted
// only if countIfThrottled is set.
func (b *ByteRates) record(user, clientID string, bytes int, countIfThrottled bool) time.Duration {
	client, measured := b.limits.ofClient(user, clientID)
	if !measured {
		return 0
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	nowMs := b.nowMs()
	s := b.sensor(client.group, client.entity, nowMs)
	if s == nil {
		return 0
	}
	s.lastUseMs = nowMs
	s.bytes.record(b.window, int64(bytes), nowMs)
	s.bytes.purge(b.window, nowMs)
	perSecond, elapsedMs := s.bytes.measure(b.window, nowMs)
	if !client.limited || perSecond <= client.limit {
		return 0
	}
	delayMs := min(excessMillis(perSecond, client.limit, elapsedMs), math.MaxInt32)
	delay := time.Duration(delayMs) * time.Millisecond
	if delay > 0 {
		s.throttleTime.record(delay, nowMs)
		if !countIfThrottled {
			s.bytes.record(b.window, -int64(bytes), nowMs)
		}
	}
	return delay
}

// nowMs returns the milliseconds since b was created.
func (b *ByteRates) nowMs() int64 { return time.Since(b.start).Milliseconds() }

// sensor drops expired sensors, and returns the sensor that measures a group, creating it if needed. If there is no
// memory for a new sensor, it returns nil for a group without a quota, and the entity's shared overflow sensor for a
// group whose quota comes from a default entity.
func (b *ByteRates) sensor(group Group, entity ClientEntity, nowMs int64) *byteSensor {
	b.expire(nowMs)
	if e := b.sensors[group]; e != nil {
		b.byUse.MoveToBack(e)
		return sensorOf(e)
	}
	switch {
	case entity == ClientEntity{}: // a group without a quota may use only half of the budget
		if !b.makeRoom(b.budget/2-group.cost(), nowMs) {
			return nil
		}
	case entity.User.Default || entity.ClientID.Default:
		if !b.makeRoom(b.budget-group.cost(), nowMs) {
			if b.overflow[entity] == nil {
				b.overflow[entity] = &byteSensor{}
			}
			return b.overflow[entity]
		}
	// An entity without defaults has only one group, so clients cannot create more sensors this way. Skip the budget
	// check.
	default:
	}
	s := &byteSensor{group: group}
	if shared := b.overflow[entity]; shared != nil && b.hasRecentUse(shared, nowMs) {
		// Start with a copy of the shared sensor's samples, because the group may have been counted there. With empty
		// samples it could send a second burst.
		s.bytes = shared.bytes
		s.bytes.ring = slices.Clone(shared.bytes.ring)
	}
	b.sensors[group] = b.byUse.PushBack(s)
	b.used += group.cost()
	return s
}

// hasRecentUse reports whether s has recorded anything within its window.
func (b *ByteRates) hasRecentUse(s *byteSensor, nowMs int64) bool {
	return nowMs-s.lastUseMs < b.window.expireAgeMs()
}

// makeRoom drops sensors that have recorded nothing within their window, least recently used first, until b.used is at
// most targetBytes. It reports whether enough memory was freed.
func (b *ByteRates) makeRoom(targetBytes int, nowMs int64) bool {
	for b.used > targetBytes {
		oldest := b.byUse.Front()
		if oldest == nil || b.hasRecentUse(sensorOf(oldest), nowMs) {
			break
		}
		b.drop(oldest)
	}
	return b.used <= targetBytes
}

// expire drops the sensors that have been unused for sensorExpiryMs, or for the whole window if that is longer.
func (b *ByteRates) expire(nowMs int64) {
	maxIdleMs := max(sensorExpiryMs, b.window.expireAgeMs())
	for {
		oldest := b.byUse.Front()
		if oldest == nil || nowMs-sensorOf(oldest).lastUseMs < maxIdleMs {
			return
		}
		b.drop(oldest)
	}
}

// drop removes the sensor in e, and returns the sensor's memory to the budget.
func (b *ByteRates) drop(e *list.Element) {
	group := sensorOf(e).group
	b.byUse.Remove(e)
	delete(b.sensors, group)
	b.used -= group.cost()
}

// sensorOf returns the sensor in an element of ByteRates.byUse.
func sensorOf(e *list.Element) *byteSensor { return e.Value.(*byteSensor) }

// Usage is the measured rate of one group.
type Usage struct {
	Group Group
	// Entity is the entity whose quota applies to the group. It is the zero value if no quota applies.
	Entity ClientEntity
	// Overflow is true for the sensor that the groups of Entity share because the memory budget is used up. Group is
	// then empty.
	Overflow     bool
	PerSecond    float64 // bytes per second
	ThrottleTime float64 // recent average in milliseconds; NaN if the group was not throttled
}

// Usage returns the rate of every measured group, in no particular order.
func (b *ByteRates) Usage() []Usage {
	b.mu.Lock()
	nowMs := b.nowMs()
	b.expire(nowMs)
	usages := make([]Usage, 0, len(b.sensors)+len(b.overflow))
	add := func(s *byteSensor, u Usage) {
		u.PerSecond, _ = s.bytes.measure(b.window, nowMs)
		u.ThrottleTime = s.throttleTime.measure(nowMs)
		usages = append(usages, u)
	}
	for group, e := range b.sensors {
		add(sensorOf(e), Usage{Group: group})
	}
	groupCount := len(usages)
	for entity, s := range b.overflow {
		if b.hasRecentUse(s, nowMs) {
			add(s, Usage{Entity: entity, Overflow: true})
		}
	}
	b.mu.Unlock()
	for i := range usages[:groupCount] {
		usages[i].Entity = b.limits.entityOf(usages[i].Group)
	}
	return usages
}
