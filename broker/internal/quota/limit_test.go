package quota

import (
	"maps"
	"net/netip"
	"testing"
	"time"
)

func TestLimitsHaveKafkasNames(t *testing.T) {
	for limit, want := range map[Limit]string{
		None:                   "none",
		MaxConnections:         "max.connections",
		ListenerMaxConnections: "listener.name.sasl_ssl.max.connections",
		MaxSSLConnections:      "max.ssl.connections",
		MaxConnectionsPerIP:    "max.connections.per.ip",
		ConnectionRate:         "max.connection.creation.rate",
		ListenerConnectionRate: "listener.name.sasl_ssl.max.connection.creation.rate",
		IPConnectionRate:       "connection_creation_rate",
	} {
		if got := limit.Key("SASL_SSL"); got != want {
			t.Errorf("Key() = %q, want %q", got, want)
		}
	}
	if got := ListenerConnectionRate.String(); got != "max.connection.creation.rate" {
		t.Errorf("String() = %q", got)
	}
}

// New and SetIPRates copy their maps, so the caller's later changes to them have no effect.
func TestConfigsAreCopied(t *testing.T) {
	c := configWith(func(c *Config) { c.PerIP = map[netip.Addr]int{clientAddr(external): 1} })
	q := New(Window{}, c)
	overrides := map[netip.Addr]int{clientAddr(external): 3}
	q.SetIPRates(Unlimited, overrides)
	c.PerIP[clientAddr(external)], overrides[clientAddr(external)] = 7, 7
	c.Listeners[external] = ListenerConfig{}
	q.AddListener(external, false)
	if got := q.IP(clientAddr(external)); got.Max != 1 || got.Rate != 3 {
		t.Errorf("IP() = %+v, want what was set", got)
	}
	if _, _, err := q.Acquire(t.Context(), external, clientAddr(admin)); err != nil {
		t.Error(err)
	}
	s := q.State()
	if s.IPDefaultRate != Unlimited || s.IPRates[clientAddr(external)] != 3 || s.Config.PerIP[clientAddr(external)] != 1 {
		t.Errorf("state = %+v", s)
	}
}

func TestAChangeOfIPRatesLeavesOtherAddressesAndAnEarlierState(t *testing.T) {
	q := New(Window{}, configWith(func(*Config) {}))
	kept, changed, removed := clientAddr(external), clientAddr(internal), clientAddr(admin)
	first := map[netip.Addr]int{kept: 1, changed: 2, removed: 3}
	q.SetIPRates(Unlimited, first)
	earlier := q.State()
	q.SetIPRates(9, map[netip.Addr]int{changed: 4}, removed)
	if got := q.State().IPRates; !maps.Equal(got, map[netip.Addr]int{kept: 1, changed: 4}) || q.IP(removed).Rate != 9 {
		t.Errorf("the overrides are %v, and the removed address has %+v", got, q.IP(removed))
	}
	if !maps.Equal(earlier.IPRates, first) {
		t.Errorf("the earlier state has %v, want %v", earlier.IPRates, first)
	}
}

func TestWindowHasKafkasDefaults(t *testing.T) {
	for given, want := range map[Window]window{
		{}:                                  {11, 1000},
		{Samples: -1, Size: -time.Second}:   {11, 1000},
		{Samples: 2}:                        {2, 1000},
		{Samples: 1, Size: 5 * time.Second}: {1, 5000},
	} {
		if got := New(given, noLimits()).window; got != want {
			t.Errorf("window of %v = %v, want %v", given, got, want)
		}
	}
}

func TestErrorMessagesIncludeTheLimit(t *testing.T) {
	many := &TooManyError{Addr: addr("192.0.2.1"), Listener: external, Max: 3}
	if got, want := many.Error(), "192.0.2.1 already has the configured maximum of 3 connections"; got != want {
		t.Errorf("Error() = %q, want %q", got, want)
	}
	held := &ThrottledError{Addr: addr("192.0.2.1"), Listener: external, Delay: time.Second, Rate: 5}
	if got, want := held.Error(), "192.0.2.1 exceeds its quota of 5 connections per second: held for 1s"; got != want {
		t.Errorf("Error() = %q, want %q", got, want)
	}
}
