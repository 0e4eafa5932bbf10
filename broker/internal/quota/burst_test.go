package quota

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Eight clients reconnect a millisecond after each admission, under a rate limit of ten per second. The test counts the
// admissions in each second. Kafka 4.4.0 showed this pattern: the burst that the first samples allow, then one
// connection per second until the burst leaves the window, then the next burst. (Kafka's third burst was split over two
// seconds, as 8 and 92.)
func TestRateLimitAdmitsABurstAndThenOneConnectionPerSecond(t *testing.T) {
	for name, test := range map[string]struct {
		window Window
		want   []int
	}{
		"eleven samples": {Window{}, slices.Concat([]int{109}, slices.Repeat([]int{1}, 11), []int{100}, slices.Repeat([]int{1}, 10), []int{10, 91, 1, 1, 1})},
		"two samples":    {Window{Samples: 2}, []int{19, 1, 19, 1, 10, 10, 10, 10, 10, 10}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New(test.window, configWith(func(c *Config) { c.CreationRate = 10 }))
				q.AddListener(external, false)
				if got := admissionsPerSecond(t, q, len(test.want)); !slices.Equal(got, test.want) {
					t.Errorf("admitted a second:\n got %v\nwant %v", got, test.want)
				}
			})
		})
	}
}

// admissionsPerSecond runs the clients through one acceptor, one at a time, and returns the number of admissions in
// each second.
func admissionsPerSecond(t *testing.T, q *Connections, seconds int) []int {
	t.Helper()
	start := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(seconds)*time.Second-1)
	defer cancel()
	clients := make(chan int, 8) // simulates the kernel's accept queue
	for i := range cap(clients) {
		clients <- i
	}
	counts := make([]int, seconds)
	for {
		client := <-clients
		<-time.After(time.Millisecond)
		slot, _, err := q.Acquire(ctx, external, clientAddr(external))
		if err != nil {
			return counts
		}
		counts[time.Since(start)/time.Second]++
		slot.Release()
		clients <- client
	}
}
