package recording

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/observe"
)

func TestARecordingThatReachesItsLimitOfRowsIsIncomplete(t *testing.T) {
	t.Parallel()
	r := &Recording{source: &observe.Source{Note: func(string) {}}, tally: newTally(), atStart: map[Row]int64{}}
	churn(r.tally, 110, 2*MaxRows)
	r.finish()
	if len(r.Rows) != MaxRows || !strings.Contains(fmt.Sprint(r.Gap), strconv.Itoa(MaxRows)) {
		t.Errorf("the recording has %d rows and the gap %v, want %d and that limit", len(r.Rows), r.Gap, MaxRows)
	}
}
