package stage

import (
	"math"
	"os"
	"strconv"
)

// ScaleVariable is the environment variable with the factor that [Scale] applies to client counts. The runner sets it.
const ScaleVariable = "BROKERLAB_SCALE"

// ScaleFactor returns the value of [ScaleVariable], or 1 if that is not a positive number.
func ScaleFactor() float64 {
	factor, err := strconv.ParseFloat(os.Getenv(ScaleVariable), 64)
	if err != nil || !(factor > 0) || math.IsInf(factor, 0) {
		return 1
	}
	return factor
}

// Scale multiplies a client count by [ScaleFactor] and rounds down. A positive n gives at least 1.
func Scale(n int) int {
	scaled := int(float64(n) * ScaleFactor())
	lowest := min(n, 1)
	return max(lowest, scaled)
}
