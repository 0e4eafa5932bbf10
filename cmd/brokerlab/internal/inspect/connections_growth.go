package inspect

import (
	"cmp"
	"fmt"
	"time"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// trend is how long a client has been connecting, and how its number of connections has changed.
type trend struct {
	firstSeen int64         // start of its oldest known connection, in Unix milliseconds
	age       time.Duration // since then, on the broker's clock; 0 if that is unknown
	growth    int           // open connections now, minus those at the start of groupWindow
}

func (t *trend) see(connectedSince int64, age time.Duration) {
	if t.firstSeen == 0 || connectedSince < t.firstSeen {
		t.firstSeen = connectedSince
	}
	t.age = max(t.age, age)
}

// trends computes the trend of each name that has an open connection. A connection that opened and closed within groupWindow
// does not count as growth.
func trends[K comparable](name func(*member) K, open []member, h *history) map[K]*trend {
	all := map[K]*trend{}
	for i := range open {
		m := &open[i]
		n := name(m)
		t := cmp.Or(all[n], new(trend))
		all[n] = t
		age, known := h.age(m)
		t.see(m.ConnectedSince, age)
		if known && age <= groupWindow && !h.has(m) {
			t.growth++
		}
	}
	for i := range h.rows {
		e := &h.rows[i]
		t := all[name(e.member())]
		if t == nil || e.refused() {
			continue
		}
		t.see(e.ConnectedSince, e.ago()+e.lifetime())
		if e.recent(e.ClosedAt) && !e.recent(e.ConnectedSince) {
			t.growth--
		}
	}
	return all
}

// trendBounds is how far trends can be trusted.
type trendBounds struct {
	known   bool // every broker returned its history
	earlier bool // a client may have connected before its first known connection
	smaller bool // dropped closes may make the growth smaller
}

func boundsOf(open []member, h *history) trendBounds {
	known := len(h.now) > 0 && h.covers(open)
	return trendBounds{known: known, earlier: h.cut || !known, smaller: h.cutRecently}
}

// cells are the columns FIRST-SEEN and GROWTH/MIN.
func (b trendBounds) cells(t *trend) []string {
	if !b.known {
		return []string{textfmt.Unknown, textfmt.Unknown}
	}
	first, growth := textfmt.Age(t.age)+" ago", "0"
	if t.growth != 0 {
		growth = fmt.Sprintf("%+d", t.growth)
	}
	if b.earlier {
		first = "≥" + first
	}
	if b.smaller {
		growth = "≤" + growth
	}
	return []string{first, growth}
}

// JSONTrendExactness says how exact the trends of connections clients --format json are: exact, upper bound or unavailable.
// A firstSeen that is an upper bound may have been earlier.
type JSONTrendExactness struct {
	FirstSeenExactness string `json:"firstSeenExactness"`
	GrowthExactness    string `json:"growthExactness"`
}

func (b trendBounds) exactness() JSONTrendExactness {
	if !b.known {
		return JSONTrendExactness{"unavailable", "unavailable"}
	}
	word := map[bool]string{false: "exact", true: "upper bound"}
	return JSONTrendExactness{word[b.earlier], word[b.smaller]}
}

type jsonTrend struct {
	FirstSeen        *string `json:"firstSeen"`
	GrowthLastMinute *int    `json:"growthLastMinute"`
}

func (b trendBounds) json(t *trend) jsonTrend {
	if !b.known {
		return jsonTrend{}
	}
	return jsonTrend{textfmt.Timestamp(t.firstSeen), &t.growth}
}
