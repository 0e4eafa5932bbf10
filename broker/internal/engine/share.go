package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// maxShareRecords limits the records that one request may acquire or acknowledge.
const maxShareRecords = 100_000

// planShareFetch limits a ShareFetch request's wait time, size and acknowledgements. In the response it replaces null
// records, which Java rejects, with empty ones, and flags the batches that have an append time.
func planShareFetch(_ *Engine, req *kmsg.ShareFetchRequest) (requestPlan, error) {
	out := *req
	out.MaxWaitMillis = min(max(out.MaxWaitMillis, 0), maxWaitMillis)
	out.MaxBytes = min(max(out.MaxBytes, 0), link.MaxFetchBytes)
	out.MaxRecords = min(out.MaxRecords, maxShareRecords)
	var acks ackCounter
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			for _, b := range req.Topics[i].Partitions[j].AcknowledgementBatches {
				acks.add(b.FirstOffset, b.LastOffset)
			}
		}
	}
	if acks.tooMany() {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "too many offsets are acknowledged")
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ShareFetchResponse)
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				p := &r.Topics[i].Partitions[j]
				batch.FlagAppendTimes(p.Records)
				if p.Records == nil {
					p.Records = []byte{}
				}
			}
		}
		return r, nil
	}}, nil
}

// planShareAcknowledge limits the number of offsets that one request acknowledges.
func planShareAcknowledge(_ *Engine, req *kmsg.ShareAcknowledgeRequest) (requestPlan, error) {
	var acks ackCounter
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			for _, b := range req.Topics[i].Partitions[j].AcknowledgementBatches {
				acks.add(b.FirstOffset, b.LastOffset)
			}
		}
	}
	if acks.tooMany() {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "too many offsets are acknowledged")
	}
	return requestPlan{req: req}, nil
}

// ackCounter counts the offsets in a request's acknowledgement batches. kfake iterates over all of them, whether they
// were acquired or not.
type ackCounter struct{ offsets uint64 }

// add counts the offsets from first to last, inclusive. It ignores a range that ends before it starts, and caps a long
// one just above maxShareRecords, so that the sum cannot overflow.
func (a *ackCounter) add(first, last int64) {
	if first <= last {
		a.offsets += min(uint64(last)-uint64(first), maxShareRecords) + 1
	}
}

func (a *ackCounter) tooMany() bool { return a.offsets > maxShareRecords }

// planAlterShareGroupOffsets rejects negative start offsets, because kfake would iterate over every offset from there.
func planAlterShareGroupOffsets(_ *Engine, req *kmsg.AlterShareGroupOffsetsRequest) (requestPlan, error) {
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			if p.StartOffset < 0 {
				return requestPlan{}, refuse(req, kerr.InvalidRequest, "a start offset is negative")
			}
		}
	}
	return requestPlan{req: req}, nil
}
