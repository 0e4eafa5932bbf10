package fleet

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Churn describes a load of clients that keep connecting and disconnecting.
type Churn struct {
	// Plan describes the clients. The counts of its groups give their proportions, and Rate is the number of new
	// clients per second.
	Plan
	// Hold is the mean time for which a client stays connected once it is up. Each client's time is drawn uniformly
	// between 0 and twice Hold.
	Hold time.Duration
	// How lists the ways in which clients close. Each client picks one at random. Empty means FIN.
	How []How
	// Seed makes the random choices repeatable.
	Seed uint64
}

// Churn opens and closes clients until ctx is done. It then waits for the clients that are still connecting, and
// returns nil. Clients that are up stay until their hold time is over or the fleet is closed. Churn returns an error if
// the churn is invalid, the machine lacks resources or the fleet is closed.
func (f *Fleet) Churn(ctx context.Context, churn Churn) error {
	if churn.Rate <= 0 {
		return errors.New("a churn needs a rate")
	}
	if err := errors.Join(churn.Validate(), checkResources(&churn.Plan)); err != nil {
		return err
	}
	groups, err := prepareGroups(&churn.Plan)
	if err != nil {
		return err
	}
	for _, g := range groups {
		g.config.ClientSessionCache = f.sessions.cacheFor(&g.Group)
	}
	if len(churn.How) == 0 {
		churn.How = []How{FIN}
	}
	sequence := interleave(groups)
	if len(sequence) == 0 {
		return errors.New("a churn needs clients")
	}
	random := rand.New(rand.NewPCG(churn.Seed, 1)) //nolint:gosec // the random choices must be repeatable from the seed
	limiter := rate.NewLimiter(rate.Limit(churn.Rate), 1)
	slots := make(chan struct{}, churn.parallel())
	var opening sync.WaitGroup
	defer opening.Wait()
	for i := 0; ; i++ {
		if limiter.Wait(ctx) != nil {
			return nil // not an error: a churn normally ends with its context
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		planned := sequence[i%len(sequence)]
		c, err := f.newClient(planned.group, i)
		if err != nil {
			return fmt.Errorf("churn: %w", err)
		}
		holdTime := time.Duration(random.Float64() * 2 * float64(churn.Hold))
		closeMode := churn.How[random.IntN(len(churn.How))]
		opening.Go(func() {
			defer func() { <-slots }()
			f.launch(f.ctx, c)
			f.scheduler.add(time.Now().Add(holdTime), func() {
				// a failure to close in the chosen way is ignored; the connection is closed anyway
				_, _ = c.close(closeMode)
			})
		})
	}
}
