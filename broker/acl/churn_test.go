package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
)

// The ACLs that stay in the index must keep allowing and denying the same clients at every instant, while other ACLs
// with overlapping CIDR ranges are added and removed.
func TestDecisionsAreStableWhileOtherACLsChange(t *testing.T) {
	t.Parallel()
	x := NewIndex()
	rule := func(host string, p Permission) Binding {
		return Binding{Pattern: Pattern{Type: Topic, Name: "t", Kind: Literal}, Principal: "User:a", Host: host, Operation: Read, Permission: p}
	}
	x.Add(rule("10.0.0.0/8", Allow), rule("10.1.0.0/16", Deny))
	a := &Authorizer{Index: x}
	query := func(address netip.Addr) Query {
		return Query{Principal: "User:a", Client: address, Operation: Read, Type: Topic, Name: "t"}
	}
	var done atomic.Bool
	var readers sync.WaitGroup
	const readerCount = 3
	for seed := range uint64(readerCount) {
		readers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 1))
			for !done.Load() {
				low := [2]byte{byte(random.Uint32()), byte(random.Uint32())}
				denied := netip.AddrFrom4([4]byte{10, 1, low[0], low[1]})
				if a.Authorize(query(denied)) {
					t.Errorf("%s is allowed", denied)
					return
				}
				allowed := netip.AddrFrom4([4]byte{10, 2 + byte(random.Uint32N(250)), low[0], low[1]})
				if !a.Authorize(query(allowed)) {
					t.Errorf("%s is denied", allowed)
					return
				}
			}
		})
	}
	random := rand.New(rand.NewPCG(7, 7))
	var added []Binding
	const additions, maxAdded = 6000, 400
	prefixLengths := []int{1, 4, 7, 8, 9, 12, 16, 20, 24, 32}
	// Add random ACLs that change no decision of the readers, and remove some of them again.
	for range additions {
		host := fmt.Sprintf("10.%d.%d.%d/%d",
			random.Uint32N(4), random.Uint32N(256), random.Uint32N(256), prefixLengths[random.Uint32N(10)])
		b := rule(host, Allow)
		if random.Uint32N(3) == 0 { // a DENY inside 10.1.0.0/16, which is denied anyway
			b = rule(fmt.Sprintf("10.1.%d.%d/%d", random.Uint32N(256), random.Uint32N(256), 16+random.Uint32N(17)), Deny)
		}
		if random.Uint32N(3) == 0 {
			b.Operation = All
		}
		x.Add(b)
		added = append(added, b)
		if len(added) > maxAdded || random.Uint32N(3) == 0 {
			i := random.IntN(len(added))
			if b := added[i]; b != rule("10.0.0.0/8", Allow) && b != rule("10.1.0.0/16", Deny) {
				x.Remove(b)
			}
			added = append(added[:i], added[i+1:]...)
		}
	}
	done.Store(true)
	readers.Wait()
}
