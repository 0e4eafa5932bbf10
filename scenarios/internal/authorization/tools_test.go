//go:build linux

package authorization

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/internal/aclneeds"
	"github.com/brokerlab/brokerlab/internal/acltools/aclexplain"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/acltools/acltraffic"
	"github.com/brokerlab/brokerlab/internal/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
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

// checkLogs reads Kafka's new log lines into e.logged. It verifies three things about the table: that it lists every
// authorization check that Kafka logged, that it is right about whether the controller performs checks, and that it is
// right about which denials are logged.
func (e *kafkaObservation) checkLogs(t *testing.T, k *kafkaCluster) {
	t.Helper()
	controllerLines := readNewLogLines(t, k.controllerLog)
	e.logged = readNewLogLines(t, k.brokerLog) + controllerLines
	if got := controllerLines != ""; got != e.row.Controller {
		t.Errorf("the controller logged checks = %t, table = %t", got, e.row.Controller)
	}
	loggedDenial := map[aclneeds.Permission]bool{}
	for c := range parseLogLines(t, e.logged).Checks() {
		p := aclneeds.Of(c.Operation, c.Type)
		if !slices.ContainsFunc(rowsForAPI(c.Request), func(r aclneeds.Request) bool { return slices.Contains(r.Permissions(), p) }) {
			t.Fatalf("Kafka checked %s on %s for %s, which the table lacks", c.Operation, c.Type, c.Request)
		}
		loggedDenial[p] = loggedDenial[p] || !c.Allowed
	}
	for i, check := range e.row.Checks {
		want := check.Denial == aclneeds.Filters
		if got := loggedDenial[check.Permission]; check.Denial != aclneeds.Refuses && got != want {
			t.Errorf("Kafka logged denials of check %d = %t, table = %t", i, got, want)
		}
	}
}

// checkExplain verifies the ACL tool "explain": Kafka must have served the request if and only if the tool, for each
// permission of the row, either allows it or notes that the request succeeds without it.
func (e *kafkaObservation) checkExplain(t *testing.T) {
	t.Helper()
	for _, set := range e.sets {
		explainer := aclexplain.New(set.setup())
		succeeds := true
		for _, check := range e.row.Checks {
			decision := explainer.Decide(aclexplain.Query{Query: queryFor(check.Permission), Identity: &aclexplain.Identity{}})
			notes := strings.Join(decision.Notes, "\n")
			notedAsOptional := strings.Contains(notes, "the request still succeeds") || strings.Contains(notes, e.row.API+" still succeeds")
			succeeds = succeeds && (decision.Allowed || notedAsOptional)
		}
		if got := e.observed[set.String()].outcome; succeeds != (got == served) {
			t.Errorf("under %s: Kafka %s it, but explain says that it succeeds = %t", set, got, succeeds)
			return
		}
	}
}

// checkDiffMatrixAndLint verifies the ACL tools "diff", "matrix" and "lint": if removing an ACL changed Kafka's
// outcome, each tool must show that this ACL has an effect.
func (e *kafkaObservation) checkDiffMatrixAndLint(t *testing.T) {
	t.Helper()
	for _, set := range e.sets {
		for i := range set {
			withoutACL, tried := e.observed[set.without(i).String()]
			if !tried || withoutACL.outcome == e.observed[set.String()].outcome {
				continue
			}
			if blind := e.toolsBlindTo(t, set, i); len(blind) > 0 {
				t.Errorf("under %s: %s decides on Kafka, but has no effect for %v", set, set[i:i+1], blind)
				return
			}
		}
	}
}

// toolsBlindTo returns the names of the tools that see no effect of the ACL set[i].
func (e *kafkaObservation) toolsBlindTo(t *testing.T, set aclSet, i int) (tools []string) {
	t.Helper()
	// An ACL can also imply DESCRIBE. If the request does not need DESCRIBE, allow it explicitly, so that "diff" and
	// "matrix" cannot pass merely by noticing that the implied DESCRIBE is gone.
	compared := set
	if describe := aclneeds.Of(acl.Describe, set[i].Type); !slices.Contains(e.row.Permissions(), describe) {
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
	useless := []audit.Code{audit.NoEffect, audit.Hidden, audit.Implied, audit.OtherOperation}
	for _, f := range audit.Lint(set, false, nil) {
		if f.Rule == i && slices.Contains(useless, f.Code) && !strings.Contains(f.Text, "allows only the implied") {
			tools = append(tools, "lint")
		}
	}
	return tools
}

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
func (e *kafkaObservation) checkLogTools(t *testing.T) {
	t.Helper()
	sufficient := sufficientACLs(e.row).String()
	user := slices.IndexFunc(e.sets, func(s aclSet) bool { return s.String() == sufficient })
	allowedPhrase := "User:" + userName(user) + " is Allowed"
	traffic := acltraffic.New(parseLogLines(t, strings.ReplaceAll(linesWith(e.logged, allowedPhrase), allowedPhrase, sender+" is Allowed")))
	suggestion, err := acltraffic.Suggest(traffic, aclSet{}.setup(), acltraffic.Options{})
	must(t, err)

	var suggested aclSet
	for _, b := range suggestion.ACLs {
		suggested = suggested.with(acl.Allow, aclneeds.Of(b.Operation, b.Type))
	}
	if predict(e.row, suggested) == denied {
		t.Errorf("suggest = %s, under which the request is denied", suggested)
	}

	unambiguous := len(rowsForAPI(e.row.API)) == 1 // the log names only the API, which may have several rows
	for _, set := range e.sets {
		judge := acltraffic.NewJudge(set.setup())
		worst := acltraffic.Allowed
		for n := range traffic.Allowed() {
			worst = max(worst, judge.Met(n))
		}
		got := e.observed[set.String()].outcome
		falsePass := got == denied && worst < acltraffic.Unknown
		falseAlarm := got != denied && worst == acltraffic.Denied && unambiguous
		if falsePass || falseAlarm {
			t.Fatalf("under %s: Kafka %s it, but the verdict on its log is %d", set, got, worst)
		}
	}
}
