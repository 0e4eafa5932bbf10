package engine

import (
	"math"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// planInitProducerID generates random IDs for idempotent producers itself, because kfake would remember each ID
// forever, even if nothing is written with it. kfake accepts an unknown ID with its first batch. The request of a
// transactional producer is forwarded, unless it sets only one of producer ID and epoch, which is invalid.
func planInitProducerID(_ *Engine, req *kmsg.InitProducerIDRequest) (requestPlan, error) {
	resp, _ := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	if req.TransactionalID != nil {
		if (req.ProducerID == -1) != (req.ProducerEpoch == -1) {
			resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = kerr.InvalidRequest.Code, -1, -1
			return requestPlan{response: resp}, nil
		}
		return requestPlan{req: req}, nil
	}
	resp.ProducerID, resp.ProducerEpoch = rand.Int64N(math.MaxInt64), 0 //nolint:gosec // a producer ID is no secret
	return requestPlan{response: resp}, nil
}
