package api

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// allAPIs returns the entries of every API, including brokerlab's own.
func allAPIs() []apiEntry { return apiTable(Options{Keys: protocol.DefaultKeys(), OwnAPIs: true}) }

// contract holds the versions and the headings from the doc comment of an API handler.
type contract struct {
	versions string
	headings []string
}

// readContracts returns the contract of each NN_name.go file in this package, keyed by API key.
func readContracts(t *testing.T) map[int16]contract {
	t.Helper()
	files, err := filepath.Glob("[0-9]*_*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := map[int16]contract{}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		number, _, _ := strings.Cut(file, "_")
		key, err := strconv.ParseInt(number, 10, 16)
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || !strings.Contains(f.Doc.Text(), "\nVersions: ") {
				continue
			}
			if _, duplicate := found[int16(key)]; duplicate {
				t.Errorf("%s has two contracts", file)
			}
			c := contract{}
			for line := range strings.SplitSeq(f.Doc.Text(), "\n") {
				if heading, _, ok := strings.Cut(line, ": "); ok && regexp.MustCompile(`^[A-Z]`).MatchString(line) {
					c.headings = append(c.headings, heading)
				}
				if v, ok := strings.CutPrefix(line, "Versions: "); ok {
					c.versions = strings.TrimSuffix(v, ".")
				}
			}
			found[int16(key)] = c
		}
		if _, ok := found[int16(key)]; !ok {
			t.Errorf("%s has no contract: a comment with Versions, Needs and Differs from Kafka", file)
		}
	}
	return found
}

func TestAPITableMatchesHandlerFiles(t *testing.T) {
	t.Parallel()
	files := readContracts(t)
	for _, entry := range allAPIs() {
		c, ok := files[entry.key]
		if !ok {
			t.Errorf("%s has no file %02d_name.go", entry.name, entry.key)
			continue
		}
		delete(files, entry.key)
		want := fmt.Sprintf("%d-%d", entry.minVersion, entry.maxVersion)
		if entry.minVersion == entry.maxVersion {
			want = strconv.Itoa(int(entry.minVersion))
		}
		if c.versions != want {
			t.Errorf("the file of %s says versions %q, its row %q", entry.name, c.versions, want)
		}
		for _, heading := range []string{"Versions", "Needs", "Differs from Kafka"} {
			if !slices.Contains(c.headings, heading) {
				t.Errorf("the contract of %s lacks %q", entry.name, heading)
			}
		}
	}
	for key := range files {
		t.Errorf("the file of key %d has no row", key)
	}
}

func TestAPITableIsSortedByKey(t *testing.T) {
	t.Parallel()
	rows := allAPIs()
	if !slices.IsSortedFunc(rows, func(a, b apiEntry) int { return int(a.key) - int(b.key) }) {
		t.Error("rows are not sorted")
	}
	for i := 1; i < len(rows); i++ {
		if rows[i].key == rows[i-1].key {
			t.Errorf("key %d has two rows", rows[i].key)
		}
	}
}

func TestAPIVersionsAreWithinDecodableRange(t *testing.T) {
	t.Parallel()
	for _, entry := range allAPIs() {
		if req := entry.newRequest(); entry.maxVersion > req.MaxVersion() || entry.minVersion > entry.maxVersion || entry.minVersion < 0 {
			t.Errorf("%s: versions %d-%d, want within 0-%d", entry.name, entry.minVersion, entry.maxVersion, req.MaxVersion())
		}
	}
}

// Every request field that names a topic must be listed in topicFields, so that none is overlooked in authorization.
func TestEveryFieldThatNamesATopicIsDeclared(t *testing.T) {
	t.Parallel()
	for _, entry := range allAPIs() {
		if entry.key == kmsg.DescribeQuorum.Int16() {
			continue // its only topic is the metadata log, which is not a real topic
		}
		got := slices.Sorted(slices.Values(entry.topicFields))
		requestType := reflect.TypeOf(entry.newRequest()).Elem()
		want := topicPaths(requestType, "")
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s declares topics %v, its request has %v", entry.name, got, want)
		}
	}
}

// topicPaths returns the paths of the fields in a request type that name a topic. It skips cursors, which only mark
// where a listing continues.
func topicPaths(t reflect.Type, prefix string) []string {
	var paths []string
	for f := range t.Fields() {
		path := prefix + f.Name
		hasTopicName := slices.Contains([]string{"Topic", "TopicID", "TopicNames", "SubscribedTopicNames"}, f.Name)
		switch {
		case hasTopicName && f.Type.Kind() != reflect.Struct:
			paths = append(paths, path)
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			paths = append(paths, topicPaths(f.Type.Elem(), path+".")...)
		}
	}
	return paths
}

func TestVersionsThatEngineLacksAreNotServed(t *testing.T) {
	t.Parallel()
	served := supportedAPIs(allAPIs(), map[int16]engine.VersionRange{
		kmsg.Produce.Int16(): {Min: 0, Max: 9},
		kmsg.Fetch.Int16():   {Min: 0, Max: 3},
	})
	if entry := served[kmsg.Produce.Int16()]; entry == nil || entry.minVersion != 3 || entry.maxVersion != 9 {
		t.Errorf("Produce = %+v, want versions 3-9", entry)
	}
	for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.JoinGroup} {
		if served[key.Int16()] != nil {
			t.Errorf("%s is served without a version that both have", key.Name())
		}
	}
	if served[keyAPIVersions] == nil {
		t.Error("ApiVersions is not served")
	}
}

func TestSoftwareNameValidationFollowsKIP511(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{
		"": false, "a": true, "A1": true, "apache-kafka-java": true, "1.2.3": true, "-a": false, "a-": false, ".": false, "a b": false,
		"a_b": false, "é": false, "a..b--c": true, "a\n": false,
	} {
		if got := isValidSoftwareName(name); got != want {
			t.Errorf("isValidSoftwareName(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestErrorResponseCoversEachPartOfRequest(t *testing.T) {
	t.Parallel()
	produce := kmsg.NewPtrProduceRequest()
	produce.Version = 9
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: "a", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 3}, {Partition: 4}}}}
	engineResp := errorResponse(produce, 34, "no").(*kmsg.ProduceResponse)
	if len(engineResp.Topics) != 1 || engineResp.Topics[0].Topic != "a" || len(engineResp.Topics[0].Partitions) != 2 {
		t.Fatalf("errorResponse(Produce) = %+v, want its topic and two partitions", engineResp)
	}
	if p := engineResp.Topics[0].Partitions[1]; p.Partition != 4 || p.ErrorCode != 34 || p.ErrorMessage == nil || *p.ErrorMessage != "no" {
		t.Errorf("partition = %+v, want 4 with error 34", p)
	}

	groups := kmsg.NewPtrDescribeGroupsRequest()
	groups.Groups = []string{"g", "h"}
	if engineResp := errorResponse(groups, 34, "").(*kmsg.DescribeGroupsResponse); len(engineResp.Groups) != 2 || engineResp.Groups[1].Group != "h" || engineResp.Groups[1].ErrorCode != 34 {
		t.Errorf("errorResponse(DescribeGroups) = %+v, want both groups with error 34", engineResp)
	}

	if engineResp := errorResponse(kmsg.NewPtrListGroupsRequest(), 34, "").(*kmsg.ListGroupsResponse); engineResp.ErrorCode != 34 {
		t.Errorf("errorResponse(ListGroups) = %+v, want error 34", engineResp)
	}

	acls := kmsg.NewPtrCreateACLsRequest()
	acls.Creations = make([]kmsg.CreateACLsRequestCreation, 3)
	if engineResp := errorResponse(acls, 34, "").(*kmsg.CreateACLsResponse); len(engineResp.Results) != 3 || engineResp.Results[2].ErrorCode != 34 {
		t.Errorf("errorResponse(CreateACLs) = %+v, want three results with error 34", engineResp)
	}
}

// The error response of every API and version can be encoded and decoded.
func TestEveryAPIHasAnErrorResponse(t *testing.T) {
	t.Parallel()
	for _, entry := range allAPIs() {
		for version := entry.minVersion; version <= entry.maxVersion; version++ {
			req := entry.newRequest()
			req.SetVersion(version)
			const illegalSASLState = 34 // any error code will do
			resp := errorResponse(req, illegalSASLState, "no")
			decoded := req.ResponseKind()
			decoded.SetVersion(version)
			if err := decoded.ReadFrom(resp.AppendTo(nil)); err != nil {
				t.Errorf("%s v%d: %v", entry.name, version, err)
			}
		}
	}
}
