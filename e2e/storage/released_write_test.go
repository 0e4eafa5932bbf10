package storage

import (
	"archive/tar"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

var writeRelease = flag.String("release", "", "write the data directories of BROKERLAB_BINARY to testdata/`name`")

func TestWriteDirectoriesOfARelease(t *testing.T) {
	if *writeRelease == "" {
		t.Skip("writes test data: see testdata/README.md")
	}
	for _, d := range storedDirectories {
		t.Run(d.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			s := openStored(t, d.mode, dir)
			s.writeMetadata("before")
			s.forceSnapshots()
			s.writeMetadata("after")
			s.writeRecords()
			if d.mode == embedded {
				_, err := s.conn.roundTrip(&pushConfigRequest{key: "linger.ms", value: "1234"})
				s.must(err)
				kit.Eventually(t, "the pushed config is stored", func() bool { return strings.Contains(s.pushedConfigs(), "1234") })
			}
			s.stop(d.stoppedBy)
			s.must(archive(dir, filepath.Join("testdata", *writeRelease, d.name+".tar.zst")))
		})
	}
}

// writeMetadata creates an ACL, a SCRAM user and a quota for one user.
func (s *stored) writeMetadata(user string) {
	ctx := s.t.Context()
	s.createACL(kadm.NewACLs().Topics("secret").Deny("User:" + user).DenyHosts("10.1.0.0/16"))
	users, err := s.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: user + "-secret"},
	})
	s.must(err, users.Error())
	quotas, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
	}})
	s.must(err)
	s.must(quotas[0].Err)
}

func (s *stored) createACL(b *kadm.ACLBuilder) {
	created, err := s.admin.CreateACLs(s.t.Context(), b.Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	s.must(err)
	s.must(created[0].Err)
}

// forceSnapshots writes over 40 MiB to the metadata log. The broker takes a snapshot every 20 MiB, and after the second one it
// deletes the start of the log. What was written before is then in the snapshot only.
func (s *stored) forceSnapshots() {
	for range 750 {
		b := kadm.NewACLs().Groups(strings.Repeat("x", 30_000)).Allow("User:filler").AllowHosts("*")
		s.createACL(b)
		deleted, err := s.admin.DeleteACLs(s.t.Context(), b)
		s.must(err)
		s.must(deleted[0].Err)
	}
}

func (s *stored) writeRecords() {
	ctx := s.t.Context()
	for topic, want := range storedTopics {
		_, err := s.admin.CreateTopic(ctx, int32(len(want)), 1, map[string]*string{"retention.ms": new("-1")}, topic)
		s.must(err)
	}
	for i := range 10 {
		s.produce(nil, noProducer, "trimmed", 0, fmt.Sprint("t", i))
		s.produce(nil, noProducer, "emptied", 0, fmt.Sprint("e", i))
	}
	var cut kadm.Offsets
	cut.AddOffset("trimmed", 0, 6, -1)
	cut.AddOffset("emptied", 0, 10, -1)
	deleted, err := s.admin.DeleteRecords(ctx, cut)
	s.must(err, deleted.Error())

	s.produce(nil, noProducer, "plain", 0, "a", "b", "c")
	s.produce(nil, noProducer, "plain", 0, "d")
	s.produce(nil, s.initProducer(nil), "plain", 1, "i0", "i1")
	for _, name := range []string{"committed", "aborted", "open"} {
		s.writeTransaction(name)
	}

	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "plain", Partition: 0, At: 3, LeaderEpoch: -1, Metadata: "note"})
	s.must(s.admin.CommitAllOffsets(ctx, "readers", offsets))
	for _, c := range storedConfigs {
		resp := s.request(&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: c.kind, ResourceName: c.resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.key, Value: &c.value}},
		}}}).(*kmsg.IncrementalAlterConfigsResponse)
		s.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
}

// writeTransaction writes its name to both partitions of the topic "transactions", and ends as the name says.
func (s *stored) writeTransaction(name string) {
	h := s.initProducer(&name)
	for partition := range int32(2) {
		s.produce(&name, h, "transactions", partition, name)
	}
	if name != "open" {
		resp := s.request(&kmsg.EndTxnRequest{
			Version: 5, TransactionalID: name, ProducerID: h.producerID, ProducerEpoch: h.epoch, Commit: name == "committed",
		}).(*kmsg.EndTxnResponse)
		s.must(kerr.ErrorForCode(resp.ErrorCode))
	}
}

func (s *stored) produce(transactionalID *string, h batchHeader, topic string, partition int32, values ...string) int64 {
	s.t.Helper()
	var records []record
	for _, v := range values {
		records = append(records, record{value: []byte(v), timestamp: time.Now().UnixMilli()})
	}
	req := produceRequest(transactionalID, topic, partition, encodeBatch(h, kgo.GzipCompression(), records))
	result := s.request(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	s.must(kerr.ErrorForCode(result.ErrorCode))
	return result.BaseOffset
}

// pushConfigRequest is a PushConfig request (KIP-1324) with one string config. kmsg does not have it. Its response is like that
// of UnregisterBroker, and it borrows the other methods from EndTxn.
type pushConfigRequest struct {
	kmsg.EndTxnRequest

	key, value string
}

func (*pushConfigRequest) Key() int16                  { return 95 }
func (*pushConfigRequest) IsFlexible() bool            { return true }
func (*pushConfigRequest) ResponseKind() kmsg.Response { return &kmsg.UnregisterBrokerResponse{} }

func (r *pushConfigRequest) AppendTo(b []byte) []byte {
	const typeString, notDefault, noTags = 2, 0, 0
	b = kbin.AppendCompactString(kbin.AppendCompactString(kbin.AppendCompactArrayLen(b, 1), r.key), r.value)
	return append(b, typeString, notDefault, noTags, noTags)
}

// archive writes the contents of dir to a compressed tar file.
func archive(dir, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	var plain strings.Builder
	w := tar.NewWriter(&plain)
	if err := w.AddFS(os.DirFS(dir)); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return err
	}
	return os.WriteFile(path, encoder.EncodeAll([]byte(plain.String()), nil), 0o644)
}
