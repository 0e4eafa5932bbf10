package listing

import (
	"math"
	"time"
)

// round rounds v to one decimal place.
func round(v float64) float64 { return math.Round(v*10) / 10 }

// milliseconds returns d in milliseconds, rounded to one decimal place.
func milliseconds(d time.Duration) float64 { return round(float64(d) / float64(time.Millisecond)) }
