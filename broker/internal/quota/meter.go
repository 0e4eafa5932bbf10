package quota

import (
	"math"
	"time"
)

// Meter is a snapshot of an acceptor's blocked time, in the form of the Yammer Meter that Kafka uses. Its rates are in
// nanoseconds per nanosecond: the fraction of the time, from 0 to 1, that the acceptor was blocked.
type Meter struct {
	Count                                uint64 // total nanoseconds
	Mean                                 float64
	OneMinute, FiveMinute, FifteenMinute float64 // exponentially weighted moving averages
}

const (
	tickInterval = 5 * time.Second
	movingRates  = 3
)

// meter holds the state behind a [Meter]. A Yammer Meter ticks every five seconds. This one has no timer, and catches
// up on missed ticks whenever it is used.
type meter struct {
	start     time.Time
	ticks     int64  // ticks applied so far
	count     uint64 // total blocked time, in nanoseconds
	sinceTick uint64 // blocked time marked since the last tick, in nanoseconds
	rates     [movingRates]float64
}

// movingRateMinutes returns the periods of the moving averages, in minutes.
func movingRateMinutes() [movingRates]float64 { return [...]float64{1, 5, 15} }

// mark adds d to the blocked time.
func (m *meter) mark(d time.Duration, now time.Time) {
	m.catchUp(now)
	m.count += uint64(max(d, 0))
	m.sinceTick += uint64(max(d, 0))
}

// catchUp applies the ticks that are due by now to the exponentially weighted moving averages. The first due tick gets
// the blocked time that was marked since the previous tick. The other ticks get zero, so they only decay the averages.
// The meter's very first tick sets the averages directly.
func (m *meter) catchUp(now time.Time) {
	ticks := int64(now.Sub(m.start) / tickInterval)
	dueTicks := ticks - m.ticks
	if dueTicks <= 0 {
		return
	}
	latestRate := float64(m.sinceTick) / float64(tickInterval)
	for i, minutes := range movingRateMinutes() {
		alpha := 1 - math.Exp(-tickInterval.Minutes()/minutes)
		if m.ticks == 0 {
			m.rates[i] = latestRate
		} else {
			m.rates[i] += alpha * (latestRate - m.rates[i])
		}
		m.rates[i] *= math.Pow(1-alpha, float64(dueTicks-1))
	}
	m.ticks, m.sinceTick = ticks, 0
}

// read applies the ticks that are due, and returns a snapshot of the meter.
func (m *meter) read(now time.Time) Meter {
	m.catchUp(now)
	result := Meter{Count: m.count, OneMinute: m.rates[0], FiveMinute: m.rates[1], FifteenMinute: m.rates[2]}
	if elapsed := now.Sub(m.start); m.count > 0 && elapsed > 0 {
		result.Mean = float64(m.count) / float64(elapsed)
	}
	return result
}
