package command

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
)

const (
	firstUUID = "3f2a9c1e-77b0-4c55-8d21-0a6be41c9f70"
	nextUUID  = "b81d02aa-1c3e-4f09-a7d5-52c4e9f0137b"
)

// firstDenial returns what acls explain --log says about the first denial of a log.
func firstDenial(t *testing.T, acls, log string) aclexplain.Logged {
	t.Helper()
	code, out, errs := runBrokerlab(t, "acls", "explain", acls, "--log", log, "--format", "json")
	var denials []struct{ Logged aclexplain.Logged }
	if err := json.Unmarshal([]byte(out), &denials); code != 1 || err != nil || len(denials) == 0 {
		t.Fatalf("explain = status %d, %v, want 1 and a denial\n%s%s", code, err, out, errs)
	}
	return denials[0].Logged
}

func TestThePrefixOfAGeneratedNameLetsTheNextInstanceWork(t *testing.T) {
	t.Parallel()
	acls := writeACLsWithRead(t, "User:shop,Topic,LITERAL,orders,Write,Allow,*")
	explain := func(denied string) aclexplain.Logged {
		return firstDenial(t, acls, writeAuthorizerLog(t, "User:shop Denied "+denied+" DefaultDeny"))
	}
	allows := func(fix *aclexplain.PrefixFix, request string, status int) {
		t.Helper()
		if fix == nil {
			t.Fatalf("no prefixFix for %s", request)
		}
		script := fileOfLines(t, "fix.sh", "BOOTSTRAP=k:9092", fix.Fix)
		checkACLCommand(t, "explain "+script+" --principal User:shop --operation "+request, status)
	}
	id := explain("DESCRIBE 10.1.0.7 TransactionalId:LITERAL:shop-" + firstUUID + "-1 FindCoordinator")
	allows(id.PrefixFix, "Write --transactional-id shop-"+nextUUID+"-1", 0)
	const nextTopic = " --topic reply-" + nextUUID
	allows(explain("READ 10.1.0.7 Topic:LITERAL:reply-"+firstUUID+" Fetch").PrefixFix, "Read"+nextTopic, 0)

	unknownRole := explain("DESCRIBE 10.1.0.7 Topic:LITERAL:reply-" + firstUUID + " Metadata")
	if len(unknownRole.RoleFixes) != 2 {
		t.Fatalf("roleFixes = %+v, want a consumer and a producer", unknownRole.RoleFixes)
	}
	allows(unknownRole.PrefixFix, "Describe"+nextTopic, 0)
	allows(unknownRole.PrefixFix, "Read"+nextTopic, 1)
	allows(unknownRole.RoleFixes[0].PrefixFix, "Read"+nextTopic, 0)
	allows(unknownRole.RoleFixes[0].PrefixFix, "Write"+nextTopic, 1)
	allows(unknownRole.RoleFixes[1].PrefixFix, "Write"+nextTopic, 0)
}

func TestExplainAndSuggestOfferTheSamePrefixes(t *testing.T) {
	t.Parallel()
	for kind, request := range map[string]string{"Group": "READ JoinGroup", "TransactionalId": "WRITE InitProducerId", "Topic": "READ Fetch"} {
		operation, api, _ := strings.Cut(request, " ")
		logged := func(who, name string) string {
			return who + " " + operation + " 10.0.0.7 " + kind + ":LITERAL:" + name + " " + api + " DefaultDeny"
		}
		granted := func(pattern string) string { return "User:pay," + kind + "," + pattern + ",All,Allow,*" }
		isShared := kind == "Topic"
		for _, c := range []struct {
			acl, line string
			isOffered bool
		}{
			{isOffered: true},
			{acl: granted("LITERAL,pay"), isOffered: true},
			{acl: granted("LITERAL,pay-secret")},
			{acl: granted("PREFIXED,pay-eu")},
			{acl: granted("PREFIXED,pa"), isOffered: isShared},
			{acl: granted("PREFIXED,pay-"), isOffered: isShared},
			{acl: granted("LITERAL,pay-20241"), isOffered: isShared},
			{line: logged("User:pay Allowed", "pay-secret")},
			{line: logged("User:pay Denied", "pay-secret")},
			{line: logged("User:shop Allowed", "pay-secret"), isOffered: true},
			{line: "User:ui Allowed DESCRIBE 10.0.0.7 " + kind + ":LITERAL:pay-secret OffsetFetch DefaultAllow", isOffered: true},
		} {
			acls := writeACLsWithRead(t, c.acl)
			log := writeAuthorizerLog(t, logged("User:shop Denied", "pay-20241"), cmp.Or(c.line, servedRead))
			byExplain := firstDenial(t, acls, log).PrefixFix != nil
			_, _, errs := suggestRows(t, acls, "--log", log, "--include-denied", "--principal", "User:shop")
			if bySuggest := strings.Contains(errs, ":pay- for"); byExplain != c.isOffered || bySuggest != c.isOffered {
				t.Errorf("%s beside %+v: explain offers the prefix = %v, suggest = %v\n%s", kind, c, byExplain, bySuggest, errs)
			}
		}
	}
}
