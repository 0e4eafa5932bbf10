package metadata

import (
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// throttleWarning warns, at most once a minute, that the cluster throttles a broker's heartbeats. A proxy's heartbeats
// share the quotas of its Kafka user with the traffic of all its clients. Only the goroutine that exchanges heartbeats
// uses it.
type throttleWarning struct {
	log      *slog.Logger
	warnedAt time.Time
}

// observe logs the warning if resp has a throttle time. A response does not say which quota was exceeded, so the
// warning names those that apply to its API.
func (w *throttleWarning) observe(resp kmsg.Response) {
	var (
		throttleMillis int32
		byteRate       string
	)
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		throttleMillis = r.ThrottleMillis
		byteRate = "producer_byte_rate"
	case *kmsg.FetchResponse:
		throttleMillis = r.ThrottleMillis
		byteRate = "consumer_byte_rate"
	}
	if throttleMillis <= 0 || time.Since(w.warnedAt) < time.Minute {
		return
	}
	w.warnedAt = time.Now()
	w.log.Warn("Kafka throttles this broker's heartbeats, so it may be fenced: raise the quota of its user on Kafka",
		slog.String("quota", byteRate+" or request_percentage"), slog.Int("throttle_ms", int(throttleMillis)))
}
