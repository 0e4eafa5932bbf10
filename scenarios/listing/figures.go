package listing

import (
	"time"

	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
)

// milliseconds returns d in milliseconds, rounded to one decimal place.
func milliseconds(d time.Duration) float64 {
	return suitekit.Round(float64(d) / float64(time.Millisecond))
}
