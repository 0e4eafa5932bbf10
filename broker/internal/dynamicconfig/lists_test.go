package dynamicconfig_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
)

func TestListOperationsKeepTheOrderAndTakeLinearTime(t *testing.T) {
	numbers := make([]string, 200_000) // a search for each entry would take about a minute
	for i := range numbers {
		numbers[i] = strconv.Itoa(i)
	}
	long := strings.Join(numbers, ",")
	began := time.Now()
	for _, c := range []struct{ list, operand, appended, subtracted string }{
		{"", "", "", ""},
		{"", "b,a,b", "b,a", ""},
		{"a", "", "a,", "a"},
		{"a,b,a", "a,c", "a,b,a,c", "b,a"},
		{"a,b,a,a", "a,a", "a,b,a,a", "b,a"},
		{"a,, b", "b,", "a,, b,b", "a, b"},
		{long, long, long, ""},
	} {
		appended, _ := dynamicconfig.ApplyListOperation(c.list, kmsg.IncrementalAlterConfigOpAppend, c.operand)
		subtracted, _ := dynamicconfig.ApplyListOperation(c.list, kmsg.IncrementalAlterConfigOpSubtract, c.operand)
		if appended != c.appended || subtracted != c.subtracted {
			t.Errorf("%.20q: APPEND = %.20q, SUBTRACT = %.20q", c, appended, subtracted)
		}
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("the operations took %v", took)
	}
}
