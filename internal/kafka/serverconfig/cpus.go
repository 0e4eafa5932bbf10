package serverconfig

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// serviceCPUs returns the limits on a Compose service's CPUs.
func serviceCPUs(s *container.Service) (limits []Limit) {
	if s.CPUSet.Value != "" {
		limits = append(limits, parseLimit(s.CPUSet, "0-3", countCPUSet))
	}
	if isLimited(s.CPUs) && s.CPUs.Value != "0.0" {
		limits = append(limits, parseLimit(s.CPUs, "1.5", parseCPUs))
	}
	if isLimited(s.CPUQuota) {
		const defaultPeriod = "100000" // microseconds
		limits = append(limits, parseLimit(s.CPUQuota, "200000", func(text string) (int64, error) {
			quota, quotaErr := strconv.ParseFloat(text, 64)
			period, periodErr := strconv.ParseFloat(cmp.Or(s.CPUPeriod.Value, defaultPeriod), 64)
			return int64(math.Ceil(quota / period)), errors.Join(quotaErr, periodErr)
		}))
	}
	return limits
}

// parseCPUs reads a share of CPUs, such as 1.5 or Kubernetes' 1500m, and rounds it up as a JVM does.
func parseCPUs(text string) (int64, error) {
	text, isThousandths := strings.CutSuffix(text, "m")
	cpus, err := strconv.ParseFloat(text, 64)
	if isThousandths {
		cpus /= 1000
	}
	return int64(math.Ceil(cpus)), err
}

// countCPUSet counts the CPUs of a list such as 0-3,8.
func countCPUSet(list string) (count int64, _ error) {
	for part := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(strings.TrimSpace(part), "-")
		first, firstErr := strconv.ParseInt(from, 10, 32)
		last, lastErr := strconv.ParseInt(cmp.Or(to, from), 10, 32)
		if err := errors.Join(firstErr, lastErr); err != nil {
			return 0, err
		}
		count += last - first + 1
	}
	return count, nil
}
