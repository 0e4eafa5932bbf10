package hostile

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAConsumerCanReadTheRecordOfTheGzipBomb(t *testing.T) {
	fetched := &kmsg.FetchResponseTopicPartition{RecordBatches: gzipBomb()}
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, fetched, kgo.DefaultDecompressor(), nil)
	if got.Err != nil || len(got.Records) != 1 {
		t.Fatalf("the batch = %d records and the error %v, want one record", len(got.Records), got.Err)
	}
	if size := len(got.Records[0].Value); size != bombValueSize {
		t.Errorf("the value = %d bytes, want %d", size, bombValueSize)
	}
}
