package command

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheCommandsForTheLogLevelAppearOnceAndOnlyIfTheAnswerNeedsThem(t *testing.T) {
	t.Parallel()
	acls := writeACLsWithRead(t)
	denials := " --log " + logOfDeniedConsumer(t, "User:shop")
	empty := " --log " + fileOfLines(t, "kafka-authorizer.log")
	debug := " --log " + writeAuthorizerLog(t, "User:shop Allowed WRITE 10.0.0.7 Topic:LITERAL:t Produce DefaultAllow")
	for line, want := range map[string]int{
		"explain " + acls + denials:                          0,
		"explain " + acls + empty:                            0,
		"suggest --include-denied " + acls + denials:         0,
		"suggest --include-denied" + denials:                 0,
		"suggest " + acls + denials:                          0,
		"suggest" + denials:                                  1,
		"suggest --allow-everyone " + acls + denials:         1,
		"suggest " + acls + empty:                            1,
		"suggest " + acls + debug + denials + empty:          1,
		"lint " + acls + denials + empty:                     1,
		"diff " + acls + " " + exampleACLs + denials + empty: 1,
	} {
		_, out, errs := runBrokerlab(t, strings.Fields("acls "+line)...)
		if got := strings.Count(out+errs, "kafka.authorizer.logger=DEBUG"); got != want {
			t.Errorf("%s prints the command %d times, want %d\n%s%s", line, got, want, out, errs)
		}
	}
}

func TestExplainMentionsTheUnloggedDenialOnlyIfNoOtherFails(t *testing.T) {
	t.Parallel()
	log := " --log " + logOfDeniedConsumer(t, "User:shop")
	checkACLCommand(t, "explain "+writeACLsWithRead(t)+log, 1, "!InitProducerId", "COMMAND_CONFIG to")
	granted := writeACLsWithRead(t, "User:shop,Group,LITERAL,*,Read,Allow,*")
	checkACLCommand(t, "explain "+granted+log, 0, "InitProducerId")
}

func TestExplainListsThePrincipalsOwnHostsFirst(t *testing.T) {
	t.Parallel()
	rows := []string{"User:shop,Topic,LITERAL,orders,Write,Allow,10.1.0.7"}
	for i := range 50 {
		rows = append(rows, fmt.Sprintf("User:app%d,Topic,LITERAL,orders,Write,Allow,*", i))
	}
	line := "acls explain --principal User:shop --host 10.1.0.8 --operation Write --topic orders " +
		writeACLsWithRead(t, rows...)
	_, out, _ := runBrokerlab(t, strings.Fields(line)...)
	_, listed, _ := strings.Cut(out, "ALLOW ")
	if !strings.HasPrefix(listed, "User:shop from 10.1.0.7") || strings.Count(out, "\n") > 25 {
		t.Errorf("explain prints\n%s\nwant the principal's host first, on one screen", out)
	}
	if _, out, _ = runBrokerlab(t, strings.Fields(line+" --format json")...); strings.Count(out, `"why"`) != len(rows) {
		t.Errorf("the JSON does not have all %d ACLs:\n%s", len(rows), out)
	}
}

func TestHostsThatFoldAreARemarkWithAllOfThem(t *testing.T) {
	t.Parallel()
	rows := []string{aclCSVHeader}
	for _, host := range []int{7, 20, 21, 22, 23} {
		rows = append(rows, fmt.Sprint("User:shop,Topic,LITERAL,orders,Write,Allow,10.1.0.", host))
	}
	lint := "lint --format json " + fileOfLines(t, "hosts.csv", rows...)
	checkACLCommand(t, lint, 0, `"code": "foldable"`, `"instead": "10.1.0.7, 10.1.0.20/30"`, `"remark": true`)
}
