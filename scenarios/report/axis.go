package report

import (
	"math"
	"strconv"
	"time"
)

// maxIntervals is the maximum number of intervals on an axis, so that its labels fit on a phone's screen.
const maxIntervals = 6

// tick is a labelled position on an axis.
type tick struct {
	At    float64 // in percent of the chart, from its left or top edge
	Label string
}

// timeTicks returns the ticks of a time axis from 0 to end, at multiples of a round duration.
func timeTicks(end time.Duration) []tick {
	step := timeStep(end)
	unit, suffix := time.Second, " s"
	switch {
	case step >= time.Hour:
		unit, suffix = time.Hour, " h"
	case step >= time.Minute:
		unit, suffix = time.Minute, " min"
	}
	var ticks []tick
	for at := time.Duration(0); at <= end; at += step {
		number := strconv.FormatFloat(float64(at)/float64(unit), 'f', -1, 64)
		ticks = append(ticks, tick{At: percent(float64(at), float64(end)), Label: number + suffix})
	}
	return ticks
}

// timeStep returns the distance between the ticks of a time axis from 0 to end: a round duration that gives at most
// maxIntervals intervals. It prefers the steps of a clock, such as 15 s or 30 min. Very short and very long axes use 1,
// 2, 5, 10 … milliseconds or hours.
func timeStep(end time.Duration) time.Duration {
	needsFractions := end <= time.Second*maxIntervals/2 // whole seconds would give too few ticks
	for _, unit := range []time.Duration{time.Second, time.Minute} {
		for _, n := range []int{1, 2, 5, 10, 15, 30} {
			step := time.Duration(n) * unit
			if !needsFractions && end <= maxIntervals*step {
				return step
			}
		}
	}
	unit := time.Millisecond
	if end > time.Hour {
		unit = time.Hour
	}
	return unit * time.Duration(roundStep(float64(end)/float64(unit)))
}

// roundStep returns the smallest of 1, 2, 5, 10, 20 … that divides span into at most maxIntervals intervals.
func roundStep(span float64) float64 {
	next := roundNumbers()
	for {
		step := float64(next())
		nearOverflow := step >= math.MaxInt64/10
		if step*maxIntervals >= span || nearOverflow {
			return step
		}
	}
}

// valueTicks returns the ticks of a vertical axis that starts at 0, and the value at the top of that axis, which is at
// least 10% above peak. If peak is a whole number, so are all ticks. A small fractional peak is scaled by a power of
// ten while the ticks are chosen.
func valueTicks(peak float64) (ticks []tick, top float64) {
	const headroom, maxScale = 1.1, 1e4
	scale := 1.0
	for peak != math.Trunc(peak) && peak*scale < maxIntervals/2 && scale < maxScale {
		scale *= 10
	}
	step := roundStep(peak * scale * headroom)
	top = max(peak*scale*headroom, 1)
	// Extend the axis to the next tick if that is less than half a step away.
	if nextTick := math.Ceil(top/step) * step; nextTick-top < step/2 {
		top = nextTick
	}
	for v := 0.0; v <= top; v += step {
		ticks = append(ticks, tick{At: percent(top-v, top), Label: formatValue(v / scale)})
	}
	return ticks, top / scale
}

// percent returns part as a percentage of whole, rounded to two decimals.
func percent(part, whole float64) float64 { return math.Round(part/whole*1e4) / 100 }
