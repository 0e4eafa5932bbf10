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
	unit, name := time.Second, " s"
	switch {
	case step >= time.Hour:
		unit, name = time.Hour, " h"
	case step >= time.Minute:
		unit, name = time.Minute, " min"
	}
	var ticks []tick
	for at := time.Duration(0); at <= end; at += step {
		ticks = append(ticks, tick{
			percent(float64(at), float64(end)), strconv.FormatFloat(float64(at)/float64(unit), 'f', -1, 64) + name,
		})
	}
	return ticks
}

// timeStep returns a round distance between the ticks of a time axis from 0 to end.
func timeStep(end time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Second, time.Minute} {
		for _, n := range []int{1, 2, 5, 10, 15, 30} {
			if step := time.Duration(n) * unit; end > time.Second*maxIntervals/2 && end <= maxIntervals*step {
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
	for next := roundNumbers(); ; {
		if step := float64(next()); step*maxIntervals >= span || step >= math.MaxInt64/10 {
			return step
		}
	}
}

// valueTicks returns the ticks of a vertical axis from 0 to top, which is above peak. If peak is a whole number, so are
// all ticks.
func valueTicks(peak float64) (ticks []tick, top float64) {
	const headroom, finest = 1.1, 1e4
	scale := 1.0
	for peak != math.Trunc(peak) && peak*scale < maxIntervals/2 && scale < finest {
		scale *= 10
	}
	step := roundStep(peak * scale * headroom)
	top = max(peak*scale*headroom, 1)
	if next := math.Ceil(top/step) * step; next-top < step/2 {
		top = next
	}
	for v := 0.0; v <= top; v += step {
		ticks = append(ticks, tick{percent(top-v, top), formatValue(v / scale)})
	}
	return ticks, top / scale
}

// percent returns part as a percentage of whole, rounded to two decimals.
func percent(part, whole float64) float64 { return math.Round(part/whole*1e4) / 100 }
