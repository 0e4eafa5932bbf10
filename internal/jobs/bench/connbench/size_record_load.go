package connbench

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/record"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const recordTopic = "brokerlab-size"

// recordLoad says which records a verification sends.
type recordLoad struct {
	clients      int
	recordSize   int64
	largestBatch int64
	batch        []byte // what each client sends; nil if the broker would not accept it
	keepAlive    time.Duration
}

// newRecordLoad returns the load that a proposal is for.
func newRecordLoad(z *Size, largestBatch int64, maxIdle time.Duration) *recordLoad {
	l := &recordLoad{
		clients: z.Proposal, recordSize: z.RecordSize, largestBatch: largestBatch, keepAlive: max(0, maxIdle/2),
	}
	if z.RecordSize < largestBatch {
		l.batch = record.Batch(make([]byte, z.RecordSize))
	}
	return l
}

// check returns an error if the broker would refuse the records, or if this machine cannot hold them.
func (l *recordLoad) check(limits machine.Limits) error {
	if l.batch == nil || int64(len(l.batch)) > l.largestBatch {
		return fmt.Errorf("a record of %s bytes does not fit into the broker's largest batch of %s bytes: lower "+
			"--record-size, or raise message.max.bytes", number(int(l.recordSize)), number(int(l.largestBatch)))
	}
	const copies = 4 // in the clients, the sockets, the broker's heap, and the lab's log directory, which may be in memory
	needed := copies * int64(l.clients) * int64(len(l.batch))
	if needed <= limits.Memory {
		return nil
	}
	return &machine.Shortage{
		Kind: machine.Memory,
		Evidence: fmt.Sprintf("the records need %s of memory, and %s are available",
			textfmt.Bytes(needed), textfmt.Bytes(limits.Memory)),
		Remedy: "use a larger machine, or verify a smaller --heap",
	}
}

// javaSockets is a source whose sockets have the send buffer of a Java producer. With Linux's larger default, the
// kernel of one machine would hand Kafka a whole large request at once, which no network does.
type javaSockets struct{ fleet.Source }

// Socket implements [fleet.Source].
func (s javaSockets) Socket(family int) (int, error) {
	const sendBufferBytes = 128 << 10 // the default of send.buffer.bytes
	fd, err := s.Source.Socket(family)
	if err != nil {
		return fd, err
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, sendBufferBytes); err != nil {
		return -1, errors.Join(fmt.Errorf("set the send buffer: %w", err), unix.Close(fd))
	}
	return fd, nil
}

// fleetConnection sends requests over the connection of one of a fleet's clients.
type fleetConnection struct {
	fleet *fleet.Fleet
	id    int
}

// Request implements [kmsg.Requestor].
func (c fleetConnection) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.fleet.Call(ctx, c.id, req)
}

// countingConnection adds 1 to a counter for each request that it has encoded, which is just before it writes it.
type countingConnection struct {
	fleetConnection

	encoded *atomic.Int64
}

// Request implements [kmsg.Requestor].
func (c countingConnection) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.fleetConnection.Request(ctx, countedRequest{req, c.encoded})
}

type countedRequest struct {
	kmsg.Request

	encoded *atomic.Int64
}

// AppendTo implements [kmsg.Request].
func (r countedRequest) AppendTo(dst []byte) []byte {
	defer r.encoded.Add(1)
	return r.Request.AppendTo(dst)
}

var errNoResult = errors.New("the response has no result for topic " + recordTopic)

func createRecordTopic(ctx context.Context, broker kmsg.Requestor) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 5
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: recordTopic, NumPartitions: 1, ReplicationFactor: 1,
		// The records have no keys, which a compacted topic would reject.
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("delete")}},
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if len(resp.Topics) == 0 {
		return errNoResult
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// produceBatch writes a batch to the topic, and returns its offset.
func produceBatch(ctx context.Context, broker kmsg.Requestor, batch []byte) (int64, error) {
	req := kmsg.NewPtrProduceRequest()
	req.Version = 9
	req.Acks = 1
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: recordTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return 0, errNoResult
	}
	result := &resp.Topics[0].Partitions[0]
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}

// fetchBatch fetches about size bytes from an offset. It returns a retriable error if it receives no records.
func fetchBatch(ctx context.Context, broker kmsg.Requestor, offset int64, size int) error {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = offset
	partition.PartitionMaxBytes = int32(size)
	req := kmsg.NewPtrFetchRequest()
	req.Version = 12
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic: recordTopic, Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return errNoResult
	}
	result := &resp.Topics[0].Partitions[0]
	if result.ErrorCode == 0 && len(result.RecordBatches) == 0 {
		return fmt.Errorf("the response has no records: %w", kerr.OffsetNotAvailable)
	}
	return kerr.ErrorForCode(result.ErrorCode)
}
