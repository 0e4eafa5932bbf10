//go:build linux

package authorization

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/acltraffic"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// kafkaObservation holds Kafka's results and log lines for one row's request. Its methods check the ACL tools against
// them.
type kafkaObservation struct {
	row      aclneeds.Request
	sets     []aclSet
	observed results
	logged   string
}

func (s aclSet) setup() *aclsource.Setup {
	return &aclsource.Setup{ACLs: s, Version: kafkaversion.Default(), Config: &serverconfig.Config{}}
}

// rowsForAPI returns the rows of the table in internal/kafka/aclneeds that describe the API with this name.
func rowsForAPI(api string) (rows []aclneeds.Request) {
	if api == "ListClientMetricsResources" { // the name of ListConfigResources in Kafka 3.9
		api = "ListConfigResources"
	}
	for _, row := range aclneeds.Requests() {
		if row.API == api {
			rows = append(rows, row)
		}
	}
	return rows
}

// checkLogs reads Kafka's new log lines into o.logged. It verifies three things about the table in internal/kafka/aclneeds:
// the table lists every authorization check that Kafka logged, is right about whether the controller performs checks,
// and is right about which denials are logged.
func (o *kafkaObservation) checkLogs(t *testing.T, k *kafkaCluster) {
	t.Helper()
	controllerLines := readNewLogLines(t, k.controllerLog)
	o.logged = readNewLogLines(t, k.brokerLog) + controllerLines
	if got := controllerLines != ""; got != o.row.Controller {
		t.Errorf("the controller logged checks = %t, table = %t", got, o.row.Controller)
	}
	loggedDenial := map[aclneeds.Permission]bool{}
	for c := range parseLogLines(t, o.logged).Checks() {
		p := aclneeds.Of(c.Operation, c.Type)
		listsPermission := func(r aclneeds.Request) bool { return slices.Contains(r.Permissions(), p) }
		if !slices.ContainsFunc(rowsForAPI(c.Request), listsPermission) {
			t.Fatalf("Kafka checked %s on %s for %s, which the table lacks", c.Operation, c.Type, c.Request)
		}
		loggedDenial[p] = loggedDenial[p] || !c.Allowed
	}
	for i, check := range o.row.Checks {
		want := check.Denial == aclneeds.Filters
		got := loggedDenial[check.Permission]
		if check.Denial != aclneeds.Refuses && got != want {
			t.Errorf("Kafka logged denials of check %d = %t, table = %t", i, got, want)
		}
	}
}

// checkExplain verifies the ACL tool "explain". Kafka must have served the request if and only if, for each permission
// of the row, the tool either allows the permission or notes that the request succeeds without the permission.
func (o *kafkaObservation) checkExplain(t *testing.T) {
	t.Helper()
	for _, set := range o.sets {
		explainer := aclexplain.New(set.setup())
		succeeds := true
		for _, check := range o.row.Checks {
			decision := explainer.Decide(aclexplain.Query{Query: queryFor(check.Permission), Identity: &aclexplain.Identity{}})
			notes := strings.Join(decision.Notes, "\n")
			notedAsOptional := strings.Contains(notes, "the request still succeeds") || strings.Contains(notes, o.row.API+" still succeeds")
			succeeds = succeeds && (decision.Allowed || notedAsOptional)
		}
		if got := o.observed[set.String()].outcome; succeeds != (got == served) {
			t.Errorf("under %s: Kafka %s it, but explain says that it succeeds = %t", set, got, succeeds)
			return
		}
	}
}

// checkDiffMatrixAndLint verifies the ACL tools "diff", "matrix" and "lint": if removing an ACL changed Kafka's
// outcome, each tool must show that this ACL has an effect.
func (o *kafkaObservation) checkDiffMatrixAndLint(t *testing.T) {
	t.Helper()
	for _, set := range o.sets {
		for i := range set {
			withoutACL, tried := o.observed[set.without(i).String()]
			if !tried || withoutACL.outcome == o.observed[set.String()].outcome {
				continue
			}
			if blindTools := o.toolsBlindTo(t, set, i); len(blindTools) > 0 {
				t.Errorf("under %s: %s decides on Kafka, but has no effect for %v", set, set[i:i+1], blindTools)
				return
			}
		}
	}
}

// toolsBlindTo returns the names of the tools that see no effect of the ACL set[i].
func (o *kafkaObservation) toolsBlindTo(t *testing.T, set aclSet, i int) (tools []string) {
	t.Helper()
	// An ACL can also imply DESCRIBE. If the request does not need DESCRIBE, allow it explicitly, so that "diff" and
	// "matrix" cannot pass merely by noticing that the implied DESCRIBE is gone.
	compared := set
	if describe := aclneeds.Of(acl.Describe, set[i].Type); !slices.Contains(o.row.Permissions(), describe) {
		compared = set.with(acl.Allow, describe)
	}
	changes, err := audit.Diff(compared.without(i).policy(), compared.policy(), nil)
	must(t, err)
	if len(changes) == 0 {
		tools = append(tools, "diff")
	}
	if slices.Equal(allowedByMatrix(t, compared), allowedByMatrix(t, compared.without(i))) {
		tools = append(tools, "matrix")
	}
	noEffectCodes := []audit.Code{audit.NoEffect, audit.Hidden, audit.Implied, audit.OtherOperation}
	for _, finding := range audit.Lint(set, audit.LintOptions{}) {
		if finding.Rule == i && slices.Contains(noEffectCodes, finding.Code) && !strings.Contains(finding.Text, "allows only the implied") {
			tools = append(tools, "lint")
		}
	}
	return tools
}

// allowedByMatrix returns the permissions that the ACL tool "matrix" shows as allowed for the sender under a set of
// ACLs.
func allowedByMatrix(t *testing.T, set aclSet) (allowed []aclneeds.Permission) {
	t.Helper()
	cells, err := audit.Matrix(set.policy(), audit.Want{Principal: sender})
	must(t, err)
	for i := range cells {
		for _, operation := range cells[i].Allowed {
			allowed = append(allowed, aclneeds.Of(operation, cells[i].Resource.Type))
		}
	}
	return allowed
}

// checkLogTools verifies the ACL tools that read authorizer logs. Their input is Kafka's log of the request under
// sufficient ACLs. The ACLs that "suggest" proposes must not deny the request. For each set, the verdict of "diff
// --log" must not contradict Kafka's outcome under that set.
func (o *kafkaObservation) checkLogTools(t *testing.T) {
	t.Helper()
	sufficient := sufficientACLs(o.row).String()
	userIndex := slices.IndexFunc(o.sets, func(s aclSet) bool { return s.String() == sufficient })
	allowedPhrase := "User:" + userName(userIndex) + " is Allowed"
	// Keep the lines of the user with sufficient ACLs, and attribute them to the principal that the sets name.
	userLines := linesWith(o.logged, allowedPhrase)
	senderLines := strings.ReplaceAll(userLines, allowedPhrase, sender+" is Allowed")
	traffic := acltraffic.New(parseLogLines(t, senderLines))
	suggestion, err := acltraffic.Suggest(traffic, aclSet{}.setup(), acltraffic.Options{})
	must(t, err)

	var suggested aclSet
	for _, b := range suggestion.ACLs {
		suggested = suggested.with(acl.Allow, aclneeds.Of(b.Operation, b.Type))
	}
	if predict(o.row, suggested) == denied {
		t.Errorf("suggest = %s, under which the request is denied", suggested)
	}

	unambiguous := len(rowsForAPI(o.row.API)) == 1 // the log names only the API, which may have several rows
	for _, set := range o.sets {
		judge := acltraffic.NewJudge(set.setup())
		worst := acltraffic.Allowed
		for need := range traffic.Allowed() {
			worst = max(worst, judge.Met(need))
		}
		got := o.observed[set.String()].outcome
		falsePass := got == denied && worst < acltraffic.Unknown
		falseAlarm := got != denied && worst == acltraffic.Denied && unambiguous
		if falsePass || falseAlarm {
			t.Fatalf("under %s: Kafka %s it, but the verdict on its log is %d", set, got, worst)
		}
	}
}
