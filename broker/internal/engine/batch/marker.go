package batch

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Marker returns the control batch that ends a transaction in a partition: a commit marker if commit is set, and
// otherwise an abort marker. epoch is the producer's epoch.
func Marker(offset int64, leaderEpoch int32, producerID int64, epoch int16, commit bool) []byte {
	key := kmsg.ControlRecordKey{Type: kmsg.ControlRecordKeyTypeAbort}
	if commit {
		key.Type = kmsg.ControlRecordKeyTypeCommit
	}
	record := kmsg.Record{Key: key.AppendTo(nil), Value: new(kmsg.EndTxnMarker).AppendTo(nil)}
	// Length excludes the length field itself, which takes one byte here because Length is still 0
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	header := kmsg.RecordBatch{
		FirstOffset: offset, PartitionLeaderEpoch: leaderEpoch, Magic: 2, Attributes: AttrControl | AttrTransactional,
		FirstTimestamp: now, MaxTimestamp: now, ProducerID: producerID, ProducerEpoch: epoch, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	}
	header.Length = int32(HeaderSize - LogOverhead + len(header.Records))
	b := header.AppendTo(nil)
	binary.BigEndian.PutUint32(b[CRCAt:], checksum(b))
	return b
}

// IsCommitMarker reports whether a control batch is a commit marker.
func IsCommitMarker(control *kmsg.RecordBatch) bool {
	var (
		record kmsg.Record
		key    kmsg.ControlRecordKey
	)
	return record.ReadFrom(control.Records) == nil && key.ReadFrom(record.Key) == nil &&
		key.Type == kmsg.ControlRecordKeyTypeCommit
}
