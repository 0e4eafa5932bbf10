package conntimeline

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func broker(name string, config map[string]string) *topology.Node {
	listeners := []topology.Listener{{Name: "A", Protocol: "PLAINTEXT"}, {Name: "B", Protocol: "SASL_SSL"}}
	return &topology.Node{Name: name, Config: config, Listeners: listeners}
}

func TestLimitsAreSummedOverBrokersAndFollowChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, config := gomega.NewWithT(t), map[string]string{"max.connections": "100", "max.connection.creation.rate": "5"}
		r := New([]*topology.Node{broker("one", config), broker("two", config)})
		<-time.After(2 * time.Second)
		r.Configure("one", "max.connections", "10")
		r.Configure("two", "max.connections", "10")
		r.Configure("two", "max.ssl.connections", "3")
		<-time.After(2 * time.Second)
		r.Configure("one", "max.connections", "")
		<-time.After(2 * time.Second)
		r.SetStopped("two", true)
		const name = "max.connections, sum of the running brokers"
		got := r.Timeline("", "", time.Minute)
		g.Expect(got.Limits).To(gomega.Equal([]report.Limit{
			{Name: name, Series: "broker", Value: 200, Until: 2 * time.Second},
			{Name: name, Series: "broker", Value: 20, From: 2 * time.Second, Until: 4 * time.Second},
			{Name: name, Series: "broker", Value: 110, From: 4 * time.Second, Until: 6 * time.Second},
			{Name: name, Series: "broker", Value: 100, From: 6 * time.Second},
		}))
		g.Expect(got.Note).To(gomega.And(gomega.ContainSubstring("10/s from 0.0 s"), gomega.ContainSubstring("max.ssl.connections is not drawn")))
	})
}

func TestMissingCountsAreGapsAndALimitOfSomeListenersHasTheirLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := gomega.NewWithT(t), New([]*topology.Node{broker("one", map[string]string{"max.ssl.connections": "4"})})
		known := Sample{Listeners: map[string]int64{"A": 7, "B": 4}, Kernel: new(int64(12)), KernelSource: "exact"}
		r.Add(known)
		r.Add(Sample{})
		<-time.After(4 * time.Second)
		r.Add(known)
		got := r.Timeline("", "", time.Second)
		g.Expect(got.Series).To(gomega.HaveLen(3))
		g.Expect(got.Limits).To(gomega.ConsistOf(report.Limit{Name: "max.ssl.connections", Value: 4, Scope: got.Series[2].Scope, Series: got.Series[2].Name}))
		for i, value := range []float64{11, 12, 4} {
			g.Expect(got.Series[i].Points).To(gomega.Equal([]report.Point{
				{Value: value}, {Unknown: true}, {At: 2 * time.Second, Unknown: true}, {At: 4 * time.Second, Value: value},
			}), got.Series[i].Name)
		}
	})
}

func TestALimitNamesTheTotalOnlyIfItLimitsAllOfIt(t *testing.T) {
	g, r := gomega.NewWithT(t), New([]*topology.Node{broker("one", map[string]string{"listener.name.b.max.connections": "4", "max.connections.per.ip": "2"})})
	r.Add(Sample{Listeners: map[string]int64{"B": 4}})
	got := r.Timeline("", "", time.Second)
	g.Expect(got.Series).To(gomega.HaveLen(2))
	g.Expect(got.Limits).To(gomega.HaveExactElements(gomega.HaveField("Series", "broker"), gomega.HaveField("Series", "")))
}
