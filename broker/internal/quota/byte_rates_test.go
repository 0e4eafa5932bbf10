package quota

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func user(name string) ClientEntity { return ClientEntity{User: Name{Value: name}} }

func anyClientID() ClientEntity { return ClientEntity{ClientID: Name{Default: true}} }

func byteRates(w Window, limits map[ClientEntity]float64) *ByteRates {
	b := NewByteRates(w)
	b.SetLimits(limits)
	return b
}

func newByteLimits(limits map[ClientEntity]float64) *byteLimits {
	return &byteRates(Window{}, limits).limits
}

func wantDelay(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if got != want {
		t.Errorf("%s: throttle time = %v, want %v", what, got, want)
	}
}

func TestTheMostSpecificEntityDecidesQuotaAndGroup(t *testing.T) {
	alice, app, byDefault := Name{Value: "alice"}, Name{Value: "app"}, Name{Default: true}
	both, ofUser, ofID := Group{"alice", "app"}, Group{User: "alice"}, Group{ClientID: "app"}
	order := []struct {
		entity ClientEntity
		group  Group
	}{
		{ClientEntity{alice, app}, both},
		{ClientEntity{alice, byDefault}, both},
		{ClientEntity{User: alice}, ofUser},
		{ClientEntity{byDefault, app}, both},
		{ClientEntity{byDefault, byDefault}, both},
		{ClientEntity{User: byDefault}, ofUser},
		{ClientEntity{ClientID: app}, ofID},
		{ClientEntity{ClientID: byDefault}, ofID},
	}
	for subset := 1; subset < 1<<len(order); subset++ {
		limits, first := map[ClientEntity]float64{user("bob"): 99}, len(order)
		for i, o := range order {
			if subset&(1<<i) != 0 {
				limits[o.entity], first = float64(i+1), min(first, i)
			}
		}
		l := newByteLimits(limits)
		group := l.group("alice", "app")
		if entity, limit, _ := l.quota(group); group != order[first].group || entity != order[first].entity || limit != float64(first+1) {
			t.Errorf("with %v: group %v and entity %v, want %v", limits, group, entity, order[first])
		}
	}
}

func TestAClientWithoutAQuotaIsGroupedByThePartsThatAllEntitiesHave(t *testing.T) {
	bob, other := Name{Value: "bob"}, Name{Value: "other"}
	for _, c := range []struct {
		limits map[ClientEntity]float64
		want   Group
	}{
		{map[ClientEntity]float64{{User: bob}: 1}, Group{User: "alice"}},
		{map[ClientEntity]float64{{bob, other}: 1}, Group{"alice", "app"}},
		{map[ClientEntity]float64{{ClientID: other}: 1}, Group{ClientID: "app"}},
		{map[ClientEntity]float64{{User: bob}: 1, {bob, other}: 1}, Group{ClientID: "app"}},
	} {
		if got := newByteLimits(c.limits).group("alice", "app"); got != c.want {
			t.Errorf("with %v: group = %v, want %v", c.limits, got, c.want)
		}
	}
}

func TestADefaultDoesNotMatchAnEmptyClientID(t *testing.T) {
	eachOfAlice := ClientEntity{Name{Value: "alice"}, Name{Default: true}}
	for _, c := range []struct {
		limits map[ClientEntity]float64
		want   float64
	}{
		{map[ClientEntity]float64{anyClientID(): 1}, 0},
		{map[ClientEntity]float64{eachOfAlice: 1}, 0},
		{map[ClientEntity]float64{eachOfAlice: 1, user("alice"): 2}, 2},
		{map[ClientEntity]float64{anyClientID(): 1, {User: Name{Default: true}}: 3}, 3},
	} {
		l := newByteLimits(c.limits)
		if _, got, _ := l.quota(l.group("alice", "")); got != c.want {
			t.Errorf("with %v: quota = %v, want %v", c.limits, got, c.want)
		}
	}
}

func TestThrottleTimeBringsTheRateBackToTheQuota(t *testing.T) {
	for w, span := range map[Window]int{{}: 10, {Samples: 3, Size: 2 * time.Second}: 4} {
		synctest.Test(t, func(t *testing.T) {
			b := byteRates(w, map[ClientEntity]float64{user("alice"): 1000})
			if burst, limited := b.Burst("alice", "a"); burst != float64(span*1000) || !limited {
				t.Errorf("Burst() = %v, %v, want %d", burst, limited, span*1000)
			}
			wantDelay(t, "exactly the burst", b.Record("alice", "a", span*1000), 0)
			wantDelay(t, "one byte more, by another client ID", b.Record("alice", "b", 1), time.Millisecond)
			wantDelay(t, "far more than a window", b.Record("alice", "a", 59_999), time.Minute)
			wantDelay(t, "another user", b.Record("bob", "a", 1<<30), 0)
			advanceTime(time.Duration(span+2) * time.Second)
			wantDelay(t, "after the window", b.Record("alice", "a", span*1000), 0)
		})
	}
}

func TestAThrottledReservationIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := byteRates(Window{}, map[ClientEntity]float64{user("alice"): 1000})
		wantDelay(t, "within the quota", b.Reserve("alice", "", 6000), 0)
		wantDelay(t, "over it", b.Reserve("alice", "", 6000), 2*time.Second)
		wantDelay(t, "the rest", b.Reserve("alice", "", 4000), 0)
		if u := b.Usage(); len(u) != 1 || u[0] != (Usage{Group: Group{User: "alice"}, Entity: user("alice"), PerSecond: 1000, ThrottleTime: 2000}) {
			t.Errorf("Usage() = %+v, want 1000 B/s and 2000 ms", u)
		}
	})
}

func TestAChangedQuotaCountsWhatWasSentBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := byteRates(Window{}, nil)
		b.Record("alice", "", 1<<30) // not measured: no quota is set
		b.SetLimits(map[ClientEntity]float64{user("alice"): 10_000})
		wantDelay(t, "under the first quota", b.Record("alice", "", 20_000), 0)
		b.SetLimits(map[ClientEntity]float64{user("alice"): 1000})
		wantDelay(t, "lowered", b.Record("alice", "", 0), 10*time.Second)
		b.SetLimits(map[ClientEntity]float64{user("alice"): 1e-7})
		wantDelay(t, "nearly zero", b.Record("alice", "", 0), math.MaxInt32*time.Millisecond)
		b.SetLimits(map[ClientEntity]float64{user("alice"): 0})
		wantDelay(t, "removed", b.Record("alice", "", 1<<30), 0)
	})
}

func TestChangesOfSingleQuotasLeaveTheGroupsThatTheRemainingQuotasGive(t *testing.T) {
	names := []Name{{}, {Default: true}, {Value: "a"}}
	random := rand.New(rand.NewPCG(1, 1))
	changed, remaining := newByteLimits(nil), map[ClientEntity]float64{}
	for range 5000 {
		entity := ClientEntity{names[random.IntN(len(names))], names[random.IntN(len(names))]}
		if entity == (ClientEntity{}) {
			continue
		}
		limit := float64(max(0, random.IntN(8)-5)) // mostly a removal, so that few entities remain
		changed.set(map[ClientEntity]float64{entity: limit})
		remaining[entity] = limit
		fresh := newByteLimits(remaining)
		for _, client := range []Group{{"a", "a"}, {"a", "b"}, {"b", "a"}, {"b", "b"}} {
			got, gotMeasured := changed.ofClient(client.User, client.ClientID)
			want, wantMeasured := fresh.ofClient(client.User, client.ClientID)
			if got != want || gotMeasured != wantMeasured {
				t.Fatalf("with %v, %v has %+v, %t, want %+v, %t", remaining, client, got, gotMeasured, want, wantMeasured)
			}
		}
	}
}

func TestIdleGroupsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := byteRates(Window{}, map[ClientEntity]float64{anyClientID(): 1000})
		b.Record("", "old", 1)
		advanceTime(time.Hour - time.Second)
		b.Record("", "new", 1)
		advanceTime(time.Second)
		if u := b.Usage(); len(u) != 1 || u[0].Group.ClientID != "new" || b.used != u[0].Group.cost() {
			t.Errorf("Usage() = %+v with %d bytes used, want only the new group", u, b.used)
		}
	})
}

func TestNoClientEscapesItsQuotaWhenMemoryIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := byteRates(Window{}, map[ClientEntity]float64{anyClientID(): 1000, user("named"): 1000})
		b.budget = 3 * (sensorCost + 10)
		for i := range 3 {
			wantDelay(t, "with room", b.Record("u", strconv.Itoa(i), 10_000), 0)
		}
		advanceTime(5 * time.Second)
		wantDelay(t, "the first without room", b.Record("u", "x", 10_000), 0)
		for i := range 1000 {
			wantDelay(t, "a new client ID", b.Record("u", "x"+strconv.Itoa(i), 1), time.Duration(i+1)*time.Millisecond)
		}
		wantDelay(t, "a tracked group keeps its rate", b.Record("u", "2", 1000), time.Second)
		if len(b.sensors) != 3 || len(b.Usage()) != 4 {
			t.Errorf("%d sensors and %d rates, want 3 and the shared one", len(b.sensors), len(b.Usage()))
		}
		wantDelay(t, "a named entity has its own sensor", b.Record("named", "y", 10_000), 0)
		advanceTime(7 * time.Second) // the windows of 0 and 1 are empty now
		wantDelay(t, "no second burst with a sensor of its own", b.Record("u", "x", 0), time.Second)
		if b.sensors[Group{ClientID: "x"}] == nil || b.used > b.budget {
			t.Errorf("sensors = %v with %d of %d bytes used, want x in place of idle groups", b.sensors, b.used, b.budget)
		}
	})
}

func TestClientsWithoutAQuotaLeaveRoomForTheOthers(t *testing.T) {
	b := byteRates(Window{}, map[ClientEntity]float64{user("alice"): 1})
	b.budget = 1 << 20
	long := strings.Repeat("x", 32_000)
	for i := range 100 {
		wantDelay(t, "without a quota", b.Record("bob", long+strconv.Itoa(i), 1<<20), 0)
	}
	if b.used == 0 || b.used > b.budget/2 {
		t.Errorf("%d bytes are used, want at most half of %d", b.used, b.budget)
	}
}
