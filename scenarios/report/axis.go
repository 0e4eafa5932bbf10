package report

import (
	"math"
	"strconv"
	"time"
)

// mostIntervals is how many intervals an axis has at most. Their labels fit a phone.
const mostIntervals = 6

// tick is a label of an axis.
type tick struct {
	At    float64 // in hundredths of the chart, from its left or top
	Label string
}

// timeTicks labels the times from 0 to end, at multiples of a round duration.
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
		ticks = append(ticks, tick{percent(float64(at), float64(end)), strconv.FormatFloat(float64(at)/float64(unit), 'f', -1, 64) + name})
	}
	return ticks
}

func timeStep(end time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Second, time.Minute} {
		for _, n := range []int{1, 2, 5, 10, 15, 30} {
			if step := time.Duration(n) * unit; end > time.Second*mostIntervals/2 && end <= mostIntervals*step {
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

// roundStep is the smallest of 1, 2, 5, 10, 20 … that divides span into at most mostIntervals.
func roundStep(span float64) float64 {
	for next := steps(); ; {
		if step := float64(next()); step*mostIntervals >= span || step >= math.MaxInt64/10 {
			return step
		}
	}
}

// valueTicks labels the values from 0 to top, which is above peak. Small whole numbers get no fractions.
func valueTicks(peak float64) (ticks []tick, top float64) {
	const headroom, finest = 1.1, 1e4
	scale := 1.0
	for peak != math.Trunc(peak) && peak*scale < mostIntervals/2 && scale < finest {
		scale *= 10
	}
	step := roundStep(peak * scale * headroom)
	top = max(peak*scale*headroom, 1)
	if next := math.Ceil(top/step) * step; next-top < step/2 {
		top = next
	}
	for v := 0.0; v <= top; v += step {
		ticks = append(ticks, tick{percent(top-v, top), measure(v / scale)})
	}
	return ticks, top / scale
}

// percent is part in hundredths of whole, to two decimals.
func percent(part, whole float64) float64 { return math.Round(part/whole*1e4) / 100 }
