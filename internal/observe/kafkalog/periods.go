package kafkalog

import (
	"cmp"
	"slices"
	"strings"
)

// longGap is the seconds without an allowed entry after which a node may have been above DEBUG. An idle client sends Metadata every
// five or ten minutes.
const longGap = 15 * 60

// Period is the time from one entry to another. It is zero for entries without times.
type Period struct {
	From  string `json:"from"` // in the form of Seen.Last
	Until string `json:"until"`

	from, until int64
}

func (p *Period) add(at moment) {
	if at.text == "" {
		return
	}
	if p.From == "" || at.seconds < p.from {
		p.From = at.text
		p.from = at.seconds
	}
	if p.Until == "" || at.seconds > p.until {
		p.Until = at.text
		p.until = at.seconds
	}
}

// meets reports whether there is no long gap between two periods.
func (p *Period) meets(other Period) bool {
	return other.from <= p.until+longGap && p.from <= other.until+longGap
}

func (p *Period) String() string {
	if p.From == "" {
		return "no times"
	}
	return strings.NewReplacer("T", " ", "Z", " UTC").Replace(p.From + " to " + p.Until)
}

// Periods are the times of some entries, split at long gaps. There are none for entries without times.
type Periods []Period

// with returns the periods with one more entry. They are in order only if the entries are.
func (all Periods) with(at moment) Periods {
	if at.text == "" {
		return all
	}
	if len(all) == 0 || !all[len(all)-1].meets(Period{from: at.seconds, until: at.seconds}) {
		if len(all) == cap(all) { // so that lines which are out of order take no more memory
			all = all.Joined()
			all = slices.Grow(all, len(all))
		}
		all = append(all, Period{})
	}
	all[len(all)-1].add(at)
	return all
}

// Joined returns the periods in order, with those joined that meet.
func (all Periods) Joined() Periods {
	joined := Periods{}
	for _, p := range slices.SortedFunc(slices.Values(all), func(a, b Period) int { return cmp.Compare(a.from, b.from) }) {
		if len(joined) == 0 || !joined[len(joined)-1].meets(p) {
			joined = append(joined, p)
		}
		joined[len(joined)-1].add(moment{p.Until, p.until})
	}
	return joined
}

// Cover reports whether each of the others is within one of these periods, give or take some seconds.
func (all Periods) Cover(others Periods, slack int64) bool {
	all = all.Joined()
	for _, other := range others {
		if !slices.ContainsFunc(all, func(p Period) bool { return p.from <= other.from+slack && other.until <= p.until+slack }) {
			return false
		}
	}
	return true
}
