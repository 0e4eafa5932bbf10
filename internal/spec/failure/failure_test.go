package failure

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
)

// messageOf returns the message with which an assertion fails.
func messageOf(assert func(Gomega)) (message string) {
	assert(NewGomega(func(text string, _ ...int) { message = text }))
	return message
}

func TestAFailureHasItsSubjectAndBothValuesOnOneLine(t *testing.T) {
	const wait = time.Millisecond
	three := func() int { return 3 }
	type counts struct{ total, ssl int }
	for want, assert := range map[string]func(Gomega){
		"clients: saw 3, expected 1":                   func(g Gomega) { g.Expect(3).To(Equal(1), "clients") },
		"read: saw no error, expected one":             func(g Gomega) { g.Expect(errors.Join()).To(HaveOccurred(), "read") },
		`saw "", expected a`:                           func(g Gomega) { g.Expect("").To(Equal("a")) },
		`saw a, expected ""`:                           func(g Gomega) { g.Expect("a").To(Equal("")) },
		"clients: saw 3, expected 0":                   func(g Gomega) { g.Expect(int64(3)).To(BeZero(), "clients") },
		"clients: saw 3, expected <= 1":                func(g Gomega) { g.Expect(3).To(BeNumerically("<=", 1), "clients") },
		"clients: saw 3, expected > 5":                 func(g Gomega) { g.Expect(3).To(BeNumerically(">", 5), "clients") },
		"code: saw 3, expected 31":                     func(g Gomega) { g.Expect(int16(3)).To(BeEquivalentTo(31), "code") },
		"rows: saw 2, expected 1":                      func(g Gomega) { g.Expect([]int{7, 8}).To(HaveLen(1), "rows") },
		"listed: saw false, expected true":             func(g Gomega) { g.Expect(false).To(BeTrue(), "listed") },
		`saw ["a <b> c"], expected empty`:              func(g Gomega) { g.Expect([]string{"a <b> c"}).To(BeEmpty()) },
		"saw 0, expected it not to be 0":               func(g Gomega) { g.Expect(0).NotTo(BeZero()) },
		"saw 3, expected it not to equal 3":            func(g Gomega) { g.Expect(3).NotTo(Equal(3)) },
		"list: error: a: b\nc":                         func(g Gomega) { g.Expect(fmt.Errorf("a: %w", errors.New("b\nc"))).To(Succeed(), "list") },
		"error: " + kerr.InvalidTopicException.Error(): func(g Gomega) { g.Expect(kerr.InvalidTopicException).NotTo(HaveOccurred()) },
		"saw {total: 1, ssl: 2}, expected {total: 1, ssl: 0}": func(g Gomega) {
			g.Expect(counts{1, 2}).To(Equal(counts{1, 0}))
		},
		"clients: saw 3, expected 1, after N s": func(g Gomega) {
			g.Eventually(three).WithTimeout(wait).Should(Equal(1), "clients")
		},
		"limit: clients: saw 3, expected 1, after N s": func(g Gomega) {
			g.Eventually(func(inner Gomega) { inner.Expect(3).To(Equal(1), "clients") }).WithTimeout(wait).
				Should(Succeed(), "limit")
		},
	} {
		message := messageOf(assert)
		got := regexp.MustCompile(`after \S+ s`).ReplaceAllString(Restate(message), "after N s")
		if got != want {
			t.Errorf("Restate(%q) = %q, want %q", message, got, want)
		}
	}
}

func TestALongValueAndAnUnknownMessageLoseNothing(t *testing.T) {
	long := strings.Repeat("x", 2*maxValueWidth) + "end"
	got := Restate(messageOf(func(g Gomega) { g.Expect([]string{long}).To(BeEmpty(), "rows") }))
	headline, details, _ := strings.Cut(got, "\n")
	if strings.Contains(headline, long) || !strings.Contains(details, long) {
		t.Errorf("Restate() = %q, want the whole value only below the first line", got)
	}
	const other = "Timed out after 1.000s.\nthe broker is gone"
	if got := Restate(other); got != other {
		t.Errorf("Restate(%q) = %q, want it unchanged", other, got)
	}
}

func TestAFailureNamesTheLastStepBeforeIt(t *testing.T) {
	by := func(order int, text string) types.SpecEvent {
		at := types.TimelineLocation{Order: order}
		return types.SpecEvent{SpecEventType: types.SpecEventByStart, Message: text, TimelineLocation: at}
	}
	spec := types.SpecReport{
		SpecEvents: types.SpecEvents{by(1, "first"), by(2, "second"), by(4, "clean-up")},
		Failure: types.Failure{
			Message: "wrong\ndetail", FailureNodeContext: types.FailureNodeIsLeafNode,
			TimelineLocation: types.TimelineLocation{Order: 3},
		},
	}
	if got, want := Describe(&spec), "wrong (in the step: second)\ndetail"; got != want {
		t.Errorf("Describe() = %q, want %q", got, want)
	}
}
