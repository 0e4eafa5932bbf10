package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

func classicJoin(group string) kmsg.Request {
	return newFilledRequest(kmsg.JoinGroup.Int16(), 3, fieldValues{"Group": group, "MemberID": ""}, "range").req
}

func TestJoinGroupNeedsRoomForTheMemberID(t *testing.T) {
	t.Parallel()
	r := dial(t, start(t, plainConfig()).Addr("PLAINTEXT"))
	for length, want := range map[int]int16{32_730: 0, 32_731: kerr.UnknownServerError.Code} {
		req := classicJoin(strconv.Itoa(length))
		sendAs(r, strings.Repeat("c", length), req)
		if got := decodeResponse[*kmsg.JoinGroupResponse](r, req).ErrorCode; got != want {
			t.Errorf("JoinGroup with a client ID of %d bytes = error %d, want %d", length, got, want)
		}
	}
}

func TestConnectionsOfTheLongestUserNameAreListed(t *testing.T) {
	t.Parallel()
	user := strings.Repeat("u", wire.MaxStringLength)
	properties := authorizedConfig(fmt.Sprintf("listener.name.sasl_plaintext.plain.sasl.jaas.config="+
		`org.apache.kafka.common.security.plain.PlainLoginModule required user_root="root" user_%s=%[1]q;`, user))
	addr := start(t, configFromProperties(t, properties...)).Addr("SASL_PLAINTEXT")
	login(t, addr, user)
	for _, req := range []kmsg.Request{protocol.NewPtrListClientConnectionsRequest(), protocol.NewPtrDescribeConnectionsRequest()} {
		resp := roundTrip[kmsg.Response](login(t, addr, "root"), req)
		if listed := bytes.Contains(resp.AppendTo(nil), []byte("User:uuu")); !listed || wire.HasLongString(resp) {
			t.Errorf("%T lists the user: %t, with an oversized string: %t", req, listed, wire.HasLongString(resp))
		}
	}
}

func replaceInFile(t *testing.T, file, old, replacement string) {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil || !bytes.Contains(raw, []byte(old)) {
		t.Fatalf("%s does not contain %q: %v", file, old, err)
	}
	if err := os.WriteFile(file, bytes.ReplaceAll(raw, []byte(old), []byte(replacement)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// The test edits a data directory to have the lists and the member ID that releases up to 0.5.0 could store.
func TestADirectoryWithOversizedStringsOpens(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, stop := startStoppable(t, configFromProperties(t, "log.dirs="+dir))
	r := dial(t, b.Addr("PLAINTEXT"))
	createTopicWithConfigs(r, kmsg.CreateTopicsRequestTopicConfig{Name: throttledReplicas, Value: new("7:7")},
		kmsg.CreateTopicsRequestTopicConfig{Name: "cleanup.policy", Value: new("compact")})
	member := roundTrip[*kmsg.JoinGroupResponse](r, classicJoin("g"))
	assignment := bytes.Repeat([]byte{1}, 40_000)
	roundTrip[*kmsg.SyncGroupResponse](r, &kmsg.SyncGroupRequest{
		Group: "g", Generation: member.Generation, MemberID: member.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member.MemberID, MemberAssignment: assignment}},
	})
	for _, last := range []string{"a", "b"} { // these names grow when they are stored
		group := strings.Repeat("\xff", 11_000) + last
		roundTrip[kmsg.Response](r, newFilledRequest(kmsg.OffsetCommit.Int16(), 2, fieldValues{"Group": group}, "").req)
	}
	stop()

	entries := replicaEntries(0, 2000)
	paddedPolicy := "delete," + strings.Repeat(" ", 40_000) + "compact"
	replaceInFile(t, filepath.Join(dir, "data", "topics.json"), "7:7", strings.Join(entries, ","))
	replaceInFile(t, filepath.Join(dir, "data", "topics.json"), "compact", paddedPolicy)
	replaceInFile(t, filepath.Join(dir, "data", "session_state.json"), member.MemberID, strings.Repeat("m", 32_793))
	store, err := metadata.Open(t.Context(), metadata.Options{Dir: filepath.Join(dir, "metadata"), NodeID: 1})
	if err != nil {
		t.Fatal(err)
	}
	defaults := metadata.Resource{Type: metadata.ResourceBroker}
	err = store.Append(t.Context(), metadata.SetConfig{Resource: defaults, Name: "log.cleanup.policy", Value: &paddedPolicy},
		metadata.SetConfig{Resource: defaults, Name: "config.providers", Value: new(strings.Join(entries, ","))})
	if err = errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}

	r = dial(t, start(t, configFromProperties(t, "log.dirs="+dir)).Addr("PLAINTEXT"))
	listConfig{kmsg.ConfigResourceTypeTopic, "t", throttledReplicas}.awaitEntries(r, entries[:1560]...)
	listConfig{kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy"}.awaitEntries(r, "delete", "compact")
	if config, described := describeBrokerConfigs(r, "")["config.providers"]; !described || config.Value != nil {
		t.Errorf("config.providers is described: %t, as %.20s, want null", described, orNil(config.Value))
	}
	providers := listConfig{kmsg.ConfigResourceTypeBroker, "", "config.providers"}
	providers.wantAppendResult(r, 1, "more", kerr.InvalidConfig)
	for _, removed := range [][]string{entries[:1], entries[1:1000]} { // after the first, the list is still too long
		req := providers.request(1, kmsg.IncrementalAlterConfigOpSubtract, strings.Join(removed, ","))
		if code := roundTrip[*kmsg.IncrementalAlterConfigsResponse](r, req).Resources[0].ErrorCode; code != 0 {
			t.Fatalf("SUBTRACT of %d entries = error %d, want 0", len(removed), code)
		}
	}
	providers.awaitEntries(r, entries[1000:]...)
	members := roundTrip[*kmsg.DescribeGroupsResponse](r, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).Groups[0].Members
	if len(members) != 1 || !bytes.Equal(members[0].MemberAssignment, assignment) {
		t.Errorf("the group has %d members, want 1 with its whole assignment", len(members))
	}
	if groups := roundTrip[*kmsg.ListGroupsResponse](r, &kmsg.ListGroupsRequest{}).Groups; len(groups) != 3 {
		t.Errorf("ListGroups = %d groups, want 3", len(groups))
	}
}

func TestAResponseThatCannotBeEncodedClosesOnlyItsConnection(t *testing.T) {
	t.Parallel()
	addr := start(t, configFromProperties(t, "broker.rack="+strings.Repeat("r", 40_000))).Addr("PLAINTEXT")
	r := dial(t, addr)
	r.send(&kmsg.MetadataRequest{Version: 1})
	r.wantClosedWithoutResponse("Metadata with an oversized rack")
	roundTrip[kmsg.Response](dial(t, addr), versionsRequest(3))
}
