package stage

import (
	"math"
	"os"
	"strconv"
)

// ScaleVariable is the environment variable that multiplies how many clients specs use. The runner sets it.
const ScaleVariable = "BROKERLAB_SCALE"

// ScaleFactor is the run's scale: 1 unless [ScaleVariable] is a positive number.
func ScaleFactor() float64 {
	factor, err := strconv.ParseFloat(os.Getenv(ScaleVariable), 64)
	if err != nil || !(factor > 0) || math.IsInf(factor, 0) {
		return 1
	}
	return factor
}

// Scale is n times the run's scale, and at least one.
func Scale(n int) int { return max(min(n, 1), int(float64(n)*ScaleFactor())) }
