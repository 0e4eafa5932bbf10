package storage

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// storedDirectories are the data directories that testdata has of each release.
var storedDirectories = []struct {
	name      string
	mode      mode
	stoppedBy syscall.Signal
}{
	{"broker-stopped", embedded, syscall.SIGTERM},
	{"broker-killed", embedded, syscall.SIGKILL},
	{"engine-stopped", shared, syscall.SIGTERM},
}

// storedTopics has what a read_committed consumer reads from each partition, as offset=value.
var storedTopics = map[string][]string{
	"plain":        {"0=a 1=b 2=c 3=d", "0=i0 1=i1", ""},
	"transactions": {"0=committed", "0=committed"},
	"trimmed":      {"6=t6 7=t7 8=t8 9=t9"},
	"emptied":      {""},
}

var storedConfigs = []struct {
	kind                 kmsg.ConfigResourceType
	resource, key, value string
}{
	{kmsg.ConfigResourceTypeTopic, "plain", "max.message.bytes", "123456"},
	{kmsg.ConfigResourceTypeGroupConfig, "readers", "consumer.session.timeout.ms", "50000"},
	{kmsg.ConfigResourceTypeBroker, "1", "max.connections", "4321"},
}

// A data directory that a release wrote opens with all its contents, accepts new records, and survives a stop and a kill.
func TestDirectoriesOfReleasesOpenWhole(t *testing.T) {
	for _, d := range storedDirectories {
		archives, err := filepath.Glob(filepath.Join("testdata", "*", d.name+".tar.zst"))
		if err != nil || len(archives) == 0 {
			t.Fatalf("no archive of %s in testdata: %v", d.name, err)
		}
		for _, path := range archives {
			release := filepath.Base(filepath.Dir(path))
			t.Run(release+"/"+d.name, func(t *testing.T) {
				if release != "a2757bf" {
					kit.Long(t, "only the directories of the oldest release are opened by default")
				}
				dir := t.TempDir()
				if err := extract(path, dir); err != nil {
					t.Fatal(err)
				}
				s := openStored(t, d.mode, dir)
				s.initProducer(new("open")) // aborts the transaction that was left open
				s.checkIdempotentProducer()
				want := maps.Clone(storedTopics)
				if d.stoppedBy == syscall.SIGKILL && release == "a2757bf" { // it stored a log start offset only when it stopped cleanly
					want["trimmed"] = []string{"0=t0 1=t1 2=t2 3=t3 4=t4 5=t5 " + want["trimmed"][0]}
				}
				s.check(d.mode, want)
				if d.stoppedBy == syscall.SIGTERM {
					s.produce(nil, noProducer, "emptied", 0, "new")
					want["emptied"] = []string{"10=new"}
				}
				s.produce(nil, noProducer, "plain", 0, "new")
				want["plain"] = append([]string{want["plain"][0] + " 4=new"}, want["plain"][1:]...)
				for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
					s.stop(sig)
					s.start()
					s.connect()
					s.check(d.mode, want)
				}
			})
		}
	}
}

// stored is a running cluster with the configuration that the stored directories were written with.
type stored struct {
	*cluster

	saslAddress string
	conn        conn
	admin       *kadm.Client
}

func openStored(t *testing.T, m mode, dir string) *stored {
	t.Helper()
	s := &stored{saslAddress: loopback(kit.FreePort())}
	const century = "52560000" // minutes: the committed offsets must not expire while the archives age
	s.cluster = newCluster(t, m, dir, []string{"offsets.retention.minutes=" + century}, []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"client.config.policy.class.name=store", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	})
	broker := s.processes[len(s.processes)-1]
	broker.args = append(broker.args, "--set", "listeners=PLAINTEXT://"+s.brokerAddress+",SASL_PLAINTEXT://"+s.saslAddress)
	s.start()
	s.connect()
	t.Cleanup(s.conn.close)
	return s
}

func (s *stored) connect() {
	s.conn.close()
	s.conn = conn{address: s.brokerAddress}
	s.admin = kadm.NewClient(s.client(kgo.SeedBrokers(s.brokerAddress)))
}

func (s *stored) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(options...)
	s.must(err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *stored) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stored) equal(what string, got, want any) {
	s.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func (s *stored) request(req kmsg.Request) kmsg.Response {
	s.t.Helper()
	resp, err := s.conn.roundTrip(req)
	s.must(err)
	return resp
}

func (s *stored) initProducer(transactionalID *string) batchHeader {
	s.t.Helper()
	var resp *kmsg.InitProducerIDResponse
	kit.Eventually(s.t, "the previous transaction has ended", func() bool {
		resp = s.request(&kmsg.InitProducerIDRequest{
			Version: 4, TransactionalID: transactionalID, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
		}).(*kmsg.InitProducerIDResponse)
		return resp.ErrorCode != kerr.ConcurrentTransactions.Code
	})
	s.must(kerr.ErrorForCode(resp.ErrorCode))
	return batchHeader{producerID: resp.ProducerID, epoch: resp.ProducerEpoch, transactional: transactionalID != nil}
}

func (s *stored) check(m mode, records map[string][]string) {
	s.checkRecords(records)
	s.checkMetadata()
	offsets, err := s.admin.FetchOffsets(s.t.Context(), "readers")
	s.must(err, offsets.Error())
	committed, _ := offsets.Lookup("plain", 0)
	s.equal("committed offset and its metadata", fmt.Sprint(committed.At, " ", committed.Metadata), "3 note")
	for _, c := range storedConfigs {
		resp := s.request(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: c.kind, ResourceName: c.resource, ConfigNames: []string{c.key}},
		}}).(*kmsg.DescribeConfigsResponse)
		s.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
		s.equal(c.key, resp.Resources[0].Configs[0].Value, &c.value)
	}
	if m == embedded {
		if shown := s.pushedConfigs(); !strings.Contains(shown, "linger.ms") || !strings.Contains(shown, "1234") {
			s.t.Errorf("pushed configs lack linger.ms=1234:\n%s", shown)
		}
	}
}

func (s *stored) pushedConfigs() string {
	args := []string{"clients", "show", "--bootstrap-server", s.brokerAddress, "--client-id", clientID}
	out, _ := exec.Command(kit.Binary(s.t), args...).CombinedOutput()
	return string(out)
}

// read returns what a read_committed consumer reads from a partition.
func (s *stored) read(topic string, partition int32, offset int64) []*kgo.Record {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel = 12, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	fetched, _ := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: topic, Partition: partition},
		&s.request(req).(*kmsg.FetchResponse).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	s.must(fetched.Err)
	return fetched.Records
}

func (s *stored) checkRecords(want map[string][]string) {
	starts, err := s.admin.ListStartOffsets(s.t.Context())
	s.must(err, starts.Error())
	stable, err := s.admin.ListCommittedOffsets(s.t.Context())
	s.must(err, stable.Error())
	got := map[string][]string{}
	for topic, partitions := range starts {
		for partition := range int32(len(partitions)) {
			var records []string
			for _, r := range s.read(topic, partition, partitions[partition].Offset) {
				records = append(records, fmt.Sprintf("%d=%s", r.Offset, r.Value))
			}
			got[topic] = append(got[topic], strings.Join(records, " "))
		}
	}
	s.equal("records", got, want)
	s.equal("last stable offset after three transactions", stable["transactions"][1].Offset, int64(6))
}

// checkIdempotentProducer sends the stored batch of the idempotent producer again, which the broker must recognise.
func (s *stored) checkIdempotentProducer() {
	first := s.read("plain", 1, 0)[0]
	h := batchHeader{producerID: first.ProducerID, epoch: first.ProducerEpoch}
	s.equal("offset of a batch that is sent again", s.produce(nil, h, "plain", 1, "i0", "i1"), int64(0))
}

// checkMetadata checks the user that is in the snapshot and the one that is in the log after it.
func (s *stored) checkMetadata() {
	ctx := s.t.Context()
	described, err := s.admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Allow().AllowHosts().Deny().DenyHosts().Operations(kadm.OpAny))
	s.must(err)
	var acls []string
	for _, result := range described {
		s.must(result.Err)
		for _, a := range result.Described {
			acls = append(acls, fmt.Sprintln(a.Permission, a.Principal, a.Host, a.Operation, a.Type, a.Name))
		}
	}
	slices.Sort(acls)
	s.equal("ACLs", acls, []string{"DENY User:after 10.1.0.0/16 READ TOPIC secret\n", "DENY User:before 10.1.0.0/16 READ TOPIC secret\n"})
	for _, user := range []string{"before", "after"} {
		c := s.client(kgo.SeedBrokers(s.saslAddress), kgo.SASL(scram.Auth{User: user, Pass: user + "-secret"}.AsSha256Mechanism()))
		s.must(c.Ping(ctx))
		c.Close()
		quotas, err := s.admin.DescribeClientQuotas(ctx, true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &user}})
		s.must(err)
		s.equal("quotas of "+user, quotas, kadm.DescribedClientQuotas{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Values: kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 1e6}},
		}})
	}
}

// extract unpacks a compressed tar file into dir.
func extract(path, dir string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	decoder, err := zstd.NewReader(f)
	if err != nil {
		return err
	}
	defer decoder.Close()
	for r := tar.NewReader(decoder); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeDir {
			err = os.Mkdir(filepath.Join(dir, h.Name), h.FileInfo().Mode().Perm())
		} else {
			var contents []byte
			if contents, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(filepath.Join(dir, h.Name), contents, h.FileInfo().Mode().Perm())
			}
		}
		if err != nil {
			return err
		}
	}
}
