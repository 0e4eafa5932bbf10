package broker_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// aclHostsFile has one line per host: the host as JSON, then Kafka 4.4.0's response to an ACL with that host. If
// BROKERLAB_TEST_KAFKA is set, the test sends the hosts to that Kafka again.
const aclHostsFile = "testdata/acl-hosts.txt"

// aclCreation returns an ACL that allows User:h to read the topic "h", as modified by the change function.
func aclCreation(change func(*kmsg.CreateACLsRequestCreation)) kmsg.CreateACLsRequestCreation {
	c := kmsg.NewCreateACLsRequestCreation()
	c.ResourceType = kmsg.ACLResourceTypeTopic
	c.ResourceName = "h"
	c.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	c.Principal = "User:h"
	c.Host = "*"
	c.Operation = kmsg.ACLOperationRead
	c.PermissionType = kmsg.ACLPermissionTypeAllow
	change(&c)
	return c
}

// createACLs sends a CreateAcls request. For each ACL it returns the error code and the error message as JSON.
func (r *rawConn) createACLs(creations ...kmsg.CreateACLsRequestCreation) []string {
	r.t.Helper()
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version, req.Creations = 3, creations
	var results []string
	for _, result := range roundTrip[*kmsg.CreateACLsResponse](r, req).Results {
		text, err := json.Marshal(result.ErrorMessage)
		if err != nil {
			r.t.Fatal(err)
		}
		results = append(results, fmt.Sprint(result.ErrorCode, " ", string(text)))
	}
	return results
}

// hasNonASCIIDigits reports whether host contains Arabic-Indic digits. Kafka accepts such hosts, and brokerlab does
// not.
func hasNonASCIIDigits(host string) bool {
	return strings.ContainsFunc(host, func(r rune) bool { return r >= '٠' && r <= '٩' })
}

func TestACLHostsAreValidatedAsInKafka(t *testing.T) {
	t.Parallel()
	_, recording := os.LookupEnv(kafkaAddressEnv)
	var hosts, want []string
	var creations []kmsg.CreateACLsRequestCreation
	for line := range dataLines(t, aclHostsFile) {
		quoted, verdict, _ := strings.Cut(line, " => ")
		var host string
		if err := json.Unmarshal([]byte(quoted), &host); err != nil {
			t.Fatal(line, err)
		}
		hosts, want = append(hosts, quoted), append(want, verdict)
		creations = append(creations, aclCreation(func(c *kmsg.CreateACLsRequestCreation) { c.Host = host }))
	}
	addr := brokerOrKafkaAddr(t)
	got := login(t, addr, "root").createACLs(creations...)
	if len(got) != len(want) {
		t.Fatalf("%d results for %d hosts", len(got), len(want))
	}
	if recording {
		record := []string{"# Hosts of rules as Kafka 4.4.0 judges them: the host, the error code and the text of CreateAcls."}
		for i := range hosts {
			record = append(record, hosts[i]+" => "+got[i])
		}
		if err := os.WriteFile(aclHostsFile, []byte(strings.Join(record, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for i := range hosts {
		if strings.HasPrefix(want[i], "0 ") && hasNonASCIIDigits(creations[i].Host) {
			if !strings.HasPrefix(got[i], "42 ") {
				t.Errorf("host %s: %s, want it refused", hosts[i], got[i])
			}
			continue
		}
		if got[i] != want[i] {
			t.Errorf("host %s: %s, want %s", hosts[i], got[i], want[i])
		}
	}
}
